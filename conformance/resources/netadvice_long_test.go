//go:build long

package resources

import (
	"testing"

	"clusd/conformance/nodes"
)

// Two nodes cannot tell whose port passes nothing. The advised check can.
func TestDeadPortOfTwoNodes(t *testing.T) {
	c := &clientNetwork{Cluster: nodes.Start(t, nodes.Options{Nodes: 2, Timing: "standard"}), t: t}
	c.services = append(c.services, newService(t, c.Cluster, 1, 0))
	c.must(c.Network.SetPorts(0, nodes.PortFault{Dead: true}, c.Nodes[1].Host))
	c.awaitOutput(c.Nodes[0], "status", "heartbeats do not show")
	followNetworkAdvice(t, c.Nodes[0], `and run: (clusctl clone create .*?pingd>0')`)
	c.awaitClients("the advice was followed")
}
