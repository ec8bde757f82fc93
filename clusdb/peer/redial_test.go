package peer

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// Both lanes reconnect soon after an outage, whenever it ends.
func TestRedialAfterOutage(t *testing.T) {
	for name, fail := range map[string]func(ctx context.Context) error{
		"dropped":     func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		"unreachable": func(context.Context) error { return syscall.EHOSTUNREACH },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var out atomic.Bool
				m := newMemCluster(t, 2, 1, func(_ ID, c *Config) {
					dial := c.Dial
					c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
						if out.Load() {
							return nil, fail(ctx)
						}
						return dial(ctx, addr)
					}
				})
				a, b := m.nodes[1], m.nodes[2]
				for d := 3 * time.Second; d < 5*time.Second; d += 130 * time.Millisecond {
					time.Sleep(2 * time.Second)
					out.Store(true)
					m.cut(0, 2, true)
					time.Sleep(d)
					m.cut(0, 2, false)
					out.Store(false)
					// A round of attempts may time out during the first handshake. The lane then
					// pauses and starts another.
					time.Sleep(2 * (redialEvery + 30*memDelay))
					for _, l := range []*lane{a.to(2).urgent, a.to(2).normal, b.to(1).urgent, b.to(1).normal} {
						if l.addr() == "" {
							t.Fatalf("outage of %v: %v to %d is not back", d, l.kind, l.to)
						}
					}
				}
			})
		})
	}
}
