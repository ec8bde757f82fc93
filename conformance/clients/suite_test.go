//go:build system || long

package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/suite"
)

// lowAccounts maps the suite's limited accounts to their groups. Authenticated Users have no
// rights, and Backup Operators have read access.
var lowAccounts = map[string]string{"nobody": "S-1-5-11", "reader": "S-1-5-32-551"}

// TestSuite runs the conformance suite against the single-node cluster, and compares the report
// with docs/reference/conformance.md.
func TestSuite(t *testing.T) {
	demo.settled(t)
	report := runSuite(t, demo.address, filepath.Join(demo.dir, "node1", "clusd.yaml"), nil)
	var now strings.Builder
	if err := report.WriteMarkdown(&now); err != nil {
		t.Fatal(err)
	}
	const file, begin = "../../docs/reference/conformance.md", "<!-- made by a run: make conformance -->\n"
	have, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	prose, table, ok := strings.Cut(string(have), begin)
	switch {
	case !ok:
		t.Fatalf("%s has no %q", file, begin)
	case os.Getenv("UPDATE") != "":
		err = os.WriteFile(file, []byte(prose+begin+now.String()), 0o600)
	case table != now.String():
		t.Errorf("%s is out of date; run make conformance", file)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// clusd conformance runs the selected cases and writes the report.
func TestSuiteCommand(t *testing.T) {
	out, err := output(t, demo.cmd.Path, "conformance", "--target", demo.address, "--user", user+"%"+password, "--run", "^GetClusterName", "--format", "junit")
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	wantLines(t, out, `failures="0"`, `classname="method.GetClusterName"`, "Creates objects called "+suite.Prefix)
}

// stubborn is a script for a resource that goes offline only by force.
const stubborn = `#!/bin/sh
on="$0-$CLUSD_RESOURCE_NAME"
case "$1" in
online) touch "$on" ;;
offline) exec sleep 1000000 ;;
terminate) rm -f "$on" ;;
isalive) test -e "$on" ;;
*) exit 3 ;;
esac
`

// newTarget creates the accounts and the script that the suite needs on a node.
func newTarget(t *testing.T, address, config string) suite.Target {
	t.Helper()
	target := suite.Target{
		Host: address, Admin: suite.Account{User: user, Password: password}, Program: "/bin/sleep 1000000",
		Script: filepath.Join(t.TempDir(), "stubborn"),
		Nobody: &suite.Account{User: "nobody", Password: password}, Reader: &suite.Account{User: "reader", Password: password},
	}
	if err := os.WriteFile(target.Script, []byte(stubborn), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, group := range lowAccounts {
		add := exec.CommandContext(t.Context(), demo.cmd.Path, "user", "add", "--config", config, "--group", group, name)
		add.Stdin = strings.NewReader(password)
		if out, err := add.CombinedOutput(); err != nil {
			t.Fatalf("add %s: %v\n%s", name, err, out)
		}
	}
	return target
}

// runSuite runs all cases on a cluster. TestNodes calls it for three nodes.
func runSuite(t *testing.T, address, config string, spare *suite.Spare) *suite.Report {
	t.Helper()
	target := newTarget(t, address, config)
	target.Spare = spare
	report, err := suite.Run(t.Context(), target, suite.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	if err := report.WriteText(&b); err != nil {
		t.Fatal(err)
	}
	t.Log(b.String())
	if len(report.Failed()) > 0 || len(report.Results) < 1000 {
		t.Error("see above")
	}
	return report
}
