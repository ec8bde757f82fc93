package manifest

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"clusd/opnums/admin"
	"clusd/opnums/client"
)

// The servers take turns, as the nodes of a cluster do. Each has its own catalogs, which must catch up
// with the batches of the others from the changes alone.
func TestApplyReadsNoCatalogAgain(t *testing.T) {
	t.Parallel()
	first := startNode(t)
	servers := []*node{first}
	for range workers - 1 {
		servers = append(servers, serveNode(t, first.db, admin.NoEngine{}))
	}
	text := []byte("groups:\n")
	for g := range 1000 {
		text = fmt.Appendf(text, "- name: G%d\n  state: offline\n  resources:\n"+
			"  - {name: R%[1]d, type: Generic Application, properties: {CommandLine: /bin/sleep 1000}}\n", g)
	}
	steps, err := first.plan(t, string(text))
	succeed(t, err)
	connect := func(ctx context.Context, worker int, fn func(c *client.Client) error) error {
		return servers[worker].connect(ctx, worker, fn)
	}
	succeed(t, (&Applier{Connect: connect, RetryTimeout: time.Second, Progress: io.Discard}).Apply(t.Context(), steps))
	for cache, n := range first.db.Fallbacks().All() {
		if n > 0 {
			t.Errorf("the cache %q has read everything again %d times", cache, n)
		}
	}
}
