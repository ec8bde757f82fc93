package failover

import (
	"slices"
	"time"
)

// Transition is the one notice that a clone with notifications delivers at a time, together with
// the operation that it announces.
type Transition struct {
	Notice
	Number   uint64        `json:"number"`
	Pending  []Recipient   `json:"pending,omitempty"` // instances that have not handled the notice
	Deadline time.Duration `json:"deadline"`          // when they are no longer waited for

	// After a notice that announces an operation, Members may begin it once, and Begun have.
	Members []string `json:"members,omitempty"`
	Begun   []string `json:"begun,omitempty"`
	Open    bool     `json:"open,omitempty"` // the notice is handled, so the members may begin
}

// Recipient is one run of an instance.
type Recipient struct {
	Resource string `json:"resource"`
	Place    Place  `json:"place"`
	Run      uint64 `json:"run"`
}

// Notice tells instances of an operation. Active and Promoted describe the clone before it.
type Notice struct {
	Done      bool      `json:"done,omitempty"` // the operation has taken place
	Operation Operation `json:"operation"`
	Nodes     []uint32  `json:"nodes"`
	Active    []uint32  `json:"active,omitempty"`
	Promoted  []uint32  `json:"promoted,omitempty"`

	// Change is the whole change that the operation belongs to. It is nil if an older version planned.
	Change *Change `json:"change,omitempty"`
	// Repair is the node whose start may run its crashed server as the primary for a moment.
	Repair uint32 `json:"repair,omitempty"`
}

// Change lists the nodes of all operations that take a clone from one settled state to the next.
// Pacemaker calls it a transition. It is never modified.
type Change struct {
	// The clone before the change. Active includes Promoted.
	Active   []uint32 `json:"active,omitempty"`
	Promoted []uint32 `json:"promoted,omitempty"`

	// The operations, in the order in which they take place.
	Demote  []uint32 `json:"demote,omitempty"`
	Stop    []uint32 `json:"stop,omitempty"`
	Start   []uint32 `json:"start,omitempty"`
	Promote []uint32 `json:"promote,omitempty"`
}

// Progress records how far the change of a clone has got. Its lists are replaced, never modified.
type Progress struct {
	// The clone before the change.
	Active   []uint32 `json:"active,omitempty"`
	Promoted []uint32 `json:"promoted,omitempty"`

	Stopped []uint32      `json:"stopped,omitempty"` // they may have started again since
	Last    Notice        `json:"last"`              // only Done, Operation and Nodes are set
	Until   time.Duration `json:"until,omitempty"`   // the last primary is awaited if it starts by then
}

// Operation is a change of an instance or a role.
type Operation string

// The operations, under the names that agents know.
const (
	OperationStart   Operation = "start"
	OperationStop    Operation = "stop"
	OperationPromote Operation = "promote"
	OperationDemote  Operation = "demote"
)

// before reports whether an operation precedes another one within a change.
func (op Operation) before(other Operation) bool {
	order := []Operation{OperationDemote, OperationStop, OperationStart, OperationPromote}
	return slices.Index(order, op) < slices.Index(order, other)
}

// clone returns a copy that an edit of t does not change.
func (t *Transition) clone() *Transition {
	if t = clonePointer(t); t != nil {
		t.Pending, t.Begun = slices.Clone(t.Pending), slices.Clone(t.Begun)
	}
	return t
}
