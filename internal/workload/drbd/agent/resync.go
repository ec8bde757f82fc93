package agent

import (
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/rule"
)

// This file keeps a resync that cannot succeed from harming the copy that serves.

const (
	// A resync has stalled if nothing has moved for stallLooks looks and for stallTime. Before its
	// first block it gets setupTime, because large disks exchange large bitmaps.
	stallLooks = 5
	stallTime  = 10 * time.Second
	setupTime  = 5 * time.Minute

	// The pause doubles with each connection that ends before its resync. A stalled one has blocked
	// writes for stallTime, so its pause begins longer.
	minStallDelay  = time.Minute
	maxResyncDelay = 10 * time.Minute
)

// resync is what a copy remembers of its attempts to bring the other up to date.
type resync struct {
	backoff
	reason   drbd.Separation // of the pause
	devices  [2]drbd.Placement
	underWay bool

	progress   progress
	progressed time.Time
	looks      int // since then

	// The data from doubtFrom on is in doubt after a growth, or after the disk has failed as a source.
	inDoubt   bool
	doubtFrom uint64
	readable  bool // it has read all its data since
}

// progress has what changes while a resync or a user's write gets through.
type progress struct {
	outOfSyncKiB, writtenKiB uint64
	sending                  bool
}

func (s *supervisor) standings() (own, peer rule.Standing) {
	return s.record.Copies[s.facts.Self].Standing, s.record.Copies[1-s.facts.Self].Standing
}

// bothCurrent reports whether the record and DRBD agree that each copy has every write.
func (s *supervisor) bothCurrent() bool {
	own, peer := s.standings()
	return own == rule.Current && peer == rule.Current && s.facts.InSync()
}

// mayBeSource reports whether a connection may copy from this device to the other.
func (s *supervisor) mayBeSource() bool {
	own, peer := s.standings()
	return (own == rule.Current || own == rule.Unproven) && peer != rule.Current
}

func (s *supervisor) observeResync() {
	r, f := &s.resync, s.facts
	if s.bothCurrent() {
		*r = resync{}
	}
	if r.devices != s.config.devices { // another device deserves an attempt at once
		r.devices, r.backoff = s.config.devices, backoff{}
	}
	if s.claim != nil && f.Disk == rule.DiskDetached && s.mayBeSource() && !s.record.Alone {
		r.doubt(0)
	}
	switch {
	case f.Link == rule.Syncing && s.mayBeSource() && !f.Paused && !f.Apart:
		s.watchResync()
	case r.underWay && !f.Linked():
		r.end(drbd.ApartInterrupted, connectInterval)
	}
}

// watchResync ends a resync that has stalled. The users' writes wait behind its data.
func (s *supervisor) watchResync() {
	r := &s.resync
	now := progress{s.counters.OutOfSyncKiB, s.counters.WrittenKiB, s.facts.Sending}
	waitsForDisk := s.counters.LocalRequests > 0 && s.counters.PeerRequests == 0
	if !r.underWay || now != r.progress || waitsForDisk || s.env.InMaintenance() {
		r.underWay, r.progress = true, now
		r.progressed, r.looks = time.Now(), 0
	}
	limit := setupTime
	if now.sending {
		limit = stallTime
	}
	r.looks++
	if r.looks > stallLooks && time.Since(r.progressed) >= limit {
		s.log("the resync does not advance, and is ended")
		r.end(drbd.ApartStalled, minStallDelay)
	}
}

// doubt makes the next resync wait until the data from an offset on has been read.
func (r *resync) doubt(from uint64) {
	if !r.inDoubt || from < r.doubtFrom {
		r.doubtFrom = from
	}
	r.inDoubt, r.readable = true, false
}

func (r *resync) end(reason drbd.Separation, leastPause time.Duration) {
	r.underWay, r.reason = false, reason
	r.fail(leastPause, maxResyncDelay)
}

// mustReadFirst reports whether a resync may meet a bad sector. DRBD would then detach the only good
// copy. The reading delays the resync, so it precedes only a full copy and data that is in doubt.
func (s *supervisor) mustReadFirst() bool {
	return s.mayBeSource() && (s.resync.inDoubt || s.peer.Unfilled && !s.resync.readable)
}

// holdsResync reports whether no block may be copied from this device at present.
func (s *supervisor) holdsResync() bool { return s.mustReadFirst() || s.awaitsChoice() }

// separation returns why a current copy is to go on without a connection, or "". Only a primary that
// grows leaves a current peer.
func (s *supervisor) separation() drbd.Separation {
	switch {
	case !rule.Promotable(s.record, s.facts), s.facts.PeerPrimary:
		return ""
	case s.mustGrow() && !s.env.InMaintenance():
		return drbd.ApartToGrow
	case !s.mayBeSource():
		return ""
	case s.awaitsChoice():
		return drbd.ApartToChoose
	case s.mustReadFirst():
		return drbd.ApartToRead
	case s.peer.Size != 0 && s.peer.Size < s.size && !s.facts.Linked():
		return drbd.ApartToGrow
	case s.resync.pauses():
		return s.resync.reason
	}
	return ""
}
