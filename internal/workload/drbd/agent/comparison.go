package agent

import (
	"context"
	"fmt"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/rule"
)

// This file compares the copies. The first copy of the record keeps the schedule and starts DRBD's
// comparison, whichever is the primary. So a move does not disturb it.

const (
	day                = 24 * time.Hour
	maxComparisonDelay = 6 * time.Hour
)

type comparison struct {
	backoff
	started uint64    // the number of the one that DRBD runs, or 0
	dialed  time.Time // of the connection on which it runs
	ended   uint64    // the number of the last one that DRBD has finished

	interrupted uint64 // the number of the last one that has lost its connection
}

func (s *supervisor) comparisonIsDue() bool {
	return s.record.Chores.Ordered > s.record.Chores.Compared
}

// mayCompare excludes a peer of 0.4.0, which does not read its device and deletes the chores.
func (s *supervisor) mayCompare() bool { return s.bothCurrent() && s.peer.Size != 0 }

func (s *supervisor) leadsComparison() bool { return s.facts.Self == 0 && s.mayCompare() }

func (s *supervisor) observeComparison() {
	c := &s.comparison
	switch {
	case !s.comparisonIsDue():
		*c = comparison{}
	case c.started == 0:
	case !s.facts.InSync() || !s.link.dialed.Equal(c.dialed):
		c.interrupted, c.started = c.started, 0
		c.fail(minRetryDelay, maxComparisonDelay)
	case !s.facts.Comparing:
		s.log(fmt.Sprintf("the comparison has ended, and %d KiB of the copies differ", s.counters.OutOfSyncKiB))
		*c = comparison{ended: c.started}
	}
}

func (s *supervisor) hasReadForComparison() bool {
	return s.reading.done && s.reading.purpose.comparison == s.record.Chores.Ordered
}

func (s *supervisor) comparisonAction() rule.Action {
	c := &s.comparison
	ready := s.comparisonIsDue() && s.hasReadForComparison() && s.peer.Comparison == drbd.ComparisonReady
	if ready && s.leadsComparison() && !s.facts.Comparing && c.ended != s.record.Chores.Ordered && !c.pauses() {
		return rule.Compare
	}
	return rule.Wait
}

func (s *supervisor) startComparison(ctx context.Context, h *held) error {
	c := &s.comparison
	if err := h.Compare(ctx, c.interrupted == s.record.Chores.Ordered); err != nil {
		c.fail(minRetryDelay, maxComparisonDelay)
		return err
	}
	c.started, c.dialed = s.record.Chores.Ordered, s.link.dialed
	return nil
}

// noteComparison records the end of a comparison, and orders the next one.
func (s *supervisor) noteComparison(c *rule.Chores) {
	now, interval := time.Now(), s.config.compareInterval
	switch waited := now.Sub(time.Unix(c.Since, 0)); {
	case s.comparison.ended > c.Compared:
		c.Compared, c.Since = s.comparison.ended, now.Unix()
	case !s.leadsComparison() || s.comparisonIsDue() || interval == 0:
	case c.Since == 0 || waited < -day: // a clock was wrong
		c.Since = now.Unix()
	case waited >= interval:
		c.Ordered = c.Compared + 1
	}
}

func (s *supervisor) describeComparison(r *drbd.Report) {
	if c := s.record.Chores; c.Compared > 0 {
		r.Compared, r.ComparedAt = c.Compared, time.Unix(c.Since, 0).UTC()
	}
	switch {
	case s.facts.Comparing:
		r.Comparison = drbd.ComparisonRuns
	case !s.comparisonIsDue():
	case !s.mayCompare():
		r.Comparison = drbd.ComparisonWaits
	case s.hasReadForComparison():
		r.Comparison = drbd.ComparisonReady
	default:
		r.Comparison = drbd.ComparisonReads
	}
}
