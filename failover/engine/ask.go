package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/query"
	"clusd/resmon/types"
)

// question is a query.Question as the engine decodes it. Event accepts every field of a planner
// event.
type question struct {
	query.Question
	Event *failover.Event `json:"event,omitempty"`
}

// changed returns the key of an object in loader.instead.
func changed(container, id string) string { return registry.FoldName(container + `\` + id) }

// instead validates the settings of a question and groups them by object.
func instead(set []query.Setting) (map[string][]registry.Value, error) {
	m := map[string][]registry.Value{}
	for _, s := range set {
		if s.Name == "" || !affectsFailover(s.Object+`\`+s.ID) && s.Object != "" {
			return nil, fmt.Errorf("%w: property %q of %q does not affect failover", ErrQuestion, s.Name, s.Object)
		}
		at := changed(s.Object, s.ID)
		m[at] = append(m[at], registry.Value{Name: s.Name, Type: registry.ValueType(s.Type), Data: s.Data})
	}
	return m, nil
}

// Answer is the result of Ask. Only the fields for the question's kind are set.
type Answer struct {
	Owner     uint32                       `json:"owner,omitempty"`
	State     uint32                       `json:"state,omitempty"`
	Why       []failover.Decision          `json:"why,omitempty"`       // placement decisions, newest first
	Resources map[string]failover.Decision `json:"resources,omitempty"` // the last action for each of its resources
	Failed    map[string]Failure           `json:"failed,omitempty"`    // its failed resources
	Waits     string                       `json:"waits,omitempty"`     // why it does not start yet
	History   []Entry                      `json:"history,omitempty"`   // newest first
	Forecast  *failover.Forecast           `json:"forecast,omitempty"`
	// This node's trace, for clusd replay; "" if it has not led.
	Trace string `json:"trace,omitempty"`

	// Unsuspendable names, by the id of a running group without a stop time, a resource that cannot
	// be suspended.
	Unsuspendable map[string]string `json:"unsuspendable,omitempty"`
}

// Failure says why a resource is Failed.
type Failure struct {
	Code  uint32        `json:"code"` // Win32
	Text  string        `json:"text,omitempty"`
	Again time.Duration `json:"again,omitempty"` // time until the next retry; 0 for none
}

func (e *Engine) ask(ctx context.Context, data []byte) ([]byte, error) {
	var q question
	if err := json.Unmarshal(data, &q); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrQuestion, err)
	}
	var a Answer
	var supposed *scenario
	var running map[string][]types.Provider
	err := e.db.View(ctx, func(tx *registry.Tx) (err error) {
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
			supposed, err = e.loadScenario(tx, q)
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
	if supposed != nil { // outside of the transaction, so that a long forecast does not block the database
		a.Forecast = failover.WhatIf(supposed.state, func() bool { return ctx.Err() != nil }, supposed.events...)
		if err = ctx.Err(); err != nil {
			return nil, err
		}
	}
	return json.Marshal(a)
}

// why explains the current state of a group and its resources.
func (e *Engine) why(tx *registry.Tx, group string, a *Answer) error {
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
		a.Waits = cmp.Or(e.noHostReason(c.Resources[id]), doubt(c, id, r.Writer), node, a.Waits)
		if r.Why != nil {
			a.Resources[id] = *r.Why
		}
		if r.State == failover.ResourceFailed {
			a.Failed[id] = Failure{r.Code, r.Failure, max(0, r.RestartAt-now)}
		}
	}
	return nil
}

// waits returns why a group has not started, or "".
func waits(g *failover.GroupLive) string {
	switch {
	case g.Start != nil:
		return g.Start.Reason
	case g.NoStart && g.State == failover.GroupOffline: // a client may have brought its resources online
		return "its priority is 0, or cold start settings keep it: it starts when a client brings it online"
	}
	return ""
}

// doubt explains which lost node keeps a disk offline, or returns "".
func doubt(c *failover.Config, disk string, writer uint32) string {
	r, n := c.Resources[disk], c.Nodes[writer]
	switch {
	case writer == failover.NodeNone || r == nil:
		return ""
	case n == nil: // if it rejoins, it gets a new id
		return "a node that was evicted was not fenced, and may still write to " + r.Name + ": make sure that it is off, then bring the group online"
	}
	return n.Name + " was lost without being fenced, and may still write to " + r.Name + ": start it, or make sure that it is off, then bring the group online"
}

// noHostReason returns why no node can run a resource, or "" if one can.
func (e *Engine) noHostReason(r *failover.ResourceConfig) string {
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

// scenario is the current state and the hypothetical events of a what-if question.
type scenario struct {
	state  *failover.State
	events []failover.Event
}

// loadScenario builds the input of a forecast. A question can override properties but not supply a
// whole configuration, so a forecast costs no more than planning the real cluster.
func (e *Engine) loadScenario(tx *registry.Tx, q question) (*scenario, error) {
	switch {
	case q.Event == nil && len(q.Set) == 0:
		return nil, fmt.Errorf("%w: a whatif question needs an event or a property to set", ErrQuestion)
	case q.Event != nil && (q.Event.Kind == failover.EventConfig || q.Event.Config != nil):
		return nil, fmt.Errorf("%w: use set to change properties in a whatif question", ErrQuestion)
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
	strays := e.db.AllKnow(registry.RideThroughVersion)
	c.Cluster.Strays = strays
	failover.Step(p.state, failover.Event{Kind: failover.EventConfig, At: p.state.Now, Local: p.state.Local, Config: c})
	s := &scenario{state: p.state}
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
