package agent

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/drbddev"
	"clusd/internal/workload/drbd/rule"
)

const (
	inspectTime   = 20 * time.Second
	stampInterval = time.Second
	// hangTime is how long a backing device may complete nothing.
	hangTime = 30 * time.Second

	// The delay before another attach doubles while a disk keeps failing.
	minAttachDelay = 2 * time.Second
	maxAttachDelay = time.Minute
)

// disk is what the supervisor remembers of its backing device.
type disk struct {
	backing
	drbddev.Layout
	unreadable error
	refused    error // the result of the last attach
	identity

	attached time.Time // the last attempt
	delay    time.Duration

	stamped    time.Time
	stampedKiB uint64     // written before the last stamp
	late       *lateStamp // nil unless a stamp may still reach the device

	progressed    time.Time
	progressedKiB uint64
	hung          bool
}

// lateStamp is a stamp whose write has failed or has not ended in time.
type lateStamp struct {
	replaces   uint32 // the count before it
	writtenKiB uint64 // before the first attempt to write it
}

func newDisk(m machine, l drbddev.Layout) disk { return disk{backing: m.newBacking(l), Layout: l} }

func (d *disk) mayAttach() bool { return time.Since(d.attached) >= d.delay }

// observeDisk fills in the facts of the backing device.
func (s *supervisor) observeDisk(ctx context.Context) {
	d, layout := &s.disk, s.config.layout
	s.facts.Backing, d.unreadable = rule.Backing{Stamp: d.Count()}, nil
	if s.claim != nil {
		return
	}
	d.Release()
	if d.Layout != layout {
		d.zeroCheck.reset()
		*d = newDisk(s.run, layout)
	}
	if foreign, _, _ := s.run.readStatus(layout.Minor); foreign.Exists {
		d.unreadable = fmt.Errorf("%s was not started by clusd: stop it with drbdadm down, and disable drbd.service", drbd.DevicePath(layout.Minor))
		return
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTime)
	defer cancel()
	s.facts.Backing, d.unreadable = d.Inspect(ctx)
	s.identify()
}

// attach stamps the backing device, and creates the DRBD device on it.
func (s *supervisor) attach(ctx context.Context, empty bool) error {
	d := &s.disk
	if d.delay = min(max(2*d.delay, minAttachDelay), maxAttachDelay); time.Since(d.attached) > 2*maxAttachDelay {
		d.delay = minAttachDelay
	}
	d.attached = time.Now()
	own := s.record.Copies[s.facts.Self]
	opening := drbddev.Opening{Count: own.Stamp + 1, Devices: s.devicesToStamp()}
	if empty {
		s.log("writing new metadata to " + d.Path)
		s.formatted = false // the file system may have been on another device
		opening.EmptySize = max(d.Size, s.peer.Size)
		s.resync = resync{readable: own.Standing == rule.Current} // a new disk has no users to protect
	}
	if err := d.Open(ctx, opening); err != nil {
		return err
	}
	s.facts.Emptied = empty
	d.stampedKiB, d.late = 0, nil
	layout := d.Layout
	layout.Size = d.DataSize()
	if err := s.run.writeClaim(&claim{Layout: layout}); err != nil {
		return err
	}
	return s.run.hold(ctx, func(h *held) error { return h.Attach(ctx, cmp.Or(s.config.adopt, s.config.clone), layout) })
}

// follow keeps the stamp in step with an attached device. Like stamp, it does not wait for a slow disk.
func (s *supervisor) follow(ctx context.Context) {
	if s.size == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, tick)
	defer cancel()
	_ = s.disk.Follow(ctx, s.devicesToStamp(), s.facts.Linked()) // the next step repeats it
}

// stamp raises the stamp after writes, and reports whether there is a new one to record. It does not
// wait for a slow disk, because a frozen primary needs the supervisor.
func (s *supervisor) stamp(ctx context.Context, now rule.Counters) bool {
	d, recorded := &s.disk, s.record.Copies[s.facts.Self].Stamp
	count := d.Count()
	if d.late != nil && d.late.replaces != count {
		d.stampedKiB, d.late = d.late.writtenKiB, nil
	}
	due := now.WrittenKiB != d.stampedKiB && time.Since(d.stamped) >= stampInterval
	if due && s.facts.Disk != rule.DiskDetached && count == recorded {
		d.raise(ctx, recorded, now.WrittenKiB)
	}
	return d.Count() != s.facts.Backing.Stamp
}

// raise tries to write the next stamp. That stamp covers only the writes before its first attempt,
// because any attempt may be the one that reaches the device.
func (d *disk) raise(ctx context.Context, recorded uint32, writtenKiB uint64) {
	ctx, cancel := context.WithTimeout(ctx, tick)
	defer cancel()
	d.stamped = time.Now()
	if d.late == nil {
		d.late = &lateStamp{recorded, writtenKiB}
	}
	if d.Advance(ctx, recorded) == nil {
		d.stampedKiB, d.late = d.late.writtenKiB, nil
	}
}

// watchProgress notices a backing device that has stopped answering. A secondary drops it if the peer
// has the data. A primary cannot, see DropDisk, so it gives up the role.
func (s *supervisor) watchProgress(ctx context.Context) error {
	d, f, done := &s.disk, s.facts, s.counters.WrittenKiB+s.counters.ReadKiB
	if f.Disk == rule.DiskDetached || f.Frozen || s.counters.LocalRequests == 0 || done != d.progressedKiB || d.progressed.IsZero() {
		d.progressed, d.progressedKiB = time.Now(), done
	}
	d.hung = time.Since(d.progressed) >= hangTime
	s.handOver()
	if !d.hung || f.Primary || f.PeerDisk != rule.DiskUpToDate || s.env.InMaintenance() {
		return nil
	}
	return s.run.hold(ctx, func(h *held) error { return h.DropDisk(ctx) })
}
