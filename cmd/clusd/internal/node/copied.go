package node

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/host/machine"
)

const copyAdvice = "if this machine is to replace the node, run clusd confirm-machine; otherwise disable clusd here"

// thisMachine returns the traits by which the database recognizes its machine.
func thisMachine(c *config.Config) (machine.Traits, error) {
	here, err := machine.Read()
	here.Address = netip.AddrPortFrom(c.NodeAddress, c.Network().PeerPort).String()
	return here, err
}

// BindMachine assigns the node's database to this machine, without any check.
func BindMachine(c *config.Config) error {
	here, err := thisMachine(c)
	if err == nil {
		err = clusdb.BindMachine(c.DatabaseDir(), here)
	}
	if err != nil {
		return databaseError(c, "assign the database to this machine", err)
	}
	return nil
}

// ConfirmMachine lets this machine use a database that it has refused as a copy. See
// clusdb.ConfirmMachine.
func ConfirmMachine(ctx context.Context, c *config.Config, latest bool) (wasRefused bool, err error) {
	if !HasDatabase(c) {
		return false, exit.Errorf(exit.Database, "%s: %w", c.DatabaseDir(), errNoDatabase)
	}
	here, err := thisMachine(c)
	if err != nil {
		return false, err
	}
	switch wasRefused, err = clusdb.ConfirmMachine(ctx, c.DatabaseDir(), here, latest); {
	case errors.Is(err, clusdb.ErrOriginalRuns):
		err = exit.Errorf(exit.InUse, "%w: stop and disable clusd there first", err)
	case err != nil:
		err = databaseError(c, "confirm the machine", err)
	}
	return wasRefused, err
}

// copyRefusal returns why the database waits for a confirmation, or "" if it does not. Open reports
// a database that cannot be read.
func copyRefusal(c *config.Config) string {
	here, err := thisMachine(c)
	if err != nil {
		return ""
	}
	evidence, err := clusdb.CopyEvidence(c.DatabaseDir(), here)
	if err != nil || evidence == "" {
		return ""
	}
	return (&clusdb.CopiedError{Evidence: evidence}).Error() + "; " + copyAdvice
}

// awaitConfirmation returns when it is worth opening a refused database again, or ctx is done.
func awaitConfirmation(ctx context.Context, c *config.Config, copied *clusdb.CopiedError, log zerolog.Logger) error {
	here, err := thisMachine(c)
	if err != nil {
		return err
	}
	log.Error().Err(copied).Msg("waiting for confirmation: " + copyAdvice)
	_ = notify("STATUS=waiting for clusd confirm-machine: the database may be a copy from another machine\n") // shown by systemctl status
	defer func() { _ = notify("STATUS=\n") }()
	poll := time.NewTicker(time.Second)
	defer poll.Stop()
	for announced := (time.Time{}); ; {
		if time.Since(announced) >= clusdb.CopyNoticeInterval {
			announced = time.Now()
			call, cancel := context.WithTimeout(ctx, clusdb.CopyNoticeInterval/2)
			if err := copied.Announce(call, c.DatabaseDir(), here.Address); err != nil {
				log.Debug().Err(err).Msg("failed to tell the cluster of this copy")
			}
			cancel()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-poll.C:
		}
		if copyRefusal(c) == "" {
			return nil
		}
	}
}
