package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// confirmation proves that a server uses the standbys that it was told. It runs beside the loop,
// because a checkpoint may take minutes, and a standby may be lost meanwhile.
type confirmation struct {
	cancel  context.CancelFunc
	done    chan struct{}
	barrier postgres.LSN // set before done is closed, like err
	err     error
}

var errNoReload = errors.New("the server does not reload its configuration, so commits may wait: correct the error in it")

// waitFlag follows the shared flag by which the commits of a server wait for standbys. The
// checkpointer sets it when it reads a synchronous_standby_names that is not empty, and else clears it.
type waitFlag struct {
	server  *server // nil for the one that is about to start
	named   bool    // its files have named a standby
	cleared bool    // they have named none after that
}

// note records the names that a server is given.
func (f *waitFlag) note(v *server, names string) {
	if f.server != nil && f.server != v {
		*f = waitFlag{}
	}
	f.server = v
	f.cleared = f.cleared || f.named && names == ""
	f.named = f.named || names != ""
}

// sightTime is how long a confirmation tries to see a commit wait, before it makes checkpoints.
const sightTime = 3 * time.Second

// confirm starts a confirmation, or takes the barrier of one that has ended.
func (s *supervisor) confirm() error {
	l := &s.leader
	if c := l.confirmation; c != nil {
		select {
		case <-c.done:
		default:
			return nil
		}
		s.endConfirmation()
		l.barrier, l.wasAlone = c.barrier, l.wasAlone && c.err != nil
		return c.err
	}
	ctx, cancel := context.WithCancel(s.lifetime)
	c := &confirmation{cancel: cancel, done: make(chan struct{})}
	l.confirmation = c
	names := standbyNames(s.replication.told, s.config.strict)
	wasAlone, onlyRises := l.wasAlone, !s.waitFlag.cleared
	go func() {
		c.barrier, c.err = s.readBarrier(ctx, names, wasAlone, onlyRises)
		if close(c.done); c.err == nil {
			s.wake()
		}
	}()
	return nil
}

func (s *supervisor) endConfirmation() {
	if c := s.leader.confirmation; c != nil {
		c.cancel()
		<-c.done
		s.leader.confirmation = nil
	}
}

// readBarrier returns the end of the WAL after a value of synchronous_standby_names has taken
// effect.
//
// A new session shows the value once the postmaster has signalled all its processes. A sender of
// WAL gives up its priority when it handles that signal. Whether commits wait at all depends on a
// flag that the checkpointer sets. It handles signals before it begins a checkpoint, so it has set
// the flag when a second checkpoint has ended. If the flag only rises, as after a promotion, one
// commit that waits is proof enough.
func (s *supervisor) readBarrier(ctx context.Context, names string, wasAlone, onlyRises bool) (postgres.LSN, error) {
	c := s.localSession()
	defer c.Close()
	query := fmt.Sprintf(`select current_setting('synchronous_standby_names') = '%[1]s' and not exists
		(select from pg_stat_replication where sync_priority > 0 and strpos('%[1]s', application_name) = 0)`, names)
	for began := time.Now(); ; task.Pause(ctx, types.Pause(time.Since(began))) {
		c.Close()
		row, err := c.Row(ctx, 1, query)
		if err != nil {
			return 0, err
		}
		if row[0] == "t" {
			break
		}
		if time.Since(began) > callTime {
			return 0, errNoReload
		}
	}
	flagSet := !wasAlone || onlyRises && s.seeCommitWait(ctx, c)
	for i := 0; !flagSet && i < 2; i++ {
		if _, err := c.Run(ctx, "checkpoint"); err != nil {
			return 0, err
		}
	}
	row, err := c.Row(ctx, 1, "select pg_current_wal_flush_lsn()")
	if err != nil {
		return 0, err
	}
	return postgres.ParseLSN(row[0]), nil
}

// lockingCommit is a commit that waits for a standby, and changes no row.
const lockingCommit = "set local synchronous_commit = on; select from pg_am limit 1 for key share"

// seeCommitWait reports whether a commit has waited for a standby. It commits until the observer
// sees one wait, because the database may be idle.
func (s *supervisor) seeCommitWait(ctx context.Context, observer *pgclient.Session) bool {
	var wg sync.WaitGroup
	defer wg.Wait()
	writing, cancel := context.WithCancel(ctx)
	defer cancel()
	began := time.Now()
	wg.Go(func() {
		writer := s.localSession()
		defer writer.Close()
		for ; writing.Err() == nil; task.Pause(writing, time.Millisecond) {
			_, _ = writer.Rows(ctx, lockingCommit) // after a failure, the observer sees nothing
		}
	})
	for ; time.Since(began) < sightTime; task.Pause(ctx, time.Millisecond) {
		row, err := observer.Row(ctx, 1, "select exists (select from pg_stat_get_activity(null) where wait_event = 'SyncRep')")
		if err != nil || row[0] == "t" {
			return err == nil
		}
	}
	return false
}
