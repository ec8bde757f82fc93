package rule

import (
	"fmt"
	"slices"
)

// This file adds to the model a primary that loses WAL, a promotion that fails, and a replica that
// uses the name of a member.

func (d *directory) point() Point { return Point{Timeline: uint64(d.timeline()), LSN: d.wal.end()} }

// rollBack takes the directory of the recorded primary back to an earlier state.
func (w *world) rollBack(n *node) {
	d := n.dir
	if d == nil || d.member != w.record.Primary || len(d.wal) < 2 {
		return
	}
	w.crash(n)
	if w.rolledBack = true; d.had == nil {
		d.had = d.wal
	}
	d.wal = slices.Clip(d.wal[:len(d.wal)-1-w.random.IntN(min(len(d.wal)-1, 8))])
}

func (w *world) raiseFloor(*node) {
	p := w.primary
	if p == nil || p.cut || p.quorum.Unsure {
		return
	}
	var floor LSN
	for _, m := range p.quorum.Told {
		floor = max(floor, p.quorum.Flushed[m])
	}
	if len(p.quorum.Told) == 0 || w.ownFloor {
		floor = p.dir.wal.end()
	}
	p.quorum.Unsure = !w.swap(w.record, w.record.WithFloor(floor))
}

// excuse accepts the loss of commits by a primary that was rolled back, if nothing could show it:
// they lie above the floor, and no member that has answered has them.
func (w *world) excuse(c *candidate) {
	d := c.dir
	if d.had == nil || d.wal.end() < c.record.Floor {
		return
	}
	if d.had = nil; d.wal.has(w.acked) {
		return
	}
	for m, p := range c.positions {
		if p.LSN > d.wal.end() && w.dirs[m].wal.has(w.acked[:len(d.wal)+1]) {
			return
		}
	}
	for _, e := range w.acked[len(d.wal):] {
		w.orphans[e] = true
	}
	w.acked = d.wal
}

// suspect counts a case that only a rollback may cause.
func (w *world) suspect(what string) {
	if w.seen[what]++; !w.rolledBack {
		w.err = fmt.Errorf("%w: false alarm: %s in %+v", errInvariant, what, w.record)
	}
}

// meetFate reports whether a member has been set aside or renamed instead of following.
func (w *world) meetFate(n *node) bool {
	d := n.dir
	switch fate := w.fate(w.record, d.member, d.point()); {
	case fate == Keep && w.record.Resumed[0].First != w.record.Resumed[0].Last && d.point().Timeline <= w.record.Resumed[0].Last:
		w.seen["keep for a merged entry"]++ // the record no longer knows where that timeline was left
	case fate == Keep:
		w.suspect("keep")
	case fate == Replace:
		w.seen["replace"]++
		w.discard(d)
	case d.unsound:
		w.err = fmt.Errorf("%w: %v follows, although it needs a copy", errInvariant, d.member)
	case slices.Contains(w.record.Exposed, d.member.ID):
		w.newDirectory(n, d.wal)
		return true
	default:
		return false
	}
	d.lost, n.dir = true, nil
	return true
}

// discard checks a directory that is about to be overwritten.
func (w *world) discard(d *directory) {
	if slices.ContainsFunc(d.wal, func(e entry) bool { return w.orphans[e] }) {
		w.err = fmt.Errorf("%w, and %v is overwritten", errLost, d.member)
	}
}

// failPromotion ends a recorded promotion before or after it has begun its timeline.
func (w *world) failPromotion(c *candidate) {
	forked := w.oneIn(2) && c.dir.had == nil
	if forked {
		w.appendEntry(c.dir, c.dir.timeline()+1)
	}
	w.crash(c.node)
	heir, ok := w.heir(c.record, c.dir.member, c.positions)
	if ok && w.swap(w.record, w.record.HandedOver(heir, c.positions[heir].LSN, forked)) {
		w.seen["hand over"]++
		c.dir.unsound = forked
	}
}

// impersonate lets a replica acknowledge all commits in the name of a member, until the primary
// notices that.
func (w *world) impersonate(n *node) {
	p := w.primary
	if p == nil || n.dir == nil || !slices.Contains(p.quorum.Told, n.dir.member) {
		return
	}
	w.seen["expose"]++
	w.release(p.dir.wal.end())
	w.record, n.sender = w.withExposed(w.record, n.dir.member.ID), nil
	p.quorum.Told = slices.DeleteFunc(slices.Clone(p.quorum.Told), func(m Member) bool { return m == n.dir.member })
	p.quorum.Barrier = 0
}
