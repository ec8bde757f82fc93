package clusdb

import (
	"crypto/cipher"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/archive"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// MemberFate says what a restore does with a node or the witness.
type MemberFate uint8

// The fates.
const (
	MemberRestored     MemberFate = iota // this node
	MemberFollows                        // remains a member
	MemberLeftOut                        // named in RestoreOptions.Evict
	MemberStaysEvicted                   // the local replica knows that it was evicted after the backup
	MemberJoinedLater                    // only the local replica knows it, so it must join again
)

// RestoredMember is a node, or the witness, that the archive or the local replica knows.
type RestoredMember struct {
	Name    string
	Witness bool
	Fate    MemberFate
}

// roster lists the replicas and nodes of a database.
type roster struct {
	members  *registry.Members
	nodes    []schema.Node
	nextNode uint32
}

func readRoster(tx *registry.Tx) (r roster, err error) {
	if r.members, err = tx.Members(); err != nil {
		return r, err
	}
	if r.nextNode, err = tx.DWord(registry.Root, schema.ValNextNodeID, firstNode+1); err != nil {
		return r, err
	}
	r.nodes, err = schema.Nodes(tx)
	return r, err
}

// active returns the replicas that are not leaving.
func (r *roster) active() []*pb.Member {
	return slices.DeleteFunc(slices.Clone(r.members.List), func(p *pb.Member) bool { return p.Leaving })
}

// nodeOf returns the node of a replica. For the witness, only the name is set.
func (r *roster) nodeOf(p *pb.Member) schema.Node {
	if i := slices.IndexFunc(r.nodes, func(n schema.Node) bool { return n.ID == p.Node }); i >= 0 {
		return r.nodes[i]
	}
	return schema.Node{Name: p.Name}
}

// replicaOf returns the active replica of a node of another roster, or nil. Node IDs alone do not
// identify a node, because two epochs can assign the same one.
func (r *roster) replicaOf(n schema.Node) *pb.Member {
	for _, p := range r.active() {
		if own := r.nodeOf(p); own.ID == n.ID && own.Instance == n.Instance && registry.SameName(own.Name, n.Name) {
			return p
		}
	}
	return nil
}

// removed reports whether a replica is leaving or revoked.
func (r *roster) removed(copyID uint64) bool {
	return r.members.Find(copyID).GetLeaving() || r.members.Revoked(copyID)
}

// localReplica is what a restore learns from the replica that it replaces.
type localReplica struct {
	roster
	id      *pb.LogID // nil if unknown
	index   uint64
	newer   bool // than the archive
	content inventory
}

func (l *localReplica) read(tx *registry.Tx, c cipher.AEAD) (err error) {
	l.index = tx.Index()
	if l.roster, err = readRoster(tx); err != nil {
		return err
	}
	l.content, err = readInventory(tx, c)
	return err
}

// memberPlan is the membership with which the new epoch begins.
type memberPlan struct {
	archived roster
	keep     []*pb.Member
	evicted  []uint32 // node IDs
	nextNode uint32
}

// planMembers decides who is a member after the restore. It starts from the archive, and applies
// the evictions and replacements that the local replica knows.
func (r *ClusterRestore) planMembers(tx *registry.Tx, local *localReplica) (*memberPlan, error) {
	archived, err := readRoster(tx)
	if err != nil {
		return nil, err
	}
	if err = r.checkNames(&archived, local); err != nil {
		return nil, err
	}
	plan := &memberPlan{archived: archived, nextNode: max(archived.nextNode, local.nextNode)}
	for _, p := range archived.active() {
		node, fate := archived.nodeOf(p), MemberFollows
		kept := proto.CloneOf(p)
		switch current := local.replicaOf(node); {
		case !p.Witness && registry.SameName(node.Name, r.o.Node):
			fate, r.id.Node = MemberRestored, p.Node
			kept = &pb.Member{Copy: r.id.Copy, Node: p.Node, Addresses: r.o.Addresses, Version: registry.CommandVersion}
		case containsName(r.o.Evict, node.Name):
			fate, kept = MemberLeftOut, nil
		case r.o.NewIdentity:
			kept.Addresses = nil // the machine there belongs to the original cluster
		case current != nil && !archived.removed(current.Copy) && (current.Copy != p.Copy || local.newer):
			kept = current
		case local.removed(p.Copy):
			fate, kept = MemberStaysEvicted, nil
		}
		if kept == nil {
			plan.evicted = append(plan.evicted, p.Node)
		} else {
			plan.keep = append(plan.keep, kept)
		}
		r.Members = append(r.Members, RestoredMember{node.Name, p.Witness, fate})
	}
	for _, p := range local.active() {
		if node := local.nodeOf(p); p.Copy != local.id.Copy && archived.replicaOf(node) == nil {
			r.Members = append(r.Members, RestoredMember{node.Name, p.Witness, MemberJoinedLater})
		}
	}
	for _, p := range slices.Concat(archived.members.List, local.members.List) {
		r.addresses = append(r.addresses, p.Addresses...)
	}
	slices.Sort(r.addresses)
	if r.addresses = slices.Compact(r.addresses); len(r.addresses) > maxProbeAddresses {
		return nil, fmt.Errorf("%w: its members have more than %d addresses", archive.ErrDamaged, maxProbeAddresses)
	}
	return plan, nil
}

func containsName(list []string, name string) bool {
	return slices.ContainsFunc(list, func(s string) bool { return registry.SameName(s, name) })
}

// checkNames checks the names in the options against the archive and the local replica.
func (r *ClusterRestore) checkNames(archived *roster, local *localReplica) error {
	var all, nodes []string
	for _, p := range archived.active() {
		name := archived.nodeOf(p).Name
		if all = append(all, name); !p.Witness {
			nodes = append(nodes, name)
		}
	}
	if !containsName(nodes, r.o.Node) {
		return fmt.Errorf("%w: this node is %s; restore on one of %q", ErrNotMember, r.o.Node, nodes)
	}
	for _, name := range r.o.Evict {
		if registry.SameName(name, r.o.Node) {
			return fmt.Errorf("%w: %s is this node, and cannot be evicted", ErrNotMember, name)
		}
		if !containsName(all, name) {
			return fmt.Errorf("%w: cannot evict %q; the backup has %q", ErrNotMember, name, all)
		}
	}
	if !r.HasLocal {
		return nil
	}
	self := local.members.Find(local.id.Copy)
	if self == nil || self.Leaving {
		return errors.New("this node was evicted or replaced, as its database says: restore the cluster on another one")
	}
	if name := local.nodeOf(self).Name; !strings.EqualFold(name, r.o.Node) {
		return fmt.Errorf("the database in %s is that of %q, not of %s", r.dir, name, r.o.Node)
	}
	return nil
}

// apply writes the planned membership. All nodes must be Down. A replica that loses its record is
// revoked at once.
func (plan *memberPlan) apply(b *epochBuilder, self uint32) error {
	for _, node := range plan.evicted {
		if node == quorum.WitnessNode {
			continue
		}
		if err := b.update(func(tx *registry.Tx) error { return schema.RemoveNode(tx, strconv.FormatUint(uint64(node), 10)) }); err != nil {
			return err
		}
	}
	return b.update(func(tx *registry.Tx) error {
		errs := []error{tx.SetDWord(registry.Root, schema.ValNextNodeID, plan.nextNode)}
		for _, p := range plan.archived.members.List {
			errs = append(errs, tx.SetHidden(registry.MemberName(p.Copy), nil))
		}
		for _, p := range plan.keep {
			errs = append(errs, tx.SetMember(p))
		}
		for id := range b.LeaseState.Nodes {
			if !slices.ContainsFunc(plan.keep, func(p *pb.Member) bool { return lease.NodeID(p.Node) == id }) {
				errs = append(errs, tx.AddLeaseCommand(lease.Command{Kind: lease.CommandRemove, Node: id}))
			}
		}
		// The node may have been a learner when the backup was made.
		errs = append(errs, tx.AddLeaseCommand(lease.Command{Kind: lease.CommandRole, Node: lease.NodeID(self), Role: lease.Member}))
		return errors.Join(errs...)
	})
}
