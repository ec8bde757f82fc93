//go:build system || long

package witness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/api/location"
)

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }

// lease is at least the lease of the profile "standard", which a busy machine can keep.
const lease = 5 * time.Second

// cluster is a cluster of two nodes, unless a benchmark asks for more.
type cluster struct {
	*nodes.Cluster
	tb testing.TB
}

func start(tb testing.TB, size int, timing string) *cluster {
	tb.Helper()
	return &cluster{nodes.StartForFaults(tb, nodes.FaultOptions{Nodes: size, Timing: timing}), tb}
}

func (c *cluster) check(errs ...error) {
	c.tb.Helper()
	if err := errors.Join(errs...); err != nil {
		c.tb.Fatal(err)
	}
}

// wait is nodes.Wait at a slower pace, because most conditions start a process.
func (c *cluster) wait(cond func() error) {
	c.tb.Helper()
	nodes.Wait(c.tb, func() error {
		err := cond()
		if err != nil {
			nodes.Sleep(c.tb.Context(), 400*time.Millisecond)
		}
		return err
	})
}

// clusctl runs clusctl at the nodes that run, and returns all that it prints.
func (c *cluster) clusctl(input string, args ...string) (string, error) {
	program, err := nodes.Clusctl()
	if err != nil {
		return "", err
	}
	var hosts []string
	for _, n := range c.Nodes {
		if n.Running() {
			hosts = append(hosts, fmt.Sprint(n.Address(), ":", nodes.EndpointMapperPort))
		}
	}
	cmd := exec.Command(program, args...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Env = []string{
		"CLUSCTL_HOST=" + strings.Join(hosts, ","), "CLUSCTL_USER=" + nodes.User, "CLUSCTL_PASSWORD=" + nodes.Password,
		"CLUSCTL_PROFILE=" + filepath.Join(nodes.Dir(), "no-profile"),
	}
	var out []byte
	err = c.Network.Do(func() (failed error) {
		out, failed = cmd.CombinedOutput()
		return failed
	})
	if err != nil {
		err = fmt.Errorf("clusctl %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

// lacks returns an error unless text has all of want.
func lacks(text string, want ...string) error {
	for _, w := range want {
		if !strings.Contains(strings.Join(strings.Fields(text), " "), w) {
			return fmt.Errorf("no %q in:\n%s", w, text)
		}
	}
	return nil
}

// shows waits until clusctl prints a text, whatever its exit code.
func (c *cluster) shows(want string, args ...string) {
	c.tb.Helper()
	c.wait(func() error {
		out, _ := c.clusctl("", args...)
		return lacks(out, want)
	})
}

// must repeats clusctl until it succeeds.
func (c *cluster) must(args ...string) (out string) {
	c.tb.Helper()
	c.wait(func() (err error) {
		out, err = c.clusctl("", args...)
		return err
	})
	return out
}

// tryWitness runs clusctl quorum witness for a store.
func (c *cluster) tryWitness(l location.Location, more ...string) (string, error) {
	flag := map[string]string{location.TypeShare: "--share", location.TypeDisk: "--disk", location.TypeCloud: "--cloud"}[l.ResourceType()]
	args := append([]string{"quorum", "witness", flag, l.Address}, more...)
	if l.Key != "" {
		args = append(args, "--account", l.User, "--secret-file", "-")
	}
	return c.clusctl(string(l.Key)+"\n", args...)
}

// setWitness makes a store the witness, and waits for its vote. It tries again only if the nodes
// have measured that the store is too slow, which a stall of the machine causes.
func (c *cluster) setWitness(l location.Location, more ...string) (out string) {
	c.tb.Helper()
	c.wait(func() (err error) {
		if out, err = c.tryWitness(l, more...); err != nil && !strings.Contains(out, "too slow") {
			c.tb.Fatal(err)
		}
		return err
	})
	c.awaitRedundant()
	return out
}

// awaitRedundant waits until all nodes serve, and the cluster survives the loss of any voter.
func (c *cluster) awaitRedundant() {
	c.tb.Helper()
	c.wait(func() error {
		for _, n := range c.Nodes {
			out, err := n.Clusd("", "status")
			if err = errors.Join(err, lacks(out, ": active, term", "2 of 3 votes needed; survives the loss of any one voter")); err != nil {
				return err
			}
			if strings.Count(strings.Join(strings.Fields(out), " "), " up true yes ") < len(c.Nodes) || strings.Contains(out, "witness failed") {
				return fmt.Errorf("not all voters are well:\n%s", out)
			}
		}
		return nil
	})
}
