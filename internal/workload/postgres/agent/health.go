package agent

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/host/atomicfile"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// This file decides when a server is reported and killed. It runs beside the loop, which may be
// waiting for the same disk as the server.

const (
	// The checks repeat after checkInterval, or after idleInterval while they pass and no WAL is
	// written. Each check of the disk costs it a flush.
	checkInterval = 2 * time.Second
	idleInterval  = 5 * time.Second
	// A check that has failed for reportTime is reported. After hangTime the server is killed.
	reportTime = 5 * time.Second
	hangTime   = 20 * time.Second
)

// fault says why an instance serves no client.
type fault struct {
	cause  error
	server *server // nil for a fault of the disk, which outlasts the server
	final  bool    // it has lasted for hangTime
}

// repeatedCheck runs a check that may never return. It counts only the planned pauses, so the time
// in which the machine stood still does not count.
type repeatedCheck struct {
	result  chan error    // nil unless the check is running
	failure error         // of the last check
	age     time.Duration // since the last check began
	failing time.Duration // since the first check began that has not succeeded
}

// tick accounts for a pause, and starts the check if it is due. silence is the failure of one that
// takes too long.
func (t *repeatedCheck) tick(paused, interval time.Duration, check func() error, silence error) {
	t.age += paused
	select {
	case t.failure = <-t.result:
		if t.result = nil; t.failure == nil {
			t.failing = 0
		}
	default:
	}
	if t.result != nil || t.failure != nil {
		t.failing += paused
	}
	if t.result != nil && t.age >= reportTime {
		t.failure = silence
	}
	if t.result == nil && t.age >= interval {
		result := make(chan error, 1)
		t.result, t.age = result, 0
		go func() { result <- check() }() // nothing can end it while the kernel holds it
	}
}

// nextPause returns the time until the check needs its next tick.
func (t *repeatedCheck) nextPause(interval time.Duration) time.Duration {
	if t.result != nil || t.failure != nil {
		return task.SlowTick
	}
	return max(interval-t.age, task.SlowTick)
}

// healthInterval returns the present time between two checks.
func (s *supervisor) healthInterval() time.Duration {
	if s.idle.Load() {
		return idleInterval
	}
	return checkInterval
}

var (
	errSilent = errors.New("the server does not answer")
	errLocked = errors.New("new sessions wait for a lock on a catalog")
)

// checkHealth checks the disks and what a client needs.
func (s *supervisor) checkHealth(ctx context.Context) {
	var disk, session repeatedCheck
	client := &clientCheck{}
	errDisk := s.silentDisk()
	changes := s.changes.Subscribe()
	for paused := time.Duration(0); ctx.Err() == nil; {
		now := s.situation.Load()
		v := now.server
		serves := now.answered && v.end() == nil && !v.stopping.Load() && !s.suspended.Load()
		if !serves || v != client.server {
			session, client = repeatedCheck{}, &clientCheck{supervisor: s, server: v}
		}
		s.idle.Store(client.foundIdle() && disk.failing == 0 && session.failing == 0)
		interval := s.healthInterval()
		if s.suspended.Load() || now.Self.ID == "" || now.Report.State == postgres.Copying || now.Report.State == postgres.Rewinding {
			disk.failing = 0
		} else {
			disk.tick(paused, interval, s.touchDisks, errDisk)
		}
		if c := client; serves {
			session.tick(paused, interval, func() error { return c.run(ctx) }, errSilent)
		}
		// A disk that is slow under load still lets the WAL grow.
		slow := disk.failing >= reportTime && disk.failing < 3*hangTime && errors.Is(disk.failure, errDisk) && client.progresses()
		client.report(&s.findings, slow)
		s.rescue.locks.report(&s.findings)
		if s.rescue.locks.explainsSilence() || errors.Is(session.failure, errLocked) {
			session.failing = min(session.failing, reportTime)
		}
		var f *fault
		switch {
		case disk.failing >= reportTime && !slow:
			f = &fault{cause: disk.failure, final: max(disk.failing, session.failing) >= hangTime}
		case session.failing >= reportTime:
			f = &fault{cause: session.failure, server: v, final: session.failing >= hangTime}
		}
		s.declare(ctx, now, f)
		paused = changes.Wait(ctx, min(disk.nextPause(interval), session.nextPause(interval)))
	}
}

func (s *supervisor) silentDisk() error {
	return fmt.Errorf("the disk of %s, or of its WAL, does not answer", s.dir.Path())
}

// checkDisks refuses a disk on which a promotion would hang while no other member is eligible.
func (s *supervisor) checkDisks(ctx context.Context) error {
	if len(s.record.Standbys) == 0 {
		return nil
	}
	result := make(chan error, 1)
	go func() { result <- s.touchDisks() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(reportTime):
		return s.silentDisk()
	}
}

// touchDisks writes once to each file system of the data and the WAL. It makes no file and no WAL.
func (s *supervisor) touchDisks() error {
	if err := touch(s.dir); err != nil {
		return err
	}
	if wal := s.dir.Below("pg_wal"); !pgdata.SameFileSystem(s.dir.Path(), wal.Path()) {
		return touch(wal)
	}
	return nil
}

// touch changes the time of the directory and syncs it. It returns only a failure of the disk: the
// loop deals with a directory that is full, missing or another account's.
func touch(d pgdata.Directory) error {
	root, err := d.Open()
	if err == nil {
		err = errors.Join(root.Chtimes(".", time.Time{}, time.Now()), root.Close(), atomicfile.SyncDir(d.Path()))
	}
	for _, cause := range []error{syscall.EIO, syscall.EROFS, syscall.ESTALE} {
		if errors.Is(err, cause) {
			return fmt.Errorf("the disk of %s has failed: %w", d.Path(), cause)
		}
	}
	return nil
}

// declare passes a fault, or its end, to the loop. If that is held up, it publishes the fault.
func (s *supervisor) declare(ctx context.Context, now *situation, f *fault) {
	// No restart cures a disk, so that kills only a server whose role another member can take.
	replaceable := s.run.Granted() && (!now.Primary || now.Record != nil && len(now.Record.Standbys) > 0)
	if f != nil && (s.env.InMaintenance() || f.server == nil && !replaceable) {
		f.final = false
	}
	if f != nil && f.final && now.server != nil {
		now.server.condemned.CompareAndSwap(nil, &f.cause)
	}
	if old := s.fault.Swap(f); (old == nil) != (f == nil) || f != nil && f.final != old.final {
		s.wake()
	}
	if f == nil || f.server != nil || !s.heldUp() {
		return
	}
	clone, report := strings.ToLower(now.config.clone), now.Report
	report.State, report.Detail = postgres.Broken, f.cause.Error()
	values := map[string]*string{postgres.ReportAttribute(clone): new(report.Encode()), types.PreparedPrefix + clone: nil}
	if f.final || !s.run.Granted() {
		values[postgres.ReadersAttribute(clone)] = nil
		values[types.ScorePrefix+clone], values[types.ObjectionPrefix+clone] = nil, &report.Detail
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	_ = s.env.RecordKeeper().SetAttributes(ctx, s.id, values) // the next tick repeats it
}

// endure is the step of an instance with a fault. A primary keeps the role until that is final.
func (s *supervisor) endure(ctx context.Context, f *fault) statement {
	s.heard, s.leader.streams = time.Now(), nil
	s.stopPreparing(ctx)
	if f.server != nil && !f.final {
		s.watchLocks(ctx)
	}
	r := postgres.Report{State: postgres.Broken, Detail: f.cause.Error()}
	if f.server != nil && s.rescue.locks.explainsSilence() {
		r.Detail = errLocked.Error()
	}
	switch {
	case f.final:
	case s.leader.leads:
		return s.offer(r, primaryScore)
	case f.server != nil && s.isRecordedStandby() && s.foresee(ctx) == "": // a promotion ends what blocks it
		return s.offer(r, lastScore)
	}
	return s.object(r, r.Detail)
}
