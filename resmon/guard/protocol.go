package guard

import (
	"encoding/json"

	"clusd/internal/host/guardrules"
	"clusd/resmon/scope"
)

// The messages that clusd (C), the guardian (G) and the hosts (H) exchange over links, with their
// bodies. A guardian may be older than the clusd that adopts it; Version detects incompatibility.
const (
	Version = 1

	OpHello     = "hello"               // C request: Settings; reply Welcome. Always first
	OpSucceed   = "succeed"             // C request: like OpHello, but only if guests wait for the next clusd
	OpThaw      = "thaw"                // C request: Thaw. The resource resumes under a lease of Thaw.To
	OpLease     = "lease"               // C request: Lease; empty reply
	OpPing      = "ping"                // C request, also before OpHello: any reply shows that G is alive
	OpHost      = "host"                // C request: HostRequest; reply HostReply. Finds or starts a host
	OpKill      = "kill"                // C request: HostReply. Kills the host and replies when it is dead
	OpStart     = "start"               // C request: Entry. Adds it to the journal; needs a valid run lease
	OpForget    = "forget"              // C request: Forget. Removes a stopped resource from the journal
	OpPeers     = "peers"               // C request: Peers
	OpDetach    = "detach"              // C request: clusd will exit; keep running while the lease holds
	OpStopAll   = "stopall"             // C request: stop everything; reply Ended
	OpStop      = "stop"                // C request: like OpStopAll, and then the guardian exits
	OpExited    = "exited"              // G notification: Exited. A host has exited
	OpEnding    = "ending"              // G notification: ForcedStop. A forced stop has begun
	OpEnded     = "ended"               // G notification: Ended. The results of that stop
	OpSuspended = "suspended"           // G notification: Held. Resources are frozen
	OpResumed   = "resumed"             // G notification: Held. They are running again
	OpCleanStop = "cleanstop"           // G notification: Held. A clean stop has begun; Ended follows
	OpRefused   = "refused"             // G notification: Held. The lease forbids a start; the reply follows
	OpLog       = "log"                 // G notification: Log
	OpThing     = "thing"               // H request: Thing. Adds it to the journal
	OpOutside   = "outside"             // H request: Thing with only a Resource. A kill does not stop it
	OpLate      = "late"                // G notification: LateStop
	MaxDir      = 64                    // maximum bytes in Settings.Dir, as socket paths are limited
	Shared      = "shared"              // name of the shared host
	EnvHost     = "CLUSD_RESOURCE_HOST" // environment variable with a host's HostSettings
	LinkFD      = 3                     // descriptor of the link to the parent, in the guardian and the hosts
	SocketOf    = "guardian.sock"
	JournalOf   = "journal" // directory of the journal, one file per resource
	RootOf      = "scopes"  // file that holds the scope.Root
	AloneOf     = "alone"   // file that exists while Peers.Alone is true; read by Sweep
)

// Settings configure the guardian.
type Settings struct {
	Version      int
	Process      int // clusd's PID
	Dir          string
	Program      []string // command line; "resource-host" and the host's name are appended
	Node         uint32
	StopBudget   int64 // nanoseconds
	SuspendLimit int64 // nanoseconds; 0 or less: nothing is suspended
	SelfFence    string
	Watchdog     string
	Peers        string
	Alone        bool // as in Peers
	HostMemory   int64
	Spare        bool     // Dir holds nothing else, and is removed when nothing is left to guard
	HostArgs     []string // appended after the host's name
	// The current lease of a clusd that replaces its guardian; if zero, the lease has already
	// expired.
	Held Lease
}

// Peers replaces the information about other nodes in Settings.
type Peers struct {
	Peers string
	Alone bool // there are no other nodes, so none can mount this node's disks when its lease ends
}

// Welcome is the reply to Settings. It is sent after an earlier guardian's leftovers have been
// stopped.
type Welcome struct {
	Version   int
	Process   int
	Root      scope.Root
	Locked    bool
	Watchdog  bool        // a watchdog is open
	Seconds   int         // its shortest timeout; 0: the device reports none
	SelfFence string      // the effective fence action; also "" from an older guardian
	Hosts     []HostReply // running hosts
	Left      []Result    // results for the entries in an earlier guardian's journal
	Refusals  bool        // it sends OpRefused; false from an older guardian
	Frozen    []Frozen    `json:",omitempty"` // after OpSucceed
}

// Frozen is a resource that the guardian has frozen when clusd died.
type Frozen struct {
	ID, Group   string
	Incarnation uint64 // whose lease it ran under
}

// Thaw passes a Frozen resource from the incarnation that it ran under to another.
type Thaw struct {
	ID       string
	From, To uint64
}

// Lease is the end of the run lease in nanoseconds of CLOCK_BOOTTIME.
type Lease struct {
	Incarnation uint64
	Until       int64
	StopBudget  int64 // replaces Settings.StopBudget unless 0
}

// DefaultStop is the StopBudget of a lease of 1 s.
const DefaultStop = guardrules.DefaultBudget

// HostRequest asks for the named host.
type HostRequest struct{ Name string }

// HostReply identifies a host.
type HostReply struct {
	Name    string
	Process int
	Socket  string
}

// Entry is the journal record of a resource that may be running.
type Entry struct {
	ID       string
	Resource json.RawMessage // a pb.Resource in JSON, with encrypted secrets
	Bare     bool            // the type is Contained
	Host     string          `json:",omitempty"` // the host that starts it; other hosts' reports are ignored
	Number   uint64          `json:",omitempty"` // number of the Online command; 0 from an older clusd
	Things   []Thing         `json:",omitempty"`
	Group    string          `json:",omitempty"` // a group is suspended or stopped as a whole
	Suspend  bool            `json:",omitempty"` // its type and properties allow suspension
	StopTime int64           `json:",omitempty"` // nanoseconds it may run after the lease, to stop cleanly
	Part     guardrules.Part `json:",omitempty"` // an older guardian ignores it, and kills the group

	// Set if an earlier guardian left the entry: processes that escaped its cgroup are not our
	// descendants, so only their tag can find them.
	lost *scope.Scope
}

// Thing is an address, mount or loop device that must not outlive the run lease.
type Thing struct{ Resource, Kind, Value string }

// Forget names a resource that is proved stopped.
type Forget struct{ ID string }

// Exited reports the exit of a host.
type Exited struct {
	HostReply
	Reason string
}

// Ending gives the reason for a forced stop, and its maximum duration in nanoseconds. Within is 0
// from an older guardian, and when the guardian was lost.
type Ending struct {
	Reason string
	Within int64
}

// ForcedStop is an Ending together with what the stop leaves running.
type ForcedStop struct {
	Ending
	Spared      []string `json:",omitempty"` // resources that are not stopped
	SparedHosts []string `json:",omitempty"` // hosts that are not killed
}

// Held names resources that are suspended, resumed, refused or being stopped cleanly. A suspension
// or a clean stop ends after Within nanoseconds at the latest.
type Held struct {
	Reason string
	IDs    []string
	Within int64
}

// Ended holds the results of a forced stop.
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

// HostSettings configure a host.
type HostSettings struct {
	Name   string
	Root   scope.Root
	Memory int64
	Dir    string
}
