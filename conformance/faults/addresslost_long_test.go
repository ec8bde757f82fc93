//go:build long

package faults

import (
	"fmt"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// A running node that gets another address, as from DHCP, is reported until it has node.address
// again.
func TestLostNodeAddressIsReported(t *testing.T) {
	c := start(t, nodes.FaultOptions{})
	ask, moving := c.Nodes[0], c.Nodes[clusterSize-1]
	replace := func(from, to string) {
		t.Helper()
		script := fmt.Sprintf("addr del %s dev eth0\naddr add %s dev eth0\n", from, to)
		if err := nodes.Command(script, "ip", "-n", moving.Host.Namespace, "-batch", "-"); err != nil {
			t.Fatal(err)
		}
	}
	own, other := moving.Host.Address(0).String(), nodes.Free(0, 99).String()
	finding := "node.address is missing on " + moving.Name
	replace(own, other)
	if err := ask.AwaitProblem(t.Context(), finding, "the next start of clusd would wait", "reserve it in DHCP"); err != nil {
		t.Fatal(err)
	}
	replace(other, own)
	nodes.Wait(t, func() error {
		out, err := ask.Clusctl(t.Context(), "status")
		if strings.Contains(out, finding) {
			return fmt.Errorf("the finding stays:\n%s", out)
		}
		return err
	})
}
