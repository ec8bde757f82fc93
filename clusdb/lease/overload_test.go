package lease_test

import (
	"testing"
	"time"

	"clusd/clusdb/lease"
)

func TestForNodes(t *testing.T) {
	for _, c := range []struct{ threshold, nodes, wantMillis int }{
		{19, 1, 500}, {19, 8, 500}, {19, 16, 1000}, {19, 64, 1500}, {8, 64, 575}, {4, 64, 200},
	} {
		derived, err := lease.Derive(250*time.Millisecond, c.threshold)
		got := derived.ForNodes(c.nodes)
		if err != nil || got.Check() != nil || got.Election.Milliseconds() != int64(c.wantMillis) {
			t.Errorf("%+v: E is %v; %v, %v", c, got.Election, err, got.Check())
		}
	}
}

// Nodes come Up together, except in a large cluster whose rounds are slow.
func TestJoinsWaitForSlowRounds(t *testing.T) {
	for _, c := range []struct {
		nodes       lease.NodeID
		round, want time.Duration // want is the time from the first of three joins to the last
	}{{32, time.Millisecond, 0}, {8, 200 * time.Millisecond, 0}, {32, 200 * time.Millisecond, 1600 * time.Millisecond}} {
		standard, _ := lease.Derive(250*time.Millisecond, 19)
		s := &lease.State{Constants: standard, Nodes: map[lease.NodeID]lease.Node{}}
		for id := range c.nodes {
			s.Nodes[id+1] = lease.Node{Role: lease.Member, Up: id == 0, Incarnation: 1}
		}
		now := lease.Instant(time.Second)
		l := lease.NewLeader(1, now)
		l.Step(now, lease.Progress{Committed: 1, Applied: 1, AppliedTerm: 1, State: s})
		l.Step(now, lease.Renewal{Node: 1, Incarnation: 1, Seq: 1, Applied: 1})
		now = now.Add(c.round)
		l.Step(now, lease.Confirmed{Term: 1, Round: 1})

		began, next := now, lease.NodeID(2)
		for next <= 4 && now < began.Add(standard.Length) {
			asked := next
			for _, o := range l.Step(now, lease.Join{Node: asked, Boot: 1}) {
				if p, ok := o.(lease.Propose); ok && p.Command.Kind == lease.CommandUp && p.Command.Node == asked {
					next++
				}
			}
			if next == asked {
				now = now.Add(100 * time.Millisecond)
			}
		}
		if got := time.Duration(now - began); got != c.want {
			t.Errorf("%+v: the joins took %v", c, got)
		}
	}
}
