package lifecycle

import (
	"context"
	"time"

	"clusd/internal/api/quorumsetup"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// votesLimit is how long the votes may take to follow the start or stop of a node.
const votesLimit = 10 * time.Second

// awaitVotes waits until the votes have settled, or warns. It reports whether it had to wait.
func (c *Cluster) awaitVotes(ctx context.Context) (waited bool) {
	pending := ""
	_ = poll(ctx, votesLimit, func() (string, error) {
		if pending = ""; c.readable() {
			_ = c.connect(ctx, func(api *client.Client) error { pending = ops.PendingVotes(api); return nil }) // the start or stop has succeeded
		}
		waited = waited || pending != ""
		return pending, nil
	})
	if pending != "" && ctx.Err() == nil {
		c.Warn("%s", quorumsetup.PendingWarning(pending))
	}
	return waited
}
