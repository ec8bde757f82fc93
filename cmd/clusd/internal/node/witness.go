package node

import (
	"context"
	"errors"
	"fmt"

	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
	"clusd/internal/cluster/domainjoin"
)

// runWitness runs a witness until ctx is done or its database fails.
func runWitness(ctx context.Context, c *config.Config, prevent bool) (err error) {
	logs := logging.New(c)
	db, err := openDatabase(c, logs, nil, prevent, new(domainjoin.Member))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeDatabase(db), removePID(c.PIDFile())) }()
	ctl, err := startControl(c, db, nil, logs)
	if err != nil {
		return err
	}
	defer ctl.stop()
	if err = writePID(c.PIDFile()); err != nil {
		return err
	}
	log := logs.For("clusdb")
	log.Info().Str("version", buildinfo.Version).Msg("witness")
	if err := notifyReadyAfterVotes(ctx, db, log, nil); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return nil
	case <-db.Done():
		return fmt.Errorf("the database has stopped: %w", db.Err())
	}
}
