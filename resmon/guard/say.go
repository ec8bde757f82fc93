package guard

import (
	"encoding/json"
	"time"

	"clusd/resmon/scope"
)

// What clusd (C), the guardian (G) and the hosts (H) say to each other over links: the name of a message, and its body. A
// guardian may be older than the clusd that finds it; Version tells.
const (
	Version = 1

	OpHello     = "hello"               // C request: Settings; reply Welcome. Always the first
	OpLease     = "lease"               // C request: Lease; no body in the reply
	OpHost      = "host"                // C request: HostRequest; reply HostReply: start a host, or find it
	OpKill      = "kill"                // C request: HostReply: kill that process and say when it is dead
	OpStart     = "start"               // C request: Entry: into the journal. Refused when the run lease is over
	OpForget    = "forget"              // C request: Forget: out of the journal, proved stopped
	OpPeers     = "peers"               // C request: Peers
	OpDetach    = "detach"              // C request: clusd will end; keep everything while the lease holds
	OpStopAll   = "stopall"             // C request: stop everything; reply Ended; the guardian stays
	OpStop      = "stop"                // C request: stop everything; reply Ended; the guardian exits then
	OpExited    = "exited"              // G notice: Exited: a host has ended
	OpEnding    = "ending"              // G notice: Ending: it has begun to stop everything
	OpEnded     = "ended"               // G notice: Ended: what became of that
	OpSuspended = "suspended"           // G notice: Held: resources are frozen
	OpResumed   = "resumed"             // G notice: Held: they run again
	OpCleanStop = "cleanstop"           // G notice: Held: resources are being taken offline; Ended follows
	OpLog       = "log"                 // G notice: Log
	OpThing     = "thing"               // H request: Thing: into the journal
	MaxDir      = 64                    // octets of Settings.Dir: the paths of sockets are short
	Shared      = "shared"              // name of the shared host
	EnvHost     = "CLUSD_RESOURCE_HOST" // a HostSettings for a host
	LinkFD      = 3                     // where guardian and hosts find the link to their parent
	SocketOf    = "guardian.sock"
	JournalOf   = "journal" // directory of the journal, one file per resource
	RootOf      = "scopes"  // file that holds the scope.Root
	AloneOf     = "alone"   // file that is there while Peers.Alone is true, for Sweep
)

// Settings are what the guardian needs to know.
type Settings struct {
	Version      int
	Process      int // clusd's
	Dir          string
	Program      []string // to which "resource-host" and the name of the host are appended
	Node         uint32
	StopBudget   int64 // nanoseconds
	SuspendLimit int64 // nanoseconds; 0 or less: nothing is suspended
	SelfFence    string
	Watchdog     string
	Peers        string
	Alone        bool // as in Peers
	HostMemory   int64
	Spare        bool     // Dir holds nothing else, and goes when nothing is left to guard
	HostArgs     []string // which follow the name of the host
	Held         Lease    // the last one, of a clusd that replaces its guardian; without it that was over before
}

// Peers replaces what Settings said of the other nodes.
type Peers struct {
	Peers string
	Alone bool // there are none: nobody else mounts a disk of this node, whatever becomes of its lease
}

// Welcome is the answer to Settings, when what an earlier guardian left has been stopped.
type Welcome struct {
	Version   int
	Process   int
	Root      scope.Root
	Locked    bool
	Watchdog  bool        // it has one open
	Seconds   int         // its shortest timeout; 0: the device reports none
	SelfFence string      // what it does; "" also with a guardian that is older than this field
	Hosts     []HostReply // that run
	Left      []Result    // what the journal of an earlier guardian held
}

// Lease is the end of the run lease in nanoseconds of CLOCK_BOOTTIME.
type Lease struct {
	Incarnation uint64
	Until       int64
	StopBudget  int64 // replaces that of Settings; 0 does not
}

// DefaultStop is the StopBudget of a lease of 1 s.
const DefaultStop = 250 * time.Millisecond

// HostRequest asks for the host of a name.
type HostRequest struct{ Name string }

// HostReply tells of a host.
type HostReply struct {
	Name    string
	Process int
	Socket  string
}

// Entry is what the journal holds of a resource that may be running.
type Entry struct {
	ID       string
	Resource json.RawMessage // a pb.Resource in JSON
	Bare     bool            // nothing of it is anywhere but in its scope
	Host     string          `json:",omitempty"` // that brings it online; what another one says of it counts nothing
	Number   uint64          `json:",omitempty"` // of the command Online; 0: from a clusd that is older than this field
	Things   []Thing         `json:",omitempty"`
	Group    string          `json:",omitempty"` // its resources are suspended or stopped together
	Suspend  bool            `json:",omitempty"` // its type and properties allow suspension
	StopTime int64           `json:",omitempty"` // nanoseconds for which it may run after the lease, to stop cleanly

	lost *scope.Scope // by an earlier guardian, or nil: what has left the control group is not below this process, and only its mark tells of it
}

// Thing is something that must not outlive the run lease.
type Thing struct{ Resource, Kind, Value string }

// Forget names a resource that is proved stopped.
type Forget struct{ ID string }

// Exited tells of the end of a host.
type Exited struct {
	HostReply
	Reason string
}

// Ending says why everything is being stopped, and in how many nanoseconds that has ended at the latest; 0: from a guardian that is older than
// this field, or that is lost.
type Ending struct {
	Reason      string
	Within      int64
	Spared      []string `json:",omitempty"` // resources that are not stopped
	SparedHosts []string `json:",omitempty"` // hosts that are not killed
}

// Held names resources that are suspended, resumed or being stopped cleanly. A suspension or a clean
// stop ends after Within nanoseconds at the latest.
type Held struct {
	Reason string
	IDs    []string
	Within int64
}

// Ended tells what became of everything.
type Ended struct {
	Reason  string
	Results []Result
}

// Result says whether a resource is proved stopped.
type Result struct {
	ID     string
	Proved bool
	Reason string `json:",omitempty"`
}

// Log is a line for clusd's log.
type Log struct {
	Level, Text string
	Fields      map[string]string `json:",omitempty"`
}

// HostSettings are what a host needs to know.
type HostSettings struct {
	Name   string
	Root   scope.Root
	Memory int64
	Dir    string
}
