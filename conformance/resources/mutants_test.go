//go:build long

package resources

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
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
	cases := make([]string, len(list))
	for i, m := range list {
		cases[i] = m.Cases
	}
	start := startSuiteLab
	if strings.Contains(strings.Join(cases, "|"), "_NETNAME_") {
		start = startSuiteLabInDomain
	}
	lab := start(t, clusd)
	keepWriting(t, lab.Cluster)
	// No mutant needs the slow cases that stop a node. --force removes the last mutant's leftovers.
	run := func(mutant, cases, timeout string) (string, error) {
		return lab.runSuite(mutant, append(lab.allOptions(), "--spare=", "--spare-command=", "--force", "--run", cases, "--timeout", timeout)...)
	}
	if _, err := run("", strings.Join(cases, "|"), fullTimeout); err != nil {
		t.Fatalf("without a mutant: %v", err)
	}
	failure := regexp.MustCompile(`(?m)^failed: (.{1,200})`)
	for _, m := range list {
		out, _ := run(m.Name, m.Cases, timeoutOf(m.Cases))
		if found := failure.FindStringSubmatch(out); found != nil {
			fmt.Printf("%-60s %s\n", m.Name, found[1])
		} else {
			t.Errorf("no case detects the mutant %q; add one to the suite\n%s", m.Name, out)
		}
	}
	fmt.Printf("%d mutants\n", len(list))
}

// fullTimeout limits each wait of the cases in the run without a mutant.
const fullTimeout = "30s"

// timeoutOf returns the limit of each wait under a mutant. It is short, because many mutants show in
// an event that never comes. But a guest's move can outlast the short limit. Its case would then fail
// without the mutant's help, and leave the guest moving during the next case.
func timeoutOf(cases string) string {
	if strings.Contains(cases, ": guest") {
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
