package failover

import "time"

// workEvent parses "outside R [GUESS]", "inside R", "took R TIME" and "late R TIME NODE AGO".
func (x *script) workEvent(w []string) (e Event, err error) {
	e = Event{Kind: EventWork, Resource: w[1], OK: w[0] == "outside" || w[0] == "took"}
	if w[0] == "took" || w[0] == "late" {
		e.Kind = EventStopTook
	}
	if len(w) > 2 {
		if e.Duration, err = time.ParseDuration(w[2]); err != nil {
			return e, err
		}
	}
	if w[0] != "late" {
		at := x.s.Live.Resources[w[1]].At
		e.Node, e.Incarnation = at.Node, at.Incarnation
		return e, nil
	}
	if e.Node, err = nodeID(w[3]); err != nil {
		return e, err
	}
	e.Incarnation = incarnationOf(x.s.Live.Nodes[e.Node])
	e.Ago, err = time.ParseDuration(w[4])
	return e, err
}

// simOutside is how long the outside work of one run takes to stop after the lease.
type simOutside struct {
	run  uint64
	time time.Duration
}

// workOutside has the owner of a resource report outside work, which then outlives the lease. It may
// report a stop first. The real stop takes up to the margin longer than that, or Docker's 10 s.
func (w *world) workOutside(r string) {
	l, c := w.s.Live.Resources[r], w.s.Config.Resources[r]
	if l.At == nil || c.Clone != "" || w.s.Config.Groups[c.Group].StopTime != 0 || !w.nodes[l.At.Node].connected || w.nodes[l.At.Node].inc != l.At.Incarnation {
		return
	}
	n, run := w.nodes[l.At.Node], l.Run
	e := Event{Kind: EventWork, Node: n.id, Incarnation: n.inc, Resource: r, OK: true}
	takes := 10 * time.Second
	if c.StopSeen != 0 || w.chance(50) {
		seen := e
		seen.Kind, seen.Duration = EventStopTook, w.upTo(time.Minute)
		takes = seen.Duration + w.upTo(seen.Duration/2+1)
		w.feed(seen)
	}
	w.feed(e)
	n.outside[r] = simOutside{run, takes - millis(w.s.Config.Cluster.StopBudget)}
	if w.chance(50) {
		w.after(w.upTo(2*time.Second), func() { w.cut(n) })
	}
}

// outsideTime returns how long the outside work of a resource outlives the lease of a node.
func (w *world) outsideTime(n *simNode, r string) time.Duration {
	if o := n.outside[r]; o.run == n.stop[r].run {
		return o.time
	}
	return 0
}
