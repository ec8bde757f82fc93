package manifest

import (
	"context"
	"io"
	"sync"

	"clusd/opnums/client"
)

// Rehearsal returns the argument of ops.DryRun that runs steps.
func Rehearsal(ctx context.Context, steps []Step) func(*client.Client) error {
	return func(c *client.Client) error {
		var turn sync.Mutex // the workers share the connection of the dry run
		a := &Applier{Progress: io.Discard, rehearses: true, Connect: func(_ context.Context, _ int, fn func(*client.Client) error) error {
			turn.Lock()
			defer turn.Unlock()
			return fn(c)
		}}
		return a.Apply(ctx, steps)
	}
}
