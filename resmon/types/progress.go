package types

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// progressEvery is the interval between progress reports of a long step. No sensible PendingTimeout
// is shorter.
const progressEvery = 5 * time.Second

// CutShort is the prefix of the status text of a resource whose Online or Offline timed out.
const CutShort = "cut short: "

// Sooner returns a context that ends shortly before the deadline of ctx, if there is one. The
// callee can use the remaining time to report its timeout before the caller gives up on it.
func Sooner(ctx context.Context, cause error) (context.Context, context.CancelFunc) {
	end, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithDeadlineCause(ctx, end.Add(-min(time.Until(end)/10, 5*time.Second)), cause)
}

// KeepOn reports progress now and then periodically, until end is called, limit passes or ctx ends.
// This keeps PendingTimeout from interrupting a step such as a file system repair, which does more
// damage if it is killed halfway. A Terminate that reports progress also keeps the node from being
// fenced, so do not use KeepOn for a step that may hang in the kernel.
func KeepOn(ctx context.Context, env Env, what string, limit time.Duration) (end func()) {
	env.Progress(what)
	over := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(progressEvery)
		defer tick.Stop()
		for begun := time.Now(); time.Since(begun) < limit; {
			select {
			case <-over:
				return
			case <-ctx.Done():
				return
			case <-tick.C:
				env.Progress(fmt.Sprintf("%s, for %s", what, time.Since(begun).Round(time.Second)))
			}
		}
	})
	return func() { close(over); wg.Wait() }
}
