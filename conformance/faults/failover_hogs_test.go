//go:build long

package faults

import (
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/nodes"
	"clusd/conformance/soak"
)

// While four busy loops saturate two CPUs, no group moves and no resource restarts. With SOAK=1 the
// test takes 10 minutes.
func TestFailoverHogs(t *testing.T) {
	c := start(t, nodes.FaultOptions{})
	g := beats.NewGroup(t, c.Cluster, "hogs")
	startHogs(t)
	ctx := t.Context()
	nodes.Sleep(ctx, soak.Time(30*time.Second, 10*time.Minute))
	if _, err := g.AwaitOnline(ctx, c.Nodes...); err != nil {
		t.Fatal(err)
	}
	if _, runs, err := g.ShortestGap(); err != nil || runs != len(g.Files) {
		t.Errorf("%d runs of %d resources (%v)", runs, len(g.Files), err)
	}
}
