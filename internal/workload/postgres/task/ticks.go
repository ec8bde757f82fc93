package task

import (
	"context"
	"sync"
	"time"
)

// A supervisor looks at the cluster and at its server once in each tick. The ticks are quick for a
// while after its state has changed.
const (
	SlowTick  = 500 * time.Millisecond
	QuickTick = 100 * time.Millisecond
)

// FileInterval is the time between two checks of the files that an administrator may edit.
const FileInterval = 2 * time.Second

// Pause waits for some time, or until ctx ends.
func Pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// While returns a context that ends soon after a condition has become false. The condition runs on
// another goroutine, which stop ends.
func While(ctx context.Context, holds func() bool) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil && holds() {
			Pause(ctx, SlowTick)
		}
		cancel()
	})
	return ctx, func() {
		cancel()
		wg.Wait()
	}
}
