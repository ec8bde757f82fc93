//go:build long

package powershell

import (
	"errors"
	"testing"

	"clusd/conformance/nodes"
)

// TestStopAndStart stops and starts a node, and then the cluster, from a workstation.
func TestStopAndStart(t *testing.T) {
	l := newLab(t)
	l.create(t)
	l.addRole(t)

	l.run(t, l.machines.Command, `$null = Stop-ClusterNode node3 -Confirm:$false`)
	l.expect(t, "node list", "node3 Down")
	l.run(t, l.machines.Command, `$null = Start-ClusterNode node3`)
	l.expect(t, "node list", "node3 Up")

	l.run(t, l.machines.Command, `Stop-Cluster -Force`)
	nodes.Wait(t, func() error {
		if _, err := l.ask("node", "list"); err == nil {
			return errors.New("node1 still answers")
		}
		return nil
	})
	l.run(t, l.machines.Command, `$null = Start-Cluster`)
	nodes.Wait(t, func() error { return l.check([]string{"node", "list"}, "node1 Up", "node2 Up", "node3 Up") })
	nodes.Wait(t, func() error { return l.check([]string{"group", "list"}, "Shop Online") })
}
