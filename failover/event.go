package failover

import (
	"time"

	"clusd/internal/api/health"
	"clusd/internal/api/migration"
	"clusd/internal/api/reason"
)

// Event is an input of Step. Kind, At and Local are always set; the other fields depend on Kind.
type Event struct {
	Kind  EventKind     `json:"kind"`
	At    time.Duration `json:"at"`    // cluster time, never decreasing
	Local int           `json:"local"` // minute of the day on the leader's wall clock

	Node        uint32 `json:"node,omitempty"`        // node events, results and health
	Incarnation uint64 `json:"incarnation,omitempty"` // as for Node
	Clean       bool   `json:"clean,omitempty"`       // EventNodeDown: a clean exit, not counted for quarantine
	OK          bool   `json:"ok,omitempty"`          // EventLease: renewed again

	// Writes lists, for EventNodeDown, the disks that the node may still write to. Its lease has
	// expired, but it is not fenced and has not proved them stopped.
	Writes []string `json:"writes,omitempty"`
	// Expired means, for EventNodeDown, that lease expiry is the only evidence. Groups with a stop
	// time may still be stopping.
	Expired bool `json:"expired,omitempty"`
	// Blameless means, for EventNodeDown, that the leader was stalled, so that no lease could be renewed.
	Blameless bool `json:"blameless,omitempty"`
	// FencesItself accompanies Expired if the node resets itself when a stop outlasts its lease.
	FencesItself bool `json:"fencesItself,omitempty"`
	// RestartWait is set, for EventNodeDown, if the machine may have outlived its clusd. Groups with
	// frozen guests wait that long for the node.
	RestartWait time.Duration `json:"restartWait,omitempty"`

	Resource string  `json:"resource,omitempty"` // results and health
	Number   uint64  `json:"number,omitempty"`   // results: the action; health: the Online action
	Outcome  Outcome `json:"outcome,omitempty"`
	Code     uint32  `json:"code,omitempty"`  // Win32 code of a failure
	Text     string  `json:"text,omitempty"`  // cause of a failure or of a node's loss, quoted in reasons
	Retry    Retry   `json:"retry,omitempty"` // set for a failed Online
	Signs    uint32  `json:"signs,omitempty"` // OutcomeSigns: all current signals

	// RestartWish says, for results and health, that the service asks to be restarted when it fails.
	RestartWish bool `json:"restartWish,omitempty"`

	// ShutDown accompanies the OutcomeFailed of a guest that has shut itself down, and is to stay
	// off. A leader of an earlier version sees only the failure.
	ShutDown bool `json:"shutDown,omitempty"`

	// Backlog says that further results follow at once. The step may leave other groups to them.
	Backlog bool `json:"backlog,omitempty"`

	// Foreign accompanies RetryElsewhere if the resource by design cannot exist on the node, such as
	// an address of another subnet.
	Foreign bool `json:"foreign,omitempty"`

	Unconfirmed bool   `json:"unconfirmed,omitempty"` // EventStray: see Stray
	Stopping    bool   `json:"stopping,omitempty"`    // EventStray: see Stray
	StopVersion uint64 `json:"stopVersion,omitempty"` // OutcomeStopTime: the version that the node uses

	Verdict Verdict `json:"verdict,omitzero"` // EventVerdict, and OutcomeOnline

	Obstacle *health.Obstacle `json:"obstacle,omitempty"` // EventReadiness: nil if the node is ready

	// Sent accompanies OutcomeStopped if the Offline of a ticket has handed the guest's memory over.
	Sent   bool             `json:"sent,omitempty"`
	Ticket string           `json:"ticket,omitempty"` // EventAdmission: the ticket's ID
	Offer  *migration.Offer `json:"offer,omitempty"`  // EventOffer

	Count    int           `json:"count,omitempty"`    // EventResumed
	Duration time.Duration `json:"duration,omitempty"` // EventResumed, EventWork, EventStopTook
	Ago      time.Duration `json:"ago,omitempty"`      // since the end of a late stop, or since a verdict holds

	Scores map[string]int32 `json:"scores,omitempty"` // EventScores: all scores of the node, by clone
	// Objections are, for EventScores, the reasons why instances have no score, by clone.
	Objections map[string]string `json:"objections,omitempty"`
	// Prospects say, for EventScores, what becomes of those instances.
	Prospects map[string]Prospect `json:"prospects,omitempty"`
	// Answers are, for EventScores, those of the instances that prepare moves.
	Answers map[string]string `json:"answers,omitempty"`

	Attributes Attributes `json:"attributes,omitempty"` // EventAttributes: those that changed, on all nodes
	Networks   *Networks  `json:"networks,omitempty"`   // EventNetworks: all of them

	Who     string   `json:"who,omitempty"`     // EventConfig: the account that added or evicted a node
	Config  *Config  `json:"config,omitempty"`  // EventConfig: the new configuration
	Request *Request `json:"request,omitempty"` // EventRequest

	// Only limits an EventConfig to these groups. Config then holds just them and all their members,
	// and those that it lacks were deleted. If a resource changes its group, both groups are named.
	Only []string `json:"only,omitempty"`
	// Shared limits an EventConfig to the groups in Only, which may be none, and to these objects.
	Shared *Shared `json:"shared,omitempty"`
}

// Shared names the objects other than groups that a partial EventConfig replaces. The sets,
// rules and clones that its Config lacks were deleted.
type Shared struct {
	Cluster bool     `json:"cluster,omitempty"` // Config.Cluster and all of Config.Nodes
	Sets    []string `json:"sets,omitempty"`
	Rules   []string `json:"rules,omitempty"`
	Clones  []string `json:"clones,omitempty"`
}

// Partial reports whether an EventConfig holds only a part of the configuration.
func (e Event) Partial() bool { return len(e.Only) > 0 || e.Shared != nil }

// EventKind is a kind of event.
type EventKind string

// The kinds of events.
const (
	EventConfig  EventKind = "config"  // the configuration changed
	EventRequest EventKind = "request" // a client made a request
	EventResult  EventKind = "result"  // an action ended or made progress
	EventHealth  EventKind = "health"  // an online resource failed or changed its status
	// A node holds a run lease; without ClusterConfig.Strays it has no strays.
	EventNodeUp   EventKind = "node-up"
	EventNodeDown EventKind = "node-down" // nothing of that incarnation runs any more
	EventLease    EventKind = "lease"     // a hint that a run lease is about to expire or, with OK, was renewed
	EventTick     EventKind = "tick"      // the time returned by State.Next has come
	EventStray    EventKind = "stray"     // a node cannot prove a resource stopped; Text says why
	// A node proved a resource stopped; Number is the probe's, and Text is set if a copy ran.
	EventAbsent  EventKind = "absent"
	EventResumed EventKind = "resumed" // a node had suspended Count resources for Duration
	EventChecked EventKind = "checked" // a new incarnation has reported all its strays
	EventFenced  EventKind = "fenced"  // the device named by Text has switched a lost incarnation off

	EventReadiness EventKind = "readiness" // a node says whether a resource could start there
	// EventVerdict says whether a resource serves. Number is that of its Online.
	EventVerdict EventKind = "verdict"

	// EventWork is the owner's verdict. With OK, the resource has work outside of its processes, and
	// Duration may be the expected time of a forced stop.
	EventWork EventKind = "work"
	// EventStopTook gives the Duration of an orderly stop or, without OK, of one that outlasted a lease.
	EventStopTook EventKind = "stop-took"

	EventScores   EventKind = "scores"   // the promotion scores of a node changed
	EventNotified EventKind = "notified" // an instance has handled the notice with that Number

	EventAttributes EventKind = "attributes" // node attributes changed
	EventNetworks   EventKind = "networks"   // network interfaces changed

	// EventOffer is the owner's statement of how a guest could migrate. Number is that of its Online.
	EventOffer EventKind = "offer"
	// EventAdmission says with OK that the target of a ticket can receive the guest. Otherwise Text
	// says why it cannot, or can no longer.
	EventAdmission EventKind = "admission"
)

// Outcome is the result of an action, or the content of a health report.
type Outcome string

// Outcomes of actions and health reports.
const (
	OutcomeOnline     Outcome = "online"      // Online: it runs
	OutcomeFailed     Outcome = "failed"      // the action or the resource failed; it is not proved stopped
	OutcomeStopped    Outcome = "stopped"     // Offline or Terminate: proved stopped
	OutcomeNotStopped Outcome = "not-stopped" // Terminate could not stop it
	OutcomeProgress   Outcome = "progress"    // still working: PendingTimeout restarts
	OutcomeHalted     Outcome = "halted"      // stopped because the run lease was expiring; not a failure
	OutcomeEmbedded   Outcome = "embedded"    // health: the application inside failed (EmbeddedFailureAction)
	OutcomeRecovered  Outcome = "recovered"   // health: the application inside works again
	OutcomeSigns      Outcome = "signs"       // health: the readiness signals changed
	OutcomeStopTime   Outcome = "stop-time"   // health: the node uses a changed stop time
	OutcomeKept       Outcome = "kept"        // Offline with a ticket: the guest was not sent, and runs on
)

// Retry says where another try to bring a resource online may succeed.
type Retry string

// Values of Retry.
const (
	RetryHere      Retry = ""          // on any node, including this one
	RetryElsewhere Retry = "elsewhere" // on other nodes only
	RetryNowhere   Retry = "nowhere"   // on no node with the current configuration
	RetryUnspent   Retry = "unspent"   // on any node, with the same ticket: no code of the guest has run
)

// Request is a client's request.
type Request struct {
	ID     string      `json:"id"` // opaque; ActionReply repeats it
	Kind   RequestKind `json:"kind"`
	Who    string      `json:"who,omitempty"`    // the user, quoted in reasons
	Object string      `json:"object,omitempty"` // id of the group or resource
	Node   uint32      `json:"node,omitempty"`   // the node, or the target of RequestMoveGroupTo
	Flags  uint32      `json:"flags,omitempty"`  // the method's flags, as on the wire
	Input  []byte      `json:"input,omitempty"`  // lpInBuffer
	Drain  bool        `json:"drain,omitempty"`  // RequestPauseNode: bDrainNode
	Target uint32      `json:"target,omitempty"` // RequestPauseNode: drain target, NodeNone: none
	Value  uint32      `json:"value,omitempty"`  // RequestResumeNode: failback type; RequestSetLocked and maintenance: the mode
	Forget bool        `json:"forget,omitempty"` // RequestHoldGroup: abandon the deletion instead
	Cause  string      `json:"cause,omitempty"`  // RequestFailResource: why, if clusd itself asks

	// Migration says how guests move. For an Offline, Quick saves them and None stops them.
	Migration migration.Kind `json:"migration,omitempty"`

	From uint64 `json:"from,omitempty"` // the incarnation that has submitted it; 0 if unknown
}

// RequestKind is a kind of request.
type RequestKind string

// Kinds of requests, with the opnums of the [MS-CMRP] methods that they serve. Every request is
// answered by exactly one ActionReply.
const (
	RequestOnlineGroup  RequestKind = "online-group"  // 49, 130
	RequestOfflineGroup RequestKind = "offline-group" // 50, 131
	RequestMoveGroup    RequestKind = "move-group"    // 51, 132
	RequestMoveGroupTo  RequestKind = "move-group-to" // 52, 133: Node
	RequestCancelGroup  RequestKind = "cancel-group"  // 134
	// Opnum 43 with force: stop all members for deletion; answered when they are stopped.
	RequestHoldGroup       RequestKind = "hold-group"
	RequestOnlineResource  RequestKind = "online-resource"  // 17, 135
	RequestOfflineResource RequestKind = "offline-resource" // 18, 136
	RequestFailResource    RequestKind = "fail-resource"    // 16
	RequestRestartResource RequestKind = "restart-resource" // 146
	RequestSetLocked       RequestKind = "set-locked"       // sets a resource's locked mode to Value, 0 or 1
	RequestSetMaintenance  RequestKind = "set-maintenance"  // Value: MaintenanceOwn or a MAINTENANCE_MODE_TYPE, 0 ends it
	RequestPauseNode       RequestKind = "pause-node"       // 69; 126 and 127 with Drain, Flags, Target
	RequestResumeNode      RequestKind = "resume-node"      // 70 (Flags 0, Value 0, no 13C2); 128 with Flags ResumeEx and Value
	RequestCancelDrain     RequestKind = "cancel-drain"     // ends a drain, the node stays paused
	// Opnum 71: answered when the node is empty and may be removed.
	RequestEvictNode RequestKind = "evict-node"
	// The node is shutting down: answered when all that can be stopped there is stopped.
	RequestLeaveNode       RequestKind = "leave-node"
	RequestClearQuarantine RequestKind = "clear-quarantine"
	RequestShutdown        RequestKind = "shutdown" // stops all resources; answered when they are stopped

	RequestGroupMaintenance   RequestKind = "group-maintenance"   // Value: 0 ends the mode
	RequestClusterMaintenance RequestKind = "cluster-maintenance" // likewise

	RequestOnlineClone  RequestKind = "online-clone" // Object is a key of Config.Clones; Flags: CloneInstancesOnly
	RequestOfflineClone RequestKind = "offline-clone"
	RequestNamePrimary  RequestKind = "name-primary" // promotes the instance on Node; Object as above
)

// ResumeEx in the Flags of a RequestResumeNode selects the checks of ApiResumeNodeEx, which returns
// CodeNodeNotPaused if the node is not paused.
const ResumeEx = 1

// Action is an output of Step. It is committed in the same command as the changed state.
type Action struct {
	Kind ActionKind `json:"kind"`

	// Number, Place and Resource identify an action that a node carries out. An EventResult with
	// the same number answers Online, Offline and Terminate. A new action supersedes all earlier
	// ones for the resource. NodeDown cancels all actions of the incarnation.
	Number   uint64 `json:"number,omitempty"`
	Place    Place  `json:"place,omitzero"`
	Resource string `json:"resource,omitempty"`
	Input    []byte `json:"input,omitempty"`    // lpInBuffer for the resource type
	StopTime uint32 `json:"stopTime,omitempty"` // ActionOnline: ResourceLive.StopTime
	Mount    Mount  `json:"mount,omitzero"`     // ActionOnline: ResourceLive.Mount

	// HandedOver says, for ActionOnline, that the group has just stopped in order on another node, in a
	// prepared move.
	HandedOver bool `json:"handedOver,omitempty"`

	Unmounted bool `json:"unmounted,omitempty"` // ActionOnline: ResourceLive.Unmounted

	// Ticket makes an Offline send the memory of a guest, and an Online resume the guest from it.
	Ticket *Ticket `json:"ticket,omitempty"`

	// Thaws makes an Online continue the run that this earlier incarnation has left frozen.
	Thaws uint64 `json:"thaws,omitempty"`

	// Notice describes the announced operation of a clone that an Online or Offline is part of.
	Notice *Notice `json:"notice,omitempty"`

	// After holds, by resource, the actions that must succeed before the node begins this one. If
	// one of them fails, this action never begins.
	After map[string]uint64 `json:"after,omitempty"`

	Group   string  `json:"group,omitempty"`   // ActionMoved, ActionNote, ActionPersist
	Node    uint32  `json:"node,omitempty"`    // ActionPersist, ActionNote
	Name    string  `json:"name,omitempty"`    // ActionPersist: name of the value
	Value   uint32  `json:"value,omitempty"`   // ActionPersist
	Request string  `json:"request,omitempty"` // ActionReply
	Code    uint32  `json:"code,omitempty"`    // ActionReply: Win32 code
	Text    string  `json:"text,omitempty"`    // ActionNote
	Reason  Reason  `json:"reason"`
	Move    *Record `json:"move,omitempty"` // ActionMoved

	// An ActionPersist with these stores the lineage of a clone, and no DWORD.
	Clone   string   `json:"clone,omitempty"`
	Lineage *Lineage `json:"lineage,omitempty"`

	Next reason.Step `json:"next,omitzero"` // ActionReply: what the client can do about a refusal

	// An ActionNote about a node may have these. Name then holds the node's name.
	Event NodeEvent `json:"event,omitempty"`
	Who   string    `json:"who,omitempty"` // the account that caused the event

	Failure *FailureNote `json:"failure,omitempty"` // ActionNote about a failed resource
}

// Record is a completed change of owner, as the history stores it.
type Record struct {
	From uint32   `json:"from"`
	To   uint32   `json:"to"`
	Kind MoveKind `json:"kind"`
}

// ActionKind is a kind of action.
type ActionKind string

// The kinds of actions.
const (
	ActionOnline    ActionKind = "online"    // open the resource if it is not open, and bring it online
	ActionOffline   ActionKind = "offline"   // take it offline; the planner enforces the timeout
	ActionTerminate ActionKind = "terminate" // stop it at once, in a fresh host if need be
	ActionClose     ActionKind = "close"     // close a deleted resource; has no result
	// The node should fence itself if it can, because a resource cannot be stopped; has no result.
	ActionFence   ActionKind = "fence"
	ActionPersist ActionKind = "persist" // set a DWORD of a group, resource or node, or else of the cluster
	ActionReply   ActionKind = "reply"   // answer a request
	ActionMoved   ActionKind = "moved"   // record a change of owner in the history
	ActionNote    ActionKind = "note"    // record any other decision in the history
)

// Names of the values that ActionPersist sets.
const (
	ValuePersistentState = "PersistentState" // of a group or resource
	ValueDefaultOwner    = "DefaultOwner"    // of a group
	ValuePaused          = "Paused"          // of a node
)
