// Package rig carries out the sequences of internal/testkit/sequence on real nodes. A suite adds
// its applications, its clients and its checks.
package rig

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/sequence"
	"clusd/internal/testkit/storetest"
)

// Rig is a cluster of real nodes that suffers faults. They are unfenced.
type Rig struct {
	sequence.Shape
	Cluster  *nodes.Cluster
	Members  []*Member // the nodes, including evicted ones
	machines []*Member // the members and a witness machine
	names    Names
	links    links
	clusctl  string // the path of the program

	Spare  *nodes.Host // runs the copy of a node; nil if the suite cannot have one
	copied *Member     // that copy; it has no Service

	crashes       int  // of resources, in all sequences so far
	mayStayFailed bool // see StartCrashed
}

// Names are the objects on which an administrator's actions work.
type Names struct {
	Group func(number int) string
	Clone string
}

// Member is the machine of a node or of the witness.
type Member struct {
	*nodes.Node
	Service *nodes.Service
	ports   [sequence.MaxNetworks]nodes.PortFault
	paused  bool
	doubted bool     // an eviction had no clear result
	full    []period // in which its disk was full
	logRead int      // the length of the part of its log that was checked
}

// Start forms a cluster. Of the options, the suite sets only Config, DataDisks, Furnish, Program
// and Quarantine.
func Start(tb testing.TB, shape sequence.Shape, names Names, o nodes.FaultOptions) *Rig {
	tb.Helper()
	need.Programs(tb, "ip", "nft", "mkfs.ext4")
	c := &Rig{Shape: shape, names: names}
	var err error
	if c.clusctl, err = nodes.Clusctl(); err != nil {
		tb.Fatal(err)
	}
	o.Nodes, o.Timing, o.Services, o.Witness = shape.Nodes, shape.Timing, true, shape.Witness == sequence.MachineWitness
	if shape.Witness == sequence.StoreWitness {
		o.Servers = 1
	}
	spare := shape.Networks != 0 && o.Furnish == "" // a copy would lack the furnished directories
	if spare {
		o.Servers++
	}
	o.Interconnects = shape.Networks
	c.Cluster = nodes.StartForFaults(tb, o)
	if hosts := c.Cluster.Network.Hosts; spare {
		c.Spare = hosts[len(hosts)-1]
	}
	for _, n := range append(slices.Clone(c.Cluster.Nodes), c.Cluster.Witness) {
		if n != nil {
			c.machines = append(c.machines, &Member{Node: n, Service: nodes.Supervise(tb, n)})
		}
	}
	c.Members = c.machines[:shape.Nodes]
	if shape.Witness == sequence.StoreWitness {
		c.addShare(tb)
	}
	return c
}

// addShare makes a Samba share the witness. Its host follows those of the nodes, as that of a
// witness machine would.
func (c *Rig) addShare(tb testing.TB) {
	tb.Helper()
	host := c.Cluster.Network.Hosts[c.Nodes]
	share := storetest.Samba(tb, storetest.Host{IP: host.Address(0).Addr(), Do: host.Do}).Location
	nodes.Wait(tb, func() error { // on a busy machine the store may seem too slow at first
		return c.Run(nodes.Patience, string(share.Key)+"\n", "quorum", "witness", "--share", share.Address, "--account", share.User, "--secret-file", "-")
	})
}

// WithSession calls fn with a new session. Unlike Node.Connect, it ends the logon and every call
// when ctx is done.
func WithSession(ctx context.Context, m *Member, fn func(*rawrpc.Session) error) error {
	dialing, cancel := context.WithTimeout(ctx, nodes.ShortTimeout)
	defer cancel()
	conn, err := m.DialContext(dialing, "tcp", fmt.Sprint(m.Address(), ":", nodes.RPCPort))
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	s, err := rawrpc.Open(conn, nodes.User, nodes.Password, nodes.LongTimeout)
	if err != nil {
		return err
	}
	return fn(s)
}
