package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"

	"clusd/conformance/internal/rawrpc"
)

// FaultOptions configure StartForFaults. The zero value is three nodes, each on its own host.
type FaultOptions struct {
	Nodes    int
	Loopback bool   // use loopback addresses; Cluster.Network and Node.Host are nil
	Disks    bool   // give each node its own Disk
	Witness  bool   // add a witness machine, on the host after those of the nodes
	Timing   string // timing profile; the default is "fast"
	Services bool   // prepare the nodes for Supervise: --stay, Disks, own machine ID, boot ID and /run
	Furnish  string // with Services: shell commands to run before clusd, as in Options
	Config   string // extra lines for the configuration files
	Servers  int    // further hosts for the test's own servers; they are the last of Network.Hosts
	Program  string // a binary to install on the nodes; the default is Clusd()

	Interconnects int  // the default is two
	DataDisks     bool // with Services: give each node a DataDisk
	Quarantine    bool // keep the default QuarantineThreshold; otherwise no node is quarantined
}

// StartForFaults forms a cluster and returns when all nodes serve clients. It differs from Start in
// these ways:
//
//   - The lease is as short as the timing profile makes it.
//   - The hosts have only IPv4 addresses.
//   - Clients call a chosen node with Node.Connect or Node.Must; Cluster.Do does not work.
//   - The test may leave the nodes in any state, because the cleanup kills them.
func StartForFaults(tb testing.TB, o FaultOptions) *Cluster {
	tb.Helper()
	hosts := cmp.Or(o.Nodes, 3)
	if o.Witness {
		hosts++
	}
	c := &Cluster{Nodes: newNodes(tb, hosts)}
	if !o.Loopback {
		c.Network = newNetwork(tb, hosts+o.Servers, cmp.Or(o.Interconnects, 2), false)
	}
	for i, n := range c.Nodes {
		if !o.Loopback {
			n.Host = c.Network.Hosts[i]
		}
		if o.Services {
			if err := n.prepareService(o.Furnish); err != nil {
				tb.Fatal(err)
			}
		}
		if o.Disks || o.Services {
			n.Disk = NewDisk(tb, filepath.Join(n.Dir, "disk"), filepath.Base(filepath.Dir(n.Dir))+n.Name)
		}
		if o.DataDisks {
			n.DataDisk = NewDataDisk(tb, filepath.Join(n.Dir, "data"), filepath.Base(filepath.Dir(n.Dir))+n.Name+"data")
		}
		if err := os.Mkdir(n.StateDir(), 0o700); err != nil {
			tb.Fatal(err)
		}
	}
	if o.Witness {
		c.Nodes, c.Witness = c.Nodes[:hosts-1], c.Nodes[hosts-1]
		c.Witness.witness = true
	}
	tb.Cleanup(func() { c.kill(tb) })
	if err := c.formForFaults(tb.Context(), o); err != nil {
		tb.Fatal(err)
	}
	return c
}

func (c *Cluster) formForFaults(ctx context.Context, o FaultOptions) error {
	ports := fmt.Sprintf("rpc:\n  port: %d\n  endpoint_mapper_port: %d\n", RPCPort, EndpointMapperPort)
	each := Options{Config: ports + o.Config, Timing: o.Timing}
	if o.Program != "" {
		each.Before = func(n *Node) error { return n.Install(o.Program) }
	}
	for _, n := range c.Nodes {
		if err := c.add(n, each); err != nil {
			return err
		}
		if err := n.Ready(ctx); err != nil {
			return err
		}
	}
	first := c.Nodes[0]
	var err error
	if !o.Quarantine { // most tests lose nodes repeatedly, and expect groups to return to them
		err = first.Try(ctx, func(s *rawrpc.Session) error { return s.SetNumber(s.Root, "QuarantineThreshold", math.MaxUint32) })
	}
	if err == nil && c.Witness == nil && len(c.Nodes) == 3 && o.Program == "" {
		return c.ThreeVotes(ctx) // a node serves a moment before it gets its vote
	}
	if err != nil || c.Witness == nil {
		return err
	}
	token, err := first.token()
	if err != nil {
		return err
	}
	err = errors.Join(c.Witness.writeConfig(ports), c.Witness.StartWith("witness", first.Address(), "--token", token))
	if err != nil {
		return err
	}
	return first.AwaitStatus(ctx, fmt.Sprintf("of %d votes needed", len(c.Nodes)|1))
}

// LoopbackAddress returns the loopback address with the given last byte. The other bytes derive
// from the process ID, so that concurrent test runs use different addresses.
func LoopbackAddress(last int) string {
	pid := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d", 200+pid>>8%50, 1+pid%250, last)
}

// Next returns the node after n in Nodes, or the first node after the last.
func (c *Cluster) Next(n *Node) *Node { return c.Nodes[(n.Index+1)%len(c.Nodes)] }

// Each calls fn for all the nodes concurrently, and joins the errors.
func Each(list []*Node, fn func(*Node) error) error {
	errs := make(chan error, len(list))
	for _, n := range list {
		go func() { errs <- fn(n) }()
	}
	var err error
	for range list {
		err = errors.Join(err, <-errs)
	}
	return err
}
