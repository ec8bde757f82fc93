//go:build system || long

package opnums

import (
	"testing"

	"clusd/failover"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// A resource whose only possible owner is evicted runs on no other node until a client allows it.
func TestEviction(t *testing.T) {
	t.Parallel()
	w := newPair(t)
	g, r := w.onNode(w.down)
	remove := wire.RemoveResourceNodeIn{Resource: r, Node: w.node}
	wantStatus(t, "only there", must[wire.RemoveResourceNodeOut](t, w.client, 24, remove).Status, 0)
	wantStatus(t, "evict", must[wire.EvictNodeOut](t, w.client, 71, wire.EvictNodeIn{Node: w.down}).Status, 0)
	wantStatus(t, "it is gone", must[wire.OpenNodeOut](t, w.client, 66, wire.OpenNodeIn{NodeName: "NODE2"}).Status, win32.ErrClusterNodeNotFound)
	w.wait("the group is here", w.at(g, w.node))
	online := wire.OnlineResourceIn{Resource: r}
	wantStatus(t, "online", must[wire.OnlineResourceOut](t, w.client, 17, online).Status, win32.ErrNodeCantHostResource)
	wantStatus(t, "allow", must[wire.AddResourceNodeOut](t, w.client, 23, wire.AddResourceNodeIn{Resource: r, Node: w.node}).Status, 0)
	must[wire.OnlineResourceOut](t, w.client, 17, online)
	w.until(t, "online", r, failover.ResourceOnline)
}
