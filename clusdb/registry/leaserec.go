package registry

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
)

// This file encodes the values of package lease for the log and the store.

func constantsToPB(c lease.Constants) *pb.LeaseConstants {
	return &pb.LeaseConstants{
		Renew: int64(c.Renew), Length: int64(c.Length), Election: int64(c.Election), Stop: int64(c.Stop),
		Lag: int64(c.Lag), Handover: int64(c.Handover), Drift: c.Drift,
	}
}

func decodeConstants(p *pb.LeaseConstants) lease.Constants {
	return lease.Constants{
		Renew: time.Duration(p.GetRenew()), Length: time.Duration(p.GetLength()), Election: time.Duration(p.GetElection()),
		Stop: time.Duration(p.GetStop()), Lag: time.Duration(p.GetLag()), Handover: time.Duration(p.GetHandover()), Drift: p.GetDrift(),
	}
}

// LeaseOp returns the operation that carries a lease command.
func LeaseOp(c lease.Command) *pb.Op {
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

// DecodeLeaseCommand decodes the operation of LeaseOp. It returns ErrUnknown for a newer version.
func DecodeLeaseCommand(o *pb.Op) (lease.Command, error) {
	p := &pb.LeaseCommand{}
	if err := proto.Unmarshal(o.Data, p); err != nil {
		return lease.Command{}, fmt.Errorf("%w: lease command: %w", dberr.ErrDamaged, err)
	}
	if p.Kind == 0 || p.Kind > uint32(lease.CommandSetConstants) || pb.HasUnknown(p) || p.Constants != nil && pb.HasUnknown(p.Constants) {
		return lease.Command{}, ErrUnknown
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

// decodeState decodes the lease state. Without a record, as on an empty replica, it returns the
// default constants.
func decodeState(b []byte) (*lease.State, error) {
	p := &pb.LeaseState{}
	if b == nil {
		c, err := lease.Derive(DefaultDelay, DefaultThreshold)
		return &lease.State{Constants: c}, err
	}
	if err := proto.Unmarshal(b, p); err != nil {
		return nil, fmt.Errorf("%w: lease state: %w", dberr.ErrDamaged, err)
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

// Defaults of SameSubnetDelay and SameSubnetThreshold, from which the lease constants follow.
const (
	DefaultDelay     = 250 * time.Millisecond
	DefaultThreshold = 4
)
