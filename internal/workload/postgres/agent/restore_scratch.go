package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/backup"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// This file proves a restore in a scratch directory, beside the running server. Its programs run in
// the scope, so they end with the server. The test gives way to everything else.

const (
	scratchEnding = "~test"
	// A test leaves a tenth of the disk free, within these bounds in bytes. A smaller rest would be
	// reported as low.
	minScratchReserve = 256 << 20
	maxScratchReserve = 10 << 30
	// abandonTime ends a test for whose result no client asks.
	abandonTime = 2 * time.Minute
	// scratchGrace limits each wait of a test that has been ended, so that it delays no stop.
	scratchGrace = time.Second
)

// restoreTests holds the latest test of an instance.
type restoreTests struct {
	mu     sync.Mutex // guards latest
	latest *restoreTest
}

func (t *restoreTests) current() *restoreTest {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.latest
}

// restoreTest is an administrator's request for a test.
type restoreTest struct {
	call     postgres.RestoreTest
	target   postgres.RestoreTarget
	asked    atomic.Pointer[time.Time]
	progress atomic.Pointer[string]
	done     chan struct{}
	answer   postgres.RestoreTestAnswer // set before done is closed
}

func (t *restoreTest) ended() bool {
	select {
	case <-t.done:
		return true
	default:
		return false
	}
}

// testRestore begins a test, or asks for the result of the one with the same token. s may be nil.
func (s *supervisor) testRestore(call postgres.RestoreTest) postgres.RestoreTestAnswer {
	if s == nil {
		return postgres.RestoreTestAnswer{Fault: "the instance is not running"}
	}
	test, err := s.restores.tests.place(call)
	switch {
	case err != nil:
		return postgres.RestoreTestAnswer{Fault: err.Error()}
	case test == nil:
		return postgres.RestoreTestAnswer{Unknown: true}
	case call.Begin:
		s.changes.Notify()
	}
	select {
	case <-test.done:
		return test.answer
	case <-time.After(backup.OrderWait):
		return postgres.RestoreTestAnswer{Pending: true, Progress: *test.progress.Load()}
	}
}

// place returns the test of a call, or nil if that has not begun.
func (t *restoreTests) place(call postgres.RestoreTest) (*restoreTest, error) {
	target, err := call.Target()
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.latest != nil && t.latest.call.Token == call.Token:
	case t.latest != nil && !t.latest.ended():
		return nil, errors.New("another test is running on this node: wait for its end")
	case !call.Begin:
		return nil, nil
	default:
		t.latest = &restoreTest{call: call, target: target, done: make(chan struct{})}
		t.latest.progress.Store(new("reading the repository"))
	}
	t.latest.asked.Store(new(time.Now()))
	return t.latest, nil
}

// runRestoreTests carries out the tests. It first removes what a crash has left.
func (s *supervisor) runRestoreTests(ctx context.Context) {
	changes := s.changes.Subscribe()
	scratch := s.dir.Beside(scratchEnding)
	if err := removeScratch(ctx, scratch); err != nil {
		s.log("failed to remove an earlier test of a restore: %v", err)
	}
	for ; ctx.Err() == nil; changes.Wait(ctx, task.UntilChange) {
		test := s.restores.tests.current()
		if test == nil || test.ended() {
			continue
		}
		began := time.Now()
		result, err := s.restoreScratch(ctx, scratch, test)
		test.answer = postgres.RestoreTestAnswer{Warning: test.call.Warning}
		if err == nil {
			test.answer.Backup, test.answer.LastCommit = result.backup, result.lastCommit
			test.answer.Skipped, test.answer.Seconds = result.failures.clauses(), time.Since(began).Seconds()
		}
		if err = errors.Join(err, removeScratch(ctx, scratch)); err != nil {
			test.answer.Fault = err.Error()
		}
		close(test.done)
	}
}

func (s *supervisor) restoreScratch(ctx context.Context, scratch pgdata.Directory, test *restoreTest) (restored, error) {
	now, c := s.situation.Load(), s.latest.Load()
	switch {
	case c.backup.Repository.Location == "":
		return restored{}, errors.New("the database has no repository")
	case !now.RunsMember():
		return restored{}, errors.New("its server is not running")
	}
	if err := scratch.Renew(); err != nil {
		return restored{}, err
	}
	r := &restoration{
		restoreOrder: restoreOrder{source: c.backup.Repository, target: test.target},
		s:            s, config: c, scratch: true, dir: scratch.Below("data"), tablespaces: scratch.Below("tablespaces"),
		tool:  backrest.Tool{Work: pgdata.NewDirectory(s.run.Path("restore-test"), scratch.Owner()), Repository: c.backup.Repository},
		await: awaitBeside, show: func(progress string) { test.progress.Store(&progress) },
	}
	granted := s.run.Granted()
	r.wanted = func() error {
		if s.situation.Load().Report.Run != now.Report.Run || s.run.Granted() != granted {
			return errTestInterrupted
		}
		if time.Since(*test.asked.Load()) > abandonTime {
			return errors.New("the test was ended, because no client has asked for its result")
		}
		if room, err := scratch.Room(); err == nil && room < r.reserve() {
			return fmt.Errorf("the test was ended, because only %d MiB are free in %s", room>>20, scratch.Path())
		}
		return nil
	}
	err := r.run(ctx)
	return r.restored, err
}

var errTestInterrupted = errors.New("the test was ended, because the server on this node has stopped or changed its role")

// reserve returns the bytes that the restore must leave free for a running server.
func (r *restoration) reserve() uint64 {
	if !r.scratch {
		return 0
	}
	var disk syscall.Statfs_t
	_ = syscall.Statfs(r.dir.Path(), &disk) // then the least reserve applies
	return min(max(disk.Blocks*uint64(disk.Bsize)/10, minScratchReserve), maxScratchReserve)
}

// awaitBeside is supervisor.await for a task. It ends only its own program.
func awaitBeside(ctx context.Context, p *pgdata.Process, meanwhile func() error) error {
	defer stopBeside(p)
	for {
		select {
		case <-ctx.Done():
			return finalError{context.Cause(ctx)}
		case <-p.Ended:
			if exit, ok := errors.AsType[*types.Exit](p.Err); ok && exit.Signal == syscall.SIGKILL {
				return finalError{fmt.Errorf("the test was ended, because its program %w", exit)}
			}
			return p.Wait(ctx)
		case <-time.After(task.QuickTick):
			if err := meanwhile(); err != nil {
				return err
			}
		}
	}
}

// stopBeside ends a program and its children. SIGQUIT lets a postmaster free its shared memory.
func stopBeside(p *pgdata.Process) {
	signals := []syscall.Signal{syscall.SIGQUIT, syscall.SIGKILL}
	if p.Name == "pgbackrest" {
		signals = signals[1:]
	}
	for _, signal := range signals {
		p.Signal(signal)
		select {
		case <-p.Ended:
			return
		case <-time.After(scratchGrace):
		}
	}
}

// removeScratch deletes the directory. Soon after ctx has ended, it leaves the rest to the next start.
func removeScratch(ctx context.Context, scratch pgdata.Directory) error {
	root, err := scratch.Open()
	if err != nil {
		return pgdata.IgnoreMissing(err)
	}
	defer root.Close() //nolint:errcheck // a directory
	lastWanted := time.Now()
	err = fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, unread error) error {
		if ctx.Err() == nil {
			lastWanted = time.Now()
		}
		switch {
		case time.Since(lastWanted) > scratchGrace:
			return context.Cause(ctx)
		case unread != nil || entry.IsDir():
			return pgdata.IgnoreMissing(unread)
		}
		return pgdata.IgnoreMissing(root.Remove(name))
	})
	if err != nil {
		return err
	}
	return os.RemoveAll(scratch.Path())
}
