//go:build long

package clients

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"clusd/conformance/mutants"
	"clusd/conformance/suite"
	"clusd/opnums/client"
)

// quickMutants selects one mutant of each kind for a normal run. MUTANTS=all selects all, and any
// other value of MUTANTS is a pattern.
const quickMutants = `^(CreateGroup: (183|everybody)|CreateGroupEnum: no list|GetNotifyV2: a value|SetValue: the type|GroupControl: a name|GetNotifyV2: every event|CloseCluster: )`

// TestMutants injects bugs into a separate server, and checks that the conformance suite detects
// each one. The same cases must pass without a mutant.
func TestMutants(t *testing.T) {
	pattern := cmp.Or(os.Getenv("MUTANTS"), quickMutants)
	if pattern == "all" {
		pattern = ""
	}
	list := mutants.Find(regexp.MustCompile(pattern))
	target := startMutantCluster(t)
	keepWriting(t, target.Host)
	cases := make([]string, len(list))
	for i, m := range list {
		cases[i] = m.Cases
	}
	report := runCases(t, target, "", strings.Join(cases, "|"))
	if failed := report.Failed(); len(failed) > 0 || len(report.Results) == 0 {
		t.Fatalf("of %d cases, these fail without a mutant: %+v", len(report.Results), failed)
	}
	for _, m := range list {
		failed := runCases(t, target, m.Name, m.Cases).Failed()
		if len(failed) == 0 {
			t.Errorf("no case detects the mutant %q; add one to the suite", m.Name)
			continue
		}
		fmt.Printf("%-60s %s (%s): %s\n", m.Name, failed[0].Case.ID(), failed[0].Dialect, failed[0].Faults[0])
	}
	fmt.Printf("%d mutants\n", len(list))
}

// runCases runs the matching cases with a mutant active.
func runCases(t *testing.T, target suite.Target, mutant, cases string) *suite.Report {
	t.Helper()
	reader, nobody := *target.Reader, *target.Nobody
	target.Admin.Domain, reader.Domain, nobody.Domain = mutant, mutant, mutant
	target.Reader, target.Nobody = &reader, &nobody
	if mutant != "" {
		target.Patience = 5 * time.Second // for events that never come
	}
	report, err := suite.Run(t.Context(), target, suite.Options{Match: regexp.MustCompile(cases), Force: true}) // cleans up after the last mutant
	switch {
	case report == nil:
		t.Fatalf("%s: %v", mutant, err)
	case err != nil && mutant == "": // the next run removes a mutant's leftovers
		t.Fatal(err)
	}
	return report
}

// keepWriting writes values from another client until the test ends. A case that waits for an event
// must time out even while unrelated events keep arriving.
func keepWriting(t *testing.T, address string) {
	t.Helper()
	key, err := admin(t, address).CreateKey("Busy")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		for tick := time.NewTicker(100 * time.Millisecond); ; {
			select {
			case <-ctx.Done():
				tick.Stop()
				ended <- nil
				return
			case now := <-tick.C:
				err := key.Set(client.Value{Name: "now", Type: regBinary, Data: []byte(now.String())})
				if err != nil && ctx.Err() == nil { // the connection ends with the test
					ended <- err
					return
				}
			}
		}
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// startMutantCluster starts a cluster whose binary contains the mutants.
func startMutantCluster(t *testing.T) suite.Target {
	t.Helper()
	dir := t.TempDir()
	bin := filepath.Join(dir, "clusd")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-tags", "mutants", "-o", bin, "clusd/cmd/clusd").CombinedOutput(); err != nil {
		t.Fatalf("build clusd: %v\n%s", err, out)
	}
	c, err := startCluster(bin, filepath.Join(dir, "state"), 51, "--version2")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.stop(); err != nil {
			t.Error(err)
		}
	})
	c.settled(t)
	return newTarget(t, c.address, filepath.Join(c.dir, "node1", "clusd.yaml"))
}
