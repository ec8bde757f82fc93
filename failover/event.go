package failover

import "time"

// Event is something that happened. The fields beside Kind, At and Local that have a meaning depend on the kind.
type Event struct {
	Kind  EventKind     `json:"kind"`
	At    time.Duration `json:"at"`    // cluster time, never decreasing
	Local int           `json:"local"` // minute of the day of the leader's wall clock

	Node        uint32 `json:"node,omitempty"`        // of node events, results and health
	Incarnation uint64 `json:"incarnation,omitempty"` // "
	Clean       bool   `json:"clean,omitempty"`       // EventNodeDown: it left by itself, no reason for quarantine
	OK          bool   `json:"ok,omitempty"`          // EventLease: renewed again

	// EventNodeDown: disks that the node may still write to. Its lease is over, but nothing proves that it has stopped them, and nothing fences it.
	Writes []string `json:"writes,omitempty"`
	// EventNodeDown: only the end of its lease is known, so groups with a stop time may still be stopping.
	Expired bool `json:"expired,omitempty"`

	Resource string  `json:"resource,omitempty"` // of results and health
	Number   uint64  `json:"number,omitempty"`   // of results: of the action; of health: of the Online that the resource runs by
	Outcome  Outcome `json:"outcome,omitempty"`
	Code     uint32  `json:"code,omitempty"`  // Win32 code of a failure
	Text     string  `json:"text,omitempty"`  // of a failure, for the reasons
	Retry    Retry   `json:"retry,omitempty"` // of an Online that failed
	Signs    uint32  `json:"signs,omitempty"` // OutcomeSigns: all that it gives now

	Unconfirmed bool   `json:"unconfirmed,omitempty"` // EventStray: see Stray
	StopVersion uint64 `json:"stopVersion,omitempty"` // OutcomeStopTime: the version that the node uses

	Count    int           `json:"count,omitempty"`    // EventResumed
	Duration time.Duration `json:"duration,omitempty"` // EventResumed

	Config  *Config  `json:"config,omitempty"`  // EventConfig: the new configuration as a whole
	Request *Request `json:"request,omitempty"` // EventRequest
}

// EventKind is a kind of event.
type EventKind string

// The kinds of events.
const (
	EventConfig   EventKind = "config"    // the configuration changed
	EventRequest  EventKind = "request"   // a client asks
	EventResult   EventKind = "result"    // what became of an action
	EventHealth   EventKind = "health"    // a resource that was online failed, or reports
	EventNodeUp   EventKind = "node-up"   // a node runs and holds a run lease; without ClusterConfig.Strays it has no stray
	EventNodeDown EventKind = "node-down" // nothing of that incarnation runs any more
	EventLease    EventKind = "lease"     // a node's run lease seems to end (OK: was renewed after all); a hint
	EventTick     EventKind = "tick"      // time has passed: State.Next said when
	EventStray    EventKind = "stray"     // a node cannot prove a resource stopped; Text says why
	EventAbsent   EventKind = "absent"    // a node has proved it stopped; Number is of the probe, Text is set if a copy ran
	EventResumed  EventKind = "resumed"   // a node had suspended Count resources for Duration
	EventChecked  EventKind = "checked"   // a new incarnation has reported all its strays
)

// Outcome says what became of an action, or what a resource reports.
type Outcome string

// The outcomes of actions and reports of health.
const (
	OutcomeOnline     Outcome = "online"      // Online: it runs
	OutcomeFailed     Outcome = "failed"      // Online or Offline failed; health: it failed. Not proved stopped
	OutcomeStopped    Outcome = "stopped"     // Offline or Terminate: proved stopped
	OutcomeNotStopped Outcome = "not-stopped" // Terminate could not stop it
	OutcomeProgress   Outcome = "progress"    // works on it: PendingTimeout counts anew
	OutcomeHalted     Outcome = "halted"      // the node stopped everything because its run lease seemed to end: no fault of the resource
	OutcomeEmbedded   Outcome = "embedded"    // health: the application inside failed (EmbeddedFailureAction)
	OutcomeRecovered  Outcome = "recovered"   // health: the application inside works again
	OutcomeSigns      Outcome = "signs"       // health: other signs of life than before
	OutcomeStopTime   Outcome = "stop-time"   // health: the node uses a changed stop time
)

// Retry says where another try to bring a resource online may succeed.
type Retry string

// Where that may be.
const (
	RetryHere      Retry = ""          // on the same node, too
	RetryElsewhere Retry = "elsewhere" // on others: the node lacks something
	RetryNowhere   Retry = "nowhere"   // on none, as the resource is configured
)

// Request is what a client asks for.
type Request struct {
	ID     string      `json:"id"` // opaque, named by the Reply
	Kind   RequestKind `json:"kind"`
	Who    string      `json:"who,omitempty"`    // for the reasons
	Object string      `json:"object,omitempty"` // id of the group or resource
	Node   uint32      `json:"node,omitempty"`   // node that it is about, or target of RequestMoveGroupTo
	Flags  uint32      `json:"flags,omitempty"`  // of the method, as on the wire
	Input  []byte      `json:"input,omitempty"`  // lpInBuffer
	Drain  bool        `json:"drain,omitempty"`  // RequestPauseNode: bDrainNode
	Target uint32      `json:"target,omitempty"` // RequestPauseNode: drain target, NodeNone: none
	Value  uint32      `json:"value,omitempty"`  // RequestResumeNode: failback type; RequestSetLocked, RequestSetMaintenance: the mode
	Forget bool        `json:"forget,omitempty"` // RequestHold: give up the deletion instead
}

// RequestKind is a kind of request.
type RequestKind string

// The kinds of requests, with the methods of [MS-CMRP] that they serve. Every request is answered by exactly one Reply.
const (
	RequestOnlineGroup     RequestKind = "online-group"     // 49, 130
	RequestOfflineGroup    RequestKind = "offline-group"    // 50, 131
	RequestMoveGroup       RequestKind = "move-group"       // 51, 132
	RequestMoveGroupTo     RequestKind = "move-group-to"    // 52, 133: Node
	RequestCancelGroup     RequestKind = "cancel-group"     // 134
	RequestHoldGroup       RequestKind = "hold-group"       // 43 with force: stop all and keep it stopped; answered when it is, then delete it
	RequestOnlineResource  RequestKind = "online-resource"  // 17, 135
	RequestOfflineResource RequestKind = "offline-resource" // 18, 136
	RequestFailResource    RequestKind = "fail-resource"    // 16
	RequestRestartResource RequestKind = "restart-resource" // 146
	RequestSetLocked       RequestKind = "set-locked"       // locked mode of a resource: Value 0 or 1
	RequestSetMaintenance  RequestKind = "set-maintenance"  // Value: MAINTENANCE_MODE_TYPE, 0 ends it
	RequestPauseNode       RequestKind = "pause-node"       // 69; 126 and 127 with Drain, Flags, Target
	RequestResumeNode      RequestKind = "resume-node"      // 70 (Flags 0, Value 0, no 13C2); 128 with Flags ResumeEx and Value
	RequestCancelDrain     RequestKind = "cancel-drain"     // ends a drain, the node stays paused
	RequestEvictNode       RequestKind = "evict-node"       // 71: moves everything off first; answered when the node may be removed
	RequestLeaveNode       RequestKind = "leave-node"       // the node wants to stop: answered when nothing runs there that can be stopped
	RequestClearQuarantine RequestKind = "clear-quarantine" //
	RequestShutdown        RequestKind = "shutdown"         // stops everything, answered when all is stopped
)

// ResumeEx in the Flags of a RequestResumeNode asks for the checks of ApiResumeNodeEx: 13C2 when it is not paused.
const ResumeEx = 1

// Action is something to be done as part of the step's command.
type Action struct {
	Kind ActionKind `json:"kind"`

	// Of the actions that a node carries out. Online, Offline and Terminate are answered by an EventResult with the same number.
	// A new action for a resource makes all earlier ones for it void, and NodeDown those of the incarnation.
	Number   uint64 `json:"number,omitempty"`
	Place    Place  `json:"place,omitzero"`
	Resource string `json:"resource,omitempty"`
	Input    []byte `json:"input,omitempty"`    // lpInBuffer for the resource type
	StopTime uint32 `json:"stopTime,omitempty"` // ActionOnline: ResourceLive.StopTime

	// Actions that must have succeeded before the node begins this one, by resource. If one does not, this one is never begun.
	After map[string]uint64 `json:"after,omitempty"`

	Group   string  `json:"group,omitempty"`   // of ActionMoved, ActionNote and ActionPersist
	Node    uint32  `json:"node,omitempty"`    // of ActionPersist, ActionNote, ActionRemoveNode
	Name    string  `json:"name,omitempty"`    // ActionPersist: name of the value
	Value   uint32  `json:"value,omitempty"`   // ActionPersist
	Request string  `json:"request,omitempty"` // ActionReply
	Code    uint32  `json:"code,omitempty"`    // ActionReply: Win32 code
	Text    string  `json:"text,omitempty"`    // ActionNote
	Reason  Reason  `json:"reason"`
	Move    *Record `json:"move,omitempty"` // ActionMoved
}

// Record is a change of owner that happened, for the history.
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
	ActionOffline   ActionKind = "offline"   // take it offline; deadlines are watched here
	ActionTerminate ActionKind = "terminate" // stop it at once, in a fresh host if need be
	ActionClose     ActionKind = "close"     // the resource was deleted: forget it; no result is awaited
	ActionFence     ActionKind = "fence"     // a resource cannot be stopped: the node should fence itself if it may; no result
	ActionPersist   ActionKind = "persist"   // set a DWORD of a group, resource or node in the registry
	ActionReply     ActionKind = "reply"     // answer a request
	ActionMoved     ActionKind = "moved"     // a group has another owner: for the history
	ActionNote      ActionKind = "note"      // a decision that is no other action: for the history
)

// Names of the values that ActionPersist sets.
const (
	ValuePersistentState = "PersistentState" // of a group or resource
	ValueDefaultOwner    = "DefaultOwner"    // of a group
	ValuePaused          = "Paused"          // of a node
)
