package node

import (
	"context"
	"errors"
	"io/fs"

	"clusd/clusdb"
	"clusd/clusdb/archive"
	"clusd/clusdb/registry"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/logging"
	"clusd/failover/engine"
	"clusd/internal/cluster/netmon"
	"clusd/internal/host/atomicfile"
)

// PrepareClusterRestore prepares an authoritative restore on this machine. It sets the options that
// describe the node. The caller must close the result.
func PrepareClusterRestore(c *config.Config, a *archive.Archive, o clusdb.RestoreOptions) (*clusdb.ClusterRestore, error) {
	if err := checkAddress(c.NodeAddress); err != nil {
		return nil, err
	}
	adapters, err := c.Network().Adapters()
	if err != nil {
		return nil, err
	}
	o.Node, o.Addresses, o.Logger = c.NodeName, c.Network().PeerAddresses(adapters), logging.New(c).For("clusdb")
	o.Edit = func(tx *registry.Tx) error { // a node that was evicted after the backup knows the keys
		return errors.Join(netmon.DropKeys(tx), dropOldCertificate(tx), engine.ForgetLineages(tx))
	}
	r, err := clusdb.PrepareRestore(c.DatabaseDir(), a, o)
	return r, restoreClusterError(c, err)
}

// CheckOthersStopped fails if another node of the cluster answers.
func CheckOthersStopped(ctx context.Context, c *config.Config, r *clusdb.ClusterRestore) error {
	return restoreClusterError(c, r.CheckStopped(ctx))
}

// CommitClusterRestore replaces the node's database.
func CommitClusterRestore(ctx context.Context, c *config.Config, r *clusdb.ClusterRestore) (clusdb.Restored, error) {
	// The accounts file comes first, so that the node can start whenever it has a database.
	if err := atomicfile.MkdirAll(c.Dir, 0o700); err != nil {
		return clusdb.Restored{}, exit.Errorf(exit.Access, "create the node's directory: %w", err)
	}
	if err := CreateUsers(c); err != nil {
		return clusdb.Restored{}, err
	}
	if err := endLinger(c); err != nil {
		return clusdb.Restored{}, err
	}
	done, err := r.Commit(ctx)
	if err != nil {
		return done, restoreClusterError(c, err)
	}
	return done, BindMachine(c)
}

// restoreClusterError adds advice and an exit code to an error of a restore.
func restoreClusterError(c *config.Config, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, clusdb.ErrNodeRuns):
		return exit.Errorf(exit.InUse, "%w; stop all nodes and the witness first, or use clusctl backup restore for single objects", err)
	case errors.Is(err, clusdb.ErrInUse):
		return databaseError(c, "restore the cluster", err)
	case errors.Is(err, fs.ErrPermission):
		return exit.Errorf(exit.Access, "%w", err)
	case errors.Is(err, clusdb.ErrNoKey), errors.Is(err, archive.ErrNoKey):
		return exit.Errorf(exit.Access, "%w; give --identity with a recovery identity or --key with a copy of db.key, "+
			"or restore without the secrets with --new-identity", err)
	case errors.Is(err, clusdb.ErrNotMember):
		return exit.Errorf(exit.Usage, "%w", err)
	}
	return exit.Errorf(exit.Database, "%w", err)
}
