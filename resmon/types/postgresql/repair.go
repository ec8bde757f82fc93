package postgresql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"clusd/internal/api/postgres"
)

// maxRetryPause is the longest pause after a repair that has failed.
const maxRetryPause = 30 * time.Second

// errSourceGone ends a repair whose source has lost the role. The next one need not wait.
var errSourceGone = errors.New("the primary has changed")

// attempt announces and runs work on the directory. No request interrupts it. After a failure, it
// only returns that failure for a while.
func (s *supervisor) attempt(ctx context.Context, now statement, work func(context.Context) error) error {
	r := &s.repair
	if time.Now().Before(r.retryAt) {
		return r.failure
	}
	if err := s.publish(ctx, now); err != nil {
		return err
	}
	err := work(s.lifetime)
	if err != nil && !errors.Is(err, errSourceGone) {
		r.failure, r.retryAt = err, time.Now().Add(min(time.Second<<min(r.failures, 5)/2, maxRetryPause))
		r.failures++
	}
	s.wake()
	return err
}

// runTool runs a program while no server runs.
func (s *supervisor) runTool(ctx context.Context, path, input string, args ...string) error {
	p, err := s.launch(path, args, input)
	if err != nil {
		return err
	}
	return s.await(ctx, p, func() error { return nil })
}

// await waits for a program. It calls meanwhile in each tick, and kills the program if that fails.
func (s *supervisor) await(ctx context.Context, p *process, meanwhile func() error) error {
	tick := time.NewTicker(slowTick)
	defer tick.Stop()
	for {
		s.beat()
		select {
		case <-p.ended:
			return errors.Join(p.wait(ctx), s.kill(ctx))
		case <-ctx.Done():
			return context.Cause(ctx) // the instance is stopping, and kills it
		case r := <-s.requests:
			r.done <- errors.Join(fmt.Errorf("the instance has no server while %s runs", p.name), ignoreMissing(os.Remove(s.run.grant())))
		case <-tick.C:
			if err := meanwhile(); err != nil {
				return errors.Join(err, s.kill(ctx))
			}
		}
	}
}

var progressLine = regexp.MustCompile(`^ *\d+/(\d+) kB \((\d+)%\)`)

// runFrom runs a program that reads from the primary, and reports its progress.
func (s *supervisor) runFrom(ctx context.Context, from *source, program string, args ...string) error {
	if err := s.run.writePassword(s.dir.owner, s.config.replicationPassword); err != nil {
		return err
	}
	p, err := s.launch(s.programs.path(program), append(args, "--progress"), "")
	if err != nil {
		return err
	}
	return s.await(ctx, p, func() error {
		if s.suspended.Load() || s.look(ctx) != nil {
			return nil
		}
		if _, led := s.primaryPeer(); !led || s.record.Term != from.term {
			return errSourceGone
		}
		if done := progressLine.FindStringSubmatch(p.words.String()); done != nil {
			now := s.voice.last
			now.report.Detail = fmt.Sprintf("%s%% of %d MiB", done[2], number(done[1])>>10)
			_ = s.publish(ctx, now) // the next tick repeats it
		}
		return nil
	})
}

// onSource runs a statement on the primary that may take long.
func (s *supervisor) onSource(ctx context.Context, from *source, sql string) ([][]string, error) {
	ctx, cancel := context.WithTimeout(ctx, stopTime)
	defer cancel()
	c := s.sessionOn(from.peer)
	defer c.close()
	s.beat()
	rows, err := c.run(ctx, sql)
	if err != nil {
		return nil, fmt.Errorf("ask the primary on %s: %w", from.peer.Name, err)
	}
	return rows, nil
}

// copy replaces the directory with a copy of the primary. The old one stays until the copy is
// complete.
func (s *supervisor) copy(ctx context.Context, from *source) error {
	if err := s.stop(ctx); err != nil {
		return err
	}
	staged := s.dir.beside(stagedEnding)
	if err := errors.Join(checkUnused(s.dir), s.saveUnarchived(ctx, from), staged.renew()); err != nil {
		return err
	}
	defer s.discardStaged()
	if err := s.checkRoom(ctx, from, staged); err != nil {
		return err
	}
	m := marker{Member: newMember(s.config.node), System: s.record.System, Epoch: s.record.Epoch}
	if err := s.runFrom(ctx, from, "pg_basebackup", "--pgdata", staged.path, "--dbname", s.connectionString(from.peer, copyPatience), "--no-password",
		"--checkpoint=fast", "--wal-method=stream", "--no-manifest", "--slot", slotOf(s.peer(s.config.node))); err != nil {
		return err
	}
	if err := staged.mark(m); err != nil {
		return err
	}
	// Check the directory again, because an administrator may have changed it during the copy.
	if _, err := s.identify(); err != nil {
		return err
	}
	old, err := s.dir.marker()
	if err == nil {
		err = s.dir.install(old.Epoch == m.Epoch)
	}
	if err == nil {
		s.repair, s.failedStarts, s.nextStart = repairs{copied: true}, 0, time.Time{}
	}
	return err
}

func (s *supervisor) checkRoom(ctx context.Context, from *source, staged directory) error {
	rows, err := s.onSource(ctx, from, `select sum(pg_database_size(oid)), (select count(*) from pg_tablespace where spcname !~ '^pg_') from pg_database`)
	if err != nil {
		return err
	}
	if number(rows[0][1]) != 0 {
		return errors.New("the database has tablespaces, which a copy could not replace safely: move their tables into the default one")
	}
	size := number(rows[0][0])
	need := size + size/10 + 2*from.segment
	room, err := staged.room()
	if err == nil && room < need { // the primary has all that is in there
		if err = os.RemoveAll(s.dir.path + oldEnding); err == nil {
			room, err = staged.room()
		}
	}
	if err == nil && room < need {
		err = fmt.Errorf("a copy needs %d MiB in %s, but %d MiB are free: make room", need>>20, filepath.Dir(s.dir.path), room>>20)
	}
	return err
}

// rewind takes the directory back to where the primary's history left it. If that fails, the
// directory is no member, and the next step copies it.
func (s *supervisor) rewind(ctx context.Context, from *source, at point) error {
	s.log("rewinding to follow %s", from.peer.Name)
	// pg_rewind reads the primary's timeline from its last checkpoint.
	if _, err := s.onSource(ctx, from, "checkpoint"); err != nil {
		return err
	}
	if err := s.stop(ctx); err != nil {
		return err
	}
	m := marker{System: s.self.System, Epoch: s.self.Epoch}
	if err := errors.Join(checkUnused(s.dir), s.saveUnarchived(ctx, from), s.keepDiverged(ctx, from, at)); err != nil {
		return err
	}
	if err := s.dir.mark(m); err != nil {
		return err
	}
	// pg_rewind recovers a server that has crashed, but not as a standby.
	if err := errors.Join(s.dir.remove(standbyFile), s.dir.remove("postmaster.pid")); err != nil {
		return err
	}
	if err := s.runFrom(ctx, from, "pg_rewind", "--target-pgdata", s.dir.path, "--source-server", s.connectionString(from.peer, copyPatience)+" dbname=postgres"); err != nil {
		return err
	}
	if !s.dir.has("backup_label") {
		return errors.New("pg_rewind found nothing to do, although the server cannot follow the primary")
	}
	m.Member, s.failedStarts, s.nextStart = newMember(s.config.node), 0, time.Time{}
	return s.dir.mark(m)
}

// keepDiverged copies the WAL that a rewind drops. It holds no acknowledged commit, so a lack of
// room does not hold the rewind up.
func (s *supervisor) keepDiverged(ctx context.Context, from *source, at point) error {
	wal, kept := directory{filepath.Join(s.dir.path, "pg_wal"), s.dir.owner}, s.dir.beside(divergedEnding)
	names, err := wal.names()
	if err != nil {
		return err
	}
	fork, size := from.history.ends[at.timeline], postgres.LSN(from.segment)
	var files []string
	for _, name := range names {
		if start, ok := segmentStart(name, from.segment); ok && start+size > fork && start <= at.lsn {
			files = append(files, filepath.Join(wal.path, name))
		}
	}
	if err = kept.renew(); err == nil {
		err = s.runTool(ctx, "/bin/cp", "", append([]string{"--target-directory", kept.path}, files...)...)
	}
	if err != nil {
		s.log("failed to keep the WAL that the rewind drops: %v", err)
		return os.RemoveAll(kept.path)
	}
	return nil
}
