package rule

import "fmt"

// This file adds to the model what a replacement does within the old epoch.

// failUpgrade runs the server of a primary that has shut down without clients, as pg_upgrade does.
// The order in the record voids every promotion that was under way.
func (w *world) failUpgrade(n *node) {
	if w.primary != nil || !n.reachable() || n.dir == nil || n.dir.member != w.record.Primary || w.record.Final == 0 || n.dir.had != nil {
		return
	}
	w.record = w.record.Ordered(Replacement{})
	if !w.record.HasAllAlone(n.dir.member, n.dir.point()) || !n.dir.wal.has(w.acked) {
		w.err = fmt.Errorf("%w: an upgrade of %v in %+v", errLost, n.dir.member, w.record)
	}
	w.crash(n)
	w.appendEntry(n.dir, n.dir.timeline())
	w.record = w.record.Abandoned("")
	w.seen["failed upgrade"]++
}

// checkWayBack tests that a directory to which an undo could return has every acknowledged commit.
func (w *world) checkWayBack(n *node) {
	before := w.record.wayBack()
	if w.primary != nil || n.dir == nil || n.dir.had != nil || !before.HasAllAlone(n.dir.member, n.dir.point()) {
		return
	}
	w.seen["way back"]++
	if !n.dir.wal.has(w.acked) {
		w.err = fmt.Errorf("%w: an undo to %v in %+v", errLost, n.dir.member, w.record)
	}
}
