//go:build system || long

package rpcfuzz

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/testnode"
)

const (
	user     = "admin"
	password = "Pa$$w0rd-1"
	nodes    = 3
	timeout  = 3 * time.Minute // limit for every wait; a garbage collection may take two minutes to occur
)

// cluster is a running clusd dev.
type cluster struct {
	*testnode.Cluster
	clusctlPath string
	pids        []string
	first       [nodes]map[string]float64 // each node's gauges at the first check
}

// start runs a cluster until the test ends.
func start(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{clusctlPath: testnode.Program(t, "clusctl")}
	c.Cluster = testnode.StartCluster(t, testnode.Program(t, "clusd"), "--user", user, "--password", password, "--version2")
	for i := range nodes {
		c.pids = append(c.pids, c.pid(t, i))
	}
	until(t, func() error { // the fuzzer does not retry if a busy node loses its lease
		_, err := c.clusctl(t, 0, "cluster", "set", "SameSubnetThreshold=120")
		return err
	})
	return c
}

func (c *cluster) pid(t *testing.T, node int) string {
	t.Helper()
	text, err := os.ReadFile(c.Nodes[node].File("clusd.pid"))
	if err != nil {
		t.Fatalf("node %d has ended: %v", node+1, err)
	}
	return strings.TrimSpace(string(text))
}

// until calls try until it returns nil.
func until(t *testing.T, try func() error) {
	t.Helper()
	if err := testnode.Poll(t.Context(), timeout, try); err != nil {
		t.Fatal(err)
	}
}

// gauges reads a node's metrics.
func (c *cluster) gauges(node int) (map[string]float64, error) {
	resp, err := http.Get("http://" + c.Nodes[node].Address + ":3345/metrics")
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body) // lines can be long, because names are
	m := map[string]float64{}
	for line := range strings.Lines(string(text)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), " "); ok {
			if n, bad := strconv.ParseFloat(value, 64); bad == nil {
				m[name] = n
			}
		}
	}
	return m, err
}

// maxHeap limits a node's heap in use, in bytes. It is about the size of a node with large
// memtables.
const maxHeap = 128 << 20

// checkHealth checks that no node has restarted, panicked or grown since the first check, and that
// all nodes have the same registry.
func (c *cluster) checkHealth(t *testing.T) {
	t.Helper()
	most := map[string]float64{"go_goroutines": 3, "process_open_fds": 3} // allowed growth factors; resources and data need some
	for i := range nodes {
		if now := c.pid(t, i); now != c.pids[i] {
			t.Errorf("node %d is process %s, and was %s", i+1, now, c.pids[i])
		}
		log, err := os.ReadFile(c.Nodes[i].File("clusd.log"))
		if err != nil {
			t.Fatal(err)
		}
		for _, bad := range []string{"panicked", "panic:", "fatal error:", "failed to encode"} {
			if at := bytes.Index(log, []byte(bad)); at >= 0 {
				t.Errorf("node %d: %s", i+1, log[max(0, at-500):min(len(log), at+3000)])
			}
		}
		until(t, func() error {
			now, err := c.gauges(i)
			if err == nil && c.first[i] == nil {
				c.first[i] = now
			}
			if heap := now["go_memstats_heap_inuse_bytes"]; err == nil && (heap == 0 || heap > maxHeap) {
				err = fmt.Errorf("node %d has %g bytes in use", i+1, heap)
			}
			for name, times := range most {
				if n, first := now[name], c.first[i][name]; err == nil && (n == 0 || n > times*first) {
					err = fmt.Errorf("node %d has grown: %s is %g, and was %g", i+1, name, n, first)
				}
			}
			return err
		})
	}
	until(t, func() error {
		first, err := c.registry(t, 0)
		for i := 1; i < nodes && err == nil; i++ {
			var other string
			if other, err = c.registry(t, i); err == nil && other != first {
				err = fmt.Errorf("nodes 1 and %d have different registries", i+1)
			}
		}
		return err
	})
}

func (c *cluster) registry(t *testing.T, node int) (string, error) {
	t.Helper()
	return c.clusctl(t, node, "reg", "export", "/")
}

func (c *cluster) clusctl(t *testing.T, node int, args ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), c.clusctlPath, append([]string{"--host", c.Nodes[node].Host(), "--user", user}, args...)...)
	cmd.Env = append(os.Environ(), "CLUSCTL_PASSWORD="+password)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("node %d: %w: %s", node+1, err, out)
	}
	return string(out), err
}
