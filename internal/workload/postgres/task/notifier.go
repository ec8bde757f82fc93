package task

import (
	"context"
	"math"
	"sync"
	"time"
)

// UntilChange is the limit of a wait that only a change ends.
const UntilChange time.Duration = math.MaxInt64

// Notifier wakes the tasks after a change, so that they need not poll for it. Any goroutine may use
// it.
type Notifier struct {
	mu  sync.Mutex // guards all
	all []Subscription
}

// Subscription holds a token while its task has not been woken for the latest change.
type Subscription chan struct{}

// Subscribe returns the subscription of a task. The task must call it before it first reads the
// state.
func (n *Notifier) Subscribe() Subscription {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := make(Subscription, 1)
	n.all = append(n.all, s)
	return s
}

// Notify wakes all tasks. Call it after the change.
func (n *Notifier) Notify() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.all {
		select {
		case s <- struct{}{}:
		default:
		}
	}
}

// Wait returns after a change, after limit, or when ctx ends. It returns the time that it has
// waited, but at most limit.
func (s Subscription) Wait(ctx context.Context, limit time.Duration) time.Duration {
	began := time.Now()
	select {
	case <-s:
	case <-time.After(limit):
	case <-ctx.Done():
	}
	return min(time.Since(began), limit)
}
