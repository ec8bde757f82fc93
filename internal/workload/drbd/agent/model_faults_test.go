package agent

import (
	"errors"

	"clusd/internal/workload/drbd/rule"
)

// This file has the faults of the model, and the ends of faults.

type fault struct {
	name   string
	inject func(*node)
}

// mildFaults harm no device.
var mildFaults = []fault{
	{"reset the connection", func(n *node) { n.w.dropWire() }},
	{"reset the connection", func(n *node) { n.w.dropWire() }},
	{"cut the replication", (*node).cutWire},
	{"isolate", func(n *node) { n.isolated = true }},
	{"cut both networks", func(n *node) { n.isolated = true; n.cutWire() }},
	{"crash", (*node).crash},
	{"crash both", func(n *node) { n.crash(); n.peer.crash() }},
	{"stop", (*node).stop},
	{"move the role", func(n *node) { n.w.owner = n }},
	{"switch the role", func(n *node) { n.w.offline = !n.w.offline }},
}

var allFaults = append([]fault{
	{"fail the disk", func(n *node) { n.failing = true }},
	{"fail the disk", func(n *node) { n.failing = true }},
	{"wipe", (*node).wipe},
	{"replace", (*node).replace},
	{"roll back", (*node).rollBack},
	{"force quorum", (*node).forceQuorum},
	{"force a promotion", (*node).force},
	{"kill the resource host", (*node).restartInstance},
	{"damage a sector", func(n *node) { n.badSector = true }},
	{"drop large packets", func(n *node) { n.w.narrow = true }},
	{"grow", func(n *node) { n.w.orderGrowth() }},
	{"order a comparison", func(n *node) { n.w.orderComparison() }},
	{"order a repair", func(n *node) { n.w.orderRepair() }},
	{"fail commands", func(n *node) { n.flaky = true }},
}, mildFaults...)

// dropWire ends the connection. Packets that have arrived can still be read.
func (w *world) dropWire() {
	if w.wire {
		w.wire = false
		for _, n := range w.nodes {
			n.inbox = n.inbox[:w.pick(len(n.inbox)+1)]
			n.clogged = false
		}
	}
}

func (n *node) cutWire() {
	n.w.cut = true
	n.w.dropWire()
}

func (n *node) crash() {
	n.killProcesses()
	n.forget()
	n.software = software{}
	n.off, n.expelled, n.named, n.flaky = true, false, false, false
}

// stop runs the agent's Terminate without an interruption, and switches the node off.
func (n *node) stop() {
	n.killProcesses()
	n.flaky = false
	if n.flight.block == 0 && !n.frozen {
		n.serving = false
	}
	direct := &process{n: n}
	if err := direct.run().stopDevice(forcedStop()); err != nil || n.exists {
		n.w.fail(errors.Join(errStop, err))
	}
	n.crash()
}

func (n *node) repair() {
	if n.diskWorks(); n.expelled {
		n.stop()
	}
	if n.device.Content == rule.Foreign {
		n.device.Content = rule.Blank
	}
	n.off, n.isolated, n.failing, n.w.cut = false, false, false, false
	n.flaky = false
	if n.w.calm || n.w.oneIn(4) {
		n.endLastingFaults()
	}
}

func (n *node) restore(to image) {
	n.crash()
	n.device, n.damaged, n.disguised, n.off = to, true, false, n.w.oneIn(2)
}

func (n *node) wipe() {
	b := rule.Backing{Content: []rule.Content{rule.Foreign, rule.Blank, rule.Wiped}[n.w.pick(3)]}
	if b.Content == rule.Wiped {
		b.Stamp, b.Closed = n.device.Stamp, n.device.Closed
	}
	n.restore(image{Backing: b, stranger: b.Content == rule.Blank && n.w.oneIn(2)})
}

// replace moves a copy to a new node. The other copy's node has to be in the record.
func (n *node) replace() {
	if n.w.record.Copies[n.peer.index].Node == n.peer.name {
		n.restore(image{Backing: rule.Backing{Content: rule.Blank}})
		n.name, n.snapshots = n.name+"'", nil
		if s := n.peer.supervisor; s != nil {
			s.latest.Store(n.peer.config())
		}
	}
}

func (n *node) rollBack() {
	if len(n.snapshots) == 0 {
		return
	}
	old := n.snapshots[n.w.pick(len(n.snapshots))]
	disguised := old.Stamp >= n.w.record.Copies[n.index].Stamp
	// A limit: a fine stamp misses a snapshot that was taken after the last recorded one.
	if old.Content == rule.Stamped && (!disguised || n.w.coarse && !old.Closed && n.w.record.Copies[n.index].Stamp > 0) {
		n.restore(old)
		n.disguised = disguised
	}
}

func (n *node) forceQuorum() {
	w := n.w
	for _, m := range w.nodes {
		// A limit: only the record knows that a copy was rolled back or given up, or has no file system.
		if m.device.Content == rule.Stamped && (m.damaged || w.record.Copies[m.index].Standing == rule.Lost) || w.record.Unformatted {
			return
		}
	}
	n.stop()
	n.snapshots, n.peer.snapshots, n.peer.expelled = nil, nil, true
	w.record, w.stored = rule.Record{}, ""
	w.late, w.forgotten = nil, true
}

func (n *node) force() {
	if n.reachable() && !n.score && !n.serving && rule.Forcible(n.facts()) {
		n.named, n.peer.named, n.w.owner, n.w.offline = true, false, n, false
	}
}
