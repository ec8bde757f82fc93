package agent

import (
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/rule"
)

// This file keeps a resync from overwriting the blocks in which the copies are known to differ.
// DRBD marks them like writes that the other copy lacks, and nothing but an administrator knows
// which is right.

// lastingMark is how long blocks must stay marked to count as different without a comparison of
// this process. A write that the peer's disk has failed is marked too, until DRBD reports that disk.
const lastingMark = time.Minute

// noteDifference keeps in the record what DRBD's bitmap says while both copies are current.
func (s *supervisor) noteDifference(c *rule.Chores) {
	marked, leads := s.counters.OutOfSyncKiB, s.leadsComparison()
	if !leads || marked == 0 {
		s.markedSince = time.Time{}
	} else if s.markedSince.IsZero() {
		s.markedSince = time.Now()
	}
	compares := s.comparison.started != 0 || s.comparison.ended != 0
	switch {
	case !leads:
	case s.facts.Comparing && c.DifferingKiB != 0: // a count that rises would cost a commit each second
	case marked == 0 || compares || time.Since(s.markedSince) > lastingMark:
		c.DifferingKiB = marked
	}
}

// forgetDifference ends the protection once a copy is to be overwritten in full.
func forgetDifference(r *rule.Record) {
	if r.Copies[0].Standing == rule.Lost || r.Copies[1].Standing == rule.Lost {
		r.Chores.DifferingKiB = 0
	}
}

// awaitsChoice reports whether a resync from this copy must wait for an administrator.
func (s *supervisor) awaitsChoice() bool { return s.record.Chores.DifferingKiB != 0 && s.mayBeSource() }

func (s *supervisor) describeDifference(r *drbd.Report) {
	r.DifferingBytes = s.record.Chores.DifferingKiB << 10
	if s.bothCurrent() && !s.facts.Comparing {
		r.DifferingBytes = s.counters.OutOfSyncKiB << 10
	}
}
