//go:build system || long

package sequences

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
)

// startClients writes and reads through every node until stop is called. Reads have their own
// sessions, so that they go on while the writes wait for a disk.
func (c *cluster) startClients(l *ledger) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for _, m := range c.members {
		for _, call := range []func(values, string) error{l.write, l.readSome} {
			wg.Go(func() {
				for ; ctx.Err() == nil; nodes.Sleep(ctx, 100*time.Millisecond) {
					_ = withSession(ctx, m, func(s *rawrpc.Session) error { // nodes fail all the time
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

// withSession calls fn with a new session. Unlike Node.Connect, it ends the logon and every call
// when ctx is done.
func withSession(ctx context.Context, m *member, fn func(*rawrpc.Session) error) error {
	dialing, cancel := context.WithTimeout(ctx, nodes.ShortTimeout)
	defer cancel()
	conn, err := m.DialContext(dialing, "tcp", fmt.Sprint(m.Address(), ":", nodes.RPCPort))
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	s, err := rawrpc.Open(conn, nodes.User, nodes.Password, nodes.LongTimeout)
	if err != nil {
		return err
	}
	return fn(s)
}
