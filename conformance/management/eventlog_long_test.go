//go:build long

package management

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/oiweiwei/go-msrpc/dcerpc"

	"clusd/conformance/nodes"
)

// The events of a lost node stay readable on one other node. They return to their node with the
// same record numbers, also after a stop of all nodes.
func TestEventLogOfLostNode(t *testing.T) {
	c := start(t, nodes.Options{Nodes: 3})
	c.WaitVoters(t, c.Nodes[0])
	first, second, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	failShop(t, c)
	before := awaitEvents(t, []*nodes.Node{second}, shopOnSecond)[0]
	c.OfflineGroup(t, "Shop")

	if err := second.Crash(); err != nil {
		t.Fatal(err)
	}
	survivors := []*eventClient{dialEventLog(t, first, dcerpc.WithSeal()), dialEventLog(t, third, dcerpc.WithSeal())}
	nodes.Wait(t, func() error {
		var merged []loggedEvent
		for _, log := range survivors {
			events, err := log.query("", eventsOfShop, oldestFirst, 100)
			if err != nil {
				return err
			}
			merged = append(merged, events...)
		}
		old := slices.DeleteFunc(slices.Clone(merged), func(e loggedEvent) bool {
			return e.Record > before[len(before)-1].Record || e.Computer != second.String()
		})
		lost := slices.DeleteFunc(slices.Clone(merged), func(e loggedEvent) bool { return e.ID != 1135 })
		if fmt.Sprint(old) != fmt.Sprint(before) || len(lost) != 1 || lost[0].Data[0] != second.String() || lost[0].Computer == second.String() {
			return fmt.Errorf("the survivors have %+v", merged)
		}
		return nil
	})

	if err := nodes.Each([]*nodes.Node{first, third}, (*nodes.Node).Stop); err != nil {
		t.Fatal(err)
	}
	if err := nodes.Each(c.Nodes, (*nodes.Node).Restart); err != nil {
		t.Fatal(err)
	}
	c.WaitActive(t)
	log := dialEventLog(t, second, dcerpc.WithSeal())
	after, err := log.query("", eventsOfShop, oldestFirst, uint32(len(before)))
	if err != nil || fmt.Sprint(after) != fmt.Sprint(before) {
		t.Errorf("the events were %+v, and are %+v, %v", before, after, err)
	}
}

// Orderly stops of all nodes leave the channel System empty. A power cut is a lost quorum.
func TestEventLogOfStops(t *testing.T) {
	c := start(t, nodes.Options{Nodes: 3})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	system := func() (merged []loggedEvent) {
		must(nodes.Each(c.Nodes, (*nodes.Node).Restart))
		c.WaitActive(t)
		c.WaitVoters(t, c.Nodes[0])
		time.Sleep(6 * time.Second) // for the reports of the nodes
		for _, n := range c.Nodes {
			events, err := dialEventLog(t, n, dcerpc.WithSeal()).query("System", "*", oldestFirst, 100)
			must(err)
			merged = append(merged, events...)
		}
		return merged
	}
	c.WaitVoters(t, c.Nodes[0])
	for _, n := range c.Nodes {
		must(n.Stop())
	}
	if events := system(); events != nil {
		t.Errorf("after a stop of one node after another: %+v", events)
	}
	must(nodes.Each(c.Nodes, (*nodes.Node).Stop))
	if events := system(); events != nil {
		t.Errorf("after a stop of all nodes at once: %+v", events)
	}
	must(nodes.Each(c.Nodes, (*nodes.Node).Crash))
	if events := system(); !slices.ContainsFunc(events, func(e loggedEvent) bool { return e.ID == 1177 }) {
		t.Errorf("after a power cut: %+v", events)
	}
}

// A pulled cable and its return are events of the node's interface.
func TestEventLogOfCable(t *testing.T) {
	c := start(t, nodes.Options{Nodes: 3, Interconnects: 2})
	n := c.Nodes[2]
	log := dialEventLog(t, n, dcerpc.WithSeal())
	for _, step := range []struct {
		plugged bool
		channel string
		id      int
	}{{false, "System", 1127}, {true, operational, 1125}} {
		if err := n.Host.Cable(1, step.plugged); err != nil {
			t.Fatal(err)
		}
		nodes.Wait(t, func() error {
			events, err := log.query(step.channel, fmt.Sprintf("*[System/EventID=%d]", step.id), oldestFirst, 100)
			if err == nil && (len(events) != 1 || events[0].Data[1] != n.String()) {
				return fmt.Errorf("the events %d are %+v", step.id, events)
			}
			return err
		})
	}
}

// BenchmarkEventLog queries a history that is full of moves between two nodes.
func BenchmarkEventLog(b *testing.B) {
	const moves = 1400 // of three entries each
	c := start(b, nodes.Options{})
	c.Group(b, "Shop", nodes.Resource{Name: "App", Type: "Generic Application", Properties: []string{"CommandLine=/bin/sleep 1000"}})
	c.OnlineGroup(b, "Shop")
	for i := range moves {
		to := c.Nodes[(i+1)%2]
		c.Move(b, "Shop", to)
		c.WaitOnline(b, "Shop", to)
	}
	log := dialEventLog(b, c.Nodes[0], dcerpc.WithSeal())
	count := func(filter string, limit uint32, want int) error {
		events, err := log.query(operational, filter, newestFirst, limit)
		if err == nil && len(events) != want {
			return fmt.Errorf("%d events, want %d", len(events), want)
		}
		return err
	}
	nodes.Wait(b, func() error { return count("*", 1024, 1024) })
	for _, q := range []struct {
		name, filter string
		want         int
	}{{"latest100", "*", 100}, {"nomatch", "*[EventData[Data[@Name='ResourceGroup']='None']]", 0}} {
		b.Run(q.name, func(b *testing.B) {
			for b.Loop() {
				if err := count(q.filter, 100, q.want); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
