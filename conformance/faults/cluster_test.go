package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// clusterSize is the number of nodes of most tests' clusters.
const clusterSize = 3

// cluster is a formed cluster of running nodes.
type cluster struct {
	timing   string // profile with which form creates the cluster; default "fast"
	nodes    []*node
	network  *network   // nil: on loopback
	sessions []*session // of ask, by node
}

// newCluster is newClusterOf clusterSize nodes.
func newCluster(tb testing.TB, machines bool) *cluster {
	tb.Helper()
	return newClusterOf(tb, clusterSize, machines)
}

// newClusterOf forms a cluster of a number of nodes. With machines, each node has a host and a disk of
// its own, else it has a loopback address.
func newClusterOf(tb testing.TB, size int, machines bool) *cluster {
	tb.Helper()
	c := newHosts(tb, size, machines)
	if err := c.form(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	return c
}

// newHosts makes what nodes run on.
func newHosts(tb testing.TB, size int, machines bool) *cluster {
	tb.Helper()
	dir, err := os.MkdirTemp(nodes.Dir(), "c-") //nolint:usetesting // where sweep finds its mounts; short, for the paths of sockets
	if err != nil {
		tb.Fatal(err)
	}
	c := &cluster{}
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", addr)
	}
	if machines {
		c.network = newNetwork(tb, size, 2)
		dial = c.network.dial
	}
	for i := range size {
		// Made of the process id, so that runs at the same time do not meet.
		pid := os.Getpid()
		n := &node{index: i, addr: fmt.Sprintf("127.%d.%d.%d", 200+pid>>8%50, 1+pid%250, i+1), dial: dial}
		n.dir = filepath.Join(dir, n.name())
		if err := os.Mkdir(n.dir, 0o700); err != nil {
			tb.Fatal(err)
		}
		if machines {
			n.host = c.network.hosts[i]
			n.addr = n.host.addrs[0]
			n.disk = newDisk(tb, filepath.Join(n.dir, "disk"), n.name())
		}
		c.nodes = append(c.nodes, n)
	}
	c.sessions = make([]*session, size)
	tb.Cleanup(func() { c.end(tb) })
	return c
}

// end leaves no process behind.
func (c *cluster) end(tb testing.TB) {
	tb.Helper()
	for _, s := range c.sessions {
		if s != nil {
			s.close()
		}
	}
	var all []nodes.Process
	for _, n := range c.nodes {
		if n.cmd == nil {
			continue
		}
		kill := n.kill
		if n.host != nil {
			kill = n.crash // the guardian, too, which holds on to the disk
		}
		all = append(all, nodes.Process{Name: n.name(), Cmd: n.cmd, Done: n.done, Log: n.logFile(), Dir: n.state(), Kill: kill})
	}
	nodes.End(tb, all)
}

// form makes a cluster of the first node, and joins the others to it one by one.
func (c *cluster) form(ctx context.Context) error {
	for i, n := range c.nodes {
		if err := n.writeConfig(); err != nil {
			return err
		}
		if i == 0 {
			if _, err := n.clusd("", "form", "--name", "FAULTS", "--timing", cmp.Or(c.timing, "fast")); err != nil {
				return err
			}
		} else if err := n.join(c.nodes[0]); err != nil {
			return err
		}
		if _, err := n.clusd(password+"\n", "user", "add", user); err != nil {
			return err
		}
		if err := errors.Join(n.start(), n.ready(ctx)); err != nil {
			return err
		}
	}
	// Nodes are lost more often here than elsewhere, and groups are to come back to them.
	const never = math.MaxUint32
	return c.try(ctx, c.nodes[0], func(s *session) error { return s.setNumber(s.root, "QuarantineThreshold", never) })
}

// join makes the node one of the cluster that another is of.
func (n *node) join(member *node) error {
	token, err := member.clusd("", "token", "create")
	if err == nil {
		_, err = n.clusd("", "join", member.addr, "--token", strings.TrimSpace(token))
	}
	return err
}

// ready waits until all nodes serve clients.
func (c *cluster) ready(ctx context.Context) error {
	for _, n := range c.nodes {
		if err := n.ready(ctx); err != nil {
			return err
		}
	}
	return nil
}

// leader gives the node that leads, as the nodes that run say.
func (c *cluster) leader(ctx context.Context) (leader *node, err error) {
	err = nodes.Poll(ctx, readyTimeout, func() error {
		newest := 0
		for _, n := range c.nodes {
			if !n.running() {
				continue
			}
			id, term, askErr := n.leader()
			if askErr != nil {
				return askErr
			}
			if term > newest && id > 0 && id <= len(c.nodes) && c.nodes[id-1].running() {
				leader, newest = c.nodes[id-1], term
			}
		}
		if newest == 0 {
			return errors.New("no node leads")
		}
		return nil
	})
	return leader, err
}

// leaderNow is leader for tests.
func (c *cluster) leaderNow(tb testing.TB) *node {
	tb.Helper()
	n, err := c.leader(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	return n
}

// ask makes calls on a node, over again until they give no error: one that has
// been cut off may stop serving once more before it is back for good.
func (c *cluster) ask(tb testing.TB, n *node, calls func(s *session) error) {
	tb.Helper()
	if err := c.try(tb.Context(), n, calls); err != nil {
		tb.Fatalf("ask %s: %v", n.name(), err)
	}
}

// try is ask for who has no test.
func (c *cluster) try(ctx context.Context, n *node, calls func(s *session) error) error {
	return nodes.Poll(ctx, readyTimeout, func() error {
		s, err := c.session(ctx, n)
		if err == nil {
			if err = calls(s); s.lost {
				s.close()
				c.sessions[n.index] = nil
			}
		}
		return err
	})
}

// session gives the one session to a node that ask uses.
func (c *cluster) session(ctx context.Context, n *node) (s *session, err error) {
	if s = c.sessions[n.index]; s == nil {
		if s, err = connect(ctx, n, patient); err == nil {
			c.sessions[n.index] = s
		}
	}
	return s, err
}

// walk lists a key and all below it: each key with the time of its last change,
// each value with type and data, in the order in which the node enumerates them.
func (s *session) walk(path string) ([]string, error) {
	h, err := s.openKey(path)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	var lines []string
	for i := uint32(0); ; i++ {
		name, typ, data, err := s.enumValue(h, i)
		if errors.Is(err, noMoreItems) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("value %d of %s: %w", i, path, err)
		}
		lines = append(lines, fmt.Sprintf("%s: %s (%d) = %x", path, name, typ, data))
	}
	for i := uint32(0); ; i++ {
		name, changed, err := s.enumKey(h, i)
		if errors.Is(err, noMoreItems) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("sub-key %d of %s: %w", i, path, err)
		}
		sub := strings.TrimPrefix(path+`\`+name, `\`)
		lines = append(lines, fmt.Sprintf("%s, changed %x", sub, changed))
		below, err := s.walk(sub)
		if err != nil {
			return nil, err
		}
		lines = append(lines, below...)
	}
	return lines, s.closeKey(h)
}

// valueNames lists the names of a key's values.
func (s *session) valueNames(path string) ([]string, error) {
	h, err := s.openKey(path)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	var names []string
	for {
		name, _, _, err := s.enumValue(h, uint32(len(names)))
		if errors.Is(err, noMoreItems) {
			return names, s.closeKey(h)
		}
		if err != nil {
			return nil, fmt.Errorf("value %d of %s: %w", len(names), path, err)
		}
		names = append(names, name)
	}
}

// sameTrees waits until all nodes have the same tree, which it gives: changes whose client did not wait for them may go on happening.
func (c *cluster) sameTrees(tb testing.TB) []string {
	tb.Helper()
	var first []string
	err := nodes.Poll(tb.Context(), readyTimeout, func() error {
		for i, n := range c.nodes {
			var tree []string
			c.ask(tb, n, func(s *session) (err error) {
				tree, err = s.walk("")
				return err
			})
			if i == 0 {
				first = tree
			} else if d := difference(first, tree); d != "" {
				return fmt.Errorf("the trees of %s and %s differ: %s", c.nodes[0].name(), n.name(), d)
			}
		}
		return nil
	})
	if err != nil {
		tb.Fatal(err)
	}
	return first
}

// difference tells where two lists begin to differ, "" for nowhere.
func difference(a, b []string) string {
	for i := range max(len(a), len(b)) {
		switch {
		case i >= len(a):
			return "only the second has " + b[i]
		case i >= len(b):
			return "only the first has " + a[i]
		case a[i] != b[i]:
			return fmt.Sprintf("%s and %s", a[i], b[i])
		}
	}
	return ""
}
