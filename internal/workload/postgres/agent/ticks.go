package agent

import (
	"context"
	"sync"
	"time"
)

// A supervisor looks at the cluster and at its server once in each tick. The ticks are quick for a
// while after its state has changed.
const (
	slowTick  = 500 * time.Millisecond
	quickTick = 100 * time.Millisecond
)

// fileInterval is the time between two checks of the files that an administrator may edit.
const fileInterval = 2 * time.Second

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// while returns a context that ends soon after a condition has become false. The condition runs on
// another goroutine, which stop ends.
func while(ctx context.Context, holds func() bool) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil && holds() {
			pause(ctx, slowTick)
		}
		cancel()
	})
	return ctx, func() {
		cancel()
		wg.Wait()
	}
}
