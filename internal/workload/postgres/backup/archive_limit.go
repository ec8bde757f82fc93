package backup

import (
	"time"

	"clusd/internal/workload/postgres/pgwal"
)

// This file gives up the backlog of the archive when it exceeds the property ArchiveBacklogLimit.
// The ledger then passes the backlog, so no member keeps it. The hole makes a new backup due.

// minBacklog is the number of segments that may always wait, so that a small limit spares an archive
// that works.
const minBacklog = 4

// limitBacklog notes a hole in the ledger if the waiting segments exceed the limit. It reports
// whether it has done so.
func (a *archivist) limitBacklog(now *situation, waiting []string, size uint64) bool {
	limit := now.config.BacklogLimit
	if limit == 0 || len(waiting) <= minBacklog || uint64(len(waiting))*size <= limit {
		return false
	}
	h := hole{First: waiting[0], Last: waiting[len(waiting)-1], Found: time.Now().Unix(), GivenUp: true}
	a.s.log("the backlog of the archive exceeds %d MiB, so the WAL from %s to %s is given up", limit>>20, h.First, h.Last)
	a.passHole(h)
	return true
}

// skipGivenUp tells the archiver to skip the segments that an earlier step has given up. The ledger
// has been shared since, so a crash cannot hide the hole.
func (a *archivist) skipGivenUp(w *pgwal.Listing) error {
	h := a.ledger.Hole
	if !h.GivenUp {
		return nil
	}
	for _, name := range w.Waiting(h.First) {
		if name > h.Last {
			break
		}
		if err := w.Mark(name, false); err != nil {
			return err
		}
	}
	return nil
}
