package httpapi

import (
	"cmp"
	"slices"
	"strconv"

	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/control"
	"clusd/internal/frontend/httpapi/state"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// supposedRequest is the ID of the request in a what-if question.
const supposedRequest = "whatif"

// supposition is the schema WhatIf.
type supposition struct{ Event, Node, Group, Resource string }

// forecast is the schema Forecast.
type forecast struct {
	Groups      []effect  `json:"groups"`
	KeepsQuorum bool      `json:"keepsQuorum"`
	Refused     *apiError `json:"refused,omitempty"`
}

type effect struct {
	ID    string `json:"id"`
	Group string `json:"group"`
	From  string `json:"from"`
	To    string `json:"to"`
	State string `json:"state"`
	Why   string `json:"why,omitempty"`

	Outage bool `json:"outage"`
}

func whatIf(c *call) (any, error) {
	var in supposition
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	event, err := c.suppose(in)
	if err != nil {
		return nil, err
	}
	var answer engine.Answer
	err = c.holding(c.s.questions, func() error { return c.ask(map[string]any{"kind": control.AskWhatIf, "event": event}, &answer) })
	if err != nil {
		return nil, err
	}
	now, err := c.s.state.Current(c.Session)
	if err != nil {
		return nil, err
	}
	f := newForecast(now, cmp.Or(answer.Forecast, &failover.Forecast{}))
	votes, err := c.s.cfg.DB.Quorum()
	f.KeepsQuorum = event.Kind != failover.EventNodeDown || votes.SurvivesDown(event.Node)
	return f, err
}

// suppose converts a supposition to an event of the planner.
func (c *call) suppose(in supposition) (*failover.Event, error) {
	var err error
	id := func(class schema.Class, name string) string {
		if name == "" {
			err = cmp.Or(err, invalid("the event %s needs the field %s", in.Event, classes[class].Noun))
			return ""
		}
		o, failed := c.find(class, name)
		err = cmp.Or(err, failed)
		return o.ID
	}
	node := func() uint32 {
		n, _ := strconv.ParseUint(id(schema.ClassNode, in.Node), 10, 32) // 0 is no node
		return uint32(n)
	}
	r := &failover.Request{ID: supposedRequest, Who: c.caller.Who.User}
	event := &failover.Event{Kind: failover.EventRequest, Request: r}
	switch in.Event {
	case "node-down":
		event = &failover.Event{Kind: failover.EventNodeDown, Node: node()}
	case "drain":
		r.Kind, r.Node, r.Drain = failover.RequestPauseNode, node(), true
	case "move":
		if r.Kind, r.Object = failover.RequestMoveGroup, id(schema.ClassGroup, in.Group); in.Node != "" {
			r.Kind, r.Node = failover.RequestMoveGroupTo, node()
		}
	case "group-offline":
		r.Kind, r.Object = failover.RequestOfflineGroup, id(schema.ClassGroup, in.Group)
	case "resource-offline":
		r.Kind, r.Object = failover.RequestOfflineResource, id(schema.ClassResource, in.Resource)
	default:
		return nil, invalid("event takes node-down, drain, move, group-offline or resource-offline, not %.40q", in.Event)
	}
	return event, err
}

func newForecast(now *state.Snapshot, from *failover.Forecast) *forecast {
	f, node := &forecast{Groups: []effect{}}, nodeNamer(now, nil)
	for i := range from.Actions {
		a := &from.Actions[i]
		if code := win32.Status(a.Code); a.Request == supposedRequest && code != 0 && code != win32.ErrIOPending {
			f.Refused = refusal(a.Next.Errorf(code, "%s", cmp.Or(a.Reason.Rule, code.Error())))
		}
	}
	for g := range now.Groups.All() {
		e := effect{ID: g.ID, Group: g.Name, From: g.Owner, To: g.Owner, State: g.State, Why: from.Effects[g.ID].Why, Outage: from.Effects[g.ID].Outage}
		owners, moves := from.Moves[g.ID]
		if moves {
			e.From, e.To = node(owners[0]), node(owners[1])
		}
		next, changes := from.States[g.ID]
		if changes {
			e.State = client.Groups.StateName(next)
		}
		if moves || changes {
			f.Groups = append(f.Groups, e)
		}
	}
	slices.SortFunc(f.Groups, func(a, b effect) int { return cmp.Compare(a.Group, b.Group) })
	return f
}
