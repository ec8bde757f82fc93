package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/candidacy"
	"clusd/internal/workload/drbd/drbddev"
	"clusd/internal/workload/drbd/rule"
)

// This file grows the device and its file system. Each step follows from the property Size, the
// record and the sizes of the devices, so a growth resumes after any interruption.

const (
	maxGrowthDelay = 10 * time.Minute
	blockSize      = 4096 // a direct read begins at a multiple of it
)

type growth struct {
	backoff
	size    uint64 // to which the device is to grow, or 0
	noRoom  error
	failure error // of the last attempt

	fileSystem     task
	fileSystemSize uint64 // for which that task runs, or 0
}

// wantedSize returns the size that the device should have at least. The primary leads, because only
// its copy starts a new generation, without which DRBD would not resync the new part.
func (s *supervisor) wantedSize() uint64 {
	switch current := rule.Promotable(s.record, s.facts); {
	case s.size == 0:
	case current && s.facts.Primary && s.phase == granted:
		return s.config.layout.Size
	case !current && !s.facts.Linked():
		return s.peer.Size
	}
	return 0
}

func (s *supervisor) advanceGrowth() {
	g := &s.growth
	g.size, g.noRoom = 0, nil
	if size := s.wantedSize(); size > s.size {
		g.size, g.noRoom = size, s.disk.CheckRoom(size)
	} else {
		g.backoff, g.failure = backoff{}, nil
	}
	ordered := s.record.Chores.FileSystemSize
	if !s.facts.Primary || s.phase != granted || s.size < ordered {
		ordered = 0
	}
	if ordered != g.fileSystemSize {
		g.fileSystem.reset()
		g.fileSystemSize = ordered
	}
	if ordered == 0 {
		return
	}
	if errors.Is(g.fileSystem.err, drbddev.ErrNotMounted) {
		g.fileSystem.delay = 0 // that is no failure
	}
	run, minor := s.run, s.claim.Layout.Minor
	g.fileSystem.advance(run, maxGrowthDelay, func(ctx context.Context) error { return run.growFileSystem(ctx, minor) })
}

// mustGrow reports whether the device is to grow before it connects again. A copy that is behind waits
// even if it cannot grow, because DRBD would refuse it.
func (s *supervisor) mustGrow() bool {
	g := &s.growth
	own, _ := s.standings()
	return g.size != 0 && (own == rule.Behind || g.noRoom == nil && !g.pauses())
}

func (s *supervisor) growthAction() rule.Action {
	g, f := &s.growth, s.facts
	switch {
	case g.size == 0, g.noRoom != nil, g.pauses():
	case f.Primary && (!s.record.Alone || f.Frozen || f.Link != rule.StandAlone): // the rule gets it there
	case f.Link != rule.StandAlone:
		return rule.Disconnect
	default:
		return rule.Grow
	}
	return rule.Wait
}

// grow keeps a failure for the report. It is no failure of the copy.
func (s *supervisor) grow(ctx context.Context, h *held) {
	g := &s.growth
	s.resync.doubt(s.size &^ (blockSize - 1))
	g.failure = s.resize(ctx, h, g.size)
	if g.failure != nil {
		g.fail(minRetryDelay, maxGrowthDelay)
		s.log("the device does not grow: " + g.failure.Error())
		return
	}
	s.log(fmt.Sprintf("the device has grown from %d to %d bytes", s.size, g.size))
}

// resize first moves only the metadata, which may lie where the new stamp belongs.
func (s *supervisor) resize(ctx context.Context, h *held, size uint64) error {
	if err := h.Resize(ctx, s.size); err != nil {
		return err
	}
	if err := s.disk.StampAhead(ctx, size); err != nil {
		return err
	}
	return h.Resize(ctx, size)
}

func (s *supervisor) noteGrowth(c *rule.Chores) {
	if s.growth.fileSystem.done && c.FileSystemSize == s.growth.fileSystemSize {
		c.FileSystemSize = 0
	}
}

func (s *supervisor) describeGrowth(r *drbd.Report) {
	g := &s.growth
	var failure error
	switch {
	case g.size != 0:
		r.Growth, failure = drbd.GrowsDevice, cmp.Or(g.noRoom, g.failure)
	case s.record.Chores.FileSystemSize == 0 || !s.facts.Primary:
	case errors.Is(g.fileSystem.err, drbddev.ErrNotMounted):
		r.Growth = drbd.AwaitsMount
	default:
		r.Growth, failure = drbd.GrowsFileSystem, g.fileSystem.err
	}
	if failure != nil {
		r.GrowthError = candidacy.Clause(failure.Error())
	}
}
