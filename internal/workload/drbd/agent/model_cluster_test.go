package agent

import (
	"context"
	"errors"
	"maps"
	"net/netip"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/rule"
	"clusd/resmon/types"
)

// This file models the cluster database behind the agent's environment.

const cloneName = "data"

var (
	errNoLease = errors.New("the node has no lease")
	errTimeout = errors.New("the cluster does not answer")

	groupAddress  = netip.MustParseAddr("192.0.2.10")
	nodeAddresses = [2][]string{{"192.0.2.1"}, {"192.0.2.2"}}
)

// swap is a write of the record.
type swap struct {
	by               *node
	old, next        rule.Record
	oldText, newText string
	forced           bool
	version          int // of old
}

func (n *node) reachable() bool { return !n.off && !n.isolated && !n.expelled }

func (p *process) Progress(string)                  {}
func (p *process) Status(string, uint64)            {}
func (p *process) Failed(string)                    {}
func (p *process) InMaintenance() bool              { return p.n.w.maintained }
func (p *process) RecordKeeper() types.RecordKeeper { return p }

func (p *process) ViewClone(context.Context, string) (*types.CloneView, error) {
	p.mayInterrupt()
	n, w := p.n, p.n.w
	n.seen = n.inputs()
	if !n.reachable() {
		return nil, errNoLease
	}
	n.read, n.version = w.record, w.version
	n.swapped = false
	n.deposed = n.deposed && n.primary
	view := &types.CloneView{Record: w.stored, Addresses: []netip.Addr{groupAddress}, Peers: make([]types.PeerView, len(w.nodes))}
	for i, m := range w.nodes {
		view.Peers[i] = types.PeerView{Node: m.name, Name: m.name, Addresses: nodeAddresses[i], Attributes: m.visible}
		if m.named {
			view.Named = m.name
		}
	}
	view.Peers[n.index].Attributes = n.attributes
	view.Stop = n.stopView()
	return view, nil
}

func (p *process) SwapRecord(_ context.Context, _, old, next string) error {
	p.interrupt()
	n, w := p.n, p.n.w
	record, err := rule.DecodeRecord(next)
	if err != nil || record.Copies[n.index].Node != n.name {
		w.fail(errEntry)
	}
	n.swapped = true
	f := n.facts()
	s := swap{by: n, old: n.read, next: record, oldText: old, newText: next, version: n.version}
	s.forced = f.Named && f.Wanted && record.Epoch != n.read.Epoch && record.Alone &&
		record.Copies[n.index].Standing == rule.Current && record.Copies[n.peer.index].Standing == rule.Lost
	switch {
	case n.expelled:
		return errNoLease
	case n.isolated || !w.calm && w.oneIn(12):
		w.late = append(w.late, s)
		return errTimeout
	case !w.commit(&s):
		return types.ErrRecordChanged
	}
	return nil
}

func (w *world) commit(s *swap) bool {
	if w.stored != s.oldText {
		return false
	}
	if s.version != w.version {
		w.fail(errVoidSwap)
	}
	w.version++
	w.record, w.stored = s.next, s.newText
	repeats := w.calm && s.old.Copies == s.next.Copies && s.old.Epoch == s.next.Epoch
	if !repeats && s.old.Copies[s.by.index].Stamp == s.next.Copies[s.by.index].Stamp {
		w.changes++
	}
	w.acceptLosses(s)
	return true
}

func (w *world) landLate() {
	if len(w.late) > 0 {
		if w.commit(&w.late[0]) {
			w.note("late swap")
		}
		w.late = append(w.late[:0], w.late[1:]...)
	}
}

func (p *process) SetAttributes(_ context.Context, _ string, values map[string]*string) error {
	p.mayInterrupt()
	n := p.n
	if !n.reachable() {
		return errNoLease
	}
	n.w.reports++
	next := map[string]string{} // a view may still hold the old map
	maps.Copy(next, n.attributes)
	for name, value := range values {
		if value == nil {
			delete(next, name)
		} else {
			next[name] = *value
		}
	}
	n.attributes, n.unshown = next, true
	n.showAttributes()
	return nil
}

// showAttributes passes the attributes on to the peer and the engine, unless that is stalled.
func (n *node) showAttributes() {
	if !n.unshown || n.w.stalled&(staleReport<<n.index) != 0 {
		return
	}
	n.visible, n.unshown = n.attributes, false
	n.score = n.visible[types.ScorePrefix+cloneName] != ""
	n.report = drbd.Report{}
	if r := drbd.DecodeReport(n.visible[drbd.ReportAttribute(cloneName)]); r != nil {
		n.report = *r
	}
}
