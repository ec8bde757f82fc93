// Package failover decides, as a pure function, what the cluster must do next.
//
// Step takes the state of the cluster and one event, changes the state, and says what must be done. It reads no clock, starts
// no goroutine, does no I/O, and ranges over no map in an order that matters: the same state and event give the same actions on
// every machine. The engine (failover/engine) feeds it, commits state and actions as one command, and carries the actions out.
// DESIGN.md tells the rules; the package must never learn of the database, of RPC or of processes.
package failover

import "time"

// State is everything that Step knows. It is plain data: it survives encoding as JSON between any two steps.
type State struct {
	Config Config        `json:"config"`
	Live   Live          `json:"live"`
	Now    time.Duration `json:"now"`   // cluster time of the last event
	Local  int           `json:"local"` // minute of the day, 0-1439, of the leader's wall clock at the last event; for failback windows

	// Changed names the records that the last Step has changed, created or deleted. Never encoded.
	Changed Changed `json:"-"`

	// Most is how many groups and resources a Step may change before it leaves the rest to the next one; 0: DefaultMost.
	Most int `json:"most,omitempty"`

	index *index   // of Config; nil: to be made
	out   []Action // of the step that is under way
	cause string   // the event of the step that is under way, in words
	edits int      // changes of records in the step that is under way
	all   bool     // the step concerns every group
	rest  bool     // something was left to the next step
}

// Changed is the set of records that a Step has touched. A record that is named here and absent from the state was deleted.
type Changed struct {
	Groups    map[string]bool
	Resources map[string]bool
	Nodes     map[uint32]bool
	Cluster   bool // Live.Cluster
}

// Config is what the registry says, with all defaults filled in (see the Default functions).
// Step changes what it persists (see ActionPersist) here, too, so that state and registry agree after the commit.
type Config struct {
	Cluster   ClusterConfig              `json:"cluster"`
	Nodes     map[uint32]*NodeConfig     `json:"nodes"`
	Groups    map[string]*GroupConfig    `json:"groups"`    // by id
	Resources map[string]*ResourceConfig `json:"resources"` // by id
	Sets      map[string]*SetConfig      `json:"sets"`      // group sets by id
	Rules     map[string]*RuleConfig     `json:"rules"`     // affinity rules by name
}

// ClusterConfig holds the cluster's properties that steer failover.
type ClusterConfig struct {
	QuarantineThreshold    uint32 `json:"quarantineThreshold"`          // unexpected losses of a node within an hour; 0 and 0xFFFFFFFF: never
	QuarantineDuration     uint32 `json:"quarantineDuration"`           // seconds
	EnforcedAntiAffinity   bool   `json:"enforcedAntiAffinity"`         // ClusterEnforcedAntiAffinity
	GroupDependencyTimeout uint32 `json:"groupDependencyTimeout"`       // seconds that a group waits for its provider groups and sets
	GroupWaitDelay         uint32 `json:"groupWaitDelay"`               // ClusterGroupWaitDelay: seconds that a cold start waits for a preferred owner
	ShutdownTimeout        uint32 `json:"shutdownTimeout"`              // ShutdownTimeoutInMinutes
	IgnorePersistentState  bool   `json:"ignorePersistentStateOnStart"` // IgnorePersistentStateOnStartup: a cold start starts nothing
	DrainOnShutdown        bool   `json:"drainOnShutdown"`
	UnfencedDiskTakeover   bool   `json:"unfencedDiskTakeover"` // disks start at once although their last node may still write to them
	PreferredSite          string `json:"preferredSite"`        // for groups without one of their own
	QuorumResource         string `json:"quorumResource"`       // id; may go online on a paused node
	Chains                 bool   `json:"chains"`               // every node heeds Action.After: it does several actions in a row
	Strays                 bool   `json:"strays"`               // every node reports strays, answers probes and heeds stop times
}

// NodeConfig is a node of the cluster (not a witness).
type NodeConfig struct {
	Name        string `json:"name"`
	Paused      bool   `json:"paused"`      // its persistent state
	Site        string `json:"site"`        // of its FaultDomain; "" is none
	FaultDomain string `json:"faultDomain"` // for the affinity rules; "" counts as a domain of its own
}

// GroupConfig is a group.
type GroupConfig struct {
	Name                string   `json:"name"`
	Online              bool     `json:"online"`          // PersistentState
	PreferredOwners     []uint32 `json:"preferredOwners"` // most preferred first
	PreferredSites      []string `json:"preferredSites"`  // PreferredSite, "
	Priority            uint32   `json:"priority"`        // 3000, 2000, 1000; 0: is not started by itself
	FailoverThreshold   uint32   `json:"failoverThreshold"`
	FailoverPeriod      uint32   `json:"failoverPeriod"`      // hours
	AutoFailback        bool     `json:"autoFailback"`        // AutoFailbackType
	FailbackWindowStart uint32   `json:"failbackWindowStart"` // hour 0-23; above: any time
	FailbackWindowEnd   uint32   `json:"failbackWindowEnd"`
	DefaultOwner        uint32   `json:"defaultOwner"` // 0xFFFFFFFF: none
	AntiAffinity        []string `json:"antiAffinity"` // AntiAffinityClassNames
	StartDelay          uint32   `json:"startDelay"`   // GroupStartDelay, milliseconds
	ColdStart           uint32   `json:"coldStart"`    // ColdStartSetting: 0 always, 1 do not start, 2 allowed
	DependsOn           []string `json:"dependsOn"`    // ids of groups
	DependsOnSet        string   `json:"dependsOnSet"` // id of a set
	Special             bool     `json:"special"`      // holds a cluster shared volume (55C)
	LockedFromMoving    bool     `json:"lockedFromMoving"`
	StopTime            uint32   `json:"stopTime"` // CleanStopTime, milliseconds
}

// ResourceConfig is a resource. Millisecond values keep the units of the properties; poll intervals are the monitor's business.
type ResourceConfig struct {
	Name                  string     `json:"name"`
	Group                 string     `json:"group"`
	Type                  string     `json:"type"`
	Core                  bool       `json:"core"`
	Online                bool       `json:"online"`         // PersistentState; the group's where the resource has none
	Providers             [][]string `json:"providers"`      // AND of ORs: of each set one member must be online
	PossibleOwners        []uint32   `json:"possibleOwners"` // intersected with the type's PossibleNodes; nil: all nodes, empty: none
	RestartAction         uint32     `json:"restartAction"`
	RestartThreshold      uint32     `json:"restartThreshold"`
	RestartPeriod         uint32     `json:"restartPeriod"`        // ms; 0xFFFFFFFF: for ever
	RestartDelay          uint32     `json:"restartDelay"`         // ms
	RetryPeriodOnFailure  uint32     `json:"retryPeriodOnFailure"` // ms; 0xFFFFFFFF: never
	PendingTimeout        uint32     `json:"pendingTimeout"`       // ms; the type's where the resource has none; 0xFFFFFFFF: none
	EmbeddedFailureAction uint32     `json:"embeddedFailureAction"`
	Maintenance           uint32     `json:"maintenance"` // MAINTENANCE_MODE_TYPE that a resource has which was not known yet
	Writer                uint32     `json:"writer"`      // ResourceLive.Writer, likewise, of a cold start

	Identity string            `json:"identity"`           // digest of the properties that say what runs; "": no probe is needed
	Adopts   bool              `json:"adopts"`             // its Online takes over a copy that already runs on the same node
	MayRunOn map[uint32]uint32 `json:"mayRunOn,omitempty"` // the nonzero ValueMayRunOn values, by node
}

// SetConfig is a group set.
type SetConfig struct {
	Name           string   `json:"name"`
	Groups         []string `json:"groups"`
	DependsOn      []string `json:"dependsOn"` // ids of sets
	Global         bool     `json:"global"`
	StartupSetting uint32   `json:"startupSetting"` // SetDelay, SetOnline, SetHeartbeat or SetReady
	StartupCount   uint32   `json:"startupCount"`   // 0xFFFFFFFF: all, 0: more than half
	StartupDelay   uint32   `json:"startupDelay"`   // seconds after the start; SetDelay
	ReadyDelay     uint32   `json:"readyDelay"`     // seconds after the condition is met; the other settings
}

// RuleConfig is an affinity rule.
type RuleConfig struct {
	Type    uint32   `json:"type"` // a RuleType
	Groups  []string `json:"groups"`
	Enabled bool     `json:"enabled"`
}

// Types of affinity rules (SDK: CLUS_AFFINITY_RULE_TYPE).
const (
	RuleNone                 = 0
	RuleSameFaultDomain      = 1
	RuleSameNode             = 2
	RuleDifferentFaultDomain = 3
	RuleDifferentNode        = 4
)

// Infinite stands in a DWORD property for "no limit", "all" or "never".
const Infinite = 0xFFFFFFFF

// NodeNone is no node.
const NodeNone uint32 = 0

// Live is the volatile state: one record per object, so that only what changed needs to be committed.
type Live struct {
	Cluster   ClusterLive              `json:"cluster"`
	Nodes     map[uint32]*NodeLive     `json:"nodes"`
	Groups    map[string]*GroupLive    `json:"groups"`
	Resources map[string]*ResourceLive `json:"resources"`
}

// ClusterLive is the volatile state of the cluster as a whole.
type ClusterLive struct {
	Number   uint64        `json:"number"`             // of the last action
	Started  time.Duration `json:"started"`            // when the first node came up
	Shutdown *Shutdown     `json:"shutdown,omitempty"` // the cluster is being stopped

	Unfinished bool `json:"unfinished,omitempty"` // the last step was full: the next one goes on
}

// Shutdown is a stop of the whole cluster that is under way.
type Shutdown struct {
	Request string        `json:"request"` // answered when all is stopped
	Since   time.Duration `json:"since"`
	Done    bool          `json:"done,omitempty"` // all was stopped; nothing starts until a node comes up
}

// Place is one run of a node: what ran there ended with the incarnation.
type Place struct {
	Node        uint32 `json:"node"`
	Incarnation uint64 `json:"incarnation"`
}

// NodeLive is the volatile state of a node.
type NodeLive struct {
	Up          bool            `json:"up"`
	Incarnation uint64          `json:"incarnation"`           // of the last run that was Up
	Suspect     bool            `json:"suspect,omitempty"`     // its run lease seems to end: nothing starts there, and groups go there last
	Drain       uint32          `json:"drain,omitempty"`       // NodeDrainStatus
	DrainTarget uint32          `json:"drainTarget,omitempty"` // NodeNone: the best node for each group
	Vacate      *Vacate         `json:"vacate,omitempty"`      // its groups are being moved off
	Losses      []time.Duration `json:"losses,omitempty"`      // unexpected deaths within the last hour
	Quarantine  time.Duration   `json:"quarantine,omitempty"`  // until then it gets a group only if no other node can take it
	Since       time.Duration   `json:"since,omitempty"`       // when the incarnation came up
	Unchecked   bool            `json:"unchecked,omitempty"`   // the incarnation has not reported all its strays yet

	Resumed      time.Duration `json:"resumed,omitempty"`      // when it last resumed suspended resources
	SuspendedFor time.Duration `json:"suspendedFor,omitempty"` // how long that suspension took
}

// Vacate is the wish to have no group on a node.
type Vacate struct {
	Kind    MoveKind      `json:"kind"`              // MoveDrain, MoveEvict or MoveLeave
	Target  uint32        `json:"target,omitempty"`  // NodeNone: the best node for each group
	Remain  bool          `json:"remain,omitempty"`  // a group that no node may take stays
	Request string        `json:"request,omitempty"` // answered when the node is empty
	Since   time.Duration `json:"since"`
}

// GroupLive is the volatile state of a group.
type GroupLive struct {
	Owner     uint32          `json:"owner"`           // NodeNone: never placed
	State     uint32          `json:"state"`           // CLUSTER_GROUP_STATE
	Since     time.Duration   `json:"since,omitempty"` // when State last changed
	Sequence  uint64          `json:"sequence"`
	Status    uint32          `json:"status,omitempty"`    // CLUSGRP_STATUS bits
	Move      *Move           `json:"move,omitempty"`      // under way: members go offline, then the owner changes
	Queued    *Move           `json:"queued,omitempty"`    // waits until policy allows it
	Start     *Start          `json:"start,omitempty"`     // placed, but may not start yet
	Parked    bool            `json:"parked,omitempty"`    // it is on a node that cannot run it, for want of another
	NoStart   bool            `json:"noStart,omitempty"`   // stays offline until a client asks (Priority 0, cold start settings)
	Waits     bool            `json:"waits,omitempty"`     // lost its node, which may still write to a disk of it: stays offline until no member has a Writer, or a client asks
	Anywhere  bool            `json:"anywhere,omitempty"`  // IGNORE_AFFINITY_RULE was given: affinity does not hold it back here
	ReturnTo  uint32          `json:"returnTo,omitempty"`  // where it goes when it fails here (move flags 2 and 0x10)
	Failback  []uint32        `json:"failbacks,omitempty"` // better owners that came up, the best first: go to one when the window opens
	DrainedBy uint32          `json:"drainedBy,omitempty"` // node that it left by a drain
	Tried     []uint32        `json:"tried,omitempty"`     // nodes on which it failed since it was last online
	Earlier   []uint32        `json:"earlier,omitempty"`   // nodes on which it failed before that, the last one last; they count within FailoverPeriod
	Failovers []time.Duration `json:"failovers,omitempty"` // attempts within FailoverPeriod
	Online    time.Duration   `json:"online,omitempty"`    // since when it is online
	Started   time.Duration   `json:"started,omitempty"`   // since when it is not offline
	Deleting  string          `json:"deleting,omitempty"`  // request that is answered when all is stopped; then a client deletes it
	Held      time.Duration   `json:"held,omitempty"`      // since when it waits for that
	Waiters   []Waiter        `json:"waiters,omitempty"`   // requests that are answered when the group has settled
	Why       []Decision      `json:"why,omitempty"`       // how it came where it is, newest first, at most 16
}

// Waiter is a request that is answered when a group or node has settled.
type Waiter struct {
	Request string `json:"request"`
	Online  bool   `json:"online"` // good when the group is online; else when it is offline
}

// Start holds a group back that was placed but did not start.
type Start struct {
	Since     time.Duration `json:"since"`
	NotBefore time.Duration `json:"notBefore,omitempty"` // GroupStartDelay, ClusterGroupWaitDelay
	Priority  bool          `json:"priority,omitempty"`  // waits for groups of higher priority on its node
	Providers bool          `json:"providers,omitempty"` // waits for its provider groups and sets
	Planned   bool          `json:"planned,omitempty"`   // it ran before: waits only for providers that are wanted online
	Awaits    uint32        `json:"awaits,omitempty"`    // preferred owner that a cold start waits for, until NotBefore
	Reason    string        `json:"reason,omitempty"`    // what it waits for now
	Status    uint32        `json:"status,omitempty"`    // CLUSGRP_STATUS bit of the reason
}

// MoveKind says why a group moves.
type MoveKind string

// The kinds of moves.
const (
	MoveClient    MoveKind = "move"      // a client asked
	MoveFailover  MoveKind = "failover"  // a resource has used up its restarts
	MoveNodeLoss  MoveKind = "node-loss" // its owner went down
	MoveColdStart MoveKind = "placement" // it had no owner
	MoveFailback  MoveKind = "failback"  // a better owner came up
	MoveReturn    MoveKind = "return"    // it failed on the target of a move
	MoveRescue    MoveKind = "rescue"    // it cannot run where it is
	MoveDrain     MoveKind = "drain"     // its owner is drained
	MoveEvict     MoveKind = "evict"     // its owner is evicted
	MoveLeave     MoveKind = "leave"     // its owner stops
)

// Move is a change of owner.
type Move struct {
	Kind   MoveKind      `json:"kind"`
	From   uint32        `json:"from"`
	To     uint32        `json:"to,omitempty"`    // NodeNone: the best when all is stopped
	Named  bool          `json:"named,omitempty"` // no node but To will do: a client named it, or a queued failback is for it
	Flags  uint32        `json:"flags,omitempty"` // CLUSAPI_GROUP_MOVE_FLAGS
	Input  []byte        `json:"input,omitempty"` // lpInBuffer
	Keep   bool          `json:"keep,omitempty"`  // a client asked for it, but not for what one took offline
	Since  time.Duration `json:"since"`
	Reason Reason        `json:"reason"`
}

// ResourceLive is the volatile state of a resource.
type ResourceLive struct {
	State       uint32          `json:"state"`           // CLUSTER_RESOURCE_STATE
	Since       time.Duration   `json:"since,omitempty"` // when State last changed
	Sequence    uint64          `json:"sequence"`
	Group       string          `json:"group,omitempty"`       // at the last step, for the sequence number
	At          *Place          `json:"at,omitempty"`          // where it may be running: set with Online, cleared when it is proved stopped
	Run         uint64          `json:"run,omitempty"`         // number of the Online that it runs by
	Op          *Op             `json:"op,omitempty"`          // under way
	Writer      uint32          `json:"writer,omitempty"`      // node that is down and may still write to this disk: it starts nowhere until that is back, or a client vouches for it
	Persistent  Wish            `json:"persistent,omitempty"`  // the persistent state that was known last; WishNone: an earlier version did not note it
	Wish        Wish            `json:"wish,omitempty"`        // stands over the persistent state, most until the group moves
	Bounce      bool            `json:"bounce,omitempty"`      // go offline once, then back to the persistent state
	Force       bool            `json:"force,omitempty"`       // stop by Terminate
	Locked      bool            `json:"locked,omitempty"`      // locked mode ([MS-CMRP] 3.1.1.1.1)
	Maintenance uint32          `json:"maintenance,omitempty"` // MAINTENANCE_MODE_TYPE; 0: none
	Embedded    bool            `json:"embedded,omitempty"`    // the application inside has failed
	Heartbeat   time.Duration   `json:"heartbeat,omitempty"`   // since when it gives SignHeartbeat; 0: it does not
	Ready       time.Duration   `json:"ready,omitempty"`       // the same of SignReady
	Restarts    []time.Duration `json:"restarts,omitempty"`    // on this node, within RestartPeriod
	RestartAt   time.Duration   `json:"restartAt,omitempty"`   // when a failed resource is tried again; 0: not
	Retried     bool            `json:"retried,omitempty"`     // only tries after RetryPeriodOnFailure are left, for which no client waits
	Stranded    bool            `json:"stranded,omitempty"`    // when it failed last, no other node could take the group
	Code        uint32          `json:"code,omitempty"`        // Win32 code of the last operation
	Failure     string          `json:"failure,omitempty"`     // what was said when it failed last
	Blocked     string          `json:"blocked,omitempty"`     // why it cannot be stopped
	Input       []byte          `json:"input,omitempty"`       // lpInBuffer of the request that is being carried out
	Why         *Decision       `json:"why,omitempty"`         // of the last action

	Strays  []Stray `json:"strays,omitempty"`  // at most one per node, in the order of the nodes
	Probe   *Probe  `json:"probe,omitempty"`   // kept until the resource is online
	Refused bool    `json:"refused,omitempty"` // it is Failed only because a copy may run somewhere
	Probed  string  `json:"probed,omitempty"`  // identity that needs no further probe

	// Of the run at At, in milliseconds.
	StopTime    uint32 `json:"stopTime,omitempty"`    // the stop time that the node shall use
	StopWait    uint32 `json:"stopWait,omitempty"`    // the longest one that it may be using
	StopVersion uint64 `json:"stopVersion,omitempty"` // counts the changes of StopTime
}

// Wish is what a client wants of a resource in spite of its persistent state.
type Wish uint8

// The wishes.
const (
	WishNone Wish = iota
	WishOnline
	WishOffline     // when the group moves, only as long as it lacks what a client took offline
	WishStayOffline // also when the group moves, unless a client has moved it: who took a disk offline may be repairing it. The persistent state is Offline
)

// Op is an action that a node carries out; its result carries the number.
type Op struct {
	Number   uint64        `json:"number"`
	Kind     ActionKind    `json:"kind"`
	Place    Place         `json:"place"`
	Since    time.Duration `json:"since"`
	Deadline time.Duration `json:"deadline,omitempty"` // 0: none

	After map[string]uint64 `json:"after,omitempty"` // the node begins it when these have succeeded: numbers by resource
	Next  []string          `json:"next,omitempty"`  // resources whose action names this one there
}

// Decision is a reason with its time.
type Decision struct {
	At     time.Duration `json:"at"`
	What   string        `json:"what"` // "move n1 -> n2", "online on n1"
	Reason Reason        `json:"reason"`
}

// Reason says why something is done: the rule, the event that brought it up, and what else was considered.
type Reason struct {
	Rule       string `json:"rule"`
	Cause      string `json:"cause"`
	Considered string `json:"considered,omitempty"`
}
