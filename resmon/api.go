// Package resmon runs resources out of process and survives their crashes.
//
// It is the client side, used inside clusd: a Monitor starts the guardian, or finds the one that a previous run of clusd left, has
// it start resource hosts, tells the hosts what to do, keeps the deadlines, and says what became of each command. It does not
// know groups, dependencies or other nodes, and it decides nothing about restarts: that is failover's.
//
// DESIGN.md has processes, goroutines and invariants.
package resmon

import (
	"context"
	"time"

	"clusd/resmon/types"
)

// What a resource and a type are is said once, in package types.
type (
	// Resource is what is known of a resource.
	Resource = types.Resource
	// Properties are private properties by name.
	Properties = types.Properties
	// TypeInfo describes a resource type.
	TypeInfo = types.Info
	// Property describes a private property of a type.
	Property = types.Property
)

// Options are what Start needs. Zero values mean what is said behind them.
type Options struct {
	Dir   string // holds sockets and the journal; on a file system of this machine, at most 64 octets long. Made if it is not there
	Spare bool   // Dir is for this alone: the guardian removes it when it ends and nothing of the node runs
	// Program is the command line that runs "guardian" or "resource-host" when that word is appended; nil is this program.
	Program []string
	// HostArgs follow the name of the host on the command line of each resource host: what it needs to make the same Types.
	HostArgs []string
	Node     uint32 // id of this node, for the guardian's report

	StopBudget time.Duration // T_stop of the lease constants; 0 = 250 ms
	// SuspendLimit is how long resources stay suspended without a run lease before they are killed. 0 is
	// one minute; a negative value turns suspension off.
	SuspendLimit time.Duration
	// Adopt keeps what a previous run of clusd left running, if its guardian still lives; otherwise it is stopped.
	Adopt bool

	SelfFence FenceAction
	Watchdog  string // device, such as /dev/watchdog; "" is none
	// Peers is handed to the guardian as it is: what it needs to report to other nodes when clusd is dead.
	Peers string
	Alone bool // this is the only node of its cluster

	// Types are those that the hosts have, made as they make theirs; nil is types.Generic only.
	Types *types.Registry `json:"-"`

	HostMemory  int64         // octets that a resource host may use for itself; 0 = 512 MiB
	HostSilence time.Duration // a host that says nothing for so long is killed; 0 = 15 s

	Log func(level, text string, fields map[string]string) // nil is no log; level is debug, info, warn or error
}

// FenceAction is what the guardian does with a node on which something cannot be stopped in time.
type FenceAction string

// The fence actions. With a watchdog the machine reboots whichever is set.
const (
	FenceNone   FenceAction = ""
	FenceReboot FenceAction = "reboot"
)

// Kind says what a command asks for.
type Kind uint8

// The kinds of command, with the events that end each. All but Close open the resource if it is not open.
const (
	Open      Kind = iota + 1 // Opened, OpenFailed
	Online                    // Onlined, OnlineFailed; at once if it is online already
	Offline                   // Stopped, NotStopped; after PendingTimeout it is terminated
	Terminate                 // Stopped, NotStopped; cuts a running Online or Offline short
	Close                     // Closed; terminates what is not stopped
	Check                     // Stopped, Active: a probe, which changes nothing
	Configure                 // Configured: Resource replaces what Open gave, at once for polls and Maintenance, at the next Online for the rest
)

// Command asks for something to be done with a resource. Commands for one resource are carried out one after the other, but
// for Terminate and Close, which do not wait. Number is never used again for another command of the resource; a command whose
// number was seen is not carried out again, its last event is repeated. Numbers rise; a lower one than the last is dropped.
type Command struct {
	Number   uint64
	Kind     Kind
	Resource Resource
	In       []byte // of Online and Offline: what the request carried, for the type
}

// EventKind says what happened.
type EventKind uint8

// The kinds of event. Each command ends with exactly one of the first nine, which bears its number.
const (
	Opened EventKind = iota + 1
	OpenFailed
	Onlined
	OnlineFailed // and terminated since: Proved tells whether that was successful
	Stopped      // proved: nothing of the resource runs on this node
	NotStopped   // cannot be stopped, or it cannot be proved; Reason says why
	Closed
	Active // a probe found it running
	Configured

	// These come on their own; Number is that of the last Online, or of the Offline that runs.
	Failed     // an online resource has failed, and was terminated since: Proved tells whether that was successful
	Failing    // the same, before Terminate; a Failed follows
	Progress   // a pending command is not stuck
	StatusText // Text and StatusInformation have changed
	HostLost   // a host has died or was killed; Reason says why. Failed events for its online resources follow. Resource is ""
	FoundLeft  // at start, something was found running from an earlier run of clusd and was stopped (Proved) or not
	Guardian   // the guardian was lost and replaced; Reason says why
	Halting    // the guardian has begun to stop everything; Reason says why. Failures until Halted are of this, not of the resources. Resource is ""
	Halted     // and has ended that, as far as it could. Resource is ""
	Published  // the type has set read-only properties: Published has all that it has set
	Suspended  // the guardian has frozen Resources because the run lease ends; Resumed or Halting follows
	Resumed    // they run again, after Duration
)

// Event tells what became of a command or of a resource.
type Event struct {
	Kind     EventKind
	Number   uint64
	Resource string // its id
	Proved   bool   // nothing of the resource runs on this node
	Reason   string // in words, for people
	Text     string // of Progress, StatusText and Onlined, and of what ends a command after one that was cut short

	Retry types.Retry // of OnlineFailed: where another try may succeed

	Published         Properties
	StatusInformation uint64 // bits of the property of that name
	Host              int    // process id of the resource's host: MonitorProcessId

	Resources []string      // of Suspended and Resumed
	Duration  time.Duration // of Resumed
	Spared    []string      // of Halting: the resources that are not stopped
}

// Status is the state of a Monitor.
type Status struct {
	Guardian  int  // process id, 0 while there is none
	Unfenced  bool // the guardian has neither SelfFence nor a watchdog that fires soon: a node that hangs as a whole is not proved to stop
	Cgroups   bool // process trees are held by cgroup v2
	Locked    bool // the guardian's memory is locked
	Hosts     []HostStatus
	Leftovers []string // resources that could not be proved stopped

	Suspended          []string      // resources that are suspended now
	Suspensions        uint64        // since the monitor started
	SuspendedTime      time.Duration // of all of them
	LastSuspension     time.Time     // when the last one began
	LastSuspensionTime time.Duration // how long it took, or has taken so far
}

// HostStatus describes a resource host.
type HostStatus struct {
	Name      string // begins with "shared" or "types", or is the id of its resource
	Process   int
	Resources int
}

// ControlRequest is a control code for a resource (Resource.ID set) or for a type (only Resource.Type set).
type ControlRequest struct {
	Resource Resource
	Code     uint32
	In       []byte
}

// Types returns the types that this node has now, by name. Those that cannot be used are in the error.
func (m *Monitor) Types(ctx context.Context) ([]TypeInfo, error) { return m.o.Types.List(ctx) }

// FindType returns a type of this node.
func (m *Monitor) FindType(name string) (TypeInfo, error) {
	k, err := m.o.Types.Find(name)
	return k.Info, err
}

// Validate says whether properties may be the private properties of a resource of the type; the error is for people. It is
// [MS-CMRP]'s validation before storing, looks at nothing but its arguments, and returns nil for a type that it does not know.
func (m *Monitor) Validate(resourceType string, properties Properties) error {
	return m.o.Types.Validate(resourceType, properties)
}
