package agent

import (
	"context"
	"errors"
	"os"

	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
)

// demote answers the role's Offline. The next step starts the server as a standby.
func (s *supervisor) demote(ctx context.Context) error {
	promoted := s.server != nil && s.server.promoted
	if promoted {
		if err := ignoreDying(s.stop(ctx)); err != nil {
			return err
		}
		s.backups.HandOverArchive(ctx)
		if err := s.storeFinal(ctx); err != nil {
			s.log("the next primary must ask all standbys: %v", err)
		}
	}
	s.leader.leads = false
	return pgdata.IgnoreMissing(os.Remove(s.run.Grant()))
}

// storeFinal records where the WAL of a primary ends that has shut down cleanly.
func (s *supervisor) storeFinal(ctx context.Context) error {
	control, err := pgwal.ReadControlFile(s.dir.Owner(), s.programs, s.dir.Path())
	if err != nil {
		return err
	}
	if !control.StoppedAsPrimary() {
		return errors.New("the server has written no shutdown checkpoint")
	}
	ctx, cancel := context.WithTimeout(ctx, pgclient.AskTime)
	defer cancel()
	if err = s.look(ctx); err != nil || !s.isRecordedPrimary() {
		return err
	}
	next := *s.record
	next.Final = control.Checkpoint().LSN + 1
	return s.store(ctx, next)
}

// resign kills a server that may be promoted. It leaves the grant to the role, which would
// otherwise count as failed.
func (s *supervisor) resign(ctx context.Context) error {
	if s.server != nil && s.server.promoted {
		if err := ignoreDying(s.kill(ctx)); err != nil {
			return err
		}
	}
	s.leader.leads = false
	return nil
}
