package suite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"clusd/msrpc/ndr"
	"clusd/opnums/wire"
)

// Target describes the server under test and the accounts to use.
type Target struct {
	Host    string   // name or address, with the port of the endpoint mapper if that is not 135
	Admin   Account  // an account with full access
	Reader  *Account // a read-only account; optional
	Nobody  *Account // an account that can log on but has no rights; optional
	Spare   *Spare   // a node that may be stopped and evicted; optional
	Program string   // long-running command that exists on every node; if empty, resources stay offline
	Script  string   // Generic Script on every node that hangs as docs/guides/conformance.md says; optional

	// Disruptive allows the cases that pause nodes or change settings for a moment. Without it, a
	// run changes only objects that it has created. Spare and the functions below imply it.
	Disruptive bool
	// Address is an unused address on a network of the cluster, for IP Address and Network Name
	// resources. It is optional.
	Address netip.Prefix
	// Disk names a Physical Disk resource that may be stopped and moved. It is optional.
	Disk string
	// Guest names an online Virtual Machine resource that may be turned off and moved. It is
	// optional.
	Guest string
	// GuestControl looks into the Guest, which ClusAPI cannot. After "mark", the verb "kept" fails
	// unless the guest runs and has not booted since, and "booted" fails unless it has. "slow" makes a
	// live migration last until "fast". "tie" makes one impossible until "untie". "fast" may be
	// repeated. It is optional.
	GuestControl func(ctx context.Context, verb string) error
	// Witness is the SharePath for a File Share Witness, which the run uses for a while. It is
	// optional.
	Witness string
	// WitnessDisk names a Physical Disk resource without data, which the run makes the witness for a
	// while. It is optional.
	WitnessDisk string
	// Quorum makes the node under test "lose" its quorum, "restart" its cluster service without one,
	// and "regain" it. It is optional.
	Quorum func(ctx context.Context, verb string) error

	// Adapter manipulates a node's adapter on a dedicated network. The verb is "add", "cut" (take
	// its link down) or "remove", which may be repeated. If Adapter is nil, networks are not
	// changed.
	Adapter func(ctx context.Context, verb string) error
	// Network disturbs a network that the nodes can do without. "part" blocks the traffic between two
	// nodes, and "halve" that between two halves of the nodes. "add" gives the spare node an adapter on
	// a separate network. "heal" undoes all these, and may be repeated. It is optional.
	Network func(ctx context.Context, verb string) error
	// Cluster controls the cluster service. "restart" stops it on all nodes where it runs, and then
	// starts it on all. "wipe" erases the cluster's state on the stopped spare node, so that it can
	// join again. It is optional.
	Cluster func(ctx context.Context, verb string) error
	// DHCP asks the DHCP server of the network of Address. After "mark", the verbs "renewed" and
	// "released" fail unless that happens to a lease within a few seconds. It is optional.
	DHCP func(ctx context.Context, verb string) error
	// Upgrade names a third-party resource type and the path of its binary on the node under test.
	// It is optional.
	Upgrade struct{ Type, Program string }

	// Relay returns the address to which datagrams for a server's UDP address are sent. It is
	// optional, and lets a test disturb the traffic.
	Relay func(address string) string

	Patience time.Duration // timeout for each call and each background operation; default 30 s

	serviceHost string // the host's name for Kerberos, if Host is an address
}

// expendable reports whether a run may disrupt the cluster.
func (t *Target) expendable() bool {
	commands := []func(context.Context, string) error{t.Adapter, t.Quorum, t.GuestControl, t.Network, t.Cluster, t.DHCP}
	hasCommand := slices.ContainsFunc(commands, func(c func(context.Context, string) error) bool { return c != nil })
	return t.Disruptive || t.Spare != nil || hasCommand
}

// timeout returns the limit of each call and each wait.
func (t *Target) timeout() time.Duration { return cmp.Or(t.Patience, timeout) }

// Info is what a target reports about itself.
type Info struct {
	Cluster, Node        string
	Version              string
	Nodes                []string // nodes that are up
	Down                 []string
	Paused               []string // paused or joining nodes; cases do not touch them
	Networks, Interfaces []string
	Dialects             []Dialect
}

// Look queries a target for its identity, objects and supported dialects.
func Look(ctx context.Context, target Target) (*Info, error) {
	s, err := dial(ctx, &target, target.Admin, Dialect{Version: 3})
	if errors.Is(err, ErrDialect) {
		return nil, fmt.Errorf("its RPC server does not offer ClusAPI version 3, so it is not a running cluster node: %w", err)
	}
	if err != nil {
		return nil, err
	}
	defer s.close()
	info := &Info{Dialects: []Dialect{s.dialect}}
	for _, d := range []Dialect{{Version: 3, Syntax: ndr.NDR64}, {Version: 2}, {Version: 2, UDP: true}} {
		other, err := dial(ctx, &target, target.Admin, d)
		if err == nil && d.UDP {
			err = other.probe()
		}
		switch {
		case errors.Is(err, ErrDialect):
			continue
		case err != nil:
			return nil, fmt.Errorf("%s: %w", d, err)
		}
		other.close()
		info.Dialects = append(info.Dialects, d)
	}
	return info, info.read(s)
}

// probe makes a first call over UDP, where dialing sends nothing. It closes s if that fails. A
// server that ignores this client does not support the dialect for it.
func (s *Session) probe() error {
	s.timeout = min(s.timeout, 10*time.Second)
	_, err := s.call(&wire.GetClusterNameIn{})
	if err != nil {
		s.close()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return ErrDialect
	}
	return err
}

// read fills i with the cluster's names, version, nodes, networks and interfaces.
func (i *Info) read(s *Session) error {
	out, err := s.call(&wire.GetClusterNameIn{})
	if err != nil {
		return fmt.Errorf("ask for the cluster's name: %w", err)
	}
	name := out.(*wire.GetClusterNameOut)
	i.Cluster, i.Node = name.ClusterName, name.NodeName
	if out, err = s.call(&wire.GetClusterVersion2In{}); err != nil {
		return fmt.Errorf("ask for the version: %w", err)
	}
	v := out.(*wire.GetClusterVersion2Out)
	i.Version = fmt.Sprintf("%s %d.%d.%d", v.VendorID, v.MajorVersion, v.MinorVersion, v.BuildNumber)
	for kind, list := range map[uint32]*[]string{1: &i.Nodes, 0x10: &i.Networks, 0x20: &i.Interfaces} {
		if *list, err = enumerate(s, kind); err != nil {
			return fmt.Errorf("list cluster objects: %w", err)
		}
	}
	all := i.Nodes
	i.Nodes = nil
	for _, node := range all {
		state, err := stateOfNode(s, node)
		if err != nil {
			return fmt.Errorf("state of %s: %w", node, err)
		}
		list := &i.Paused
		switch state {
		case nodeUp:
			list = &i.Nodes
		case nodeDown:
			list = &i.Down
		}
		*list = append(*list, node)
	}
	return nil
}

// single reports whether the cluster has exactly one node.
func (i *Info) single() bool { return len(i.Nodes)+len(i.Down)+len(i.Paused) == 1 }

// States of nodes ([MS-CMRP] 3.1.4.2.69).
const (
	nodeUp     = 0
	nodeDown   = 1
	nodePaused = 2
)

func stateOfNode(s *Session, name string) (uint32, error) {
	out, err := s.call(&wire.OpenNodeIn{NodeName: name})
	if err != nil {
		return 0, err
	}
	state, err := s.call(&wire.GetNodeStateIn{Node: out.(*wire.OpenNodeOut).Node})
	if err != nil {
		return 0, err
	}
	return state.(*wire.GetNodeStateOut).State, nil
}
