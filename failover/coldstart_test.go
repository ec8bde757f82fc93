package failover

import (
	"fmt"
	"maps"
	"testing"
	"time"
)

// In a large cluster, groups return to their nodes, and those of a missing node start a little later.
func TestColdStartKeepsOwners(t *testing.T) {
	c := Config{Cluster: DefaultCluster(), Nodes: map[uint32]*NodeConfig{1: {}, 2: {}, 3: {}}, Groups: map[string]*GroupConfig{}}
	for i := range uint32(300) {
		g := DefaultGroup()
		g.DefaultOwner = 1 + i%3
		c.Groups[fmt.Sprint(i)] = &g
	}
	s := &State{}
	step := func(e Event, want map[uint32]int) {
		t.Helper()
		Step(s, e)
		got := map[uint32]int{}
		for _, l := range s.Live.Groups {
			got[l.Owner]++
		}
		if !maps.Equal(got, want) {
			t.Fatalf("at %v the nodes own %v, want %v", e.At, got, want)
		}
	}
	step(Event{Kind: EventConfig, Config: &c}, map[uint32]int{NodeNone: 300})
	step(Event{Kind: EventNodeUp, Node: 1, Incarnation: 1, At: time.Second}, map[uint32]int{1: 100, NodeNone: 200})
	step(Event{Kind: EventNodeUp, Node: 2, Incarnation: 2, At: 2 * time.Second}, map[uint32]int{1: 100, 2: 100, NodeNone: 100})
	at, _ := s.Next()
	Step(s, Event{Kind: EventTick, At: at})
	for g, l := range s.Live.Groups {
		if l.Owner == NodeNone {
			t.Fatalf("at %v group %s has no owner", at, g)
		}
	}
}
