package clusdb

import (
	"context"
	"slices"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/quorum"
	"clusd/internal/witness/proxy"
)

// The nodes prove that they share a witness store: see internal/witness/DESIGN.md, "Proof of
// sharing". The links check the stamps. This file carries them between the nodes, and judges the
// results.

// slotOwners returns the raft IDs that own the slots of the witness id.
func (k *witnessKeeper) slotOwners(id uint64) []uint64 {
	for _, p := range k.db.members.Load().Stores {
		if p.Copy == id {
			return p.Store.Owners
		}
	}
	return nil
}

// passOn gives a replica's last report to the link of its witness. The caller holds k.mu.
func (k *witnessKeeper) passOn(from uint64) {
	r := k.reports[from]
	if l, ok := k.links[r.Id]; ok {
		l.Heard(slices.Index(k.slotOwners(r.Id), from), proxy.Condition(r.Condition), proxy.Sharing{Stamp: r.Stamp, Sees: r.Sees})
	}
}

// slotOwner implements proxy.LinkOptions.Peer for the witness id. It takes no lock.
func (k *witnessKeeper) slotOwner(id uint64, slot int) (name string, mayVote bool) {
	owners := k.slotOwners(id)
	if slot >= len(owners) {
		return "", false
	}
	p := k.db.members.Load().Find(owners[slot])
	if p == nil {
		return "", false
	}
	name, weight := "another node", true
	if f := k.db.membership.settings.Load(); f != nil && f.names[p.Node] != "" {
		name, weight = f.names[p.Node], !f.noWeight[p.Node]
	}
	conf := k.db.conf.Load()
	votes := slices.Contains(conf.GetVoters(), p.Copy) || slices.Contains(conf.GetVotersOutgoing(), p.Copy)
	return name, votes || weight && !p.Leaving && k.db.pos.Load().State.Nodes[lease.NodeID(p.Node)].Up
}

// provenShared reports whether each node that may vote sees the fresh writes of each other one in
// the witness id. A node of release 7c9540df reports no stamp, and is left out.
func (k *witnessKeeper) provenShared(q quorum.Quorum, id uint64) bool {
	owners, sees := k.slotOwners(id), map[uint32][]uint32{} // by slot
	for _, v := range q.Votes {
		if r := k.report(v.Copy, id); r.GetStamp() != 0 && v.Up && v.Weight && !v.Leaving {
			sees[uint32(slices.Index(owners, v.Copy))] = r.Sees
		}
	}
	for reader, seen := range sees {
		others := 0
		for _, writer := range seen {
			if _, counts := sees[writer]; counts && writer != reader {
				others++
			}
		}
		if others < len(sees)-1 {
			return false
		}
	}
	return true
}

// disagreement returns advice for a node that does not find the witness in a store in which another
// node finds it, and otherwise "". A cache shows that after the store has been formatted again.
func (k *witnessKeeper) disagreement(q quorum.Quorum, r *pb.WitnessReport) string {
	if proxy.Condition(r.Condition) != proxy.Damaged {
		return ""
	}
	for _, v := range q.Votes {
		if k.dependsOnStore(v) && proxy.Condition(k.report(v.Copy, r.Id).GetCondition()) == proxy.Working {
			return "; " + v.Name + " finds the witness there, so " + proxy.MayBeUnshared
		}
	}
	return ""
}

// testSharing has every Up node write the new witness p, one after the other, and checks that each
// one reads what the others have written. It takes two passes, because a cache passes on the first
// read. Error: ErrWitnessTest.
func (db *DB) testSharing(ctx context.Context, p *pb.Member) ([]WitnessProbe, error) {
	var earlier, pass storeTests
	for range 2 {
		var err error
		if pass, err = db.testOnAllNodes(ctx, p); err != nil {
			return pass.probes(), err
		}
		for _, reader := range pass {
			for _, writer := range earlier {
				slot := slices.Index(p.Store.Owners, writer.node.Copy)
				if slot >= 0 && slot < len(reader.Stamps) && reader.Stamps[slot] < writer.Stamp && writer.node.Copy != reader.node.Copy {
					reader.Error = proxy.Describe(proxy.MissedWrite(writer.node.Name))
				}
			}
			earlier = append(earlier, reader)
		}
		if err = pass.failure(); err != nil {
			return pass.probes(), err
		}
	}
	return pass.probes(), nil
}
