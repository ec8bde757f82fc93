//go:build long

package compat

import (
	"testing"

	"clusd/conformance/nodes"
)

// An address leaves an upgraded node without a carrier, although the leader knows nothing of that.
func TestCarrierUnderEarlierLeader(t *testing.T) {
	c := thirdRelease.start(t, 3)
	n := c.Nodes[2]
	check(t, n.Install(nodes.Clusd()))
	check(t, n.Stop())
	check(t, n.Start())
	c.WaitActive(t)
	c.Group(t, "Net", nodes.Resource{Name: "IP", Type: "IP Address", Properties: []string{"Address=" + nodes.Free(0, 120).Addr().String()}})
	c.OnlineGroup(t, "Net")
	if c.WaitOnline(t, "Net", nil) != n {
		c.Move(t, "Net", n)
		c.WaitOnline(t, "Net", n)
	}
	check(t, c.Network.SetCarrier(0, false, n.Host))
	c.WaitElsewhere(t, "Net", n)
	if leaderOf(t, c) == n.Name {
		t.Errorf("the upgraded node %s is the leader", n)
	}
	check(t, c.Network.SetCarrier(0, true))
}
