//go:build system || long

package sequences

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
)

// startClients writes and reads until stop is called. It uses every node of a small cluster, and
// four of a large one. Reads have their own sessions, so that they go on while the writes wait for
// a disk.
func (c *cluster) startClients(l *ledger) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for i := 0; i < c.Nodes; i += max(1, c.Nodes/4) {
		m := c.Members[i]
		for _, call := range []func(values, string) error{l.write, l.readSome} {
			wg.Go(func() {
				for ; ctx.Err() == nil; nodes.Sleep(ctx, 100*time.Millisecond) {
					_ = rig.WithSession(ctx, m, func(s *rawrpc.Session) error { // nodes fail all the time
						for call(s, m.Name) == nil {
							nodes.Sleep(ctx, pace())
						}
						return nil
					})
				}
			})
		}
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// pace returns the pause between two calls. Some pauses are long enough for a node to go idle.
func pace() time.Duration {
	if rand.IntN(20) == 0 {
		return rand.N(4 * time.Second)
	}
	return rand.N(150 * time.Millisecond)
}
