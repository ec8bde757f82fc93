package node

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// A stopping node gives up moving its groups off when it has had no work on a resource for
// leaveTimeout, or no run lease for noLeaseTimeout. Without a lease, no leader can move them.
const (
	leaveTimeout   = 210 * time.Second
	noLeaseTimeout = 10 * time.Second
)

// leave moves this node's groups to other nodes. It does nothing if the whole cluster was stopped,
// because no groups run and no leader may remain. It also does nothing if the database has stopped,
// as after an eviction.
func (n *nodeEngine) leave() {
	select {
	case <-n.engine.Halted():
		return
	case <-n.db.Done():
		return
	default:
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() {
		defer cancel()
		busy := func() bool { return n.monitor.Busy() || n.engine.Migrating() }
		awaitStall(ctx, busy, func() bool { _, left := n.db.RunLeaseLeft(); return left > 0 })
	})
	if err := n.engine.Leave(ctx); err != nil {
		n.log.Warn().Err(err).Msg("groups could not be moved off, they are stopped")
	}
}

// awaitStall returns when the node should give up moving its groups off. Each resource has its own
// timeouts, so there is no limit while the node is busy, and systemd is asked to wait too.
func awaitStall(ctx context.Context, busy, leased func() bool) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	lastWork, lastLease := time.Now(), time.Now()
	for time.Since(lastWork) < leaveTimeout && time.Since(lastLease) < noLeaseTimeout {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if leased() {
			lastLease = time.Now()
		}
		if busy() {
			lastWork = time.Now()
			_ = notify(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d\n", MaxStopTime.Microseconds())) // repeated each second
		}
	}
}
