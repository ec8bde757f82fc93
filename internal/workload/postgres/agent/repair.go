package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/task"
)

// This file runs the programs that create and repair a directory.

// toolPatience is how long such a program may make no progress.
const toolPatience = time.Minute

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
	return s.await(ctx, p, s.watchProgress(p, toolPatience))
}

// copyInto copies files into a directory as PostgreSQL's account. args are the options and the
// sources for cp. The copies and the directory survive a power loss.
func (s *supervisor) copyInto(ctx context.Context, to pgdata.Directory, args ...string) error {
	if err := s.runTool(ctx, "/bin/cp", "", append([]string{"--target-directory", to.Path()}, args...)...); err != nil {
		return err
	}
	return s.runTool(ctx, "/bin/sync", "", "--file-system", to.Path())
}

// await waits for a program. It calls meanwhile in each tick, and kills the program if that fails.
func (s *supervisor) await(ctx context.Context, p *pgdata.Process, meanwhile func() error) error {
	tick := time.NewTicker(task.SlowTick)
	defer tick.Stop()
	for {
		s.beat()
		select {
		case <-p.Ended:
			return errors.Join(p.Wait(ctx), s.kill(ctx))
		case <-ctx.Done():
			return context.Cause(ctx) // the instance is stopping, and kills it
		case r := <-s.requests:
			r.done <- errors.Join(fmt.Errorf("the instance has no server while %s runs", p.Name), pgdata.IgnoreMissing(os.Remove(s.run.Grant())))
		case <-tick.C:
			if err := meanwhile(); err != nil {
				return errors.Join(err, s.kill(ctx))
			}
		}
	}
}

var progressLine = regexp.MustCompile(`^ *\d+/(\d+) kB \((\d+)%\)`)

// watchProgress returns a function for await. It fails once a program has done nothing for a while.
func (s *supervisor) watchProgress(p *pgdata.Process, limit time.Duration) func() error {
	last, since := "", time.Now()
	return func() error {
		// pg_basebackup has a child that receives WAL, even while the files make no progress.
		done := progressLine.FindStringSubmatch(p.Log.String())
		work, onDisk := workOf(p, done == nil || done[2] == "100")
		if work != last || onDisk || s.suspended.Load() {
			last, since = work, time.Now()
		} else if time.Since(since) > limit {
			return fmt.Errorf("%s has made no progress for %v", p.Name, limit)
		}
		return nil
	}
}

// workOf returns a text that changes when a program prints, reads, writes or computes. onDisk says
// that it waits for a local disk, as in a long fsync, which no signal would end.
func workOf(p *pgdata.Process, withChildren bool) (text string, onDisk bool) {
	var pids []string
	if known, ok := p.Process.(interface{ ID() int }); ok {
		pids = []string{strconv.Itoa(known.ID())}
	}
	parts := []string{p.Log.String()}
	for ; len(pids) > 0; pids = pids[1:] {
		read := func(name string) string {
			content, _ := os.ReadFile(filepath.Join("/proc", pids[0], name)) // it may have ended
			return string(content)
		}
		const state, userTime = 0, 11 // fields after the name
		stat := read("stat")
		if fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:]); len(fields) > userTime {
			parts, onDisk = append(parts, fields[userTime], read("io")), onDisk || fields[state] == "D"
		}
		if withChildren {
			pids = append(pids, strings.Fields(read("task/"+pids[0]+"/children"))...)
		}
	}
	return strings.Join(parts, " "), onDisk
}

// checkSource returns errSourceGone if the primary is known to have changed.
func (s *supervisor) checkSource(ctx context.Context, from *source) error {
	if s.suspended.Load() || s.look(ctx) != nil {
		return nil
	}
	if _, led := s.primaryPeer(); !led || s.record.Term != from.term {
		return errSourceGone
	}
	return nil
}

// runFrom runs a program that reads from another node, and reports its progress.
func (s *supervisor) runFrom(ctx context.Context, from *source, program string, args ...string) error {
	if err := s.run.WritePassword(s.dir.Owner(), s.config.replicationPassword); err != nil {
		return err
	}
	p, err := s.launch(s.programs.Path(program), append(args, "--progress"), "")
	if err != nil {
		return err
	}
	progress := s.watchProgress(p, toolPatience)
	return s.await(ctx, p, func() error {
		if done := progressLine.FindStringSubmatch(p.Log.String()); done != nil && !s.suspended.Load() {
			now := s.voice.last
			now.report.Detail = fmt.Sprintf("%s%% of %d MiB", done[2], pgdata.ParseNumber(done[1])>>10)
			_ = s.publish(ctx, now) // the next tick repeats it
		}
		return cmp.Or(s.checkSource(ctx, from), progress())
	})
}

// onSource runs a statement on the primary that may take long.
func (s *supervisor) onSource(ctx context.Context, from *source, sql string) (rows [][]string, err error) {
	limited, cancel := context.WithTimeout(ctx, stopTime)
	defer cancel()
	c, done := s.sessionOn(from.peer), make(chan struct{})
	defer c.Close()
	go func() {
		defer close(done)
		if rows, err = c.Run(limited, sql); err != nil {
			err = fmt.Errorf("ask the primary on %s: %w", from.peer.Name, err)
		}
	}()
	for {
		select {
		case <-done:
			return rows, err
		case <-time.After(task.SlowTick):
		}
		if gone := s.checkSource(ctx, from); gone != nil {
			cancel()
			<-done
			return nil, gone
		}
	}
}
