package postgresql

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
)

// This file watches and stops the postmaster.

const (
	// standbyFile makes a server start as a standby. A primary has it too, so that nobody can start
	// it as one by mistake.
	standbyFile = "standby.signal"
	// silentTime is how long a primary may leave all queries unanswered before it is reported.
	silentTime = 5 * time.Second
	// hangTime is how long a server may leave all queries unanswered.
	hangTime = 30 * time.Second
	// stopTime limits a clean shutdown. Killing the server afterwards loses nothing.
	stopTime = 2 * time.Minute
	// promotionRoom is the free space that a promotion needs, in bytes: a few files of WAL.
	promotionRoom = 48 << 20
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

func checkUnused(d directory) error {
	if pid := d.runningServer(); pid != 0 {
		return fmt.Errorf("%s is in use by a server that clusd has not started (process %d): stop it", d.path, pid)
	}
	return nil
}

// checkSpace refuses a disk on which a promotion would fail. After that failure, no other member
// could be promoted.
func (s *supervisor) checkSpace() error {
	for _, d := range []directory{s.dir, s.dir.beside("/pg_wal")} {
		if room, err := d.room(); err == nil && room < promotionRoom {
			return fmt.Errorf("the disk of %s is full: make room", d.path)
		}
	}
	return nil
}

// noteEnd cleans up after a server that has ended by itself, or hangs.
func (s *supervisor) noteEnd(ctx context.Context) error {
	v := s.server
	switch {
	case v == nil:
		return nil
	case !v.running():
		s.lastEnd = v.words.explain("the server has stopped", v.how)
	case v.answered && time.Since(s.heard) > hangTime:
		s.lastEnd = fmt.Errorf("the server has not answered for %v", hangTime)
	default:
		return nil
	}
	s.log("%v", s.lastEnd)
	if !v.answered {
		s.noteFailedStart()
	}
	if v.promoted {
		s.noteCrash(v.running())
	}
	return s.kill(ctx)
}

// kill ends all processes of the instance.
func (s *supervisor) kill(ctx context.Context) error {
	s.endConfirmation()
	s.local.close()
	if err := s.env.Scope().Kill(ctx); err != nil {
		return err
	}
	s.server = nil
	return nil
}

// stop shuts the server down cleanly if it can. A primary first sends all its WAL to the standbys.
func (s *supervisor) stop(ctx context.Context) error {
	if v := s.server; v != nil {
		s.endConfirmation()
		s.local.close()
		v.Signal(unix.SIGINT)
		limit := stopTime
		if !v.promoted { // a standby has little to write
			limit /= 4
		}
		limited, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		if err := v.wait(limited); err != nil {
			s.log("the server did not shut down cleanly: %v", err)
		}
	}
	return s.kill(ctx)
}
