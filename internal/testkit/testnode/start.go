package testnode

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const (
	clusterSize  = 3
	firstAddress = 101  // lower numbers are for tests that choose their own Address
	logTailBytes = 4000 // of each node, after a failure
)

// Program returns the path of clusd or clusctl. It takes the program from the directory of
// $CLUSD_BIN if that is set, and otherwise builds it for the test.
func Program(tb testing.TB, name string) string {
	tb.Helper()
	path, err := Build(tb.TempDir(), name)
	if err != nil {
		tb.Fatal(err)
	}
	return path
}

// Build is Program for callers that have no test. It builds the program in dir.
func Build(dir, name string) (string, error) {
	if bin := os.Getenv("CLUSD_BIN"); bin != "" {
		if name == "clusd" {
			return bin, nil
		}
		if path, err := exec.LookPath(filepath.Join(filepath.Dir(bin), name)); err == nil {
			return path, nil
		}
	}
	path := filepath.Join(dir, name)
	if out, err := exec.Command("go", "build", "-o", path, "clusd/cmd/"+name).CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", name, err, out)
	}
	return path, nil
}

// StartCluster runs three nodes of the program clusd until the test ends, and then requires a clean
// stop. They have addresses of their own, and FewAgents. The flags are added to `clusd dev`.
func StartCluster(tb testing.TB, clusd string, flags ...string) *Cluster {
	tb.Helper()
	agents, err := FewAgents(tb.TempDir())
	if err != nil {
		tb.Fatal(err)
	}
	args := []string{"dev", "--nodes", strconv.Itoa(clusterSize), "--addr", reserveAddresses(tb), "--dir", tb.TempDir()}
	cmd := exec.Command(clusd, slices.Concat(args, agents, flags)...)
	cmd.Env = append(os.Environ(), "HA_RSCTMP="+tb.TempDir()) // the state of OCF agents
	var stderr strings.Builder
	cmd.Stderr = &stderr
	c, err := Launch(cmd)
	if err != nil {
		tb.Fatalf("%v\n%s", err, &stderr)
	}
	tb.Cleanup(func() {
		if tb.Failed() {
			c.showLogs(tb)
		}
		if err := c.Stop(); err != nil {
			tb.Errorf("%v\n%s", err, &stderr)
		}
	})
	return c
}

func (c *Cluster) showLogs(tb testing.TB) {
	tb.Helper()
	for i, n := range c.Nodes {
		log, _ := os.ReadFile(n.File("clusd.log")) // the test has already failed
		tb.Logf("the end of the log of NODE%d:\n%s", i+1, log[max(0, len(log)-logTailBytes):])
	}
}

// reserved has the number of the first address of each cluster that this process runs.
var reserved sync.Map

// reserveAddresses reserves the addresses of a cluster until the test ends, and returns the first.
func reserveAddresses(tb testing.TB) string {
	tb.Helper()
	for n := firstAddress; n+clusterSize <= 255; n += clusterSize {
		if _, taken := reserved.LoadOrStore(n, true); !taken {
			tb.Cleanup(func() { reserved.Delete(n) })
			return Address(n)
		}
	}
	tb.Fatal("no addresses are left for another cluster: lower -parallel")
	return ""
}
