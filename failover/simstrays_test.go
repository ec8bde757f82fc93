package failover

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
)

// simStrays is a node's part in probes, strays and clean stops. It outlives the node's incarnations.
type simStrays struct {
	foreign  map[string]bool          // copies that the cluster has not started
	reported map[string]bool          // of these, the ones that the node could not stop
	probes   map[string]uint64        // the last probe that the node has seen, by resource
	stop     map[string]simStop       // by running resource
	stopping map[string]time.Duration // until when a resource runs on after the lease
	outside  map[string]simOutside    // by resource
	lastSent time.Duration            // when the node's last report arrives
}

// simStop is the stop time that a node really uses for one run of a resource.
type simStop struct {
	run, version uint64
	time         time.Duration
}

func newSimStrays() simStrays {
	return simStrays{
		foreign: map[string]bool{}, reported: map[string]bool{}, probes: map[string]uint64{},
		stop: map[string]simStop{}, stopping: map[string]time.Duration{}, outside: map[string]simOutside{},
	}
}

// report delivers the reports of a node late but in order, as the engine does.
func (w *world) report(n *simNode, e Event) {
	e.Node, e.Incarnation = n.id, n.inc
	delay := w.upTo(100 * time.Millisecond)
	if w.chance(10) {
		delay = w.upTo(20 * time.Second)
	}
	n.lastSent = max(n.lastSent, w.now+delay)
	w.after(n.lastSent-w.now, func() { w.feed(e) })
}

// plant gives a stopped resource other properties, under which it already runs on a node.
func (w *world) plant(n *simNode) {
	c := w.s.Config.clone()
	r := pick(w.r, sortedKeys(c.Resources)...)
	if l := w.s.Live.Resources[r]; l.At != nil || l.Probe != nil || !n.connected {
		return
	}
	n.foreign[r] = true
	c.Resources[r].Identity, c.Resources[r].Adopts = strconv.Itoa(len(w.trace)), w.r.IntN(2) == 0
	w.feed(Event{Kind: EventConfig, Config: &c})
}

// changeStopTime changes the stop time of a group, often several times in a row.
func (w *world) changeStopTime(g string) {
	c := w.s.Config.clone()
	c.Groups[g].StopTime = pick[uint32](w.r, 0, 0, 5_000, MaxStopTime)
	if slices.ContainsFunc(w.s.members(g), func(r string) bool { return w.s.Live.Resources[r].Outside }) {
		return // a CleanStopTime replaces the wait, and may be too short
	}
	w.feed(Event{Kind: EventConfig, Config: &c})
	switch owner := w.nodes[w.s.Live.Groups[g].Owner]; {
	case w.chance(50):
		w.after(w.upTo(time.Second), func() { w.changeStopTime(g) })
	case owner != nil && w.chance(30):
		w.after(w.upTo(2*time.Second), func() { w.cut(owner) })
	}
}

// watch passes the records that a step has changed to the nodes.
func (w *world) watch() {
	for _, r := range sortedKeys(w.s.Changed.Resources) {
		l := w.s.Live.Resources[r]
		if l.At != nil && l.StopVersion > 0 {
			n, next := w.nodes[l.At.Node], simStop{l.Run, l.StopVersion, millis(l.StopTime)}
			w.after(w.upTo(2*time.Second), func() { w.configure(n, r, next) })
		}
		if l.Probe == nil {
			continue
		}
		for _, at := range l.Probe.Pending {
			if n := w.nodes[at.Node]; n.alive && n.inc == at.Incarnation && n.probes[r] < l.Probe.Number {
				n.probes[r] = l.Probe.Number
				w.sweep(n, r)
			}
		}
	}
}

func (w *world) configure(n *simNode, r string, next simStop) {
	if old := n.stop[r]; n.connected && old.run == next.run && old.version < next.version {
		n.stop[r] = next
		w.report(n, Event{Kind: EventHealth, Resource: r, Number: next.run, Outcome: OutcomeStopTime, StopVersion: next.version})
	}
}

// sweep makes a node probe for a copy and stop it. That may be slow, or fail for a while.
func (w *world) sweep(n *simNode, r string) {
	took, run := w.upTo(time.Second), n.run
	if w.chance(10) {
		took = w.upTo(3 * time.Minute)
	}
	w.after(took, func() {
		switch {
		case n.run != run:
		case n.foreign[r] && w.chance(60):
			n.reported[r] = true
			stopping := w.chance(50)
			w.report(n, Event{Kind: EventStray, Resource: r, Text: "it does not stop", Stopping: stopping})
			if stopping && w.chance(50) {
				w.after(w.upTo(5*time.Second), func() { w.cut(n) })
			}
			w.after(w.upTo(5*time.Minute), func() { w.sweep(n, r) })
		default:
			delete(n.foreign, r)
			delete(n.reported, r)
			w.report(n, Event{Kind: EventAbsent, Resource: r, Number: n.probes[r]})
		}
	})
}

// rejoin sends the reports of a node that has come up. It has finished its clean stops by then.
func (w *world) rejoin(n *simNode) {
	clear(n.stopping)
	if !w.s.Config.Cluster.Strays {
		return
	}
	maps.DeleteFunc(n.foreign, func(r string, _ bool) bool { return !n.reported[r] })
	for _, r := range sortedKeys(n.foreign) {
		w.report(n, Event{Kind: EventStray, Resource: r, Text: "it is left over"})
		w.sweep(n, r)
	}
	w.report(n, Event{Kind: EventChecked})
}

// stopCleanly lets resources run for their whole stop time after the lease has expired.
func (w *world) stopCleanly(n *simNode, leaseEnd time.Duration) {
	for r := range n.running {
		n.stopping[r] = leaseEnd + max(n.stop[r].time, w.outsideTime(n, r))
	}
}

// alone checks, as a start is ordered, that no node which could have been probed has a copy.
func (w *world) alone(a Action) {
	for _, n := range w.sortedNodes() {
		if !n.foreign[a.Resource] {
			continue
		}
		adopted := n.id == a.Place.Node && w.s.Config.Resources[a.Resource].Adopts
		probed := n.alive && !w.s.Live.Nodes[n.id].Unchecked && w.s.possible(a.Resource, n.id)
		if probed && !adopted {
			w.err = fmt.Errorf("%s starts on n%d while a copy runs on n%d", a.Resource, a.Place.Node, n.id)
		}
		delete(n.foreign, a.Resource)
	}
}

// noteStrays keeps the checker's own list of the copies that nodes have reported.
func (c *checker) noteStrays(e Event) {
	if e.Kind != EventStray && e.Kind != EventAbsent && e.Kind != EventChecked || c.up[e.Node] != e.Incarnation {
		return
	}
	if e.Kind == EventStray {
		c.strays[simCopy{e.Resource, e.Node}] = e.Incarnation
	}
	maps.DeleteFunc(c.strays, func(x simCopy, incarnation uint64) bool {
		return x.node == e.Node && (e.Kind == EventAbsent && x.resource == e.Resource || e.Kind == EventChecked && incarnation < e.Incarnation)
	})
}

// simCopy names a resource on a node.
type simCopy struct {
	resource string
	node     uint32
}

// vouchStrays forgets the copies on nodes that are down, for resources that a client brings online.
func (c *checker) vouchStrays(resources []string) {
	maps.DeleteFunc(c.strays, func(x simCopy, _ uint64) bool { return c.up[x.node] == 0 && slices.Contains(resources, x.resource) })
}
