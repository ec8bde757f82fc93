// Package application has the JSON types for what a user thinks in: applications, their incidents
// and their availability. An application is derived from groups and clones, and is never stored.
package application

import "time"

// Application is a group, or a clone with the groups of its instances and its primary role. A
// replicated disk is a part of the group that uses it.
type Application struct {
	ID   string `json:"id"` // that of the group, or ClonePrefix and the clone's name in lower case
	Name string `json:"name"`
	Kind Kind   `json:"kind"`

	Addresses []string `json:"addresses"` // IP addresses, and then network names
	Nodes     []string `json:"nodes"`     // where it serves or starts; a clone may have several

	Health   Health   `json:"health"`
	Problems []string `json:"problems"` // the findings of status that concern it
	Failover Failover `json:"failover"`
	// Standbys are the other nodes that may own it. A server of an earlier version sends nil.
	Standbys []Standby `json:"standbys"`
	// MoveSeconds is how long its last move or restart has interrupted it, or 0 if there was none.
	MoveSeconds float64 `json:"moveSeconds,omitempty"`

	Groups []Group  `json:"groups"` // those that clients use come first
	Clones []string `json:"clones"`

	Availability *Availability `json:"availability,omitempty"` // nil if it has never served
	Incident     *Incident     `json:"incident,omitempty"`     // the one that has not ended
}

// Standby is a node that may own an application, and does not.
type Standby struct {
	Node       string    `json:"node"`
	LastServed time.Time `json:"lastServed,omitzero"` // when the application stopped serving there
}

// ClonePrefix begins the ID of an application that is a clone.
const ClonePrefix = "clone:"

// Group is a group of an application.
type Group struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// Kind says what an application is to its clients.
type Kind string

// The kinds.
const (
	Database       Kind = "database"
	VirtualMachine Kind = "virtual-machine"
	FileServer     Kind = "file-server"
	Container      Kind = "container"
	Service        Kind = "service"
	Disk           Kind = "disk"
	Address        Kind = "address"
	Empty          Kind = "empty"
)

// Kinds returns all kinds. An application has the first one that fits one of its resources.
func Kinds() []Kind {
	return []Kind{Database, VirtualMachine, FileServer, Container, Service, Disk, Address, Empty}
}

// Health is the state of an application in one word.
type Health string

// The states.
const (
	Healthy  Health = "healthy"
	Warning  Health = "warning"  // it serves, and has a problem
	Critical Health = "critical" // it serves, and has a critical problem
	Starting Health = "starting" // it starts or moves, and nothing has failed
	Down     Health = "down"     // it should serve, and does not
	Offline  Health = "offline"  // an administrator has taken it offline, or has never started it
)

// Serves reports whether an application in this state serves its clients.
func (h Health) Serves() bool { return h == Healthy || h == Warning || h == Critical }

// Failover says whether an application would serve again if its node were lost now.
type Failover struct {
	Verdict Verdict `json:"verdict"`
	Why     string  `json:"why,omitempty"` // the reason for No and Unknown
}

// Verdict is the answer of a Failover.
type Verdict string

// The verdicts.
const (
	Yes        Verdict = "yes"
	No         Verdict = "no"
	Unknown    Verdict = "unknown"
	NotRunning Verdict = "not-running"
)
