package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"clusd/clusdb"
	"clusd/failover"
	"clusd/resmon/types"
)

// Question is what Ask understands.
type Question struct {
	Kind  string          `json:"kind"`            // why, history, whatif, trace, unsuspendable
	Group string          `json:"group,omitempty"` // id; why, and history of one group
	Limit int             `json:"limit,omitempty"` // history: default 100
	Event *failover.Event `json:"event,omitempty"` // whatif; may be absent where Set is not
	Set   []Setting       `json:"set,omitempty"`   // whatif: before the event, these properties change
}

// Setting is a property that a question supposes to have another value.
type Setting struct {
	Object string           `json:"object"`         // Groups, Resources, Nodes, ResourceTypes, GroupSets, AffinityRules; "" is the cluster
	ID     string           `json:"id,omitempty"`   // name of the object's key there
	Name   string           `json:"name"`           // of the property, as it is stored
	Type   clusdb.ValueType `json:"type"`           // as in the registry
	Data   []byte           `json:"data,omitempty"` // as in the registry; absent: the property has its default
}

// changed names an object in loader.instead.
func changed(container, id string) string { return clusdb.FoldName(container + `\` + id) }

// instead checks the settings of a question.
func instead(set []Setting) (map[string][]clusdb.Value, error) {
	m := map[string][]clusdb.Value{}
	for _, s := range set {
		if s.Name == "" || !steers(s.Object+`\`+s.ID) && s.Object != "" {
			return nil, fmt.Errorf("%w: no property %q of %q steers failover", ErrQuestion, s.Name, s.Object)
		}
		at := changed(s.Object, s.ID)
		m[at] = append(m[at], clusdb.Value{Name: s.Name, Type: s.Type, Data: s.Data})
	}
	return m, nil
}

// Answer is what Ask says. Only the fields of the question's kind are set.
type Answer struct {
	Owner     uint32                       `json:"owner,omitempty"`
	State     uint32                       `json:"state,omitempty"`
	Why       []failover.Decision          `json:"why,omitempty"`       // how the group came where it is, newest first
	Resources map[string]failover.Decision `json:"resources,omitempty"` // the last action for each of its resources
	Failed    map[string]Failure           `json:"failed,omitempty"`    // of its resources
	Waits     string                       `json:"waits,omitempty"`     // why it does not start yet
	History   []Entry                      `json:"history,omitempty"`   // newest first
	Forecast  *failover.Forecast           `json:"forecast,omitempty"`
	Trace     string                       `json:"trace,omitempty"` // of this node, for clusd replay; "" when it has not led

	// Unsuspendable names, by the id of a running group without a stop time, a resource that cannot be suspended.
	Unsuspendable map[string]string `json:"unsuspendable,omitempty"`
}

// Failure says why a resource is Failed.
type Failure struct {
	Code  uint32        `json:"code"` // Win32
	Text  string        `json:"text,omitempty"`
	Again time.Duration `json:"again,omitempty"` // until it is tried again; 0: it is not
}

// Entry is one decision in the history.
type Entry struct {
	Time   time.Time       `json:"time"` // wall clock of the node that planned
	At     time.Duration   `json:"at"`   // cluster time
	Action failover.Action `json:"action"`
}

func (e *Engine) ask(ctx context.Context, question []byte) ([]byte, error) {
	var q Question
	if err := json.Unmarshal(question, &q); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrQuestion, err)
	}
	var a Answer
	var supposed *supposition
	var running map[string][]types.Provider
	err := e.db.View(ctx, func(tx *clusdb.Tx) (err error) {
		switch q.Kind {
		case "why":
			if err = e.why(tx, q.Group, &a); err == nil {
				running, err = runningMembers(tx, q.Group)
			}
		case "unsuspendable":
			running, err = runningMembers(tx, "")
		case "history":
			a.History, err = history(tx, q.Group, q.Limit)
		case "whatif":
			supposed, err = e.suppose(tx, q)
		case "trace":
			a.Trace = e.trace.read()
		default:
			return fmt.Errorf("%w: %q", ErrQuestion, q.Kind)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	a.Unsuspendable = e.unsuspendable(running)
	if supposed != nil { // without the transaction, which would hold up the database as long as that takes
		a.Forecast = failover.WhatIf(supposed.state, func() bool { return ctx.Err() != nil }, supposed.events...)
		if err = ctx.Err(); err != nil {
			return nil, err
		}
	}
	return json.Marshal(a)
}

// why tells how a group and its resources came to be as they are.
func (e *Engine) why(tx *clusdb.Tx, group string, a *Answer) error {
	g, err := e.ViewGroup(tx, group)
	if err != nil || g == nil {
		return errors.Join(err, fmt.Errorf("%w: no group %q", ErrQuestion, group))
	}
	a.Owner, a.State, a.Why = g.Owner, g.State, g.Why
	now, err := tx.ClusterTime()
	if err != nil {
		return err
	}
	c, _, err := (&loader{}).config(tx)
	if err != nil {
		return err
	}
	a.Waits = waits(g)
	a.Resources, a.Failed = map[string]failover.Decision{}, map[string]Failure{}
	for v, err := range tx.Volatiles(resourcesAt) {
		if err != nil {
			return err
		}
		var r failover.ResourceLive
		if err := decode(v.Name, v.Data, &r); err != nil {
			return err
		}
		if r.Group != group {
			continue
		}
		id := v.Name[len(resourcesAt):]
		node, err := awaited(tx, c, id, &r)
		if err != nil {
			return err
		}
		a.Waits = cmp.Or(e.hostless(c.Resources[id]), doubt(c, id, r.Writer), node, a.Waits)
		if r.Why != nil {
			a.Resources[id] = *r.Why
		}
		if r.State == failover.ResourceFailed {
			a.Failed[id] = Failure{r.Code, r.Failure, max(0, r.RestartAt-now)}
		}
	}
	return nil
}

// waits says why a group does not start yet; "": it has started, or nothing keeps it.
func waits(g *failover.GroupLive) string {
	switch {
	case g.Start != nil:
		return g.Start.Reason
	case g.NoStart && g.State == failover.GroupOffline: // a client may have brought its resources online
		return "its priority is 0, or cold start settings keep it: it starts when somebody brings it online"
	}
	return ""
}

// doubt says which lost node keeps a disk offline; "": none does.
func doubt(c *failover.Config, disk string, writer uint32) string {
	r, n := c.Resources[disk], c.Nodes[writer]
	switch {
	case writer == failover.NodeNone || r == nil:
		return ""
	case n == nil: // joins as another one, if at all
		return "a node that was evicted was not fenced, and may still write to " + r.Name + ": make sure that it is off, then bring the group online"
	}
	return n.Name + " was lost without being fenced, and may still write to " + r.Name + ": start it, or make sure that it is off, then bring the group online"
}

// hostless says why no node can run a resource; "": one can.
func (e *Engine) hostless(r *failover.ResourceConfig) string {
	if r == nil || r.PossibleOwners == nil || len(r.PossibleOwners) > 0 {
		return ""
	}
	info, err := e.mon.FindType(r.Type)
	why := cmp.Or(info.Unavailable, "none is a possible owner")
	if err != nil {
		why = err.Error()
	}
	return "no node can run " + r.Name + ": " + why
}

// history reads the ring of decisions.
func history(tx *clusdb.Tx, group string, limit int) ([]Entry, error) {
	if limit <= 0 {
		limit = 100
	}
	p, err := peek[plan](tx, planRecord)
	if err != nil || p == nil {
		return nil, err
	}
	var list []Entry
	for n := p.History; n > 0 && p.History-n < historySlots && len(list) < limit; n-- {
		h, err := peek[Entry](tx, historyRecord(n-1))
		if err != nil {
			return nil, err
		}
		if h != nil && (group == "" || h.Action.Group == group) {
			list = append(list, *h)
		}
	}
	return list, nil
}

// supposition is the present state, and what a question supposes to happen then.
type supposition struct {
	state  *failover.State
	events []failover.Event
}

// suppose reads what a forecast begins with. Its configuration is that of the cluster, but for some properties: the work is no more than the
// cluster has itself.
func (e *Engine) suppose(tx *clusdb.Tx, q Question) (*supposition, error) {
	switch {
	case q.Event == nil && len(q.Set) == 0:
		return nil, fmt.Errorf("%w: what if what?", ErrQuestion)
	case q.Event != nil && (q.Event.Kind == failover.EventConfig || q.Event.Config != nil):
		return nil, fmt.Errorf("%w: properties are supposed by set", ErrQuestion)
	}
	other, err := instead(q.Set)
	if err != nil {
		return nil, err
	}
	p := &planner{e: e}
	if err = p.read(tx); err != nil {
		return nil, err
	}
	wall := e.wall()
	p.state.Local = wall.Hour()*60 + wall.Minute()
	c, _, err := p.loader.config(tx)
	if err != nil {
		return nil, err
	}
	strays := e.db.AllKnow(clusdb.RideThroughVersion)
	c.Cluster.Strays = strays
	failover.Step(p.state, failover.Event{Kind: failover.EventConfig, At: p.state.Now, Local: p.state.Local, Config: c})
	s := &supposition{state: p.state}
	if len(q.Set) > 0 {
		l := loader{instead: other}
		if c, _, err = l.config(tx); err != nil {
			return nil, err
		}
		c.Cluster.Strays = strays
		s.events = append(s.events, failover.Event{Kind: failover.EventConfig, Config: c})
	}
	if q.Event != nil {
		ev := *q.Event
		if l := p.state.Live.Nodes[ev.Node]; l != nil && ev.Kind == failover.EventNodeDown && ev.Incarnation == 0 {
			ev.Incarnation, ev.Expired = l.Incarnation, true
			if ev.Writes, err = p.writes(tx, failover.Place{Node: ev.Node, Incarnation: ev.Incarnation}); err != nil {
				return nil, err
			}
		}
		s.events = append(s.events, ev)
	}
	return s, nil
}
