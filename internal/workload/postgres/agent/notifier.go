package agent

import (
	"context"
	"math"
	"sync"
	"time"
)

// untilChange is the limit of a wait that only a change ends.
const untilChange time.Duration = math.MaxInt64

// notifier wakes the tasks after a change, so that they need not poll for it. Any goroutine may use
// it.
type notifier struct {
	mu  sync.Mutex // guards all
	all []subscription
}

// subscription holds a token while its task has not been woken for the latest change.
type subscription chan struct{}

// subscribe returns the subscription of a task. The task must call it before it first reads the
// state.
func (n *notifier) subscribe() subscription {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := make(subscription, 1)
	n.all = append(n.all, s)
	return s
}

// notify wakes all tasks. Call it after the change.
func (n *notifier) notify() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.all {
		select {
		case s <- struct{}{}:
		default:
		}
	}
}

// wait returns after a change, after limit, or when ctx ends. It returns the time that it has
// waited, but at most limit.
func (s subscription) wait(ctx context.Context, limit time.Duration) time.Duration {
	began := time.Now()
	select {
	case <-s:
	case <-time.After(limit):
	case <-ctx.Done():
	}
	return min(time.Since(began), limit)
}
