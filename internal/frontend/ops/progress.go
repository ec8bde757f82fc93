package ops

import (
	"cmp"
	"slices"

	"clusd/failover/query"
	"clusd/internal/api/health"
	"clusd/internal/api/progress"
	"clusd/opnums/client"
)

// Source reads the facts about a group or resource over ClusAPI. It is a progress.Source.
type Source struct {
	Client *client.Client
	Object *client.Object
	Goal   health.Goal
	Waits  string // set by Work: why the group does not start yet

	state, group string // as Position has read them
}

// Position reads the state and the node.
func (s *Source) Position() (at progress.Position, err error) {
	at, s.group, err = ReadPosition(s.Object)
	s.state = at.State
	return at, err
}

// ReadPosition returns the state of any object, with the node and group of those that have one.
func ReadPosition(o *client.Object) (at progress.Position, group string, err error) {
	switch o.Class {
	case client.Groups:
		now, failed := o.GroupState()
		if failed != nil {
			return at, "", failed
		}
		return progress.Position{State: o.Class.StateName(now.State), Node: now.NodeName}, "", nil
	case client.Resources:
		now, failed := o.ResourceState()
		if failed != nil {
			return at, "", failed
		}
		return progress.Position{State: o.Class.StateName(now.State), Node: now.NodeName}, now.GroupName, nil
	}
	at.State, _, err = o.State()
	return at, "", err
}

// Work asks why the group is in its state.
func (s *Source) Work() (work progress.Work, err error) {
	answer, err := s.Object.Why()
	if err != nil {
		return work, err
	}
	if answer != nil {
		s.Waits = answer.Waits
		for _, f := range answer.Failed {
			work.Retries = append(work.Retries, f.Again)
		}
	}
	if answer == nil || answer.Detail == nil {
		work.Busy, err = s.seemsBusy()
		return work, err
	}
	work.Busy, work.Since = answer.Detail.Busy, answer.Detail.Since
	if s.Object.Class == client.Groups {
		work.Unserved = answer.Detail.Unserved
		return work, nil
	}
	id, err := s.Object.ID()
	work.Unserved = answer.Detail.UnservedOf(id)
	if i := slices.IndexFunc(answer.Detail.Members, func(m query.Member) bool { return m.ID == id }); i >= 0 {
		work.Since = answer.Detail.Members[i].Since
	}
	return work, err
}

// seemsBusy guesses whether work is left, for a server that does not tell.
func (s *Source) seemsBusy() (bool, error) {
	switch {
	case s.Goal == health.GoalOnline && s.state == "Offline": // the start is still to come
		empty, err := IsEmptyGroup(s.Object)
		return !empty, err
	case s.Goal == health.GoalSettled && s.Object.Class == client.Resources:
		state, err := GroupState(s.Client, s.group)
		return state == "Pending", err
	}
	return false, nil
}

// IsEmptyGroup reports whether o is a group without resources.
func IsEmptyGroup(o *client.Object) (bool, error) {
	if o.Class != client.Groups {
		return false, nil
	}
	members, err := o.Members()
	return err == nil && len(members) == 0, err
}

// GroupState returns the state of the named group.
func GroupState(c *client.Client, group string) (state string, err error) {
	err = c.With(client.Groups, group, func(o *client.Object) (failed error) {
		state, _, failed = o.State()
		return failed
	})
	return state, err
}

// PlanMove returns where a group must be after a move to the node with a name or ID, or for "" to
// any other node.
func PlanMove(c *client.Client, group *client.Object, node string) (move progress.Move, err error) {
	if node == "" {
		at, _, failed := ReadPosition(group)
		return progress.Move{From: at.Node}, failed
	}
	err = c.With(client.Nodes, node, func(o *client.Object) error {
		have, failed := o.Properties()
		move.To = cmp.Or(ValueOf(have, "NodeName"), node)
		return failed
	})
	return move, err
}
