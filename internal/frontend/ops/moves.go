package ops

import (
	"errors"
	"slices"

	"clusd/internal/api/forecast"
	"clusd/internal/api/health"
	"clusd/internal/api/progress"
	"clusd/opnums/client"
)

// GroupSource reads the facts about all groups over ClusAPI. It is a progress.GroupSource.
type GroupSource struct{ Client *client.Client }

// Groups lists the groups in one call.
func (s GroupSource) Groups() ([]progress.Group, error) {
	list, err := s.Client.GroupList()
	groups := make([]progress.Group, len(list))
	for i := range list {
		g := &list[i]
		groups[i] = progress.Group{ID: g.ID, Name: g.Name, Position: progress.Position{State: client.Groups.StateName(g.State), Node: g.Owner}}
	}
	return groups, err
}

// Follow opens a group for the time of use.
func (s GroupSource) Follow(g progress.Group, use func(progress.Source) error) error {
	err := s.Client.With(client.Groups, g.ID, func(o *client.Object) error {
		return use(&Source{Client: s.Client, Object: o, Goal: health.GoalSettled})
	})
	if client.Gone(err) {
		return nil
	}
	return err
}

// NoteDrained adds the groups that the drain of a node is about to move.
func NoteDrained(c *client.Client, node *client.Object, moves *progress.Moves) error {
	properties, err := node.Properties() // the node may have been opened by its ID
	if err != nil {
		return err
	}
	groups, err := GroupSource{c}.Groups()
	if err != nil {
		return err
	}
	all, err := Clones(c)
	if err != nil && !errors.Is(err, ErrNoClones) {
		return err
	}
	moves.AddDrained(ValueOf(properties, "NodeName"), groups, all)
	return nil
}

// NoteForecast adds the running groups that a request about a node would move. It adds none if the
// server makes no forecast, or would refuse the request.
func NoteForecast(c *client.Client, request func(*client.Client) error, moves *progress.Moves) error {
	f, _ := DryRun(c, request) // the request does not depend on its forecast
	if f == nil {
		return nil
	}
	groups, err := GroupSource{c}.Groups()
	for _, g := range groups {
		if g.Runs() && slices.ContainsFunc(f.Groups, func(m forecast.Group) bool { return m.ID == g.ID && m.From != m.To }) {
			moves.Add(g.ID, g.Node, progress.Move{})
		}
	}
	return err
}
