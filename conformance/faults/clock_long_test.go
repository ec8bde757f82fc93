//go:build long

package faults

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/testnode"
)

// buildShiftable builds a clusd whose wall clock shiftClock can change. Linux has no namespace for
// that clock, and Go does not read it through libc, so the build overlays package time.
func buildShiftable(t *testing.T) string {
	t.Helper()
	root, err := nodes.Output("", "go", "env", "GOROOT")
	failOn(t, err)
	dir, original := t.TempDir(), filepath.Join(strings.TrimSpace(root), "src/time/time.go")
	edits := strings.NewReplacer(":= runtimeNow()", ":= shiftedNow()", "\nimport (", "\nimport (\n\"syscall\"")
	source := edits.Replace(testnode.ReadFile(t, original)) + testnode.ReadFile(t, "testdata/clockshift.go.txt")
	failOn(t, os.WriteFile(dir+"/time.go", []byte(source), 0o600))
	failOn(t, os.WriteFile(dir+"/overlay", fmt.Appendf(nil, `{"Replace":{%q:%q}}`, original, dir+"/time.go"), 0o600))
	failOn(t, nodes.Command("", "go", "build", "-overlay", dir+"/overlay", "-o", dir+"/clusd", "clusd/cmd/clusd"))
	return dir + "/clusd"
}

// shiftClock shifts the wall clock of a node. The first call for a node applies at its next start.
func shiftClock(t *testing.T, n *nodes.Node, years int) {
	t.Helper()
	f, err := os.OpenFile(n.Program+".shift", os.O_WRONLY|os.O_CREATE, 0o600)
	failOn(t, err)
	failOn(t, errors.Join(binary.Write(f, binary.LittleEndian, int16(365*years)), f.Close()))
}

func restartWithClock(t *testing.T, n *nodes.Node, years int) {
	t.Helper()
	failOn(t, n.Stop())
	shiftClock(t, n, years)
	failOn(t, n.Start())
}

func TestWrongClock(t *testing.T) {
	program := buildShiftable(t)
	start := func(t *testing.T, count int) *nodes.Cluster {
		t.Helper()
		return nodes.StartForFaults(t, nodes.FaultOptions{Nodes: count, Timing: "standard", Program: program, Config: nodes.HTTPConfig})
	}
	t.Run("is outvoted", func(t *testing.T) { testClockOutvoted(t, start(t, 3)) })
	t.Run("outside the certificates", func(t *testing.T) {
		c := start(t, 3)
		good, wrong := c.Nodes[0], c.Nodes[2]
		restartWithClock(t, wrong, -25)
		failOn(t, good.AwaitProblem(t.Context(), `"NODE3" has a wrong clock`, "25 years behind"))
		failOn(t, good.CallHTTP("GET /nodes/NODE3/why", "", "its clock is now 25 years behind"))
		out, _ := wrong.Clusd("", "status")
		if !strings.Contains(out, "correct the clock") || strings.Contains(out, "force-quorum") {
			t.Errorf("clusd status:\n%s", out)
		}
		shiftClock(t, wrong, 0)
		failOn(t, wrong.Ready(t.Context()))
	})
	t.Run("a spoiled certificate heals", func(t *testing.T) {
		n := start(t, 1).Nodes[0]
		restartWithClock(t, n, 3)
		nodes.Wait(t, func() error {
			if err := n.CallHTTP("GET /nodes", "", ""); err == nil || !strings.Contains(err.Error(), "not yet valid") {
				return errors.Join(errors.New("the certificate is not postdated"), err)
			}
			return nil
		})
		shiftClock(t, n, 0)
		nodes.Wait(t, func() error { return n.CallHTTP("GET /nodes", "", n.Name) })
	})
}

// testClockOutvoted starts a node with its clock ahead, and then sets the clock back while it runs.
func testClockOutvoted(t *testing.T, c *nodes.Cluster) {
	t.Helper()
	good, wrong := c.Nodes[0], c.Nodes[2]
	failOn(t, c.ThreeVotes(t.Context()))
	for _, n := range c.Nodes {
		nodes.Wait(t, func() error { return n.CallHTTP("GET /nodes", "", "") })
	}
	failOn(t, good.CallHTTP("POST /accounts", `{"name":"ci","access":"read","password":"`+nodes.Password+`"}`, ""))
	restartWithClock(t, wrong, 3)
	for _, step := range []struct {
		years int
		text  string
	}{{3, "3 years ahead"}, {-3, "3 years behind"}} {
		shiftClock(t, wrong, step.years)
		failOn(t, good.AwaitProblem(t.Context(), `"NODE3" has a wrong clock`, step.text))
		for _, n := range c.Nodes {
			failOn(t, n.CallHTTP("GET /nodes", "", ""))
		}
		token := fmt.Sprintf(`{"name":"t%d","account":"ci","access":"read"}`, step.years)
		failOn(t, wrong.CallHTTP("POST /tokens", token, time.Now().UTC().Format(`"created":"2006-`)))
	}
}

func failOn(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
