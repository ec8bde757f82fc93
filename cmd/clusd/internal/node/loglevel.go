package node

import (
	"context"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/tick"
	"clusd/cmd/clusd/internal/logging"
)

// logLevelInterval is how often a node reads ClusterLogLevel.
const logLevelInterval = 2 * time.Second

// followLogLevel applies the cluster property ClusterLogLevel until ctx ends. It reads the local
// replica, so the level also holds while the node has no quorum.
func followLogLevel(ctx context.Context, db *clusdb.DB, logs *logging.Loggers) {
	next := tick.New(logLevelInterval)
	defer next.Stop()
	for {
		_ = db.Local(func(tx *registry.Tx) error { // after a failure the level stays as it is
			level, err := tx.DWord(registry.Root, "ClusterLogLevel", logging.DefaultClusterLevel)
			if err == nil {
				logs.SetClusterLevel(level)
			}
			return err
		})
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		}
	}
}
