package failover

import (
	"slices"
	"time"
)

// Transition is the one operation that a clone with notifications carries out at a time.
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

// clone returns a copy that an edit of t does not change.
func (t *Transition) clone() *Transition {
	if t = clonePointer(t); t != nil {
		t.Pending, t.Begun = slices.Clone(t.Pending), slices.Clone(t.Begun)
	}
	return t
}
