package assemble

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// ErrUnchecked means that no command could be run on a machine.
var ErrUnchecked = errors.New("it is not known whether the machine still has a database")

// Clear returns nil when a machine has no database. It starts a stopped node that was evicted, which
// then learns that from its cluster and sets its database aside.
func Clear(ctx context.Context, t Target, evicted func(clusterID, node string) bool) error {
	m := Inspect(ctx, []Target{t})[0]
	switch {
	case m.fault != nil:
		return fmt.Errorf("%w: %s", ErrUnchecked, describe([]*fault{m.fault})[0])
	case !m.member():
		return nil
	case !evicted(m.Facts.ClusterID, m.Name):
		return fmt.Errorf("%s has a database, and no running cluster confirms its eviction: name that with -Cluster; "+
			"if it is gone, stop clusd there and remove db/ from its directory", t)
	}
	const (
		stopTime = 3 * time.Second // of a node that has just learned of its eviction
		limit    = time.Minute
	)
	seen, restarted := time.Now(), false
	return repeat(ctx, limit, func() (bool, error) {
		if err := m.describe(ctx); err != nil || !m.member() {
			return err != nil && ctx.Err() == nil, err // the files may just be renamed
		}
		if m.Facts.Cluster != "" {
			seen = time.Now()
		}
		if !restarted && time.Since(seen) > stopTime {
			restarted = true
			if _, err := t.asRoot(ctx, "", "systemctl", "restart", "--no-block", "clusd"); err != nil {
				return false, err
			}
		}
		return true, fmt.Errorf("%s has not learned of its eviction: read journalctl -u clusd there", t)
	})
}
