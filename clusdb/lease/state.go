package lease

import (
	"errors"
	"fmt"
	"maps"
	"time"
)

// Role is the purpose of a node's replica.
type Role uint8

// Roles. Only members come Up.
const (
	Learner Role = iota // still receiving the database
	Member
	Witness // only votes
)

// Reason is why a node went Down. The letters refer to the rules in the package comment.
type Reason uint8

// Reasons.
const (
	LeaseOver    Reason = iota + 1 // (a)
	AllStopped                     // (b)
	LeftCleanly                    // (c)
	NeverStarted                   // has not been Up
	ForcedQuorum                   // an operator forced quorum
)

// String returns the reason for logs.
func (r Reason) String() string {
	switch r {
	case LeaseOver:
		return "lease over"
	case AllStopped:
		return "all stopped"
	case LeftCleanly:
		return "left"
	case NeverStarted:
		return "never started"
	case ForcedQuorum:
		return "forced quorum"
	}
	return fmt.Sprintf("reason %d", uint8(r))
}

// Node is the committed state of one node.
type Node struct {
	Role        Role
	Up          bool
	Reason      Reason      // why it is Down
	Incarnation Incarnation // the latest; revoked unless Up
	Boot        uint64      // boot number of the process that owns Incarnation
	Since       uint64      // in the serving set since this index; 0: not in it
	Serving     uint64      // index of the last change of Since
}

// State is the committed state of nodes and leases. It is immutable: Apply returns a new one.
type State struct {
	Nodes     map[NodeID]Node // read-only
	Constants Constants
	Changed   uint64        // index of the last change of Constants
	OldLength time.Duration // the longest former D that a lease may still have; 0: none
}

// Kind is the type of a Command.
type Kind uint8

// The kinds up to CommandForget are verdicts. Only the leader proposes them, and they are valid
// only in its term.
const (
	CommandUp           Kind = iota + 1 // Node, Incarnation (the former one), Boot
	CommandDown                         // Node, Incarnation, Reason
	CommandEnter                        // Node, Incarnation, Version: into the serving set
	CommandLeave                        // Node, Incarnation, Version: out of it
	CommandForget                       // Version: no lease of OldLength is left
	CommandRole                         // Node, Role: adds the node or changes a Down one
	CommandRemove                       // Node: removes a Down one
	CommandSetConstants                 // Constants
)

// Command is one change of State, as it travels in the log. Fields that its kind does not name are
// zero.
type Command struct {
	Kind        Kind
	Term        uint64 // of the leader that gave the verdict; 0 with kinds after CommandForget
	Node        NodeID
	Incarnation Incarnation
	Version     uint64 // Node.Serving or State.Changed as the verdict saw it
	Boot        uint64
	Reason      Reason
	Role        Role
	Constants   Constants
}

// Reasons for which Apply refuses a command. All replicas refuse the same commands, and a refused
// command changes nothing.
var (
	ErrStale   = errors.New("verdict is out of date")
	ErrCommand = errors.New("not possible in this state")
)

// Mine returns the result of a Join with boot. That is the new incarnation, or that the incarnation
// is already revoked and the process must join with a new boot number, or neither if it is not Up
// yet.
func (s *State) Mine(node NodeID, boot uint64) (inc Incarnation, barred bool) {
	switch n := s.Nodes[node]; {
	case n.Boot != boot || n.Incarnation == 0:
		return 0, false
	case n.Up:
		return n.Incarnation, false
	}
	return 0, true
}

// Apply returns the state after the command in the entry at index of term. On error the state is
// unchanged.
func (s *State) Apply(index, term uint64, c Command) (*State, error) {
	if c.Kind <= CommandForget && c.Term != term {
		return s, fmt.Errorf("%w: of term %d, in term %d", ErrStale, c.Term, term)
	}
	n, known := s.Nodes[c.Node]
	switch c.Kind {
	case CommandUp, CommandDown, CommandEnter, CommandLeave:
		if !known || c.Incarnation != n.Incarnation {
			return s, fmt.Errorf("%w: incarnation %d of node %d, not %d", ErrStale, n.Incarnation, c.Node, c.Incarnation)
		}
		return s.verdict(index, c, n)
	case CommandForget:
		if c.Version != s.Changed {
			return s, fmt.Errorf("%w: constants changed at %d, not %d", ErrStale, s.Changed, c.Version)
		}
		r := *s
		r.OldLength = 0
		return &r, nil
	case CommandRole:
		if n.Up || n.Since != 0 {
			return s, fmt.Errorf("%w: role of node %d, which is Up or serving", ErrCommand, c.Node)
		}
		if !known {
			n.Reason = NeverStarted
		}
		n.Role = c.Role
		return s.with(c.Node, n), nil
	case CommandRemove:
		if !known || n.Up || n.Since != 0 {
			return s, fmt.Errorf("%w: remove node %d, which is unknown, Up or serving", ErrCommand, c.Node)
		}
		r := *s
		r.Nodes = maps.Clone(s.Nodes)
		delete(r.Nodes, c.Node)
		return &r, nil
	case CommandSetConstants:
		if err := c.Constants.Check(); err != nil {
			return s, err
		}
		r := *s
		r.OldLength = max(s.OldLength, s.Constants.Length)
		r.Constants, r.Changed = c.Constants, index
		return &r, nil
	}
	panic(fmt.Sprintf("lease command of unknown kind %d at index %d", c.Kind, index))
}

// verdict applies a verdict about node n, whose incarnation is the one that c names.
func (s *State) verdict(index uint64, c Command, n Node) (*State, error) {
	possible, current := false, true
	switch c.Kind {
	case CommandUp:
		possible = !n.Up && n.Role == Member && n.Since == 0
		n.Up, n.Reason, n.Incarnation, n.Boot = true, 0, Incarnation(index), c.Boot
	case CommandDown:
		possible = n.Up
		n.Up, n.Reason = false, c.Reason
	case CommandEnter:
		possible, current = n.Up && n.Since == 0, c.Version == n.Serving
		n.Since, n.Serving = index, index
	case CommandLeave:
		possible, current = n.Since != 0, c.Version == n.Serving
		n.Since, n.Serving = 0, index
	case CommandForget, CommandRole, CommandRemove, CommandSetConstants:
	}
	if !current {
		return s, fmt.Errorf("%w: serving set of node %d", ErrStale, c.Node)
	}
	if !possible {
		return s, fmt.Errorf("%w: kind %d for node %d", ErrCommand, c.Kind, c.Node)
	}
	return s.with(c.Node, n), nil
}

func (s *State) with(id NodeID, n Node) *State {
	r := *s
	r.Nodes = maps.Clone(s.Nodes)
	if r.Nodes == nil {
		r.Nodes = make(map[NodeID]Node)
	}
	r.Nodes[id] = n
	return &r
}

// longest returns the longest D with which a valid lease may have been granted.
func (s *State) longest() time.Duration { return max(s.Constants.Length, s.OldLength) }
