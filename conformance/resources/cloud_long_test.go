//go:build long

package resources

import (
	"testing"

	"clusd/conformance/nodes"
)

// An address moves between nodes with /32 addresses, and validate notices if it is not delivered.
func TestRoutedNetwork(t *testing.T) {
	c := nodes.Start(t, nodes.Options{Nodes: 2, Interconnects: 1, Before: func(n *nodes.Node) error { return n.Host.UseRouter() }})
	address := nodes.Free(0, 100)
	ip := address.Addr().String()
	c.Group(t, "Web", ipv4("Web IP", address))
	c.OnlineGroup(t, "Web")
	for i, owner := range c.Nodes {
		c.Move(t, "Web", owner)
		c.WaitOnline(t, "Web", owner)
		other := c.Nodes[1-i].Host
		if has, err := other.Has(address.Addr()); has || err != nil {
			t.Fatalf("the address is not only on %s: %v", owner, err)
		}
		nodes.Wait(t, func() error { return other.Command("", "ping", "-c1", "-W1", ip) })
	}
	awaitOpenPorts(t, c.Nodes[0])

	if err := nodes.Command("", "ip", "-n", c.Network.Clients, "route", "add", "unreachable", ip); err != nil {
		t.Fatal(err)
	}
	_, problems := validateOn(t, c.Nodes[0], "ports")
	wantProblems(t, problems, `warning: The address 10.79.0.100 of resource "Web IP" is on NODE2, but is not reachable from NODE1`)
}

// The address outlives a short lease in the kernel of a node whose processes were all killed.
// ProbePort does not let the next owner add it before it has expired there.
func TestProbePortWaitsForFormerOwner(t *testing.T) {
	c := nodes.Start(t, nodes.Options{Interconnects: 1, Timing: "fast"})
	c.WaitVoters(t, c.Nodes[0])
	address := nodes.Free(0, 100)
	r := ipv4("Web IP", address)
	r.Properties = append(r.Properties, "ProbePort=9999")
	c.Group(t, "Web", r)
	c.OnlineGroup(t, "Web")
	former := c.Nodes[2]
	c.Move(t, "Web", former)
	c.WaitOnline(t, "Web", former)
	if err := former.KillAll(); err != nil {
		t.Fatal(err)
	}
	next := c.WaitElsewhere(t, "Web", former)
	if has, err := former.Host.Has(address.Addr()); has || err != nil {
		t.Errorf("%s and %s both have the address: %v", former, next, err)
	}
}
