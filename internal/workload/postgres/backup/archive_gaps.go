package backup

import (
	"context"
	"time"

	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/task"
)

// This file keeps single segments from blocking the backlog while there is no primary. Without room
// no member is promoted, so the cures of a new primary would never come. A member that was copied
// during the outage may lack a segment. An administrator's command may refuse one that it was
// delivering when the server stopped.
//
// The ledger passes such a gap only when the archive has taken a later segment. So nothing is given
// up while the archive fails, when that would free no room.

// maxRefused is the number of refused segments that can be passed in a row. An archive that takes
// nothing costs as many further calls in each round.
const maxRefused = 4

// gap is what a round has passed over since the archive last took a segment.
type gap struct{ lacked, refused []string }

// passOver adds a segment that the archive has not got to a gap. It reports whether the round may
// go on with the next one.
func (a *archivist) passOver(now *situation, w *pgwal.Listing, name string, g *gap) bool {
	if !pgwal.InSorted(w.Files, name) {
		if a.relief.lacking.IsZero() {
			a.relief.lacking = time.Now()
		}
		g.lacked = append(g.lacked, name)
		return time.Since(a.relief.lacking) >= searchTime // until then, a member that has it may be promoted
	}
	if a.own.command == "" || len(g.refused) == maxRefused { // a repository takes a segment twice
		return false
	}
	g.refused = append(g.refused, name)
	used, err := a.firstUsed(now, w)
	return err == nil && w.Index(name) < used // deleteOldWAL reports the error
}

// settleGap runs when the archive has taken the segment after a gap. It sets aside what the archive
// still refuses, and notes what is lacking as a hole.
func (a *archivist) settleGap(ctx context.Context, now *situation, w *pgwal.Listing, g gap) error {
	for _, name := range g.refused {
		if a.s.archiveFile(ctx, w.Dir, name) == nil { // it has been repaired meanwhile
			continue
		}
		a.s.log("the archive takes later WAL but not %s, so that is set aside", name)
		if err := a.s.moveAside(w, a.ledger.Epoch, name); err != nil {
			return err
		}
	}
	if g.lacked == nil {
		return nil
	}
	h := hole{First: g.lacked[0], Last: g.lacked[len(g.lacked)-1], Found: time.Now().Unix()}
	a.s.log("it lacks the unarchived WAL from %s to %s, so it archives the rest", h.First, h.Last)
	a.passHole(h)
	if now.Record.Primary == now.Self.Member {
		a.ledger.Serial++
	}
	return nil
}

// passHole moves the ledger past a new hole. That includes an earlier one which is still open.
func (a *archivist) passHole(h hole) {
	l := &a.ledger
	if a.holeIsOpen() {
		h.First = min(h.First, l.Hole.First)
	}
	l.Hole, a.rescued = h, h
	l.Archived, l.Unbroken = pgwal.BoundAfter(h.Last), pgwal.BoundAfter(h.Last)
}

// fillHole sets aside what this member has of a hole that another has noted. If there is no room
// for that, it offers each segment to the archive once. The segments may be deleted afterwards.
func (a *archivist) fillHole(ctx context.Context, now *situation, w *pgwal.Listing) {
	h := a.ledger.Hole
	if h == a.rescued {
		return
	}
	a.rescued = h
	left := a.s.setAside(ctx, w, a.ledger.Epoch, h.has)
	if left == nil || a.bypassesScript() {
		return
	}
	if err := a.prepareScript(now, w); err != nil {
		a.s.log("failed to fill the hole in the archive: %v", err)
		return
	}
	ctx, stop := task.While(ctx, func() bool { // an archive that hangs must not delay another cure
		later := a.s.situation()
		same := later.Self == now.Self && later.config == now.config && later.Primary == now.Primary
		return same && later.HoldsEpoch() && !a.s.instance.Suspended()
	})
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, asideTime)
	defer cancel()
	for _, name := range left {
		if ctx.Err() != nil {
			return
		}
		if a.s.archiveFile(ctx, w.Dir, name) == nil {
			a.s.log("the archive has taken %s, which it lacked", name)
		}
	}
}

// fillHoleWithoutServer is fillHole for a member whose server does not run, such as one that waits
// for its rewind. A failure is not logged, because the primary reports the hole.
func (a *archivist) fillHoleWithoutServer(ctx context.Context, now *situation) {
	if !now.HoldsEpoch() || a.s.parameters.Load() == nil || a.s.instance.InMaintenance() {
		return
	}
	if a.refresh(now) != nil || !a.active {
		return
	}
	a.mergeLedgers(now)
	if a.ledger.Hole == a.rescued {
		return
	}
	if w, err := pgwal.List(a.s.dir); err == nil {
		a.fillHole(ctx, now, w)
	}
}
