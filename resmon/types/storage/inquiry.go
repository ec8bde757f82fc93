package storage

import (
	"context"
	"fmt"
	"sync"
)

// inquiry runs a check that may hang in the kernel, for example on a dead disk or file server. It
// starts no new check while one hangs, so it uses at most one goroutine.
type inquiry struct {
	mu      sync.Mutex // guards what follows
	running *answer    // or nil
}

// answer is the result of a check. err is valid once done is closed.
type answer struct {
	done chan struct{}
	err  error
}

// ask returns the result of f, or an error if ctx ends first. If an earlier call is still running,
// it waits for that result instead.
func (i *inquiry) ask(ctx context.Context, whom string, f func() error) error {
	i.mu.Lock()
	a := i.running
	if a == nil {
		a = &answer{done: make(chan struct{})}
		i.running = a
		go func() {
			a.err = f()
			i.mu.Lock()
			i.running = nil
			i.mu.Unlock()
			close(a.done)
		}()
	}
	i.mu.Unlock()
	select {
	case <-a.done:
		return a.err
	case <-ctx.Done():
		return fmt.Errorf("%s does not answer: %w", whom, context.Cause(ctx))
	}
}
