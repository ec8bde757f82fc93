package admin

import (
	"errors"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/progress"
	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

// DrainObserver follows the drain of a node until the groups that it moves have started.
type DrainObserver struct {
	session *Session
	node    Named
	moves   progress.Moves
	late    bool // it was made after the drain had begun
}

// FollowDrain returns the observer of a drain. A failure is not final if the cluster retries before
// the deadline. An observer that is made after the drain has begun cannot know which groups had
// failed before, and counts those too.
func (s *Session) FollowDrain(node Named, deadline time.Time, begun bool) (*DrainObserver, error) {
	d := &DrainObserver{session: s, node: node, moves: progress.Moves{Deadline: deadline}, late: begun}
	all, err := s.Clones()
	if err != nil {
		return nil, err
	}
	groups, err := groupSource{s}.Groups()
	d.moves.AddDrained(node.Name, groups, all)
	return d, err
}

// Observe judges the present state of the node and its former groups.
func (d *DrainObserver) Observe() (Progress, error) {
	r, err := d.session.drainReport(d.node)
	if err == nil && d.late {
		err = d.addMoved()
		d.late = err != nil
	}
	if err == nil {
		r, err = d.moves.Observe(r, groupSource{d.session}, time.Now())
	}
	p := newProgress(r, reason.Why.Node(d.node.Name))
	if r.Group.ID != "" {
		p.Next = reason.Why.Group(r.Group.Name)
	}
	return p, err
}

// addMoved follows the groups that have left the node already.
func (d *DrainObserver) addMoved() error {
	s := d.session
	return s.read(func(tx *registry.Tx) error {
		n, err := s.node(tx, d.node.Object)
		if err != nil {
			return err
		}
		groups, err := s.catalog(tx, schema.ClassGroup)
		if err != nil {
			return err
		}
		for g := range groups.entries() {
			live, err := s.engine.ViewGroup(tx, g.id)
			if err != nil {
				return err
			}
			if live != nil && live.DrainedBy == n.ID {
				d.moves.Add(g.id, n.Name, progress.Move{From: n.Name})
			}
		}
		return nil
	}, d.node.Object)
}

// groupSource reads the facts about all groups from the database. It is a progress.GroupSource.
type groupSource struct{ *Session }

func (s groupSource) Groups() ([]progress.Group, error) {
	var list []progress.Group
	err := s.read(func(tx *registry.Tx) error {
		groups, err := s.catalog(tx, schema.ClassGroup)
		if err != nil {
			return err
		}
		list = nil
		for g := range groups.entries() {
			state, errState := s.stateName(tx, schema.ClassGroup, g)
			owner, errOwner := s.owner(tx, g)
			if err = errors.Join(errState, errOwner); err != nil {
				return err
			}
			list = append(list, progress.Group{ID: g.id, Name: g.name, Position: progress.Position{State: state, Node: owner.Name}})
		}
		return nil
	})
	return list, err
}

func (s groupSource) Follow(g progress.Group, use func(progress.Source) error) error {
	o, err := s.Open(schema.ClassGroup, g.ID, LevelRead)
	if errors.Is(err, win32.ErrGroupNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	return use(&observed{Session: s.Session, object: o})
}
