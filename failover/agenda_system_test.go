//go:build system || long

package failover

import (
	"testing"

	"clusd/conformance/soak"
)

// Steps that visit only the changed and the waiting groups decide the same as steps that start from
// the whole configuration. The events are those of the simulation, with more changes in between.
func TestPartialEqualsFull(t *testing.T) {
	partials := 0
	for round := range soak.Rounds(t, 120, 3000) {
		seed := uint64(round)
		w := newWorld(4*seed + 1 + seed%3) // the steps of these seeds have no low limit
		if err := w.run(1); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		p := &twins{full: &State{}, partial: &State{}}
		for i, e := range w.trace {
			step := func(next Event) {
				next.At, next.Local = e.At, e.Local
				if err := p.step(next); err != nil {
					t.Fatalf("seed %d, event %d, %s: %v", seed, i, next.Kind, err)
				}
			}
			if i == 0 || e.Kind != EventConfig {
				step(e)
			}
			if w.r.IntN(3) == 0 {
				step(Event{Kind: EventConfig, Config: w.editGroups(&p.full.Config)})
			}
			if result, ok := goodResult(p.full); ok && w.r.IntN(4) > 0 {
				step(result)
			}
		}
		partials += p.partials
	}
	if partials < 1000 {
		t.Errorf("only %d events were partial", partials)
	}
}

// The record of a group that waits for higher-priority groups is not rewritten each time one of
// them comes online.
func TestWaitingRecords(t *testing.T) {
	s := threeNodes(1000, 1)
	c := s.Config.clone()
	for _, id := range s.index.groups[:500] {
		c.Groups[id].Priority = 3000
	}
	Step(s, Event{Kind: EventConfig, Config: &c})
	Step(s, Event{Kind: EventNodeDown, Node: 1, Incarnation: 1})
	if changed := settle(s); changed > 20_000 {
		t.Errorf("%d records of groups were changed", changed)
	}
}
