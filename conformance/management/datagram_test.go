//go:build system || long

package management

import (
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// Cluster Administrator's sequence works over UDP at the cluster's address, also after that address
// has moved to the other node.
func TestUDPAtTheClusterAddress(t *testing.T) {
	c := start(t, nodes.Options{Config: "rpc:\n  version2: true\nwindows:\n  udp_networks: " + clusterAddress.Masked().String() + "\n"})
	for range 2 {
		owner := c.WaitOnline(t, "Cluster Group", nil)
		var out string
		nodes.Wait(t, func() (err error) { // the node opens its ports just after the address has come online
			out, err = runClient(t, c, "", nodes.Clusd(), "conformance", "--target", clusterAddress.Addr().String(), "--force",
				"--user", nodes.User+"%"+nodes.Password, "--program", "/bin/sleep 1000", "--run", "^Cluster Administrator", "--format", "junit")
			return err
		})
		if !strings.Contains(out, "2.0 UDP") {
			t.Fatalf("%s does not serve UDP:\n%s", owner.Name, out)
		}
		other := c.Nodes[0]
		if other == owner {
			other = c.Nodes[1]
		}
		c.Move(t, "Cluster Group", other)
		c.WaitOnline(t, "Cluster Group", other)
	}
}
