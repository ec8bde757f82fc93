//go:build system || long

package resources

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// The namespace of the clients stands in for the gateway. A node loses it by dropping its replies.
func TestConnectivityCheck(t *testing.T) {
	const dampening = 4 * time.Second
	c := nodes.Start(t, nodes.Options{})
	first, gateway := c.Nodes[0], nodes.ClientAddress(0)
	ctl := func(args ...string) {
		t.Helper()
		if out, err := clusctlLine(first, args...); err != nil {
			t.Fatalf("clusctl %s: %v: %s", args, err, out)
		}
	}
	shows := func(want string, args ...string) {
		t.Helper()
		nodes.Wait(t, func() error {
			if out, _ := clusctlLine(first, args...); !strings.Contains(out, want) { // status fails if it names a problem
				return fmt.Errorf("clusctl %s does not print %q: %s", args, want, out)
			}
			return nil
		})
	}
	cut := func(n *nodes.Node) {
		t.Helper()
		if err := n.Host.Drop(fmt.Sprintf("ip saddr %s icmp type echo-reply", gateway)); err != nil {
			t.Fatal(err)
		}
	}
	heal := func() {
		t.Helper()
		if err := c.Network.Heal(); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.Nodes {
			shows(n.String()+" pingd 100 reboot", "node", "attribute", "list")
		}
	}
	nodes.Wait(t, func() error {
		_, err := clusctlLine(first, "clone", "create", "gateway", "--type", "Connectivity Check",
			"Hosts="+gateway.String(), "Multiplier=100", fmt.Sprint("Dampening=", dampening.Milliseconds()))
		return err // until a node has published the type
	})
	ctl("clone", "online", "gateway", "--wait")
	c.Group(t, "Web", nodes.Resource{Name: "App", Type: "Generic Application", Properties: []string{"CommandLine=/bin/sleep 86399"}})
	ctl("group", "set", "Web", "NeedsAttributes=pingd>0")
	c.Move(t, "Web", first)
	c.OnlineGroup(t, "Web")
	c.WaitOnline(t, "Web", first)

	cut(first)
	shows(`connectivity check "gateway" reaches no host from `+first.String(), "status")
	owner := c.WaitElsewhere(t, "Web", first)
	heal()
	decisions := c.Why("App")

	for _, n := range []*nodes.Node{owner, c.Next(owner), c.Next(c.Next(owner))} {
		cut(n)
		time.Sleep(dampening / 8)
	}
	shows("no node passes it, so no group moves", "status")
	shows("The group stays", "why", "Web")
	time.Sleep(dampening)
	heal()
	ctl("clone", "offline", "gateway", "--yes", "--wait")
	shows("There are no attributes", "node", "attribute", "list")
	if c.WaitOnline(t, "Web", owner); c.Why("App") != decisions {
		t.Errorf("the group has not stayed online:\n%s", c.Why("App"))
	}
}
