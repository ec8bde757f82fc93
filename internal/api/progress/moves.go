package progress

import (
	"fmt"
	"slices"
	"time"

	"clusd/internal/api/clones"
	"clusd/internal/api/health"
	"clusd/internal/api/names"
)

// Group is a group at its position.
type Group struct {
	ID, Name string
	Position
}

// GroupSource reads the facts about all groups.
type GroupSource interface {
	Groups() ([]Group, error)
	// Follow calls use with the Source of a group, unless that has been deleted.
	Follow(g Group, use func(Source) error) error
}

// Moves follows the groups that a drain or a resume moves. Such a request has its outcome only when
// they have started on their new nodes. The zero value follows none.
type Moves struct {
	Deadline time.Time // see Observer
	Recovery time.Duration

	groups map[string]*movedGroup // by ID
}

type movedGroup struct {
	Observer
	from   string
	served bool // it has served on a new node
}

// Add follows a group that leaves a node, unless it is followed already.
func (m *Moves) Add(id, from string, move Move) {
	if m.groups == nil {
		m.groups = map[string]*movedGroup{}
	}
	if m.groups[id] == nil {
		m.groups[id] = &movedGroup{Observer: Observer{Goal: health.GoalSettled, Move: move, Deadline: m.Deadline, Recovery: m.Recovery}, from: from}
	}
}

// Runs reports whether a move can cost a group its service. No move is to blame for a group that
// was offline or had failed before it.
func (g *Group) Runs() bool { return g.State != "Offline" && g.State != "Failed" }

// AddDrained follows the groups that the drain of a node is about to move. Instances of clones stay.
func (m *Moves) AddDrained(node string, groups []Group, all []clones.Clone) {
	stays := map[string]bool{}
	for i := range all {
		for j := range all[i].Instances {
			stays[names.Fold(all[i].Instances[j].Group)] = true
		}
	}
	for _, g := range groups {
		if names.Equal(g.Node, node) && g.Runs() && !stays[names.Fold(g.Name)] {
			m.Add(g.ID, node, Move{From: node})
		}
	}
}

// Observe completes the verdict on a node by that on the groups. If a group decides the result, the
// report has it as Group, and Cause describes it.
func (m *Moves) Observe(node Report, source GroupSource, now time.Time) (Report, error) {
	if node.Result != health.Reached || len(m.groups) == 0 {
		return node, nil
	}
	groups, err := source.Groups()
	if err != nil {
		return node, err
	}
	groups = slices.DeleteFunc(groups, func(g Group) bool { return m.groups[g.ID] == nil })
	verdict := node
	for _, g := range groups {
		moved := m.groups[g.ID]
		r, err := moved.observe(g, source, now)
		switch {
		case err != nil:
			return node, err
		case r.Result == health.Failed:
			return blame(node, r, g, moved.Move), nil
		case r.Result == health.Reached, verdict.Group.ID != "":
		case r.Confirming && moved.Final() == health.Reached:
			verdict.Result, verdict.Confirming = health.Pending, true
		default:
			verdict = blame(node, r, g, moved.Move)
		}
	}
	return verdict, nil
}

// blame gives the report on a node the result of one of its groups.
func blame(node, r Report, g Group, move Move) Report {
	g.State, g.Node = r.State, r.Node
	node.Result = r.Result
	node.Busy = r.Busy
	node.Confirming = r.Confirming
	node.Group = g
	node.Cause = fmt.Sprintf("group %q is %s on %s", g.Name, g.State, g.Node)
	if !move.Arrived(g.Node) {
		node.Cause += " again"
	}
	if r.Unserved {
		node.Cause += ", where " + r.Cause
	}
	return node
}

// observe asks nothing more about a group that has served on a new node, because a drain may move
// thousands.
func (m *movedGroup) observe(g Group, source GroupSource, now time.Time) (r Report, err error) {
	m.served = m.served && g.Position == m.last
	if m.served {
		return m.Observe(idle(g.Position), now)
	}
	r.Result = health.Reached // if it has been deleted
	err = source.Follow(g, func(s Source) error {
		seen, failed := m.Observe(s, now)
		if failed == nil {
			r = seen
			arrived := r.State == "Online" && !names.Equal(r.Node, m.from)
			started := r.Confirming || r.Result != health.Pending
			m.served = arrived && started && !r.Unserved
		}
		return failed
	})
	return r, err
}

// idle is the Source of a group for which the cluster has no work left.
type idle Position

func (i idle) Position() (Position, error) { return Position(i), nil }

func (idle) Work() (Work, error) { return Work{}, nil }
