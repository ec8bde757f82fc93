package agent

import (
	"context"
	"errors"
	"time"

	"clusd/internal/workload/candidacy"
	"clusd/internal/workload/drbd/drbddev"
	"clusd/internal/workload/drbd/rule"
)

// This file reads the data of the backing device before DRBD does, for a resync or a comparison.

// maxReadDelay is long, because a disk can be busy with a bad sector for many seconds.
const maxReadDelay = time.Hour

type reading struct {
	task
	purpose purpose
}

// purpose is zero if nothing is to be read.
type purpose struct {
	resync     bool
	from       uint64
	comparison uint64
}

func (r *reading) failure() string {
	if r.err == nil {
		return ""
	}
	return candidacy.Clause(r.err.Error())
}

func (s *supervisor) readingPurpose() purpose {
	switch {
	case s.size == 0:
	case s.mustReadFirst() && s.peer.Unfilled:
		return purpose{resync: true}
	case s.mustReadFirst():
		return purpose{resync: true, from: s.resync.doubtFrom}
	case s.comparisonIsDue() && rule.Promotable(s.record, s.facts):
		return purpose{comparison: s.record.Chores.Ordered}
	}
	return purpose{}
}

// advanceReading resumes a failed reading at its bad block.
func (s *supervisor) advanceReading() {
	r, p := &s.reading, s.readingPurpose()
	if p != r.purpose || p == (purpose{}) {
		r.reset()
		r.purpose = p
	}
	if p == (purpose{}) {
		return
	}
	device, from := s.disk.backing, p.from
	if failed, ok := errors.AsType[*drbddev.ReadError](r.err); ok {
		from = failed.Offset
	}
	r.advance(s.run, maxReadDelay, func(ctx context.Context) error { return device.ReadData(ctx, from, !p.resync) })
	if r.done && p.resync {
		s.resync.inDoubt, s.resync.readable = false, p.from == 0
		r.purpose = purpose{} // so that a later doubt starts another reading
	}
}
