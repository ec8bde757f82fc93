package failover

import (
	"testing"
	"time"
)

// A step for one group leaves the records of settled groups alone. They are removed here, so that a
// visit panics.
func TestStepVisitsOneGroup(t *testing.T) {
	s := threeNodes(100, 2)
	const g = "G050"
	whole := s.Config.clone()
	for other := range s.Live.Groups {
		if other != g {
			s.Live.Groups[other] = nil
			for _, r := range s.members(other) {
				s.Live.Resources[r] = nil
			}
		}
	}
	run := func(e Event) {
		for queue := []Event{e}; len(queue) > 0; queue = queue[1:] {
			queue[0].At = s.Now + time.Millisecond
			for _, a := range Step(s, queue[0]) {
				outcome := OutcomeStopped
				if a.Kind == ActionOnline {
					outcome = OutcomeOnline
				}
				if a.Number != 0 { // the action has a result
					queue = append(queue, Event{Kind: EventResult, Resource: a.Resource, Number: a.Number, Node: a.Place.Node, Incarnation: 1, Outcome: outcome})
				}
			}
			if len(s.candidates()) > 1 {
				t.Fatalf("a step for %s considers %d groups", queue[0].Kind, len(s.candidates()))
			}
		}
	}
	for _, c := range []struct {
		kind         RequestKind
		state, owner uint32
	}{{RequestOfflineGroup, GroupOffline, 1}, {RequestOnlineGroup, GroupOnline, 1}, {RequestMoveGroup, GroupOnline, 2}} {
		run(Event{Kind: EventRequest, Request: &Request{ID: "q", Kind: c.kind, Object: g}})
		if l := s.Live.Groups[g]; l.State != c.state || l.Owner != c.owner {
			t.Fatalf("after %s: %+v", c.kind, l)
		}
	}
	run(Event{Kind: EventConfig, Only: []string{g}, Config: &Config{}})
	if _, left := s.Live.Resources[g+"r0"]; left {
		t.Error("the resource of a deleted group still has a record")
	}
	run(Event{Kind: EventConfig, Only: []string{g}, Config: &Config{Groups: map[string]*GroupConfig{g: whole.Groups[g]}}})
	if l := s.Live.Groups[g]; l == nil || l.Owner == NodeNone {
		t.Errorf("a new group was not placed: %+v", l)
	}
}

// A partial change that ends the wait for the last owners places the waiting groups.
func TestChangeEndsWaitForLastOwner(t *testing.T) {
	c := threeNodes(manyGroups+1, 1).Config.clone()
	c.Cluster = DefaultCluster()
	for _, g := range c.Groups {
		g.DefaultOwner, g.PreferredOwners = 2, nil
	}
	hasty := &Config{Cluster: c.Cluster, Nodes: c.Nodes}
	hasty.Cluster.GroupWaitDelay = 0
	for _, e := range []Event{{Only: []string{"G001"}, Config: &Config{}}, {Shared: &Shared{Cluster: true}, Config: hasty}} {
		s := &State{}
		Step(s, Event{Kind: EventConfig, At: time.Second, Config: &c})
		Step(s, Event{Kind: EventNodeUp, At: time.Second, Node: 1, Incarnation: 1})
		before := s.Live.Groups["G050"].Owner
		e.Kind, e.At = EventConfig, time.Second
		Step(s, e)
		if after := s.Live.Groups["G050"].Owner; before != NodeNone || after != 1 {
			t.Errorf("change of %v: the owner was %d and is %d", e.Only, before, after)
		}
	}
}
