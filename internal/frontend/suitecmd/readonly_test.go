package suitecmd

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/frontend/exit"
	"clusd/internal/testkit/testnode"
)

func execute(t *testing.T, args ...string) error {
	t.Helper()
	cmd := New("clusd-conformance", false, nil)
	cmd.SetArgs(args)
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	return cmd.ExecuteContext(t.Context())
}

func TestReadOnlyRefusesFlagsOfCases(t *testing.T) {
	for _, flag := range []string{"--disruptive", "--force", "--quorum-command=true", "--format=html"} {
		err := execute(t, "--read-only", "--target", "127.0.0.1:1", "--user", "a%b", flag)
		name, _, _ := strings.Cut(flag, "=")
		if exit.Code(err) != exit.Usage || !strings.HasPrefix(err.Error(), name+" cannot be given with --read-only") {
			t.Errorf("%s: got %v", flag, err)
		}
	}
}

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
