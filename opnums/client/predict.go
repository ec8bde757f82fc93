package client

import (
	"cmp"
	"fmt"

	"clusd/internal/api/control"
	"clusd/internal/api/forecast"
	"clusd/internal/api/reason"
)

// Predict is WhatIf for users: it returns the forecast with names, refusals and warnings.
func (c *Client) Predict(set []Setting, event *Event) (*forecast.Forecast, error) {
	question := struct {
		Question
		Brief bool `json:"brief"`
	}{Question{Kind: control.AskWhatIf, Set: set, Event: event}, true}
	var answer struct {
		Forecast releasedForecast `json:"forecast"`
	}
	const room = 4 << 20 // a second call with a larger buffer would repeat the work
	if err := c.questionSized(question, &answer, room); err != nil || answer.Forecast.Summary != nil {
		return answer.Forecast.Summary, err
	}
	return c.summarize(&answer.Forecast, event)
}

// releasedForecast is a forecast as any release sends it. Those before 0.4.0 have no Summary.
type releasedForecast struct {
	Forecast
	Summary *forecast.Forecast `json:"summary"`
	Actions []struct {
		Action
		Code uint32      `json:"code"`
		Next reason.Step `json:"next"`
	} `json:"actions"`
}

// summarize makes the summary that an earlier release lacks.
func (c *Client) summarize(from *releasedForecast, event *Event) (*forecast.Forecast, error) {
	groups, err := c.GroupList()
	if err != nil {
		return nil, err
	}
	nodes := map[string]string{}
	err = c.Each(Nodes, func(o *Object) error {
		id, failed := o.ID()
		nodes[id] = o.Name
		return failed
	})
	f, moved := forecast.New(), map[string]string{}
	for _, a := range from.Actions {
		f.NoteReply(a.Code, a.Reason.Rule, a.Next)
		if a.Move != nil {
			moved[a.Group] = a.Reason.String()
		}
	}
	var running []forecast.Group
	for _, now := range groups {
		effect := from.Effects[now.ID]
		g := forecast.Group{
			ID: now.ID, Name: now.Name, From: now.Owner, To: now.Owner, State: Groups.StateName(now.State),
			Why: cmp.Or(effect.Why, moved[now.ID]), Outage: effect.Outage, NotOnline: effect.NotOnline,
		}
		if g.State != "Offline" {
			running = append(running, g)
		}
		owners, moves := from.Moves[g.ID]
		if moves {
			g.To = nodes[fmt.Sprint(owners[1])]
		}
		state, changes := from.States[g.ID]
		if changes {
			g.State = Groups.StateName(state)
		}
		if moves || changes {
			f.Groups = append(f.Groups, g)
		}
	}
	if err != nil || event == nil || event.Kind != "node-down" {
		return f, err
	}
	survives, err := c.Survives(CheckVoterDown, fmt.Sprint(event.Node))
	if !survives {
		f.LoseQuorum(running)
	}
	return f, err
}
