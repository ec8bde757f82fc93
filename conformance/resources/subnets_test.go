//go:build system || long

package resources

import (
	"fmt"
	"net/netip"
	"testing"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
)

// A group with an address in each of two subnets is Online on either node, with the other address
// Offline. No possible owners are set.
func TestTwoSubnets(t *testing.T) {
	subnets := []string{"203.0.113", "198.51.100"}
	c := nodes.Start(t, nodes.Options{Nodes: 2, Before: func(n *nodes.Node) error {
		script := "link add site type veth peer name switch\nlink set switch up\nlink set site up\n" +
			fmt.Sprintf("addr add %s.1/24 dev site\n", subnets[n.Index])
		return n.Host.Command(script, "ip", "-batch", "-")
	}})
	t.Cleanup(func() { // before the harness looks for leftover addresses
		for _, n := range c.Nodes {
			if err := n.Host.Command("", "ip", "link", "del", "site"); err != nil {
				t.Error(err)
			}
		}
	})
	names := []string{"East", "West"}
	c.Group(t, "Sales", nodes.Resource{Name: "App", Type: "Generic Application", Properties: []string{"CommandLine=/bin/sleep 86399"}})
	for i, name := range names {
		address := ipv4(name, netip.MustParsePrefix(subnets[i]+".60/24"))
		address.Group = "Sales"
		c.Create(t, address)
	}
	c.Must(t, func(cl *client.Client) error {
		return cl.With(client.Resources, "App", func(o *client.Object) error { return o.SetDependencies("[East] or [West]") })
	})
	c.OnlineGroup(t, "Sales")
	owner := c.WaitOnline(t, "Sales", nil)
	for range names {
		c.WaitState(t, names[owner.Index], "Online")
		c.WaitState(t, names[1-owner.Index], "Offline")
		to := c.Nodes[1-owner.Index]
		c.Move(t, "Sales", to)
		owner = c.WaitOnline(t, "Sales", to)
	}
}
