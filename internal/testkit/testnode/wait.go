package testnode

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// Timeout limits the wait for anything that must happen. It is long because a busy machine is slow.
const Timeout = 2 * time.Minute

// Wait calls cond until it returns nil. After Timeout it fails the test with cond's last error.
func Wait(tb testing.TB, cond func() error) {
	tb.Helper()
	if err := Poll(tb.Context(), Timeout, cond); err != nil {
		tb.Fatal(err)
	}
}

// Poll is Wait for callers that have no test, or need another timeout.
func Poll(ctx context.Context, timeout time.Duration, cond func() error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %s", timeout))
	defer cancel()
	for {
		began := time.Now()
		err := cond()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		case <-time.After(Pause(time.Since(began))):
		}
	}
}

// Pause returns the delay before the next check of a condition. It grows with the duration of the
// last check, so that polling with external programs does not starve the awaited work.
func Pause(took time.Duration) time.Duration {
	const minDelay, maxDelay = 5 * time.Millisecond, 50 * time.Millisecond
	return min(max(took, minDelay), maxDelay)
}
