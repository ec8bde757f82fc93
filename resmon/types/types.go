// Package types holds the resource types and what every one of them must be able to do. The code of a type runs in a resource
// host, a process that may be killed at any moment; the tables and the validation run in clusd too.
//
// A type must not know of clusters, owners or leases, and must not start a process or make a thing that outlives the host without
// telling its Env first.
package types

import (
	"context"
	"errors"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// Resource is all that a type and its host know of a resource.
type Resource struct {
	ID   string // a GUID in lower case; names the resource's process group, so never a path
	Name string
	Type string // name of the type, compared without regard to case

	Properties Properties // the private ones

	// Group is the ID of the resource's group. When the run lease ends, the guardian suspends or stops
	// a group as a whole.
	Group string
	// StopTime is how long after the end of the run lease the group may run in order to stop cleanly.
	// The other nodes must wait at least that long before they take it over. 0 is no clean stop.
	StopTime time.Duration

	PendingTimeout  time.Duration // for Online and Offline; 0 = DefaultPendingTimeout
	DeadlockTimeout time.Duration // for every call; 0 = DefaultDeadlockTimeout
	LooksAlive      time.Duration // poll interval; 0 = the type's (stored as 0xFFFFFFFF)
	IsAlive         time.Duration // poll interval; 0 = the type's

	SeparateMonitor bool   // a host of its own
	Maintenance     bool   // not polled, and no failure is reported
	NetworkName     string // what UseNetworkName means: the name that a provider of this resource stands for, or ""

	Providers []Provider // what this resource depends on
	Networks  []Network  // of the cluster, with this node's part of each
	Cluster   string     // name of the cluster
	Node      string     // name of this node
}

// Provider is what is known of a resource that another depends on: itself, or by a Network Name, whose own providers follow it. So who
// depends on a name hears of its addresses. Of nothing else are the providers of providers told.
type Provider struct {
	ID, Name, Type string
	Properties     Properties
}

// Network is a network of the cluster as this node sees it.
type Network struct {
	ID, Name   string
	Prefix     string   // "192.0.2.0/24"; of IPv6 if it has only that
	IPv6Prefix string   // of a network that has both
	Role       uint32   // 0 none, 1 cluster, 2 client, 3 both
	Address    string   // of this node's interface on it, "" if it has none
	Adapter    string   // that interface: "eth0"
	Nodes      []string // the addresses of all nodes on it
}

// The times that hold where neither a resource nor its type says otherwise.
const (
	DefaultPendingTimeout  = 180 * time.Second
	DefaultDeadlockTimeout = 300 * time.Second
)

// Properties are private properties by name. Values are string (SZ, EXPAND_SZ), uint32 (DWORD), int32 (LONG), uint64 (QWORD),
// []string (MULTI_SZ) and []byte (BINARY). Names are compared without regard to case.
type Properties map[string]any

// Format is the form of a property, as CLUSPROP_FORMAT numbers it.
type Format uint16

// The formats of [MS-CMRP] 2.2.2.3 that private properties use.
const (
	Binary   Format = 1
	DWORD    Format = 2
	SZ       Format = 3
	ExpandSZ Format = 4
	MultiSZ  Format = 5
	QWORD    Format = 6
	Long     Format = 7
)

// Property describes a private property of a type.
type Property struct {
	Name     string
	Format   Format
	Default  any // what counts when it is not stored, of the Go type of Format
	Min, Max uint32
	Required bool // a resource without it cannot come online
	ReadOnly bool // set by the type only
}

// Info describes a resource type.
type Info struct {
	Name       string
	LooksAlive time.Duration // default poll interval
	IsAlive    time.Duration
	Properties []Property // a registry sorts them by name

	// Contained says that whatever a resource of this type does is done by processes in its scope, so that an empty scope
	// proves it stopped.
	Contained bool
	// Suspendable says that a resource of this type does nothing once its scope is frozen and, if its
	// instance is a Suspender, Suspend has returned. See also AllowSuspend.
	Suspendable bool

	Check func(Properties) error // what holds for and between properties; nil is nothing

	// Of types that do not come with every cluster: what a client sees of them.
	DisplayName string // "" = Name
	File        string // where the code is: DllName
	Version     string // changes when the code does
	Unavailable string // why no node can have a resource of this type, in words; "" is the rule

	// What counts for resources where neither they nor the cluster say otherwise; 0 is the constants above.
	PendingTimeout, DeadlockTimeout time.Duration
}

// ErrUnknownType is a resource type that this program has no code for.
var ErrUnknownType = errors.New("unknown resource type")

// Retry says where another try to bring a resource online may succeed.
type Retry string

// Where that may be.
const (
	RetryHere      Retry = ""          // on this node, too
	RetryElsewhere Retry = "elsewhere" // on others: this one lacks something
	RetryNowhere   Retry = "nowhere"   // on none, as the resource is configured
)

// Failure is an error of Online that knows where another try may succeed; any other error stands for RetryHere.
type Failure struct {
	Retry Retry
	Err   error
}

// Error is that of Err.
func (f *Failure) Error() string { return f.Err.Error() }

// Unwrap returns Err.
func (f *Failure) Unwrap() error { return f.Err }

// RetryAfter says where another try may succeed after an error of Online.
func RetryAfter(err error) Retry {
	var f *Failure
	if errors.As(err, &f) {
		return f.Retry
	}
	return RetryHere
}

// Type makes the instances of a resource type. It is used by many goroutines at once.
type Type interface {
	// Open prepares a resource without starting anything. An instance is used by one goroutine at a time, but for Terminate,
	// LooksAlive and IsAlive, which may be called while another call has not returned.
	Open(env Env, r Resource) (Instance, error)
}

// Instance is an opened resource. Its calls end soon after ctx does; a host whose calls do not is killed. The error texts are
// shown to administrators.
type Instance interface {
	// Online returns when the resource can be used, or why it cannot: a Failure if another try here would be in vain.
	Online(ctx context.Context) error
	// Offline stops the resource in an orderly way and returns when nothing of it runs.
	Offline(ctx context.Context) error
	// Terminate stops it at once, by force, whatever state it is in. nil is a proof that nothing of it runs.
	Terminate(ctx context.Context) error
	// LooksAlive is a cheap check, IsAlive a thorough one. nil is alive.
	LooksAlive(ctx context.Context) error
	IsAlive(ctx context.Context) error
	// Active tells whether anything of the resource runs on this node, whoever started it. A Failure with a Retry but RetryHere says that it
	// cannot run here: then one that this node has not started counts as stopped.
	Active(ctx context.Context) (bool, error)
	// Close frees what Open took.
	Close() error
}

// Controller is an instance that answers control codes of its own.
type Controller interface {
	// Control returns the output and a Win32 code; 1 (ERROR_INVALID_FUNCTION) leaves the code to the default.
	Control(ctx context.Context, code uint32, in []byte) (out []byte, status uint32)
}

// Reloader is an instance that can take a changed configuration while it is online.
type Reloader interface {
	// Reload reports whether it has: then nothing else is done. Otherwise the resource is opened anew before it next comes online.
	Reload(ctx context.Context, r Resource) (done bool, err error)
}

// TypeController is a type that answers control codes for the type as a whole.
type TypeController interface {
	// TypeControl is as Controller.Control.
	TypeControl(ctx context.Context, code uint32, in []byte) (out []byte, status uint32)
}

// SignsOfLife are the bits of StatusInformation by which a resource says how the system inside it is: 0x80, it gives a heartbeat, and
// 0x100, its application is ready (CLUSRES_STATUS_OS_HEARTBEAT and _APPLICATION_READY): group sets can wait for them. 0x2, its application has
// failed (CLUSRES_STATUS_EMBEDDED_FAILURE): EmbeddedFailureAction says what follows, by default a restart.
const SignsOfLife = 0x182

// Env is what a host gives to an instance. It may be used by any goroutine.
type Env interface {
	// Progress says that a pending Online or Offline is not stuck: PendingTimeout begins again. That of a Terminate keeps the node from being
	// fenced. text may be "".
	Progress(text string)
	// Status sets the text that ResourceSpecificStatus shows, and the bits of StatusInformation. SignsOfLife among them end with the run.
	Status(text string, information uint64)
	// Failed reports that an online resource has failed, at any time between polls.
	Failed(reason string)
	// Publish sets values of properties that only the type sets, for clients to see.
	Publish(Properties)
	// PollLooksAlive switches the polls by LooksAlive off or on. Each Open begins with them on, and may switch them off: for a type that
	// reports each failure by itself.
	PollLooksAlive(on bool)
	// Scope is where the processes of the resource belong.
	Scope() Scope
	// Register tells the guardian of a thing that must not outlive the run lease, before it is made.
	Register(kind, value string) error
	// Input returns what the request that began the running Online or Offline carried, as its client sent it; nil is nothing.
	Input() []byte
	// Environ returns the environment for the processes of the resource.
	Environ() []string
}

// Scope holds the processes of one resource and of nothing else.
type Scope interface {
	// Start runs a program in the scope; exited is called once, when it has ended and Command.Output has got all that it wrote, and gets
	// nil for the exit status 0. It may be called before Start returns.
	Start(c Command, exited func(error)) (Process, error)
	// Signal sends signals to all processes of the scope.
	Signal(...unix.Signal) error
	// Kill kills all processes of the scope and returns when there are none.
	Kill(ctx context.Context) error
	// Empty reports whether there is none.
	Empty() (bool, error)
}

// Process is a running program. Its methods may be called after its end, and do nothing then.
type Process interface {
	// Signal sends a signal to the program and those that it started, as far as they have stayed in its process group.
	Signal(unix.Signal)
	// Left tells whether the program has left its scope, as su and sudo do when they open a session.
	Left() bool
}

// Exit is the error of a program that did not end with the exit status 0.
type Exit struct {
	Status int         // exit status
	Signal unix.Signal // the signal that killed it, or 0
}

// Error says how the program ended.
func (e *Exit) Error() string {
	if e.Signal != 0 {
		return "was killed by " + unix.SignalName(e.Signal)
	}
	return "ended with exit status " + strconv.Itoa(e.Status)
}

// Command is a program to run.
type Command struct {
	Path   string
	Args   []string // without the name of the program
	Env    []string
	Dir    string
	Output func(line string) // gets each line of standard output and error, cut at 1 KiB, also of what it leaves running; nil throws them away
}
