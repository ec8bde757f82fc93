// Package failover decides, as a pure function, what the cluster must do next.
//
// Step applies one event to the cluster state and returns the actions to carry out. It reads no
// clock, starts no goroutine, does no I/O and does not depend on map order. The same state and
// event therefore give the same actions on every machine. Package engine supplies the events,
// commits state and actions as one command, and carries the actions out.
//
// This package must not depend on the database, RPC or processes. DESIGN.md explains the rules.
package failover

import (
	"time"

	"clusd/internal/api/migration"
)

// State is the complete state of Step. It can be encoded as JSON and restored between any two
// steps.
type State struct {
	Config Config        `json:"config"`
	Live   Live          `json:"live"`
	Now    time.Duration `json:"now"` // cluster time of the last event
	// The leader's wall clock at the last event, in minutes of the day (0-1439), for failback
	// windows.
	Local int `json:"local"`

	// Changed names the records that the last Step has changed, created or deleted. Never encoded.
	Changed Changed `json:"-"`

	// Most limits how many groups and resources a Step changes before it defers the rest to the
	// next one. 0 means DefaultMost.
	Most int `json:"most,omitempty"`

	index *index   // derived from Config; nil until it is built
	out   []Action // actions of the current step
	cause string   // description of the current event
	who   string   // the account behind the current event, or ""
	edits int      // record edits in the current step
	all   bool     // the step concerns every group
	rest  bool     // work was deferred to the next step
	brief bool     // the step plans only for the group of its result

	agenda       *agenda         // derived from Live; nil until it is built
	reconfigured map[string]bool // groups with a new configuration or an expired timer in the current step
	partners     map[string]bool // groups that the current step concerns through an affinity rule or a clone

	reviewedClones map[string]bool // like reconfigured, for clones

	asks map[string]map[Operation][]string // by clone: the members that wait for a notice in this pass
}

// Changed is the set of records that a Step has touched. A record that is named here and absent
// from the state was deleted.
type Changed struct {
	Groups    map[string]bool
	Resources map[string]bool
	Nodes     map[uint32]bool
	Cluster   bool // Live.Cluster

	Clones map[string]bool // may be nil
}

// Config is the configuration in the registry, with defaults filled in. When Step emits an
// ActionPersist, it also updates Config, so that both agree after the commit.
type Config struct {
	Cluster   ClusterConfig              `json:"cluster"`
	Nodes     map[uint32]*NodeConfig     `json:"nodes"`
	Groups    map[string]*GroupConfig    `json:"groups"`    // by id
	Resources map[string]*ResourceConfig `json:"resources"` // by id
	Sets      map[string]*SetConfig      `json:"sets"`      // group sets by id
	Rules     map[string]*RuleConfig     `json:"rules"`     // affinity rules by name

	Clones map[string]*CloneConfig `json:"clones,omitempty"` // by name in lower case

	// Attributes has the node attributes that conditions read. An EventAttributes changes them.
	Attributes Attributes `json:"attributes,omitempty"`

	// Networks is nil if nothing is known of the interfaces. An EventNetworks replaces it.
	Networks *Networks `json:"networks,omitempty"`
}

// NodeConfig is a node of the cluster (not a witness).
type NodeConfig struct {
	Name        string `json:"name"`
	Paused      bool   `json:"paused"`      // its persistent state
	Site        string `json:"site"`        // from its FaultDomain; may be empty
	FaultDomain string `json:"faultDomain"` // for the affinity rules; "" counts as a domain of its own

	GuestRoomMiB uint32 `json:"guestRoomMiB,omitempty"` // ValueGuestRoom
}

// RuleConfig is an affinity rule.
type RuleConfig struct {
	Type    uint32   `json:"type"` // a RuleType
	Groups  []string `json:"groups"`
	Enabled bool     `json:"enabled"`
	Soft    bool     `json:"soft"` // a preference: it refuses no request and moves no running group
}

// Types of affinity rules (SDK: CLUS_AFFINITY_RULE_TYPE).
const (
	RuleNone                 = 0
	RuleSameFaultDomain      = 1
	RuleSameNode             = 2
	RuleDifferentFaultDomain = 3
	RuleDifferentNode        = 4
)

// Infinite means "no limit", "all" or "never" in a DWORD property.
const Infinite = 0xFFFFFFFF

// NodeNone is the id that stands for no node.
const NodeNone uint32 = 0

// Live is the volatile state: one record per object, so that only what changed needs to be
// committed.
type Live struct {
	Cluster   ClusterLive              `json:"cluster"`
	Nodes     map[uint32]*NodeLive     `json:"nodes"`
	Groups    map[string]*GroupLive    `json:"groups"`
	Resources map[string]*ResourceLive `json:"resources"`

	Clones map[string]*CloneLive `json:"clones,omitempty"`
}

// ClusterLive is the volatile state of the cluster as a whole.
type ClusterLive struct {
	Number   uint64        `json:"number"`             // number of the last action or probe
	Started  time.Duration `json:"started"`            // when the first node came up
	Shutdown *Shutdown     `json:"shutdown,omitempty"` // the cluster is being stopped

	Unfinished bool `json:"unfinished,omitempty"` // the last step deferred work
}

// Shutdown is a shutdown of the whole cluster in progress.
type Shutdown struct {
	Request string        `json:"request"` // answered when all is stopped
	Since   time.Duration `json:"since"`
	Done    bool          `json:"done,omitempty"` // all was stopped; nothing starts until a node comes up
}

// Place identifies one incarnation of a node.
type Place struct {
	Node        uint32 `json:"node"`
	Incarnation uint64 `json:"incarnation"`
}

// NodeLive is the volatile state of a node.
type NodeLive struct {
	Up          bool   `json:"up"`
	Incarnation uint64 `json:"incarnation"` // the latest one that was up
	// Its run lease is about to expire: nothing starts there, and placement avoids it.
	Suspect     bool            `json:"suspect,omitempty"`
	Drain       uint32          `json:"drain,omitempty"`       // NodeDrainStatus
	DrainTarget uint32          `json:"drainTarget,omitempty"` // NodeNone: the best node for each group
	Vacate      *Vacate         `json:"vacate,omitempty"`      // its groups are being moved off
	Losses      []time.Duration `json:"losses,omitempty"`      // unexpected deaths within the last hour
	Quarantine  time.Duration   `json:"quarantine,omitempty"`  // until then it gets a group only if no other node can take it
	Since       time.Duration   `json:"since,omitempty"`       // when the incarnation came up
	Unchecked   bool            `json:"unchecked,omitempty"`   // the incarnation has not reported all its strays yet

	Resumed      time.Duration `json:"resumed,omitempty"`      // when it last resumed suspended resources
	SuspendedFor time.Duration `json:"suspendedFor,omitempty"` // how long that suspension took

	// When and why it went down. Both are unset while it is up, and if an older version planned.
	DownSince time.Duration `json:"downSince,omitempty"`
	DownCause string        `json:"downCause,omitempty"`
}

// Vacate is a request to move all groups off a node.
type Vacate struct {
	Kind    MoveKind      `json:"kind"`              // MoveDrain, MoveEvict or MoveLeave
	Target  uint32        `json:"target,omitempty"`  // NodeNone: the best node for each group
	Remain  bool          `json:"remain,omitempty"`  // a group that no node may take stays
	Request string        `json:"request,omitempty"` // answered when the node is empty
	Since   time.Duration `json:"since"`

	Guests bool `json:"guests,omitempty"` // the instances of clones keep running for a migration
}

// GroupLive is the volatile state of a group.
type GroupLive struct {
	Owner    uint32        `json:"owner"`           // NodeNone: never placed
	State    uint32        `json:"state"`           // CLUSTER_GROUP_STATE
	Since    time.Duration `json:"since,omitempty"` // when State last changed
	Sequence uint64        `json:"sequence"`
	Status   uint32        `json:"status,omitempty"` // CLUSGRP_STATUS bits
	Move     *Move         `json:"move,omitempty"`   // in progress: members stop, then the owner changes
	Queued   *Move         `json:"queued,omitempty"` // waits until policy allows it
	Start    *Start        `json:"start,omitempty"`  // placed, but may not start yet
	// The owner cannot run it, and it waits for a node that can.
	Parked  bool `json:"parked,omitempty"`
	NoStart bool `json:"noStart,omitempty"` // stays offline until a client asks (Priority 0, cold start settings)
	// Stays offline until no member has a Writer, or a client starts it.
	Waits    bool `json:"waits,omitempty"`
	Anywhere bool `json:"anywhere,omitempty"` // IGNORE_AFFINITY_RULE applies on this owner
	// The node to return to on failure (move flags 2 and 0x10).
	ReturnTo uint32 `json:"returnTo,omitempty"`
	// Failback targets, best first; they wait for the window.
	Failback  []uint32 `json:"failbacks,omitempty"`
	DrainedBy uint32   `json:"drainedBy,omitempty"` // the node that it was drained from
	Tried     []uint32 `json:"tried,omitempty"`     // nodes on which it failed since it was last online
	// Nodes on which it failed before that, oldest first; they count within FailoverPeriod.
	Earlier   []uint32        `json:"earlier,omitempty"`
	Failovers []time.Duration `json:"failovers,omitempty"` // attempts within FailoverPeriod
	Online    time.Duration   `json:"online,omitempty"`    // when it came online
	Started   time.Duration   `json:"started,omitempty"`   // when it began to start
	Moved     time.Duration   `json:"moved,omitempty"`     // when it last went from one node to another
	// Request to answer when all members are stopped for deletion.
	Deleting string        `json:"deleting,omitempty"`
	Held     time.Duration `json:"held,omitempty"`    // when that request was answered
	Waiters  []Waiter      `json:"waiters,omitempty"` // requests that are answered when the group has settled
	Why      []Decision    `json:"why,omitempty"`     // placement decisions, newest first, at most 16

	Breaks []string `json:"breaks,omitempty"` // the affinity rules that it violates; replaced, never modified
	Unmet  *Unmet   `json:"unmet,omitempty"`  // set while it waits for a clone or leader; replaced, never modified

	Cutoff     *Cutoff     `json:"cutoff,omitempty"`     // replaced, never modified
	Departures []Departure `json:"departures,omitempty"` // likewise
	Directed   bool        `json:"directed,omitempty"`   // it has PrefersAttributes, but a client has chosen its owner

	Outage *Outage `json:"outage,omitempty"` // replaced, never modified
	// The node that it last left for an Outage, and when. A client's move clears them.
	LeftNode uint32        `json:"leftNode,omitempty"`
	LeftAt   time.Duration `json:"leftAt,omitempty"`

	// Both are replaced, never modified. A leader of an earlier version drops them.
	Unserved *Unserved `json:"unserved,omitempty"`
	Search   *Search   `json:"search,omitempty"`

	MoveRefused time.Duration `json:"moveRefused,omitempty"` // when its primary last refused a move
	HandedOver  time.Duration `json:"handedOver,omitempty"`  // when a prepared move gave it to its owner

	Migration *Migration       `json:"migration,omitempty"`
	Migrated  *MigrationResult `json:"migrated,omitempty"` // the last migration or save that has ended
	StaysOn   uint32           `json:"staysOn,omitempty"`  // the node in whose last drain its migration has failed
}

// Waiter is a request that is answered when a group or node has settled.
type Waiter struct {
	Request string `json:"request"`
	Online  bool   `json:"online"` // success means online, not offline
}

// Start holds the conditions that a placed group waits for before it starts.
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
	MoveAffinity  MoveKind = "affinity"  // an affinity rule wants it elsewhere
	MoveNetwork   MoveKind = "network"   // an interface of its owner has failed
)

// Move is a change of owner.
type Move struct {
	Kind MoveKind `json:"kind"`
	From uint32   `json:"from"`
	To   uint32   `json:"to,omitempty"` // NodeNone: the best when all is stopped
	// Only To is acceptable: a client named it, or this is a queued failback.
	Named bool   `json:"named,omitempty"`
	Flags uint32 `json:"flags,omitempty"` // CLUSAPI_GROUP_MOVE_FLAGS
	Input []byte `json:"input,omitempty"` // lpInBuffer
	// A client's move that leaves members offline which a client took offline.
	Keep   bool          `json:"keep,omitempty"`
	Since  time.Duration `json:"since"`
	Reason Reason        `json:"reason"`

	// No member stops while this is set. It is replaced, never modified. A leader of an earlier
	// version drops it, and goes on with the move.
	Preparation *Preparation `json:"preparation,omitempty"`
	Prepared    bool         `json:"prepared,omitempty"` // the primaries have answered

	Migration migration.Kind `json:"migration,omitempty"` // the kind that a client has asked for
	Migrates  bool           `json:"migrates,omitempty"`  // GroupLive.Migration belongs to this move
}

// ResourceLive is the volatile state of a resource.
type ResourceLive struct {
	State    uint32        `json:"state"`           // CLUSTER_RESOURCE_STATE
	Since    time.Duration `json:"since,omitempty"` // when State last changed
	Sequence uint64        `json:"sequence"`
	Group    string        `json:"group,omitempty"` // at the last step, for the sequence number
	// Where it may be running: set with the Online action, cleared when it is proved stopped.
	At  *Place `json:"at,omitempty"`
	Run uint64 `json:"run,omitempty"` // number of the Online action of this run
	Op  *Op    `json:"op,omitempty"`  // the pending action
	// A lost node that may still write to this disk; it blocks starts until it returns or a client
	// overrides it.
	Writer uint32 `json:"writer,omitempty"`
	// The last known persistent state; WishNone in records of older versions.
	Persistent Wish `json:"persistent,omitempty"`
	// Overrides the persistent state, usually until the group moves.
	Wish        Wish            `json:"wish,omitempty"`
	Bounce      bool            `json:"bounce,omitempty"`      // go offline once, then back to the persistent state
	Force       bool            `json:"force,omitempty"`       // stop by Terminate
	Locked      bool            `json:"locked,omitempty"`      // locked mode ([MS-CMRP] 3.1.1.1.1)
	Maintenance uint32          `json:"maintenance,omitempty"` // MAINTENANCE_MODE_TYPE and Maintenance bits; 0: none
	Embedded    bool            `json:"embedded,omitempty"`    // the application inside has failed
	Heartbeat   time.Duration   `json:"heartbeat,omitempty"`   // when SignHeartbeat was raised; 0 if it is not
	Ready       time.Duration   `json:"ready,omitempty"`       // likewise for SignReady
	Restarts    []time.Duration `json:"restarts,omitempty"`    // on this node, within RestartPeriod
	RestartAt   time.Duration   `json:"restartAt,omitempty"`   // time of the next restart; 0 for none
	// Its restarts are used up, and only the attempt after RetryPeriodOnFailure remains or has
	// failed. Clients do not wait for that attempt.
	Retried  bool      `json:"retried,omitempty"`
	Stranded bool      `json:"stranded,omitempty"` // when it failed last, no other node could take the group
	Code     uint32    `json:"code,omitempty"`     // Win32 code of the last operation
	Failure  string    `json:"failure,omitempty"`  // cause of the last failure
	Blocked  string    `json:"blocked,omitempty"`  // why it cannot be stopped
	Input    []byte    `json:"input,omitempty"`    // lpInBuffer of the current request
	Why      *Decision `json:"why,omitempty"`      // reason for the last action

	FailedAt time.Duration `json:"failedAt,omitempty"` // time of the last failure
	FailedOn uint32        `json:"failedOn,omitempty"` // node of the last failure

	// The starts that have failed since it was last online or a client asked for it. No safety rule
	// depends on the count, so a leader of an earlier version may drop it.
	FailedStarts int `json:"failedStarts,omitempty"`
	// Halted means that the history has a halt of the resource since it was last online.
	Halted bool `json:"halted,omitempty"`

	// For ValueKeepTrying. A leader of an earlier version may drop them.
	RestartWish bool    `json:"restartWish,omitempty"` // the service asks to be restarted
	Attempt     Attempt `json:"attempt,omitzero"`

	// While the resource is Failed and is not restarted or failed over at once, Recovery says why.
	// Limit names the property whose limit is used up, if that is the reason.
	Recovery string `json:"recovery,omitempty"`
	Limit    string `json:"limit,omitempty"`

	// While At is set: the run leaves the disk unmounted, because of its maintenance mode.
	Unmounted bool `json:"unmounted,omitempty"`

	// A client's request is being carried out, so it may stop and start despite maintenance mode.
	Requested bool `json:"requested,omitempty"`

	// The owner on which the resource cannot exist, and its identity when the node reported that.
	ForeignOn uint32 `json:"foreignOn,omitempty"`
	ForeignAs string `json:"foreignAs,omitempty"`

	Strays  []Stray `json:"strays,omitempty"`  // at most one per node, in the order of the nodes
	Probe   *Probe  `json:"probe,omitempty"`   // kept until the resource is online
	Refused bool    `json:"refused,omitempty"` // it is Failed only because a copy may run somewhere
	Probed  string  `json:"probed,omitempty"`  // identity that needs no further probe

	Obstacles []Obstacle `json:"obstacles,omitempty"` // in the order of the nodes; replaced, never modified
	Setbacks  []Setback  `json:"setbacks,omitempty"`  // likewise

	// Verdict is about the run at At. VerdictSince is when that began or ceased to serve.
	Verdict      Verdict       `json:"verdict,omitzero"`
	VerdictSince time.Duration `json:"verdictSince,omitempty"`

	// These describe the run at At. Times are in milliseconds.
	StopTime    uint32 `json:"stopTime,omitempty"`    // the stop time that the node should use
	StopWait    uint32 `json:"stopWait,omitempty"`    // the longest one that it may be using
	StopVersion uint64 `json:"stopVersion,omitempty"` // counts the changes of StopTime
	Mount       Mount  `json:"mount,omitzero"`        // ResourceConfig.Mount when the start was ordered

	// Outside says that its work outlives its processes. StopGuess is the time that its type expects
	// for a forced stop, and OutsideWait the resulting wait of a takeover, both in milliseconds.
	Outside     bool     `json:"outside,omitempty"`
	StopGuess   uint32   `json:"stopGuess,omitempty"`
	OutsideWait uint32   `json:"outsideWait,omitempty"`
	Overlap     *Overlap `json:"overlap,omitempty"` // the last one; replaced, never modified

	Clone *CloneRun `json:"clone,omitempty"` // set with At for an instance or a role
	// A client or a planned move has chosen the owner for this role, whatever the scores are.
	Assigned bool   `json:"assigned,omitempty"`
	Waits    string `json:"waits,omitempty"` // why this role does not start

	Attached      Attachment `json:"attached,omitzero"`       // set for an address
	AwaitsNetwork bool       `json:"awaitsNetwork,omitempty"` // it is Failed until its interface returns

	// Of a guest. A leader of an earlier version drops both, so the guest boots at its next start.
	Offer  *migration.Offer `json:"offer,omitempty"` // since it last booted; replaced, never modified
	Ticket *Ticket          `json:"ticket,omitempty"`

	// Set from a crash of its node's clusd until the result of its next start. A leader of an earlier
	// version drops it.
	Frozen *Frozen `json:"frozen,omitempty"`
}

// Wish is a client's request that overrides the persistent state of a resource.
type Wish uint8

// Values of Wish.
const (
	WishNone Wish = iota
	WishOnline
	WishOffline // survives a move only while a provider that a client took offline is missing
	// Survives every move that no client requested, because an administrator may be repairing the
	// disk. The persistent state is Offline.
	WishStayOffline
)

// Op is an action that a node is carrying out. Its result carries the same number.
type Op struct {
	Number   uint64        `json:"number"`
	Kind     ActionKind    `json:"kind"`
	Place    Place         `json:"place"`
	Since    time.Duration `json:"since"`
	Deadline time.Duration `json:"deadline,omitempty"` // 0: none

	After map[string]uint64 `json:"after,omitempty"` // predecessors in the chain: action numbers by resource
	Next  []string          `json:"next,omitempty"`  // resources whose action is chained to this one
}

// Decision is a reason with its time.
type Decision struct {
	At     time.Duration `json:"at"`
	What   string        `json:"what"` // "move n1 -> n2", "online on n1"
	Reason Reason        `json:"reason"`
}

// Reason explains a decision. Its texts are written to be read as "Cause; Rule (Considered)".
type Reason struct {
	Rule       string `json:"rule"`                 // the condition that applied, and its consequence
	Cause      string `json:"cause"`                // the event, in the past tense
	Considered string `json:"considered,omitempty"` // details, such as the reasons against other nodes
}
