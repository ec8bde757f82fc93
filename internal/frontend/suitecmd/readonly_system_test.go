//go:build system || long

package suitecmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/frontend/exit"
	"clusd/internal/testkit/testnode"
)

// A new cluster has the built-in shapes, and the command changes nothing there.
func TestReadOnly(t *testing.T) {
	const password = "Read-Only-1-Read"
	node := testnode.StartCluster(t, testnode.Program(t, "clusd"), "--user", "admin", "--password", password).Nodes[1]
	out := filepath.Join(t.TempDir(), "report.md")
	err := execute(t, "--read-only", "--target", node.Host(), "--user", "admin%wrong", "--out", out)
	if _, missing := os.Stat(out); exit.Code(err) != exit.Failure || missing == nil {
		t.Errorf("with a wrong password: got %v; want an error and no report", err)
	}
	logged := len(testnode.ReadFile(t, node.File("clusd.log")))
	err = execute(t, "--read-only", "--target", node.Host(), "--user", "admin%"+password, "--out", out)
	if report := testnode.ReadFile(t, out); err != nil || !strings.Contains(report, " 0 different") {
		t.Errorf("got %v, and the report:\n%s", err, report)
	}
	if log := testnode.ReadFile(t, node.File("clusd.log"))[logged:]; strings.Contains(log, " INF call ") {
		t.Errorf("the node has audited a change:\n%s", log)
	}
}
