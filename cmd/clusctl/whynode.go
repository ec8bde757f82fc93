package main

import (
	"fmt"
	"slices"
	"time"

	"clusd/internal/api/health"
	"clusd/opnums/client"
)

// maxShownEvents limits the events of a node that why prints without -o wide.
const maxShownEvents = 5

// nodeExplanation is the output of why for a node, in JSON and YAML.
type nodeExplanation struct {
	Node       string      `json:"node"`
	State      string      `json:"stateName"`
	DownSince  time.Time   `json:"downSince,omitzero"`
	DownReason string      `json:"downReason,omitempty"`
	Update     string      `json:"update,omitempty"` // the unfinished update that has reached the node
	Events     []nodeEvent `json:"events"`           // newest first
}

type nodeEvent struct {
	Time    time.Time `json:"time"`
	What    string    `json:"what"`
	Event   string    `json:"event,omitempty"`
	Account string    `json:"account,omitempty"`
	client.Reason
}

// whyNode says since when and why a node is down, and lists its events.
func whyNode(c *client.Client, name string, number uint32) (view, error) {
	nodes, err := nodeNames(c)
	if err != nil {
		return nil, err
	}
	x := nodeExplanation{Node: (&names{nodes: nodes}).node(number), Events: []nodeEvent{}}
	err = c.With(client.Nodes, name, func(o *client.Object) (failed error) {
		x.State, _, failed = o.State()
		return failed
	})
	if err != nil {
		return nil, err
	}
	entries, down, err := c.NodeHistory(number, historySize)
	if err != nil {
		return nil, err
	}
	h, err := describeHistory(c, entries)
	if err != nil {
		return nil, err
	}
	for i := range h {
		a := &h[i].action
		x.Events = append(x.Events, nodeEvent{h[i].at.Local(), h[i].what, a.Event, a.Who, a.Reason})
	}
	if down != nil && x.State == "Down" {
		x.DownSince, x.DownReason = down.Since.Local(), down.Cause
	}
	if x.Update, err = updateAt(c, x.Node); err != nil {
		return nil, err
	}
	return &document{x, x.Node, x.write}, nil
}

// updateAt returns what status says about an unfinished update that has reached a node, or "".
func updateAt(c *client.Client, node string) (string, error) {
	verdict, err := askHealth(c)
	if err != nil || verdict == nil {
		return "", err
	}
	for _, p := range slices.Concat(verdict.Problems, verdict.Notes) {
		if (p.Kind == health.UpdateStopped || p.Kind == health.UpdateRunning) && p.Object.Name == node {
			return p.String(), nil
		}
	}
	return "", nil
}

func (x *nodeExplanation) write(s *screen, all bool) {
	state := x.State
	if !x.DownSince.IsZero() {
		state += " since " + humanTime(x.DownSince)
	}
	if x.DownReason != "" {
		state += ": " + x.DownReason
	}
	s.sentence("Node %q is %s.", x.Node, state)
	if x.Update != "" {
		s.sentence("The %s.", x.Update)
	}
	for i, e := range x.Events {
		switch {
		case i == 0:
			fmt.Fprintln(s)
		case i == maxShownEvents && !all:
			fmt.Fprintf(s, "and %d more: see them with -o wide\n", len(x.Events)-i)
			return
		}
		writeDecision(s, e.Time, e.What, e.Reason)
	}
}
