package node

import (
	"context"
	"net/netip"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/internal/host/machine"
)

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

// copyRefusal returns why the files show a copied or outdated database, or nil. Open reports a
// database that cannot be read.
func copyRefusal(c *config.Config) *clusdb.CopiedError {
	here, err := thisMachine(c)
	if err != nil {
		return nil
	}
	evidence, err := clusdb.CopyEvidence(c.DatabaseDir(), here)
	if err != nil || evidence == "" {
		return nil
	}
	return &clusdb.CopiedError{Evidence: evidence}
}

// watchCopy returns when a database is no longer refused as a copy, or ctx is done. It keeps the
// other nodes informed meanwhile.
func watchCopy(ctx context.Context, c *config.Config, copied *clusdb.CopiedError, log zerolog.Logger) error {
	here, err := thisMachine(c)
	if err != nil {
		return err
	}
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
		if copyRefusal(c) == nil {
			return nil
		}
	}
}
