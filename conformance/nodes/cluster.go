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
	"regexp"
	"strings"
	"testing"
	"time"

	"clusd/opnums/client"
)

// Options say what a cluster is to be like. The zero value is three nodes on two interconnects.
type Options struct {
	Nodes         int
	Interconnects int
	Form          []string          // further arguments of clusd form
	Config        string            // further lines of the configuration files
	OwnMounts     bool              // each node mounts what nobody else sees
	Furnish       string            // with OwnMounts: lines of the shell that a node begins with
	Threshold     uint32            // SameSubnetThreshold, by which leases last; 0: 24, for 6 s
	Timing        string            // timing profile; a named profile overrides Threshold
	Before        func(*Node) error // called before a node forms or joins
}

// NoTiming as Options.Timing forms the cluster without --timing, for a binary that lacks the flag.
const NoTiming = "none"

// Cluster is a formed cluster of running nodes. One goroutine drives it.
type Cluster struct {
	Network *Network
	Nodes   []*Node
	client  *client.Client
}

// The account that clients use.
const (
	User     = "tester"
	Password = "Tester-1-Tester"
)

// Start forms a cluster and returns when all nodes serve. It goes with the test, which fails if a process is left.
func Start(tb testing.TB, o Options) *Cluster {
	tb.Helper()
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	if o.Interconnects == 0 {
		o.Interconnects = 2
	}
	dir, err := os.MkdirTemp(Dir(), "c") //nolint:usetesting // where sweep finds its mounts; short, for the paths of sockets
	if err != nil {
		tb.Fatal(err)
	}
	c := &Cluster{Network: NewNetwork(tb, o.Nodes, o.Interconnects)}
	for i, h := range c.Network.Hosts {
		name := fmt.Sprintf("NODE%d", i+1)
		c.Nodes = append(c.Nodes, &Node{Name: name, Host: h, Dir: filepath.Join(dir, name), ownMounts: o.OwnMounts, furnish: o.Furnish})
	}
	tb.Cleanup(func() { c.end(tb) })
	for i, n := range c.Nodes {
		if err := c.join(i, n, o); err != nil {
			tb.Fatal(err)
		}
	}
	Wait(tb, c.active)
	return c
}

func (c *Cluster) join(i int, n *Node, o Options) error {
	if err := n.writeConfig(o.Config); err != nil {
		return err
	}
	if o.Before != nil {
		if err := o.Before(n); err != nil {
			return err
		}
	}
	args := append([]string{"form", "--name", "TESTS"}, o.Form...)
	if o.Timing != NoTiming {
		args = append(args, "--timing", cmp.Or(o.Timing, "fast"))
	}
	if i > 0 {
		token, err := c.Nodes[0].Clusd("", "token", "create")
		if err != nil {
			return err
		}
		args = []string{"join", c.Nodes[0].Host.Address(0).Addr().String(), "--token", strings.TrimSpace(token)}
	}
	if _, err := n.Clusd("", args...); err != nil {
		return err
	}
	if _, err := n.Clusd(Password+"\n", "user", "add", User); err != nil {
		return err
	}
	if err := n.Start(); err != nil {
		return err
	}
	if i > 0 {
		return nil
	}
	if err := Poll(context.Background(), Patience, c.active); err != nil { // tokens are made by one that serves
		return err
	}
	number := func(name string, value uint32) client.Command {
		const dword = 4
		return client.Command{Type: client.BatchSetValue, Name: name, Kind: dword, Data: binary.LittleEndian.AppendUint32(nil, value)}
	}
	lenient := []client.Command{
		number("QuarantineThreshold", math.MaxUint32), // tests lose nodes over and over, and want groups back on them
	}
	if o.Timing == "" || o.Timing == NoTiming {
		// A busy machine may starve a node for most of a short lease, and its groups would move. But
		// each loss of a whole node takes a lease.
		lenient = append(lenient, number("SameSubnetThreshold", cmp.Or(o.Threshold, 24)))
	}
	return Poll(context.Background(), Patience, func() error { return c.Do(func(cl *client.Client) error { return cl.Batch(lenient) }) })
}

// active says which node that runs is not Up. Where all run, each must also have its vote back (of an even number, one is without): until
// then the loss of another may be one too many.
func (c *Cluster) active() error {
	up := regexp.MustCompile(`(?m)^\d+ .* up .* true `)
	for _, n := range c.Nodes {
		if !n.Running() {
			continue
		}
		out, err := n.Clusd("", "status")
		if err != nil {
			return err
		}
		want := 0
		for _, o := range c.Nodes {
			if o.Running() {
				want++
			}
		}
		if got := len(up.FindAllString(out, -1)); got < want {
			return fmt.Errorf("%d of %d nodes are up and serve:\n%s", got, want, out)
		}
		votes := fmt.Sprintf("of %d votes needed", want-(want+1)%2)
		if want == len(c.Nodes) && !strings.Contains(out, votes) {
			return fmt.Errorf("not %s:\n%s", votes, out)
		}
	}
	return nil
}

// WaitActive waits until all nodes that run are Up and serve.
func (c *Cluster) WaitActive(tb testing.TB) {
	tb.Helper()
	Wait(tb, c.active)
}

// end stops the nodes in order, after which nothing of them may be left, and leaves no process behind.
func (c *Cluster) end(tb testing.TB) {
	tb.Helper()
	if c.client != nil {
		_ = c.client.Close() // what it had to say it has said
	}
	if !tb.Failed() {
		if left, err := c.stop(); err != nil || len(left) > 0 {
			tb.Errorf("stopped, the nodes leave %q, %v", left, err)
		}
	}
	var all []Process
	for _, n := range c.Nodes {
		if n.cmd != nil {
			all = append(all, Process{Name: n.Name, Cmd: n.cmd, Done: n.done, Log: n.logFile(), Dir: filepath.Join(n.Dir, "clusd"), Kill: n.KillAll})
		}
	}
	End(tb, all)
}

// Do makes calls on the cluster, at another node when one is lost, and again while no node takes calls. So they must be safe to do twice.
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
	return c.Network.Do(func() error { // where connections are made, too
		if c.client == nil {
			var hosts []string
			for _, n := range c.Nodes {
				hosts = append(hosts, n.Host.Address(0).Addr().String())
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

// Must is Do for tests: it is tried again until it succeeds.
func (c *Cluster) Must(tb testing.TB, fn func(*client.Client) error) {
	tb.Helper()
	Wait(tb, func() error { return c.Do(fn) })
}
