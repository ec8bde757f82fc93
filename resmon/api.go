// Package resmon runs resources in separate processes and survives their crashes.
//
// This package is the client side, used inside clusd. A Monitor starts the guardian, or adopts the
// one that a previous clusd left. It has the guardian start resource hosts, sends commands to the
// hosts, enforces timeouts, and reports the result of each command. It does not act on groups,
// dependencies or other nodes, and leaves restart decisions to package failover.
//
// DESIGN.md describes the processes, goroutines and invariants.
package resmon

import (
	"context"
	"time"

	"clusd/internal/host/condition"
	"clusd/resmon/types"
)

// Aliases for the definitions in package types.
type (
	// Resource is the configuration of a resource.
	Resource = types.Resource
	// Properties are private properties by name.
	Properties = types.Properties
	// TypeInfo describes a resource type.
	TypeInfo = types.Info
	// Property describes a private property of a type.
	Property = types.Property
)

// Options configure a Monitor.
type Options struct {
	Dir   string // for sockets and the journal: a local path of at most 64 bytes, created if needed
	Spare bool   // Dir has no other use, so the guardian removes it on exit if no resource is running
	// Program is the command line to which "guardian" or "resource-host" is appended to start those
	// processes. nil means this binary.
	Program []string
	// HostArgs follow the host's name on the command line of each resource host. They let the host
	// build the same registry as Types.
	HostArgs []string
	Node     uint32 // this node's ID, for the guardian's reports

	StopBudget time.Duration // T_stop of the lease constants; 0 = 250 ms
	// SuspendLimit is how long resources stay suspended without a run lease before they are killed.
	// 0 is one minute; a negative value turns suspension off.
	SuspendLimit time.Duration
	// Adopt keeps the resources of a previous clusd running, if its guardian is still alive.
	// Otherwise they are stopped, except for those in Status.Frozen.
	Adopt bool

	SelfFence FenceAction
	Watchdog  string // device, such as /dev/watchdog; "" is none
	// Peers is opaque data that the guardian needs to report to other nodes after clusd has died.
	Peers string
	Alone bool // this is the only node of its cluster

	// Types must match the registry that the hosts build. nil means only types.Generic.
	Types *types.Registry `json:"-"`

	// OutputDir is where the output of the resources' programs is kept. It is created if needed. ""
	// keeps none; failures still quote the last lines.
	OutputDir string

	HostMemory  int64         // memory limit of a resource host itself, in bytes; 0 = 512 MiB
	HostSilence time.Duration // a host that is silent for this long is killed; 0 = 15 s

	// May be nil; level is debug, info, warn or error.
	Log func(level, text string, fields map[string]string)
	// Conditions receives the results of background tasks. It may be nil.
	Conditions *condition.Registry
}

// FenceAction is what the guardian does to the node if a resource cannot be stopped in time.
type FenceAction string

// The fence actions. With a watchdog, the machine reboots in either case.
const (
	FenceNone   FenceAction = ""
	FenceReboot FenceAction = "reboot"
)

// Kind says what a command asks for.
type Kind uint8

// The kinds of command, each with the events that end it. All except Close open the resource if
// needed.
const (
	Open      Kind = iota + 1 // Opened, OpenFailed
	Online                    // Onlined, OnlineFailed; immediate if already online
	Offline                   // Stopped, NotStopped, Kept; terminates after PendingTimeout
	Terminate                 // Stopped, NotStopped; interrupts a running Online or Offline
	Close                     // Closed; terminates the resource unless it is stopped
	Check                     // Stopped, Active: a probe, which changes nothing
	// Configured; the new Resource applies at once to polls and Maintenance, and otherwise at the
	// next Online.
	Configure
	// Received; In is a migration.Order for a guest that runs on another node. After a live one the
	// resource may run, whatever the result, until a Terminate or an Online.
	Receive
)

// Command requests an operation on a resource. Commands for one resource run in sequence, except
// that Terminate and Close do not wait. Number must increase with each command for the resource.
// Repeating the last number repeats its final event without running the command again; a lower
// number is dropped.
type Command struct {
	Number   uint64
	Kind     Kind
	Resource Resource
	In       []byte // for Online, Offline and Receive: the client's input or a migration.Order
	// Routine marks a Check that nothing waits for. Any later command interrupts it, it ends after
	// 30 s without harm to its host, and the monitor does not remember what it finds.
	Routine bool
	Thaw    *Thaw // for an Online that continues a Frozen resource
}

// EventKind says what happened.
type EventKind uint8

// The kinds of event. Each command ends with exactly one of the first nine or the last two,
// which carries its number.
const (
	Opened EventKind = iota + 1
	OpenFailed
	Onlined
	OnlineFailed // Terminate has followed; Proved says whether it succeeded
	Stopped      // proved: no part of the resource runs on this node
	NotStopped   // not stopped, or not proved stopped; see Reason
	Closed
	Active // a probe found it running
	Configured

	// The remaining events are unsolicited. Number is that of the last Online, or of a running
	// Offline.
	Failed     // an online resource failed and was terminated; see Proved
	Failing    // sent before that Terminate; Failed follows, except for an instance with Clone.Notify
	Progress   // a pending command is not stuck
	StatusText // Text, StatusInformation or Facts have changed
	// A host died or was killed; see Reason. Failed events for its online resources follow.
	// Resource is "".
	HostLost
	// A leftover of an earlier clusd was found at start; Proved says whether it was stopped.
	FoundLeft
	Guardian // the guardian was lost and replaced; see Reason
	// The guardian has begun to stop everything; see Reason. Failures until Halted are not the
	// resources' fault. Resource is "".
	Halting
	Halted    // that stop has finished, as far as possible. Resource is ""
	Published // the type has set read-only properties; Published holds them all
	Suspended // the guardian has frozen Resources because the run lease ends; Resumed or Halting follows
	Resumed   // they are running again, after Duration

	StoppedLate // a stop by the guardian took Duration, outlasted the run lease, and ended Ago

	Received // the type has answered with Out, unless there is a Reason
	Kept     // a guest was not sent away, and stays online; see Reason
)

// Event reports the result of a command or a change in a resource.
type Event struct {
	Kind     EventKind
	Number   uint64
	Resource string // resource ID
	Proved   bool   // no part of the resource runs on this node
	Reason   string // human-readable
	// For Progress, StatusText and Onlined, and for the result of a command that follows an
	// interrupted one.
	Text string

	// For Stopped: the type's own Offline has succeeded. Only then has a guest been sent away.
	Graceful bool
	Out      []byte // for Received: a migration.Reply

	Retry types.Retry // for OnlineFailed: where another attempt may succeed
	// For OnlineFailed, Failing and Failed: the guardian stopped the resource or refused its start,
	// so the failure is not the resource's.
	Blameless bool

	// Facts accompanies StatusText and the result of a command. It is nil if there are none. A
	// StatusText follows if the result has overtaken a change.
	Facts *types.Facts

	Published         Properties
	StatusInformation uint64 // bits of the property of that name
	Host              int    // PID of the resource's host (MonitorProcessId)

	Resources []string      // for Suspended and Resumed
	Duration  time.Duration // for Resumed and StoppedLate
	Ago       time.Duration // for StoppedLate
	Spared    []string      // for Halting: the resources that are not stopped
}

// Status is the state of a Monitor.
type Status struct {
	Guardian int // PID, or 0 while there is none
	// There is neither SelfFence nor a fast watchdog, so a node that hangs as a whole may not stop.
	Unfenced  bool
	Watchdog  bool // a fast watchdog resets the machine if it hangs
	Cgroups   bool // scopes use cgroup v2
	Locked    bool // the guardian's memory is locked
	Hosts     []HostStatus
	Leftovers []string // resources that could not be proved stopped
	Frozen    []Frozen // resources that wait for a Thaw; a Check finds them stopped

	Suspended          []string      // resources that are suspended now
	Suspensions        uint64        // since the monitor started
	SuspendedTime      time.Duration // total of all suspensions
	LastSuspension     time.Time     // when the last one began
	LastSuspensionTime time.Duration // how long it took, or has taken so far
}

// HostStatus describes a resource host.
type HostStatus struct {
	Name      string // starts with "shared" or "types", or is a resource ID
	Process   int
	Resources int
}

// ControlRequest is a control code for a resource (Resource.ID set) or for a type (only
// Resource.Type set).
type ControlRequest struct {
	Resource Resource
	Code     uint32
	In       []byte
}

// Types returns the types that this node currently has, sorted by name. The error lists the
// unusable ones.
func (m *Monitor) Types(ctx context.Context) ([]TypeInfo, error) { return m.o.Types.List(ctx) }

// FindType returns a type of this node.
func (m *Monitor) FindType(name string) (TypeInfo, error) {
	k, err := m.o.Types.Find(name)
	return k.Info, err
}

// Validate checks the private properties of a resource before they are stored, as [MS-CMRP]
// requires. The error is meant for administrators. Validate depends only on its arguments, and
// returns nil for an unknown type.
func (m *Monitor) Validate(resourceType string, properties Properties) error {
	return m.o.Types.Validate(resourceType, properties)
}
