// Package grace ends a resource's processes, and decides how long a forced stop may wait for them.
package grace

import (
	"context"
	"time"

	"golang.org/x/sys/unix"
)

type dueKey struct{}

// WithDue returns a context for a forced stop whose processes must be dead at the given time. The
// context's deadline may be later, because a late proof of the stop is better than none.
func WithDue(ctx context.Context, due time.Time) context.Context {
	return context.WithValue(ctx, dueKey{}, due)
}

// Period returns half of the time until ctx ends or the stop is due, but at most limit.
func Period(ctx context.Context, limit time.Duration) time.Duration {
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)/2)
	}
	if due, ok := ctx.Value(dueKey{}).(time.Time); ok {
		limit = min(limit, time.Until(due)/2)
	}
	return max(limit, 0)
}

// Kill sends SIGKILL to processes, and does not wait for them.
func Kill(pids []int) {
	for _, pid := range pids {
		_ = unix.Kill(pid, unix.SIGKILL) // it may have exited
	}
}
