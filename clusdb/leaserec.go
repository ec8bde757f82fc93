package clusdb

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
)

// How the values of package lease are written in the log, in the database and in messages.

func constantsToPB(c lease.Constants) *pb.LeaseConstants {
	return &pb.LeaseConstants{
		Renew: int64(c.Renew), Length: int64(c.Length), Election: int64(c.Election), Stop: int64(c.Stop),
		Lag: int64(c.Lag), Handover: int64(c.Handover), Drift: c.Drift,
	}
}

func durationOf(ns int64) time.Duration { return time.Duration(ns) }

func decodeConstants(p *pb.LeaseConstants) lease.Constants {
	return lease.Constants{
		Renew: time.Duration(p.GetRenew()), Length: time.Duration(p.GetLength()), Election: time.Duration(p.GetElection()),
		Stop: time.Duration(p.GetStop()), Lag: time.Duration(p.GetLag()), Handover: time.Duration(p.GetHandover()), Drift: p.GetDrift(),
	}
}

// leaseOp is the operation that carries a lease command.
func leaseOp(c lease.Command) *pb.Op {
	p := &pb.LeaseCommand{
		Kind: uint32(c.Kind), Term: c.Term, Node: uint32(c.Node), Incarnation: uint64(c.Incarnation), Version: c.Version,
		Boot: c.Boot, Reason: uint32(c.Reason), Role: uint32(c.Role),
	}
	if c.Kind == lease.CommandSetConstants {
		p.Constants = constantsToPB(c.Constants)
	}
	b, err := proto.Marshal(p)
	if err != nil {
		panic(fmt.Sprintf("encode lease command: %v", err)) // has no strings: cannot fail
	}
	return &pb.Op{Kind: pb.OpKind_OP_LEASE, Data: b}
}

// decodeLeaseCommand reads what leaseOp wrote. errUnknown when a newer version did.
func decodeLeaseCommand(o *pb.Op) (lease.Command, error) {
	p := &pb.LeaseCommand{}
	if err := proto.Unmarshal(o.Data, p); err != nil {
		return lease.Command{}, fmt.Errorf("%w: lease command: %w", ErrDamaged, err)
	}
	if p.Kind == 0 || p.Kind > uint32(lease.CommandSetConstants) || hasUnknown(p) || p.Constants != nil && hasUnknown(p.Constants) {
		return lease.Command{}, errUnknown
	}
	return lease.Command{
		Kind: lease.Kind(p.Kind), Term: p.Term, Node: lease.NodeID(p.Node), Incarnation: lease.Incarnation(p.Incarnation),
		Version: p.Version, Boot: p.Boot, Reason: lease.Reason(p.Reason), Role: lease.Role(p.Role), Constants: decodeConstants(p.Constants),
	}, nil
}

// encodeState is deterministic, so that the databases of all nodes are equal.
func encodeState(s *lease.State) []byte {
	p := &pb.LeaseState{Constants: constantsToPB(s.Constants), Changed: s.Changed, OldLength: int64(s.OldLength)}
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		n := s.Nodes[id]
		p.Nodes = append(p.Nodes, &pb.LeaseNode{
			Node: uint32(id), Role: uint32(n.Role), Up: n.Up, Reason: uint32(n.Reason), Incarnation: uint64(n.Incarnation),
			Boot: n.Boot, Since: n.Since, Serving: n.Serving,
		})
	}
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(p)
	if err != nil {
		panic(fmt.Sprintf("encode lease state: %v", err)) // has no strings: cannot fail
	}
	return b
}

// decodeState gives a copy that has not received the database yet (no record) what it needs until then.
func decodeState(b []byte) (*lease.State, error) {
	p := &pb.LeaseState{}
	if b == nil {
		c, err := lease.Derive(defaultDelay, defaultThreshold)
		return &lease.State{Constants: c}, err
	}
	if err := proto.Unmarshal(b, p); err != nil {
		return nil, fmt.Errorf("%w: lease state: %w", ErrDamaged, err)
	}
	s := &lease.State{
		Nodes: make(map[lease.NodeID]lease.Node), Constants: decodeConstants(p.Constants), Changed: p.Changed, OldLength: time.Duration(p.OldLength),
	}
	for _, n := range p.Nodes {
		s.Nodes[lease.NodeID(n.Node)] = lease.Node{
			Role: lease.Role(n.Role), Up: n.Up, Reason: lease.Reason(n.Reason), Incarnation: lease.Incarnation(n.Incarnation),
			Boot: n.Boot, Since: n.Since, Serving: n.Serving,
		}
	}
	return s, nil
}

// leaseFrame writes one lease message.
func leaseFrame(m any) *pb.Frame {
	f := &pb.Frame{}
	switch m := m.(type) {
	case lease.Renewal:
		f.Renewal = &pb.LeaseMessage{Node: uint32(m.Node), Incarnation: uint64(m.Incarnation), Seq: m.Seq, Applied: m.Applied, Term: m.Dormant}
	case lease.Grant:
		f.Grant = &pb.LeaseMessage{
			Node: uint32(m.Node), Incarnation: uint64(m.Incarnation), Seq: m.Seq, Length: int64(m.Length), Serve: m.Serve,
			Since: m.Since, Stable: m.Stable, Term: m.Term, Applied: m.Applied,
		}
	case lease.Refusal:
		f.Refusal = &pb.LeaseMessage{Node: uint32(m.Node), Incarnation: uint64(m.Incarnation)}
	case lease.Ack:
		f.Ack = &pb.LeaseMessage{Node: uint32(m.Node), Incarnation: uint64(m.Incarnation), Applied: m.Applied}
	case lease.Join:
		f.Join = &pb.LeaseMessage{Node: uint32(m.Node), Boot: m.Boot}
	case lease.Stopped:
		f.Stopped = &pb.LeaseMessage{Node: uint32(m.Node), Incarnation: uint64(m.Incarnation), ServerDead: m.ServerDead}
	case lease.ServerDead:
		f.ServerDead = &pb.LeaseMessage{Node: uint32(m.Node), Incarnation: uint64(m.Incarnation)}
	case lease.Left:
		f.Left = &pb.LeaseMessage{Node: uint32(m.Node), Incarnation: uint64(m.Incarnation)}
	case lease.Stable:
		f.Stable = m.Index
	default:
		panic(fmt.Sprintf("no lease message: %T", m))
	}
	return f
}

// leaseInputs reads the lease messages for a leader in a frame of node from; those that speak for another node are left out.
func leaseInputs(f *pb.Frame, from lease.NodeID) []lease.Input {
	var in []lease.Input
	mine := func(m *pb.LeaseMessage) bool { return m != nil && lease.NodeID(m.Node) == from }
	if m := f.Renewal; mine(m) {
		in = append(in, lease.Renewal{Node: from, Incarnation: lease.Incarnation(m.Incarnation), Seq: m.Seq, Applied: m.Applied, Dormant: m.Term})
	}
	if m := f.Ack; mine(m) {
		in = append(in, lease.Ack{Node: from, Incarnation: lease.Incarnation(m.Incarnation), Applied: m.Applied})
	}
	if m := f.Stopped; mine(m) {
		in = append(in, lease.Stopped{Node: from, Incarnation: lease.Incarnation(m.Incarnation), ServerDead: m.ServerDead})
	}
	if m := f.ServerDead; mine(m) {
		in = append(in, lease.ServerDead{Node: from, Incarnation: lease.Incarnation(m.Incarnation)})
	}
	if m := f.Left; mine(m) {
		in = append(in, lease.Left{Node: from, Incarnation: lease.Incarnation(m.Incarnation)})
	}
	if m := f.Join; mine(m) {
		in = append(in, lease.Join{Node: from, Boot: m.Boot})
	}
	return in
}
