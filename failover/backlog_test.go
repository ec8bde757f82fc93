package failover

import "testing"

// drainInBatches drains the first node, and steps the results as the engine does under load. It
// returns the number of groups that the steps have planned for.
func drainInBatches(s *State) (visits int) {
	var queue []*Event
	step := func(e Event) {
		for _, a := range Step(s, e) {
			outcome := OutcomeOnline
			if a.Kind == ActionOffline {
				outcome = OutcomeStopped
			}
			if a.Kind == ActionOnline || a.Kind == ActionOffline {
				queue = append(queue, &Event{
					Kind: EventResult, Resource: a.Resource, Number: a.Number, Node: a.Place.Node, Incarnation: 1, Outcome: outcome,
				})
			}
		}
		visits += len(s.toPlan())
	}
	step(Event{Kind: EventRequest, Request: &Request{ID: "drain", Kind: RequestPauseNode, Drain: true, Node: 1}})
	for len(queue) > 0 {
		batch := queue
		queue = nil
		MarkBacklog(batch)
		for _, e := range batch {
			step(*e)
		}
	}
	return visits
}

func TestDrainIsLinear(t *testing.T) {
	const groups = 300
	s := threeNodes(groups, 1)
	if visits := drainInBatches(s); visits > 10*groups {
		t.Errorf("the drain of %d groups takes %d visits", groups, visits)
	}
	if s.Live.Nodes[1].Drain != DrainCompleted || s.Live.Cluster.Unfinished {
		t.Errorf("the drain is not complete: %+v", s.Live.Nodes[1])
	}
	for g, l := range s.Live.Groups {
		if l.Owner == 1 || l.State != GroupOnline {
			t.Fatalf("%s: %+v", g, l)
		}
	}
}

func BenchmarkDrain(b *testing.B) {
	start := threeNodes(1000, 1)
	for b.Loop() {
		drainInBatches(start.Clone())
	}
}
