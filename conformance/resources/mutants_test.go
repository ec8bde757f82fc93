//go:build long

package resources

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/conformance/mutants"
	"clusd/conformance/nodes"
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
	clusd := filepath.Join(sharedDir(t), "clusd")
	shell(t, "go build -tags mutants -o %s clusd/cmd/clusd", clusd)
	lab := startLabForMutants(t, clusd, list)
	var slow, quick []mutants.Mutant
	for _, m := range list {
		if m.Disrupting {
			slow = append(slow, m)
		} else {
			quick = append(quick, m)
		}
	}
	lab.detect(t, slow)
	keepWriting(t, lab.Cluster) // it would not outlast a shutdown
	lab.detect(t, quick, "--spare=", "--spare-command=", "--witness-disk=", "--network-command=", "--cluster-command=", "--dhcp-command=")
	fmt.Printf("%d mutants\n", len(list))
}

// startLabForMutants starts the cheapest cluster on which the cases of the mutants can run.
func startLabForMutants(t *testing.T, clusd string, list []mutants.Mutant) *suiteLab {
	t.Helper()
	switch {
	case strings.Contains(casesOf(list), "_NETNAME_"):
		return startSuiteLabInDomain(t, clusd)
	case slices.ContainsFunc(list, func(m mutants.Mutant) bool { return m.Disrupting }):
		return startSuiteLabOf(t, clusd, wholeSuiteNodes)
	}
	return startSuiteLab(t, clusd)
}

// casesOf returns a pattern for the cases that must detect the mutants.
func casesOf(list []mutants.Mutant) string {
	cases := make([]string, len(list))
	for i, m := range list {
		cases[i] = m.Cases
	}
	return strings.Join(cases, "|")
}

// detect runs the cases of the mutants without one, and then with each. The flags follow all options.
func (lab *suiteLab) detect(t *testing.T, list []mutants.Mutant, flags ...string) {
	t.Helper()
	if len(list) == 0 {
		return
	}
	run := func(mutant, cases, timeout string) (string, error) { // --force removes the last mutant's leftovers
		return lab.runSuite(mutant, slices.Concat(lab.allOptions(), flags, []string{"--force", "--run", cases, "--timeout", timeout})...)
	}
	if _, err := run("", casesOf(list), fullTimeout); err != nil {
		t.Fatalf("without a mutant: %v", err)
	}
	failure := regexp.MustCompile(`(?m)^failed: (.{1,200})`)
	for _, m := range list {
		out, _ := run(m.Name, m.Cases, timeoutOf(m))
		if found := failure.FindStringSubmatch(out); found != nil {
			fmt.Printf("%-60s %s\n", m.Name, found[1])
		} else {
			t.Errorf("no case detects the mutant %q; add one to the suite\n%s", m.Name, out)
		}
	}
}

// fullTimeout limits each wait of the cases in the run without a mutant.
const fullTimeout = "30s"

// timeoutOf returns the limit of each wait under a mutant. It is short, because many mutants show in
// an event that never comes. But a guest's move can outlast the short limit. Its case would then fail
// without the mutant's help, and leave the guest moving during the next case. The same holds
// for a node that stops, and for missed heartbeats.
func timeoutOf(m mutants.Mutant) string {
	if m.Disrupting || strings.Contains(m.Cases, ": guest") {
		return fullTimeout
	}
	return "5s"
}

// keepWriting writes values from another client until the test ends. A case that waits for an event
// must time out even while unrelated events keep arriving.
func keepWriting(t *testing.T, c *nodes.Cluster) {
	t.Helper()
	const regBinary = 3
	c.Must(t, func(cl *client.Client) error {
		return cl.Batch([]client.Command{{Type: client.BatchCreateKey, Name: "Busy"}})
	})
	ended := make(chan error)
	go func(ctx context.Context) {
		var err error
		for ; err == nil && ctx.Err() == nil; nodes.Sleep(ctx, 100*time.Millisecond) {
			err = c.Do(func(cl *client.Client) error {
				return cl.Batch([]client.Command{{Type: client.BatchCreateKey, Name: "Busy"}, {Type: client.BatchSetValue, Name: "now", Kind: regBinary, Data: []byte(time.Now().String())}})
			})
		}
		ended <- err
	}(t.Context())
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
