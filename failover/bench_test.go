package failover

import (
	"fmt"
	"testing"
)

// threeNodes returns a three-node cluster whose groups are online on the first node. Each resource
// depends on the previous one.
func threeNodes(groups, each int) *State {
	c := Config{
		Cluster: DefaultCluster(), Nodes: map[uint32]*NodeConfig{1: {}, 2: {}, 3: {}}, Groups: map[string]*GroupConfig{},
		Resources: map[string]*ResourceConfig{},
	}
	for i := range groups {
		g := DefaultGroup()
		id := fmt.Sprintf("G%03d", i)
		c.Groups[id] = &g
		for j := range each {
			r := DefaultResource()
			r.Group, r.Online = id, true
			if j > 0 {
				r.Providers = [][]string{{fmt.Sprintf("%sr%d", id, j-1)}}
			}
			c.Resources[fmt.Sprintf("%sr%d", id, j)] = &r
		}
	}
	s := &State{}
	Step(s, Event{Kind: EventConfig, Config: &c})
	for n := range uint32(3) {
		Step(s, Event{Kind: EventNodeUp, Node: n + 1, Incarnation: 1})
	}
	settle(s)
	return s
}

// settle answers all actions with success, in order, and counts the changed group records.
func settle(s *State) (changed int) {
	for e, ok := goodResult(s); ok || s.Live.Cluster.Unfinished; e, ok = goodResult(s) {
		if !ok {
			e = Event{Kind: EventTick}
		}
		Step(s, e)
		changed += len(s.Changed.Groups)
	}
	return changed
}

// The last node stops its groups one by one, and each step looks for a new owner for each of them.
// That must be cheap when no node is left. Allocations serve as the measure of work.
func TestNowhereToGo(t *testing.T) {
	const groups = 200
	s := threeNodes(groups, 1)
	for n := uint32(2); n <= 3; n++ {
		Step(s, Event{Kind: EventNodeDown, Node: n, Incarnation: 1})
	}
	settle(s)
	Step(s, Event{Kind: EventRequest, Request: &Request{ID: "leave", Kind: RequestLeaveNode, Node: 1}})
	each := testing.AllocsPerRun(10, func() {
		e, ok := goodResult(s)
		if !ok {
			t.Fatal("nothing is being stopped")
		}
		Step(s, e)
	}) / groups
	if each > 24 {
		t.Errorf("a step allocates %.0f times for each group", each)
	}
}

// BenchmarkNodeLoss moves 500 groups of three dependent resources off a lost node, until all are
// online elsewhere.
func BenchmarkNodeLoss(b *testing.B) {
	start := threeNodes(500, 3)
	for b.Loop() {
		s := start.Clone()
		Step(s, Event{Kind: EventNodeDown, Node: 1, Incarnation: 1})
		var queue []Event
		for id, l := range s.Live.Resources {
			if l.Op != nil {
				queue = append(queue, Event{Kind: EventResult, Resource: id, Number: l.Op.Number, Node: l.Op.Place.Node, Incarnation: 1, Outcome: OutcomeOnline})
			}
		}
		steps := 0
		for ; len(queue) > 0; steps++ {
			e := queue[0]
			queue = queue[1:]
			for _, a := range Step(s, e) {
				queue = append(queue, Event{
					Kind: EventResult, Resource: a.Resource, Number: a.Number, Node: a.Place.Node, Incarnation: 1, Outcome: OutcomeOnline,
				})
			}
		}
		b.ReportMetric(float64(steps), "steps/op")
	}
}
