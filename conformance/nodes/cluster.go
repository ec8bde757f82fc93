package nodes

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"clusd/opnums/client"
)

// Options configure Start. The zero value is three nodes on two interconnects.
type Options struct {
	Nodes         int
	Interconnects int
	Form          []string          // extra arguments for clusd form
	Stay          bool              // run the nodes with --stay, as the systemd unit does
	Config        string            // extra lines for the configuration files
	OwnMounts     bool              // give each node its own mount namespace
	Furnish       string            // with OwnMounts: shell commands to run before clusd
	Threshold     uint32            // SameSubnetThreshold, which sets the lease; default 24 (6 s)
	Timing        string            // timing profile; a named profile overrides Threshold
	Before        func(*Node) error // called before a node forms or joins
}

// NoTiming as Options.Timing forms the cluster without --timing, for a binary that lacks the flag.
const NoTiming = "none"

// Cluster is a formed cluster of running nodes. It is not safe for concurrent use.
type Cluster struct {
	Network *Network
	Nodes   []*Node
	Witness *Node // nil unless FaultOptions.Witness is set; not in Nodes
	copies  []*Node
	client  *client.Client
}

// ClusterName is the name of every cluster that the package forms.
const ClusterName = "TESTS"

// The account that clients use.
const (
	User     = "tester"
	Password = "Tester-1-Tester"
)

// Start forms a cluster and returns when all nodes serve clients. When the test ends, the nodes are
// stopped. The test fails if they leave a process, cgroup, address or mount behind.
func Start(tb testing.TB, o Options) *Cluster {
	tb.Helper()
	size := cmp.Or(o.Nodes, 3)
	c := &Cluster{Nodes: newNodes(tb, size), Network: NewNetwork(tb, size, cmp.Or(o.Interconnects, 2))}
	for i, n := range c.Nodes {
		n.Host, n.ownMounts, n.prelude, n.stay = c.Network.Hosts[i], o.OwnMounts, o.Furnish, o.Stay
	}
	tb.Cleanup(func() { c.end(tb) })
	for i, n := range c.Nodes {
		err := c.add(n, o)
		if err == nil && i == 0 {
			err = c.relaxThresholds(o)
		}
		if err != nil {
			tb.Fatal(err)
		}
	}
	Wait(tb, c.active)
	return c
}

// newNodes returns nodes that have a name and a directory, but no host yet.
func newNodes(tb testing.TB, count int) []*Node {
	tb.Helper()
	// The first call registers the removal of all temporary directories of the test. Nodes may
	// write into them, as into a witness, so the removal must come after the end of the nodes.
	tb.TempDir()
	// Sweep looks for mounts below Dir, and the paths of sockets must be short.
	dir, err := os.MkdirTemp(Dir(), "c") //nolint:usetesting // see above
	if err != nil {
		tb.Fatal(err)
	}
	var list []*Node
	for i := range count {
		name := fmt.Sprintf("NODE%d", i+1)
		n := &Node{Name: name, Index: i, Dir: filepath.Join(dir, name)}
		if err := os.Mkdir(n.Dir, 0o700); err != nil {
			tb.Fatal(err)
		}
		list = append(list, n)
	}
	return list
}

// add configures and starts a node. The first node forms the cluster, and the others join it.
func (c *Cluster) add(n *Node, o Options) error {
	err := n.writeConfig(o.Config)
	if err == nil && o.Before != nil {
		err = o.Before(n)
	}
	if err != nil {
		return err
	}
	if n == c.Nodes[0] {
		args := append([]string{"form", "--name", ClusterName}, o.Form...)
		if o.Timing != NoTiming {
			args = append(args, "--timing", cmp.Or(o.Timing, "fast"))
		}
		_, err = n.Clusd("", args...)
	} else {
		err = n.Join(c.Nodes[0])
	}
	if err != nil {
		return err
	}
	if _, err := n.Clusd(Password+"\n", "user", "add", User); err != nil {
		return err
	}
	return n.Start()
}

// relaxThresholds waits until the first node serves, then turns quarantine off and lengthens the
// lease.
func (c *Cluster) relaxThresholds(o Options) error {
	if err := Poll(context.Background(), Patience, c.active); err != nil {
		return err
	}
	number := func(name string, value uint32) client.Command {
		const dword = 4
		return client.Command{Type: client.BatchSetValue, Name: name, Kind: dword, Data: binary.LittleEndian.AppendUint32(nil, value)}
	}
	// Tests lose nodes repeatedly, and expect groups to return to them.
	batch := []client.Command{number("QuarantineThreshold", math.MaxUint32)}
	if o.Timing == "" || o.Timing == NoTiming {
		// A busy machine may starve a node for most of a short lease, which would move its groups.
		// The price is that every failover from a lost node takes this long.
		batch = append(batch, number("SameSubnetThreshold", cmp.Or(o.Threshold, 24)))
	}
	return Poll(context.Background(), Patience, func() error { return c.Do(func(cl *client.Client) error { return cl.Batch(batch) }) })
}

// end stops the nodes one by one, checks for leftovers, and then kills any remaining process.
func (c *Cluster) end(tb testing.TB) {
	tb.Helper()
	if c.client != nil {
		_ = c.client.Close() // no call is pending
	}
	if !tb.Failed() {
		if leftovers, err := c.stop(); err != nil || len(leftovers) > 0 {
			tb.Errorf("leftovers after the nodes stopped: %q, error: %v", leftovers, err)
		}
	}
	c.kill(tb)
}

// kill kills all nodes, their copies and the witness. If the test has failed, it saves their logs
// and stacks.
func (c *Cluster) kill(tb testing.TB) {
	tb.Helper()
	var all []Process
	for _, n := range append(slices.Concat(c.Nodes, c.copies), c.Witness) {
		if n == nil || n.cmd == nil {
			continue
		}
		n.Disconnect()
		kill := n.KillAll // includes the guardian, which keeps the disk busy
		if n.Host == nil {
			kill = n.Kill
		}
		all = append(all, Process{Name: filepath.Base(n.Dir), Cmd: n.cmd, Done: n.done, Log: n.LogFile(), Dir: n.StateDir(), Kill: kill})
	}
	End(tb, all)
}

// Do calls fn with a client of the cluster. It calls fn again if the client's node is lost or no
// node is ready, so fn must be idempotent.
func (c *Cluster) Do(fn func(*client.Client) error) (err error) {
	unready := Poll(context.Background(), Patience, func() error {
		if err = c.once(fn); client.Unready(err) {
			return err
		}
		return nil
	})
	return cmp.Or(unready, err)
}

func (c *Cluster) once(fn func(*client.Client) error) error {
	return c.Network.Do(func() error { // the client may reconnect at any time
		if c.client == nil {
			var hosts []string
			for _, n := range c.Nodes {
				hosts = append(hosts, n.Address())
			}
			var err error
			if c.client, err = client.Dial(context.Background(), client.Config{Nodes: hosts, User: User, Password: Password, Timeout: callTimeout}); err != nil {
				c.client = nil
				return err
			}
		}
		err := c.client.Do(context.Background(), func() error { return fn(c.client) })
		if s := client.Status(0); err != nil && !errors.As(err, &s) {
			_ = c.client.Close()
			c.client = nil
		}
		return err
	})
}

// callTimeout is longer than a failover.
const callTimeout = 20 * time.Second

// Must repeats Do until it succeeds, and fails the test on a timeout.
func (c *Cluster) Must(tb testing.TB, fn func(*client.Client) error) {
	tb.Helper()
	Wait(tb, func() error { return c.Do(fn) })
}
