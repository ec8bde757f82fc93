//go:build long

package resources

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// With one network, a lost carrier restarts nothing, with or without a suspension.
func TestOnlyNetworkLosesCarrier(t *testing.T) {
	c := startClientNetwork(t, nodes.Options{Interconnects: 1})
	c.Group(t, "Six", ipv6("Six IP", nodes.Free6(0, 160)))
	c.OnlineGroup(t, "Six")
	owner := c.WaitOnline(t, "Six", nil)
	for _, outage := range []time.Duration{2500 * time.Millisecond, 2500 * time.Millisecond, 15 * time.Second} {
		c.must(c.Network.SetCarrier(0, false))
		time.Sleep(outage)
		c.must(c.Network.SetCarrier(0, true))
		c.awaitClients(fmt.Sprint("an outage of ", outage))
		time.Sleep(6 * time.Second) // a move would have begun by now
		c.wantStarts(1, 1, 1)
		if has, err := owner.Host.Has(nodes.Free6(0, 160).Addr()); !has {
			t.Errorf("the IPv6 address has left %s (%v)", owner, err)
		}
	}
}

// A group that is started without a carrier comes online with it. Of two nodes, the one with a
// carrier gets the groups.
func TestTwoNodesLoseCarrier(t *testing.T) {
	c := startClientNetwork(t, nodes.Options{Nodes: 2})
	c.OfflineGroup(t, "service1")
	c.WaitGroup(t, "service1", "Offline")
	c.must(c.Network.SetCarrier(0, false))
	c.awaitOutput(c.Nodes[0], "group online service1 --wait", "no carrier")
	c.awaitOutput(c.Nodes[0], "status", "the resource starts when that ends")
	c.must(c.Network.SetCarrier(0, true))
	c.awaitClients("the carrier has returned")
	c.WaitOnline(t, "service1", c.Nodes[1])
	c.awaitOutput(c.Nodes[0], "status", "all is well")

	c.must(c.Nodes[1].Host.Command("", "ip", "link", "set", "eth0", "down"))
	c.awaitClients("a link was set down")
	c.wantStarts(1, 3)
	c.awaitOutput(c.Nodes[0], "group move --yes service1 "+c.Nodes[1].Name, "cannot move", "has no carrier")
}

// Addresses return when all nodes have lost their adapters, and get them back under other names.
func TestAdaptersReplaced(t *testing.T) {
	c := startClientNetwork(t, nodes.Options{Nodes: 2})
	add := func(name string) {
		for i, n := range c.Nodes {
			c.must(n.Host.Command(fmt.Sprintf("link add link eth1 name %s up type macvlan\naddr add 203.0.113.%d/24 dev %[1]s\n", name, i+1), "ip", "-batch", "-"))
		}
	}
	remove := func(name string) {
		for _, n := range c.Nodes {
			c.must(n.Host.Command("", "ip", "link", "del", name))
		}
	}
	add("front0")
	c.awaitOutput(c.Nodes[0], "interface list", c.Nodes[0].Name+" - front0", c.Nodes[1].Name+" - front0")
	address := netip.MustParsePrefix("203.0.113.80/24")
	c.Group(t, "Front", nodes.Resource{Name: "Front IP", Type: "IP Address", Properties: []string{"Address=" + address.Addr().String()}})
	c.OnlineGroup(t, "Front")
	owner := c.WaitOnline(t, "Front", nil)
	for _, name := range []string{"front0", "front1"} {
		remove("front0")
		c.awaitOutput(c.Nodes[0], "status", "no node has an interface for Front IP")
		add(name)
		nodes.Wait(t, func() error {
			if has, err := owner.Host.Has(address.Addr()); has || err != nil {
				return err
			}
			return fmt.Errorf("the address is not on %s of %s: %s", name, owner, c.Why("Front IP"))
		})
		c.awaitOutput(c.Nodes[0], "status", "all is well")
	}
	remove("front1")
}

// status and validate name the node whose port works only in part, and no group moves for that.
func TestFlawedPort(t *testing.T) {
	c := startClientNetwork(t, nodes.Options{})
	for text, fault := range map[string]nodes.PortFault{
		"loses packets": {Loss: 30}, "loses large packets": {MTU: 1450}, "exchanges no heartbeats": {NoUDP: true},
	} {
		c.must(c.Network.SetPorts(0, fault, c.Nodes[1].Host))
		for _, command := range []string{"status", "validate"} {
			c.awaitOutput(c.Nodes[0], command, fmt.Sprintf("%q %s on network", c.Nodes[1].Name, text))
		}
		time.Sleep(4 * time.Second) // a move would have begun by now
		c.must(c.Network.RepairSwitch())
		c.awaitOutput(c.Nodes[0], "status", "all is well")
		c.wantStarts(1, 1, 1)
	}
}
