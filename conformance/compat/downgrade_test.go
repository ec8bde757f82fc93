//go:build system || long

package compat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// exitDatabase is the exit code of clusd for a database that it cannot use.
const exitDatabase = 5

// commandVersion returns the command version of a release, or 0 if that of the source tree is known
// to be newer.
func (r release) commandVersion() uint32 { return map[string]uint32{"79e0e0cc": 12}[string(r)] }

// A node that goes back to an older command version is refused, says why, and returns when it is
// upgraded again. Up to the third release the cluster refuses it, and says so too. A later one
// exits before it contacts the cluster, whose advice leads to its log. A release that knows the
// cluster's command version takes part as before.
func TestDowngradeIsRefused(t *testing.T) {
	check(t, nodes.Command("", "./build-releases"))
	c := nodes.StartForFaults(t, nodes.FaultOptions{Timing: "standard", Program: nodes.Clusd()})
	n, version := c.Nodes[2], commandVersionOf(t, c.Nodes[0])
	check(t, n.Stop())
	for i, r := range releases() {
		check(t, errors.Join(os.Truncate(n.LogFile(), 0), n.Install(r.program()), n.Start()))
		t.Log("release", r)
		if r.commandVersion() == version {
			check(t, n.Ready(t.Context()))
			r.wantRunning(t, n, true)
			check(t, n.Stop())
			continue
		}
		awaitLog(t, n, "too old for the cluster's data")
		if i > slices.Index(releases(), thirdRelease) {
			check(t, n.AwaitExit())
			if code := n.ExitState().ExitCode(); code != exitDatabase {
				t.Errorf("%s has exited with %d", r, code)
			}
			check(t, c.Nodes[0].AwaitProblem(t.Context(), n.Name, "its log says why if it exits"))
			continue
		}
		awaitLog(t, n, `"message":"serving"`) // these releases fail if they are stopped earlier
		check(t, c.Nodes[0].AwaitProblem(t.Context(), n.Name, "its clusd is too old"))
		if _, err := n.Clusd("", "status", "--active"); err == nil {
			t.Errorf("%s is active with %s", n, r)
		}
		check(t, n.Stop())
	}
	check(t, errors.Join(n.Install(nodes.Clusd()), n.Start(), n.Ready(t.Context())))
}

// commandVersionOf returns the command version of a node's cluster, which only a backup shows.
func commandVersionOf(t *testing.T, n *nodes.Node) (version uint32) {
	t.Helper()
	out, err := n.Clusctl(t.Context(), "backup", "create", filepath.Join(t.TempDir(), "backup"), "-o", "json")
	_, rest, _ := strings.Cut(out, `"command_version":`) // the output also has a warning
	if _, failed := fmt.Sscanf(rest, "%d", &version); err != nil || failed != nil || version == 0 {
		t.Fatalf("the backup shows no command version: %v\n%s", err, out)
	}
	return version
}

func awaitLog(t *testing.T, n *nodes.Node, text string) {
	t.Helper()
	nodes.Wait(t, func() error {
		log, err := os.ReadFile(n.LogFile())
		if !strings.Contains(string(log), text) {
			return errors.Join(err, fmt.Errorf("the log of %s lacks %q:\n%s", n.Name, text, log))
		}
		return nil
	})
}
