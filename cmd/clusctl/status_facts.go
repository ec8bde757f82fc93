package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"clusd/internal/api/control"
	"clusd/internal/api/health"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// This file reads the facts of the status command. A server that does not judge itself, such as
// Windows or an earlier release, is judged here from plain ClusAPI.

// askHealth returns the server's own verdict, or nil if it has none.
func askHealth(c *client.Client) (*health.Report, error) {
	var r health.Report
	err := ops.Call(c, control.Health, control.None{}, &r)
	if errors.Is(err, ops.ErrNoBulk) || errors.Is(err, win32.ErrInvalidParameter) || errors.Is(err, win32.ErrNotSupported) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("health of the cluster: %w", err)
	}
	return &r, nil
}

// readStates returns the names and states of the objects.
func readStates(c *client.Client) (s *health.Snapshot, err error) {
	s = &health.Snapshot{}
	if s.Cluster, s.Node, err = c.ClusterName(); err != nil {
		return nil, err
	}
	nodes, errNodes := ops.Rows(c, client.Nodes)
	for _, row := range nodes {
		s.Nodes = append(s.Nodes, health.Node{Name: row[0], State: row[1], ID: row[2]})
	}
	groups, errGroups := c.GroupList()
	for i := range groups {
		g := &groups[i]
		s.Groups = append(s.Groups, health.Group{ID: g.ID, Name: g.Name, State: client.Groups.StateName(g.State), Owner: g.Owner})
	}
	networks, errNetworks := ops.Rows(c, client.Networks, "Role")
	for _, row := range networks {
		s.Networks = append(s.Networks, health.Network{Name: row[0], State: row[1], Unused: row[2] == "0", ID: row[3]})
	}
	interfaces, errInterfaces := ops.Rows(c, client.Interfaces, "Network")
	for _, row := range interfaces {
		s.Interfaces = append(s.Interfaces, health.Interface{Name: row[0], State: row[1], Network: row[2], ID: row[3]})
	}
	return s, cmp.Or(errNodes, errGroups, errNetworks, errInterfaces)
}

// explainGroups returns the failures of the first failed groups. With plain it also finds the groups
// that run less than they should, and asks what the first of those wait for.
func explainGroups(c *client.Client, s *health.Snapshot, plain bool) (failures []failedResource, err error) {
	incomplete, asked := sync.OnceValues(func() (map[string]bool, error) { return incompleteGroups(c) }), 0
	for i := range s.Groups {
		g := &s.Groups[i]
		if plain {
			g.Lacking, err = lacks(c, g, incomplete)
		}
		if (g.Lacking || g.State == "Failed") && err == nil && asked < maxProblems {
			var found []failedResource
			found, err = explainGroup(c, g)
			failures, asked = append(failures, found...), asked+1
		}
		if client.Gone(err) { // deleted since it was listed
			*g, err = health.Group{ID: g.ID}, nil
		}
		if err != nil {
			return nil, err
		}
	}
	return failures, nil
}

// lacks reports whether a group runs less than it should.
func lacks(c *client.Client, g *health.Group, incomplete func() (map[string]bool, error)) (lacking bool, err error) {
	switch g.State {
	case "Offline": // normal for an empty group and for one that was taken offline
		err = c.With(client.Groups, g.ID, func(o *client.Object) (failed error) {
			lacking, failed = o.Missed()
			return failed
		})
	case "PartialOnline": // normal if some resources were taken offline
		var groups map[string]bool
		groups, err = incomplete()
		lacking = groups[g.Name]
	}
	return lacking, err
}

// incompleteGroups returns the groups that have a failed resource, or a resource that should be
// online and is not.
func incompleteGroups(c *client.Client) (map[string]bool, error) {
	wanted, err := ops.WantedOnline(c)
	if err != nil {
		return nil, err
	}
	list, err := c.Resources()
	groups := map[string]bool{}
	for i := range list {
		r := &list[i]
		if state := client.Resources.StateName(r.State); state == "Failed" || wanted[r.Name] && state != "Online" {
			groups[r.Group] = true
		}
	}
	return groups, err
}

// explainGroup adds why a group is not online, if the server can tell, and returns its failures.
func explainGroup(c *client.Client, g *health.Group) (failures []failedResource, err error) {
	answer, err := c.Ask(&client.Question{Kind: control.AskWhy, Group: g.ID})
	if s := client.Status(0); errors.As(err, &s) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if g.Waits = answer.Waits; len(answer.Failed) == 0 {
		return nil, nil
	}
	x, err := explain(c, g.Name, answer)
	if err != nil {
		return nil, err
	}
	for _, m := range x.Members {
		if f, ok := answer.Failed[m.ID]; ok && m.Failure != nil {
			failures = append(failures, failedResource{g.Name, m.Name, m.Failure})
			g.Resources = append(g.Resources, health.Resource{
				ID: m.ID, Name: m.Name, State: m.State, Failure: cmp.Or(f.Text, f.Code.Name()), Retry: f.Again, Recovery: m.Failure.Recovery, Blocked: m.Blocked,
			})
		}
	}
	return failures, nil
}

// addPlainFacts completes the facts about a server that does not judge itself.
func addPlainFacts(c *client.Client, s *health.Snapshot, m client.Maintenance) (err error) {
	up := map[string]bool{}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if up[n.Name] = n.State == "Up"; n.State == "Down" {
			continue
		}
		if n.KeepsQuorum, err = c.Survives(client.CheckVoterDown, n.ID); err != nil {
			return fmt.Errorf("quorum without %s: %w", n.Name, err)
		}
	}
	unsuspendable, err := c.Ask(&client.Question{Kind: control.AskUnsuspendable})
	if refusal := client.Status(0); err != nil && !errors.As(err, &refusal) {
		return err
	}
	for i := range s.Groups {
		g := &s.Groups[i]
		g.Nodes, g.Startable, g.Unsuspendable = []string{g.Owner}, up[g.Owner] && g.Waits == "", unsuspendable.Unsuspendable[g.ID]
	}
	addMaintenance(s, m)
	remarks, err := c.Remarks()
	s.Program = remarks.Program
	for _, text := range remarks.Problems {
		s.Remarks = append(s.Remarks, health.Remark(health.Warning, text))
	}
	for _, text := range remarks.Notes {
		s.Remarks = append(s.Remarks, health.Remark(health.Note, text))
	}
	return err
}

// addMaintenance marks the objects that are in maintenance mode. The list does not name the groups
// of the resources, so they go into a group without a name or state.
func addMaintenance(s *health.Snapshot, m client.Maintenance) {
	s.Maintenance = m.Cluster
	for i := range s.Groups {
		_, s.Groups[i].Maintenance = slices.BinarySearch(m.Groups, s.Groups[i].Name)
	}
	var rest health.Group
	for _, name := range m.Resources {
		rest.Resources = append(rest.Resources, health.Resource{Name: name, Maintenance: true})
	}
	s.Groups = append(s.Groups, rest)
}
