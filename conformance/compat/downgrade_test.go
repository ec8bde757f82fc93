//go:build system || long

package compat

import (
	"errors"
	"os"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// A node that goes back to any release is refused, both sides say why, and it returns when it is
// upgraded again.
func TestDowngradeIsRefused(t *testing.T) {
	check(t, nodes.Command("", "./build-releases"))
	c := nodes.StartForFaults(t, nodes.FaultOptions{Timing: "standard", Program: nodes.Clusd()})
	n := c.Nodes[2]
	for _, r := range releases() {
		check(t, errors.Join(n.Stop(), os.Truncate(n.LogFile(), 0), n.Install("../../.cache/bin/clusd-"+string(r)), n.Start()))
		nodes.Wait(t, func() error {
			log, err := os.ReadFile(n.LogFile())
			if !strings.Contains(string(log), "too old for the cluster's data") {
				return errors.Join(err, errors.New("no refusal in the log of "+string(r)+":\n"+string(log)))
			}
			return nil
		})
		check(t, c.Nodes[0].AwaitProblem(t.Context(), n.Name, "its clusd is too old"))
		if _, err := n.Clusd("", "status", "--active"); err == nil {
			t.Errorf("%s is active with %s", n, r)
		}
	}
	check(t, errors.Join(n.Stop(), n.Install(nodes.Clusd()), n.Start(), n.Ready(t.Context())))
}
