package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// This file watches and stops the postmaster.

const (
	// standbyFile makes a server start as a standby. A primary has it too, so that nobody can start
	// it as one by mistake.
	standbyFile = "standby.signal"
	// The phases of a shutdown have these limits; see stopLimit.
	sessionsTime   = 5 * time.Second
	checkpointTime = 20 * time.Second
	// sendersTime is how long a shutdown may wait in sendersPhase before its streams are ended.
	sendersTime  = 3 * time.Second
	sendersPhase = "a session, a stream or an earlier checkpoint"
	// killTime is how long killed processes may take to exit before the role goes on without them.
	killTime = 3 * time.Second
	// stopTime limits a clean shutdown. Killing the server afterwards loses nothing.
	stopTime = 2 * time.Minute
	// maxStartPause is the longest pause between two starts that fail.
	maxStartPause = 5 * time.Second
)

func checkPort(port int) error {
	l, err := net.Listen("tcp", ":"+strconv.Itoa(port))
	if err != nil {
		return fmt.Errorf("port %d is in use: stop the program that has it, or set the property %s", port, postgres.PropPort)
	}
	return l.Close()
}

// noteEnd cleans up after a server that has ended by itself, or hangs.
func (s *supervisor) noteEnd(ctx context.Context) error {
	if s.dying {
		if empty, err := s.env.Scope().Empty(); err != nil || !empty {
			return errDying
		}
		return s.kill(ctx)
	}
	v := s.server
	if v == nil || v.end() == nil {
		return nil
	}
	s.lastEnd = v.end()
	s.log("%v", s.lastEnd)
	hung := v.condemned.Load() != nil
	if !v.answered && !hung {
		s.noteFailedStart()
	}
	if v.promoted {
		s.noteCrash(hung)
	}
	return s.kill(ctx)
}

// errDying says that killed processes are held in the kernel. They never run again, so they can
// acknowledge no commit, and the role may move. No server may start in their directory.
var errDying = errors.New("the killed server waits for its disk, which does not answer")

func ignoreDying(err error) error {
	if errors.Is(err, errDying) {
		return nil
	}
	return err
}

func killScope(ctx context.Context, scope types.Scope) error {
	limited, cancel := context.WithTimeout(ctx, killTime)
	defer cancel()
	err := scope.Kill(limited)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil && scope.Signal(unix.SIGKILL) == nil {
		return errDying
	}
	return err
}

// kill ends all processes of the instance.
func (s *supervisor) kill(ctx context.Context) error {
	s.endConfirmation()
	s.endPreparation()
	s.findings.Set(postgres.SlotLost, "", "") // the next primary reports it
	s.local.Close()
	err := killScope(ctx, s.env.Scope())
	if ignoreDying(err) == nil {
		s.server, s.dying = nil, err != nil
	}
	return err
}

// stop shuts the server down cleanly if it can. A primary first sends all its WAL to the standbys.
func (s *supervisor) stop(ctx context.Context) error {
	if v := s.server; v != nil && v.end() == nil {
		s.endConfirmation()
		s.endPreparation()
		s.local.Close()
		v.stopping.Store(true)
		v.Signal(unix.SIGINT)
		if err := s.awaitShutdown(ctx, v); err != nil {
			s.log("the server did not shut down cleanly: %v", err)
		}
	}
	return s.kill(ctx)
}

func (s *supervisor) awaitShutdown(ctx context.Context, v *server) error {
	var phase string
	for since := time.Now(); v.condemned.Load() == nil; s.beat() {
		limited, cancel := context.WithTimeout(ctx, task.SlowTick)
		err := v.Wait(limited)
		if cancel(); !v.Running() || ctx.Err() != nil {
			return err
		}
		now, limit := s.stopLimit(v)
		if now != phase {
			phase, since = now, time.Now()
		}
		if time.Since(since) >= limit {
			return fmt.Errorf("it has waited %v for %s", limit, phase)
		}
		if phase == sendersPhase && time.Since(since) >= sendersTime {
			s.endSenders()
		}
	}
	return v.end()
}

// stopLimit says what a shutdown waits for, and how long that may take. Killing a primary before
// its checkpoint costs a recovery and a rewind. With standbys, no client waits for those.
func (s *supervisor) stopLimit(v *server) (phase string, limit time.Duration) {
	control, _ := pgwal.ReadControlFile(s.dir.Owner(), s.programs, s.dir.Path()) // then the phase is unknown
	replicated := s.record != nil && len(s.record.Standbys) > 0
	switch state := control["Database cluster state"]; {
	case state == "shut down" || state == "shut down in recovery":
		return "its archiver or a replica", pgclient.AskTime
	case state == "shutting down" && replicated:
		return "its checkpoint", checkpointTime
	case state == "shutting down":
		return "its checkpoint", stopTime
	case v.promoted && replicated:
		return sendersPhase, sessionsTime
	}
	return "a session, a stream or a checkpoint", checkpointTime
}
