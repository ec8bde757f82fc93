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
