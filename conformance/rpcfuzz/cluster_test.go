//go:build system || long

package rpcfuzz

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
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
	dir   string
	hosts []string // with the port of the endpoint mapper
	addrs []string
	pids  []string
	first [nodes]map[string]float64 // each node's gauges at the first check
}

// program returns the path of clusd or clusctl. If CLUSD_BIN is set, both are taken from its
// directory; otherwise they are built.
func program(t *testing.T, name string) string {
	t.Helper()
	if bin := os.Getenv("CLUSD_BIN"); bin != "" {
		return filepath.Join(filepath.Dir(bin), name)
	}
	path := filepath.Join(t.TempDir(), name)
	if out, err := exec.Command("go", "build", "-o", path, "clusd/cmd/"+name).CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", name, err, out)
	}
	return path
}

var readyLine = regexp.MustCompile(`^(?:READY|NODE) .*address=(\S+) epm=(\S+)`)

// start runs a cluster until the test ends.
func start(t *testing.T) *cluster {
	t.Helper()
	pid := os.Getpid()
	c := &cluster{dir: t.TempDir()}
	cmd := exec.Command(program(t, "clusd"), "dev", "--nodes", strconv.Itoa(nodes), "--dir", c.dir, "--user", user, "--password", password, "--version2",
		"--addr", fmt.Sprintf("127.%d.%d.1", 100+pid>>8%100, 1+pid%250))
	agents, err := testnode.FewAgents(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	cmd.Args, cmd.Stderr = append(cmd.Args, agents...), os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err = cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGINT)
		kill := time.AfterFunc(timeout, func() { _ = cmd.Process.Kill() })
		defer kill.Stop()
		if err := cmd.Wait(); err != nil {
			t.Errorf("the cluster did not stop cleanly: %v", err)
		}
	})
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if m := readyLine.FindStringSubmatch(lines.Text()); m != nil {
			c.hosts, c.addrs = append(c.hosts, m[1]+":"+m[2]), append(c.addrs, m[1])
		}
		if strings.HasPrefix(lines.Text(), "READY ") {
			break
		}
	}
	if len(c.hosts) != nodes {
		t.Fatalf("%d nodes are ready", len(c.hosts))
	}
	go io.Copy(io.Discard, out) // ends with the process
	for i := range nodes {
		c.pids = append(c.pids, c.pid(t, i))
	}
	until(t, func() error { // the fuzzer does not retry if a busy node loses its lease
		_, err := c.clusctl(t, 0, "cluster", "set", "SameSubnetThreshold=120")
		return err
	})
	return c
}

func (c *cluster) file(node int, name string) string {
	return filepath.Join(c.dir, fmt.Sprintf("node%d", node+1), name)
}

func (c *cluster) pid(t *testing.T, node int) string {
	t.Helper()
	text, err := os.ReadFile(c.file(node, "clusd.pid"))
	if err != nil {
		t.Fatalf("node %d has ended: %v", node+1, err)
	}
	return strings.TrimSpace(string(text))
}

// until calls try until it returns nil.
func until(t *testing.T, try func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		err := try()
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatal(err)
		case <-tick.C:
		}
	}
}

// gauges reads a node's metrics.
func (c *cluster) gauges(node int) (map[string]float64, error) {
	resp, err := http.Get("http://" + c.addrs[node] + ":3345/metrics")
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
		log, err := os.ReadFile(c.file(i, "clusd.log"))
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
	cmd := exec.CommandContext(t.Context(), program(t, "clusctl"), append([]string{"--host", c.hosts[node], "--user", user}, args...)...)
	cmd.Env = append(os.Environ(), "CLUSCTL_PASSWORD="+password)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("node %d: %w: %s", node+1, err, out)
	}
	return string(out), err
}
