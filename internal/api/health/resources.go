package health

import (
	"fmt"
	"strings"

	"clusd/internal/api/reason"
)

// This file judges what the nodes report about resources that have not failed.

// Obstacle is a node's bad answer to the question whether a resource could start there.
type Obstacle struct {
	Problem string `json:"problem"`
	Advice  string `json:"advice,omitempty"`
	// Doubt means that the node cannot tell. The cluster still counts on it.
	Doubt bool `json:"doubt,omitempty"`
	// Running means that the node has a copy of a resource that the cluster runs nowhere.
	Running bool `json:"running,omitempty"`
	// Spared means that the node finds a copy of a script, but leaves it, as it may be the owner's.
	Spared bool `json:"spared,omitempty"`
	// Hazard means that the resource could start there, but might run twice or fail to stop.
	Hazard bool `json:"hazard,omitempty"`
}

// NodeObstacle is the Obstacle of a possible owner.
type NodeObstacle struct {
	Obstacle
	Node string
}

// Trouble is a lasting fault that a type reports for a resource that stays online.
type Trouble struct {
	Kind    Kind // CannotServe, InDanger, CannotCheck or Restricted
	Subject string
	Text    string
	Advice  string
}

// ResourceReport is what the nodes have said about a resource that needs attention.
type ResourceReport struct {
	ID, Name  string
	Node      string // where it is online, or ""
	Device    string // the device of DRBD that it has mounted, or ""
	Troubles  []Trouble
	Stays     string   // why the cluster does nothing about its overdue health check, or ""
	Pending   []string // the changed properties that it does not use yet
	Obstacles []NodeObstacle
}

var troubleTexts = map[Kind]string{ //nolint:exhaustive // the other kinds are no troubles
	CannotServe: "resource %q is online on %s, but cannot serve",
	InDanger:    "resource %q is in danger on %s",
	CannotCheck: "resource %q cannot be checked on %s",
	Restricted:  "resource %q restricts its clients on %s",
}

func (a *assessment) judgeResourceReports() {
	for i := range a.Reports {
		r := &a.Reports[i]
		object := Object{ClassResource, r.ID, r.Name}
		for _, t := range r.Troubles {
			if troubleTexts[t.Kind] == "" { // from a later release
				t.Kind = InDanger
			}
			if t.Kind == CannotServe && r.Stays != "" {
				t.Text += "; it keeps running and waits, because " + r.Stays
			}
			advice := join("; ", t.Advice, a.growthAdvice(r, t))
			p := a.add(t.Kind, object, fmt.Sprintf(troubleTexts[t.Kind], r.Name, r.Node), t.Text, advice)
			p.condition = r.ID + " " + t.Subject
		}
		if len(r.Pending) > 0 {
			a.add(RestartPending, object, fmt.Sprintf("restart pending: %q", r.Name),
				"the change of "+strings.Join(r.Pending, ", ")+" takes effect at its next start, also in a failover",
				"run clusctl resource restart "+reason.ShellQuote(r.Name))
		}
		a.judgeObstacles(r, object)
	}
}

// judgeObstacles reports each obstacle of a resource once, with all the nodes that have it.
func (a *assessment) judgeObstacles(r *ResourceReport, object Object) {
	var distinct []Obstacle
	nodes := map[Obstacle][]string{}
	for _, o := range r.Obstacles {
		if nodes[o.Obstacle] == nil {
			distinct = append(distinct, o.Obstacle)
		}
		nodes[o.Obstacle] = append(nodes[o.Obstacle], o.Node)
	}
	for _, o := range distinct {
		kind, format := CannotStart, "resource %q could not start on %s"
		switch {
		case o.Spared:
			kind, format = InDanger, "resource %q also seems to run on %s"
		case o.Hazard:
			kind, format = InDanger, troubleTexts[InDanger]
		case o.Running:
			kind, format = StartedByHand, "resource %q runs outside of the cluster on %s"
		case o.Doubt:
			kind, format = MayNotStart, "resource %q may not start on %s"
		}
		p := a.add(kind, object, fmt.Sprintf(format, r.Name, some(nodes[o], strings.Clone)), o.Problem, o.Advice)
		p.condition = r.ID + " " + o.Problem
	}
}
