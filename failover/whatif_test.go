package failover

import (
	"fmt"
	"testing"
)

// A cancelled forecast ends at the current step.
func TestWhatIfEnds(t *testing.T) {
	c := Config{Cluster: DefaultCluster(), Nodes: map[uint32]*NodeConfig{1: {}}, Groups: map[string]*GroupConfig{}, Resources: map[string]*ResourceConfig{}}
	for i := range 10 {
		g, r, id := DefaultGroup(), DefaultResource(), fmt.Sprint(i)
		r.Group, r.Online = id, true
		c.Groups[id], c.Resources[id] = &g, &r
	}
	s := &State{}
	Step(s, Event{Kind: EventConfig, Config: &c})
	up := Event{Kind: EventNodeUp, Node: 1, Incarnation: 1}
	if f := WhatIf(s, nil, up); !f.Settled || len(f.States) != 10 {
		t.Fatalf("without an end: %+v", f)
	}
	steps := 0
	if f := WhatIf(s, func() bool { steps++; return steps == 4 }, up); f.Settled || steps != 4 {
		t.Errorf("after %d steps: %+v", steps, f)
	}
}

// play applies events, and then lets every action succeed until nothing is pending.
func (s *State) play(enough func() bool, events []Event) []Action {
	f := newRun(s)
	f.Enough = enough
	for _, e := range events {
		f.Step(e)
	}
	f.Settle(always)
	return f.Actions
}

// goodResult returns a successful result for the pending action with the lowest number.
func goodResult(s *State) (Event, bool) {
	var first *Op
	var id string
	for r, l := range s.Live.Resources {
		if l.Op != nil && l.Blocked == "" && (first == nil || l.Op.Number < first.Number) {
			first, id = l.Op, r
		}
	}
	if first == nil {
		return goodReport(s)
	}
	return *s.goodEnd(id, first), true
}

// goodReport returns the next report that the plan waits for.
func goodReport(s *State) (Event, bool) {
	f := &Forecaster{State: s, waiting: map[string]bool{}}
	for r, l := range s.Live.Resources {
		if l.Probe != nil || l.Ticket != nil {
			f.waiting[r] = true
		}
	}
	if reports := append(f.reports(), f.admissions()...); len(reports) > 0 {
		return *reports[0], true
	}
	return Event{}, false
}
