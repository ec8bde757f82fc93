package engine

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/query"
	"clusd/internal/api/balance"
	"clusd/internal/api/control"
)

// question is a query.Question as the engine decodes it. Event accepts every field of a planner
// event.
type question struct {
	query.Question
	Event *failover.Event `json:"event,omitempty"`
	// Groups repeats the request of Event for each of these IDs, which also identify the requests.
	Groups []string `json:"groups,omitempty"`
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
	Detail    *query.Detail                `json:"detail,omitempty"` // why: times, names and failures
	Down      *query.Down                  `json:"down,omitempty"`   // history of a node that is down
	// This node's trace, for clusd replay; "" if it has not led.
	Trace string `json:"trace,omitempty"`

	// Unsuspendable names, by the id of a running group without a stop time, a resource that cannot
	// be suspended.
	Unsuspendable map[string]string `json:"unsuspendable,omitempty"`

	Rebalance *balance.Plan `json:"rebalance,omitempty"`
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
	var running runningResources
	err := e.db.View(ctx, func(tx *registry.Tx) (err error) {
		running = runningResources{}
		switch q.Kind {
		case control.AskWhy:
			err = e.why(tx, q.Group, &a, running)
		case control.AskUnsuspendable:
			err = running.addAll(tx)
		case control.AskHistory:
			a.History, err = history(tx, q.Question)
			if err == nil && q.Node != failover.NodeNone {
				a.Down, err = e.down(tx, q.Node)
			}
		case control.AskWhatIf:
			supposed, err = e.loadScenario(tx, q)
		case control.AskRebalance:
			supposed, err = e.loadScenario(tx, question{Question: query.Question{Kind: q.Kind}})
		case control.AskTrace:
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
		cancelled := func() bool { return ctx.Err() != nil }
		if q.Kind == control.AskRebalance {
			a.Rebalance = failover.Rebalance(supposed.state, cancelled)
		} else {
			a.Forecast = failover.WhatIf(supposed.state, cancelled, supposed.events...)
		}
		if err = ctx.Err(); err != nil {
			return nil, err
		}
	}
	return json.Marshal(a)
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
	case q.Kind == control.AskWhatIf && q.Event == nil && len(q.Set) == 0:
		return nil, fmt.Errorf("%w: a whatif question needs an event or a property to set", ErrQuestion)
	case q.Event != nil && (q.Event.Kind == failover.EventConfig || q.Event.Config != nil):
		return nil, fmt.Errorf("%w: use set to change properties in a whatif question", ErrQuestion)
	}
	other, err := instead(slices.DeleteFunc(slices.Clone(q.Set), isAttributeSetting))
	if err != nil {
		return nil, err
	}
	p := &planner{e: e}
	if err = p.read(tx); err != nil {
		return nil, err
	}
	wall := e.wall()
	p.state.Local = wall.Hour()*60 + wall.Minute()
	c, err := p.loader.config(tx)
	if err != nil {
		return nil, err
	}
	strays, rules := e.db.AllKnow(registry.RideThroughVersion), e.db.AllKnow(registry.AffinityVersion)
	c.Cluster.Strays, c.Cluster.RuleMoves = strays, rules
	failover.Step(p.state, failover.Event{Kind: failover.EventConfig, At: p.state.Now, Local: p.state.Local, Config: c})
	s := &scenario{state: p.state}
	if len(other) > 0 {
		l := loader{instead: other}
		if c, err = l.config(tx); err != nil {
			return nil, err
		}
		c.Cluster.Strays, c.Cluster.RuleMoves = strays, rules
		s.events = append(s.events, failover.Event{Kind: failover.EventConfig, Config: c})
	}
	if set := slices.DeleteFunc(slices.Clone(q.Set), func(x query.Setting) bool { return !isAttributeSetting(x) }); len(set) > 0 {
		supposed, invalid := supposeAttributes(c, set)
		if invalid != nil {
			return nil, invalid
		}
		s.events = append(s.events, supposed)
	}
	if len(q.Groups) > 0 {
		each, invalid := q.eventPerGroup()
		s.events = append(s.events, each...)
		return s, invalid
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

// maxForecastGroups limits the groups that one forecast starts, stops or moves.
const maxForecastGroups = 2000

// eventPerGroup returns a copy of the question's request for each of its groups.
func (q *question) eventPerGroup() ([]failover.Event, error) {
	kinds := []failover.RequestKind{failover.RequestOnlineGroup, failover.RequestOfflineGroup, failover.RequestMoveGroup, failover.RequestMoveGroupTo}
	if q.Event == nil || q.Event.Request == nil || !slices.Contains(kinds, q.Event.Request.Kind) {
		return nil, fmt.Errorf("%w: groups needs a request that starts, stops or moves a group", ErrQuestion)
	}
	if len(q.Groups) > maxForecastGroups {
		return nil, fmt.Errorf("%w: a forecast takes at most %d groups", ErrQuestion, maxForecastGroups)
	}
	events := make([]failover.Event, len(q.Groups))
	for i, id := range q.Groups {
		r := *q.Event.Request
		r.ID, r.Object = id, id
		events[i] = failover.Event{Kind: failover.EventRequest, Request: &r}
	}
	return events, nil
}
