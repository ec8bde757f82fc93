package clusdb

import (
	"errors"
	"fmt"
	"slices"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// joiningNode describes a node that is about to get a replica.
type joiningNode struct {
	FormOptions
	key     []byte // hash of the public key
	version uint32 // newest command version that it knows
	replace bool   // takes the place of the node of this name, or of the witness, whose copy is lost
	witness bool   // the node only votes
}

// admit writes the records of a new replica. The leader then makes it a raft learner, a voter and a
// lease member.
func admit(tx *registry.Tx, n joiningNode) (*pb.Member, error) {
	nodes, err := schema.Nodes(tx)
	if err != nil {
		return nil, err
	}
	s := seeder{FormOptions: n.FormOptions, tx: tx}
	for _, o := range nodes {
		if registry.SameName(o.Name, n.Node) {
			s.id = o.ID
		}
	}
	cluster, err := schema.ClusterName(tx)
	if err == nil {
		err = checkWitness(tx, n, s.id, cluster)
	}
	switch {
	case err != nil:
	case s.id != 0 && !n.replace:
		err = refused(peer.ErrNameTaken, "name is taken: %s is node %d of cluster %s", n.Node, s.id, cluster)
	case registry.SameName(cluster, n.Node):
		err = refused(peer.ErrNameTaken, "name is taken: %s is the name of the cluster", n.Node)
	case n.witness:
		s.id = quorum.WitnessNode
	case s.id == 0 && n.replace:
		err = refused(peer.ErrBadRequest, "no node of cluster %s has the name %s; one that was evicted joins without --replace", cluster, n.Node)
	case s.id != 0:
		err = markLeaving(tx, s.id)
	default:
		err = s.newNode()
	}
	if err != nil {
		return nil, err
	}
	id, err := tx.NextReplicaID()
	if err == nil {
		err = addKeyHolder(tx, id)
	}
	if err != nil {
		return nil, err
	}
	m, role := &pb.Member{Copy: id, Node: s.id, Addresses: n.Addresses, Version: n.version, Key: n.key}, lease.Learner
	if n.witness {
		m.Witness, m.Name, role = true, n.Node, lease.Witness
	}
	return m, errors.Join(tx.SetMember(m), tx.AddLeaseCommand(lease.Command{Kind: lease.CommandRole, Node: lease.NodeID(s.id), Role: role}))
}

// checkWitness ensures that there is at most one witness and that its name is unique. node is the
// existing node with the joining node's name, or 0.
func checkWitness(tx *registry.Tx, n joiningNode, node uint32, cluster string) error {
	m, err := tx.Members()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(m.List, func(p *pb.Member) bool { return p.Witness && !p.Leaving })
	store, err := tx.WitnessSetting()
	switch {
	case err != nil:
		return err
	case store != nil && n.witness:
		return refused(peer.ErrBadRequest, "cluster %s has a witness already, %s; remove it first", cluster, store.Name)
	case store != nil && n.version < registry.WitnessVersion:
		return refused(peer.ErrBadRequest, "cluster %s has a witness on storage, which %s is too old to use; upgrade it first", cluster, n.Node)
	case i >= 0 && registry.SameName(m.List[i].Name, n.Node) && (!n.witness || !n.replace):
		return refused(peer.ErrNameTaken, "name is taken: %s is the witness of cluster %s", n.Node, cluster)
	case !n.witness:
		return checkSecrets(tx, n, m, cluster)
	case node != 0:
		return refused(peer.ErrNameTaken, "name is taken: %s is node %d of cluster %s", n.Node, node, cluster)
	case i >= 0 && !n.replace:
		return refused(peer.ErrBadRequest, "cluster %s has a witness already, %s; evict it first, or replace it if it is lost", cluster, m.List[i].Name)
	case i >= 0:
		return markLeaving(tx, quorum.WitnessNode)
	}
	return nil
}

func refused(reason error, format string, args ...any) error {
	return &peer.Refused{Reason: reason, Text: fmt.Sprintf(format, args...)}
}

// newNode assigns the node ID and creates the node's key and interfaces. Clients can change or
// delete NextNodeID, so the ID is raised above all existing ones, and a value close to the
// witness's ID is ignored.
func (s *seeder) newNode() error {
	next, err := s.tx.DWord(registry.Root, schema.ValNextNodeID, firstNode+1)
	if err != nil {
		return err
	}
	if next > quorum.WitnessNode/2 {
		next = firstNode + 1
	}
	m, err := s.tx.Members()
	if err != nil {
		return err
	}
	for _, p := range m.List {
		if !p.Witness {
			next = max(next, p.Node+1)
		}
	}
	s.id = next
	return errors.Join(s.tx.SetDWord(registry.Root, schema.ValNextNodeID, next+1), s.nodeKey(), s.networks())
}

// markLeaving marks the replicas of a node as leaving. The leader removes them once the node is
// Down.
func markLeaving(tx *registry.Tx, node uint32) error {
	m, err := tx.Members()
	if err != nil {
		return err
	}
	for _, p := range m.List {
		if p.Node != node || p.Leaving {
			continue
		}
		if err := tx.EditMember(p.Copy, func(m *pb.Member) { m.Leaving = true }); err != nil {
			return err
		}
	}
	return nil
}
