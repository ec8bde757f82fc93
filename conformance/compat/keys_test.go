//go:build long

package compat

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// A rotation and its dry run are refused until the last node is upgraded. The keys that a release
// has made can then be replaced.
func TestRotationAfterUpgrade(t *testing.T) {
	c := thirdRelease.start(t, 3)
	program, err := nodes.Clusctl()
	check(t, err)
	rotate := func(flag string) (string, error) {
		return nodes.Output("", "env", "CLUSCTL_SOCKET="+filepath.Join(c.Nodes[0].StateDir(), "control.sock"), program, "keys", "rotate", flag)
	}
	upgrade := func(n *nodes.Node) {
		check(t, n.Install(nodes.Clusd()))
		check(t, n.Stop())
		check(t, n.Start())
		c.WaitActive(t)
	}
	upgrade(c.Nodes[0])
	upgrade(c.Nodes[1])
	for _, flag := range []string{"--dry-run", "--yes"} {
		if out, failed := rotate(flag); failed == nil || !strings.Contains(fmt.Sprint(out, failed), "runs an older clusd") {
			t.Errorf("%s beside an old node: %s, %v", flag, out, failed)
		}
	}
	upgrade(c.Nodes[2])
	nodes.Wait(t, func() error { _, failed := rotate("--dry-run"); return failed })
	if out, failed := rotate("--yes"); failed != nil || !strings.Contains(out, "The keys are replaced") {
		t.Errorf("%s, %v", out, failed)
	}
}
