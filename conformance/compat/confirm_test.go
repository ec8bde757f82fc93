//go:build long

package compat

import (
	"testing"

	"clusd/conformance/nodes"
)

// Nodes that do not know the question for their quorum still let an upgraded node be confirmed.
func TestConfirmBesideEarlierNodes(t *testing.T) {
	const withoutQuestion release = "396bc96e"
	check(t, nodes.Command("", "./build-releases"))
	c := nodes.StartForFaults(t, nodes.FaultOptions{Timing: "standard", Services: true, Program: withoutQuestion.program()})
	n := c.Nodes[2]
	check(t, n.Stop())
	check(t, n.Install(nodes.Clusd()))
	check(t, n.ChangeHardware())
	_, err := n.Clusd("", "confirm-machine")
	check(t, err)
	check(t, n.Start())
	check(t, n.Ready(t.Context()))
}
