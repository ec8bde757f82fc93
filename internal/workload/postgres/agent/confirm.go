package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"clusd/internal/api/postgres"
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
	session, names, wasAlone := s.localSession(), standbyNames(s.replication.told, s.config.strict), l.wasAlone
	go func() {
		c.barrier, c.err = readBarrier(ctx, session, names, wasAlone)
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
// the flag when a second checkpoint has ended.
func readBarrier(ctx context.Context, c *session, names string, wasAlone bool) (postgres.LSN, error) {
	defer c.close()
	query := fmt.Sprintf(`select current_setting('synchronous_standby_names') = '%[1]s' and not exists
		(select from pg_stat_replication where sync_priority > 0 and strpos('%[1]s', application_name) = 0)`, names)
	for began := time.Now(); ; pause(ctx, types.Pause(time.Since(began))) {
		c.close()
		row, err := c.row(ctx, 1, query)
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
	for i := 0; wasAlone && i < 2; i++ {
		if _, err := c.run(ctx, "checkpoint"); err != nil {
			return 0, err
		}
	}
	row, err := c.row(ctx, 1, "select pg_current_wal_flush_lsn()")
	if err != nil {
		return 0, err
	}
	return parseLSN(row[0]), nil
}
