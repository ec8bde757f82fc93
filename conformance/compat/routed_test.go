//go:build long

package compat

import (
	"fmt"
	"testing"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
)

// Earlier releases stored one network for each node with a /32 address. The upgrade of the last
// node merges them, and an address that names one of them can then move.
func TestUpgradeMergesRoutedNetworks(t *testing.T) {
	const withoutRouters = "7c9540df"
	check(t, nodes.Command("", "./build-releases"))
	c := nodes.Start(t, nodes.Options{Interconnects: 1, Threshold: 120, Before: func(n *nodes.Node) error {
		check(t, n.Host.UseRouter())
		return n.Install("../../.cache/bin/clusd-" + withoutRouters)
	}})
	awaitNetworks := func(want int) {
		t.Helper()
		c.Must(t, func(cl *client.Client) error {
			names, err := cl.Names(client.Networks)
			if err == nil && len(names) != want {
				return fmt.Errorf("the networks are %q, want %d", names, want)
			}
			return err
		})
	}
	address := nodes.Free(0, 100).Addr().String()
	c.Group(t, "Web", nodes.Resource{Name: "Web IP", Type: "IP Address", Properties: []string{
		"Address=" + address, "SubnetMask=255.255.255.255", "OverrideAddressMatch=1", "Network=Cluster Network 2",
	}})
	c.Move(t, "Web", c.Nodes[1])
	c.OnlineGroup(t, "Web")
	for _, n := range c.Nodes {
		c.WaitOnline(t, "Web", c.Nodes[1])
		awaitNetworks(len(c.Nodes))
		check(t, n.Install(nodes.Clusd()))
		_, err := n.Clusd("", "reload")
		check(t, err)
		c.WaitActive(t)
	}
	awaitNetworks(1)
	c.WaitOnline(t, "Web", c.Nodes[1])
	for _, n := range c.Nodes {
		c.Move(t, "Web", n)
		c.WaitOnline(t, "Web", n)
		nodes.Wait(t, func() error {
			return c.Network.Do(func() error { return nodes.Command("", "ping", "-c1", "-W1", address) })
		})
	}
}
