package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"

	"clusd/clusdb"
)

// live runs what this machine is of the cluster, a node or its witness, until ctx ends or the cluster has no place for it. A copy of
// the database that the cluster has left behind is set aside. When a client has stopped the node, the process stays if it is to.
func live(ctx context.Context, c *config, svc *clusSvc) error {
	if err := errors.Join(setPriority(niceService), dropCapabilities()); err != nil {
		return err
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the reader of the log may end; not Ignore, which programs would inherit
	defer notifyStop(ctx)()
	log := newLogs(c).of("clusdb")
	svc.metrics = newRPCMetrics()
	defer svc.close()
	for {
		run := func() error { return runNode(ctx, c, svc) }
		if witness, err := clusdb.IsWitness(c.databaseDir()); err == nil && witness {
			run = func() error { return runWitness(ctx, c, svc.options.PreventQuorum) }
		}
		err := run()
		old, absent := (*clusdb.OldEpochError)(nil), (*absentAddress)(nil)
		switch {
		case errors.As(err, &absent) && absent.mayCome():
			_ = notify("STATUS=waiting: " + absent.Error() + "\n") // for systemctl status: systemctl start only waits, too
			log.Warn().Err(absent).Msg("no adapter has node.address: waiting for it")
			if absent.wait(ctx); ctx.Err() != nil {
				return nil
			}
			_ = notify("STATUS=\n")
		case errors.As(err, &old):
			aside, e := clusdb.Rejoin(c.databaseDir(), old)
			if e != nil {
				return fail(exitDatabase, "join the new epoch of the cluster: %w", e)
			}
			log.Warn().Str("aside", aside).Uint64("epoch", clusdb.EpochGeneration(old.Epoch)).
				Msg("quorum was forced on another node: the database of the old epoch is set aside, this node gets that of the new one")
		case errors.Is(err, clusdb.ErrEvicted):
			aside, e := clusdb.SetAside(c.databaseDir(), "evicted")
			if e == nil { // its key too: that of the next cluster takes the same place
				e = os.Rename(clusdb.SecretsFile(c.databaseDir()), clusdb.SecretsFile(aside))
			}
			if e != nil {
				return fail(exitDatabase, "this node is no longer part of its cluster: %w", e)
			}
			log.Warn().Str("aside", aside).Msg("this node is no longer part of its cluster; its database is set aside, and it can join one again")
			return notifyReady(nil) // or systemd would call it a failure, and start it again
		case errors.Is(err, clusdb.ErrSetBack):
			return fail(exitDatabase, "%w: remove %s and join the cluster again with --replace", err, c.databaseDir())
		case err != nil:
			return err
		default:
			if again, err := svc.wait(ctx, log); !again {
				return err
			}
			if svc.options.ForceQuorum {
				f, err := newEpoch(c)
				if err != nil {
					return err
				}
				log.Warn().Str("aside", f.Aside).Uint64("epoch", clusdb.EpochGeneration(f.Epoch)).Msg("a client has forced quorum")
			}
		}
	}
}
