package node

import (
	"context"
	"errors"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
)

// inconsistentPeriod is how soon a second broken invariant shows that the files are the cause.
const inconsistentPeriod = 10 * time.Minute

// prepareRetry removes the cause of a node's failure, or waits for its end. It returns an error if
// the process should exit instead.
func (s *Service) prepareRetry(ctx context.Context, c *config.Config, cause error, log zerolog.Logger) error {
	if copied, ok := errors.AsType[*clusdb.CopiedError](cause); ok {
		return awaitCopied(ctx, c, copied, log)
	}
	if restored, ok := errors.AsType[*clusdb.RestoredError](cause); ok {
		return awaitRestored(ctx, c, restored, log)
	}
	if old, ok := errors.AsType[*clusdb.OldEpochError](cause); ok {
		return joinNewEpoch(c, old, log)
	}
	switch absent, isAbsent := errors.AsType[*missingAddressError](cause); {
	case isAbsent && absent.worthWaiting():
		defer startWaiting(c, absent.asWait(), nil, log).end()
		log.Warn().Err(absent).Msg("no adapter has node.address: waiting for it")
		absent.wait(ctx)
		return nil
	case errors.Is(cause, clusdb.ErrSetBack) && copyRefusal(c) != nil:
		return nil // the next Open refuses the database as outdated
	case errors.Is(cause, clusdb.ErrSetBack):
		return exit.Errorf(exit.Database, "%w: remove %s and join the cluster again with --replace", cause, c.DatabaseDir())
	case errors.Is(cause, clusdb.ErrInconsistent):
		if time.Since(s.inconsistentAt) < inconsistentPeriod {
			return unusableDatabase(c, cause)
		}
		s.inconsistentAt = time.Now()
		return nil
	}
	return cause
}

func joinNewEpoch(c *config.Config, old *clusdb.OldEpochError, log zerolog.Logger) error {
	aside, err := clusdb.Rejoin(c.DatabaseDir(), old)
	if err != nil {
		return exit.Errorf(exit.Database, "join the new epoch of the cluster: %w", err)
	}
	log.Warn().Str("aside", aside).Uint64("epoch", clusdb.EpochGeneration(old.Epoch)).
		Msg("quorum was forced, or a backup restored, on another node: renamed the database of the old epoch; this node will receive the new one")
	return BindMachine(c)
}
