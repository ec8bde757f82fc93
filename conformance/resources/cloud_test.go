//go:build system || long

package resources

import (
	"errors"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// awaitOpenPorts waits until validate reaches all ports. A new node opens its gossip port late.
func awaitOpenPorts(t *testing.T, n *nodes.Node) {
	t.Helper()
	nodes.Wait(t, func() error {
		if _, problems := validateOn(t, n, "ports"); problems != nil {
			return errors.New(strings.Join(problems, "\n"))
		}
		return nil
	})
}

// With ProbePort, an address starts although the network answers the ARP probes for it.
// So it does with IgnoreARPFrom. A validation warns if neither is set.
func TestNetworkAnswersARP(t *testing.T) {
	c := nodes.Start(t, nodes.Options{Nodes: 2, Interconnects: 1})
	address := nodes.Free(0, 100)
	if err := nodes.Command("", "ip", "-n", c.Network.Clients, "addr", "add", address.String(), "dev", "br0"); err != nil {
		t.Fatal(err)
	}
	r := ipv4("Web IP", address)
	r.Properties = append(r.Properties, "ProbePort=9999")
	c.Group(t, "Web", r)
	c.OnlineGroup(t, "Web")
	owner := c.WaitOnline(t, "Web", nil)
	awaitOpenPorts(t, owner)

	if err := owner.Host.Drop("tcp dport 9999"); err != nil {
		t.Fatal(err)
	}
	_, problems := validateOn(t, owner, "ports")
	wantProblems(t, problems, `warning: TCP port 9999 \(ProbePort of "Web IP"\) of `+owner.Name)

	// Without ProbePort, the same answers would fail the next start.
	if err := c.Set("Web IP", "ProbePort=0"); err != nil {
		t.Fatal(err)
	}
	_, problems = validateOn(t, owner, "network")
	wantProblems(t, problems, "Only one network", `warning: Another machine \(.*\) answers for the address .* of resource "Web IP"`)
	if err := c.Set("Web IP", "IgnoreARPFrom=any"); err != nil {
		t.Fatal(err)
	}
	_, problems = validateOn(t, owner, "network")
	wantProblems(t, problems, "Only one network")
	next := others(c, owner)[0]
	c.Move(t, "Web", next)
	c.WaitOnline(t, "Web", next)
}
