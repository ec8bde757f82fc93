package node

import (
	"context"
	"errors"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/tick"
)

// pruneInterval is how often a node removes the output of deleted resources.
const pruneInterval = time.Minute

// pruneOutput removes the output and the cgroups of deleted resources until ctx ends. It includes
// resources that were deleted while this node was down.
func (n *nodeEngine) pruneOutput(ctx context.Context) {
	if n.db.WaitReady(ctx) != nil {
		return
	}
	deleted := func(ids []string) ([]string, error) { return deletedResources(n.db, ids) }
	next := tick.New(pruneInterval)
	defer next.Stop()
	for {
		err := errors.Join(n.monitor.PruneScopes(deleted), n.monitor.PruneOutput(deleted))
		n.db.Conditions().Report(pruneTask, err)
		if err != nil && ctx.Err() == nil && !errors.Is(err, clusdb.ErrNotReady) {
			n.log.Warn().Err(err).Msg("failed to remove the output or the cgroups of deleted resources")
		}
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		}
	}
}

// deletedResources returns the IDs that belong to no resource. A local read is enough: this node
// has applied the creation of every resource that it has run.
func deletedResources(db *clusdb.DB, ids []string) (deleted []string, err error) {
	err = db.Local(func(tx *registry.Tx) error {
		all, failed := tx.OpenKey(registry.Root, schema.KeyResources)
		for i := 0; failed == nil && i < len(ids); i++ {
			if _, failed = tx.OpenKey(all, ids[i]); errors.Is(failed, registry.ErrNotFound) {
				deleted, failed = append(deleted, ids[i]), nil
			}
		}
		return failed
	})
	return deleted, err
}
