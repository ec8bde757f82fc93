package clusdb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// Errors of an eviction.
var (
	ErrLastNode = errors.New("the only node of the cluster cannot be evicted")
	ErrQuorum   = errors.New("the rest of the cluster would have no quorum")
	ErrEvicted  = errors.New("this node has been evicted from the cluster") // why the database stopped; SetAside then renames its directory
)

// Evict removes a node from the cluster permanently, even if it is down. WitnessNode selects the
// witness. The caller must ensure that the node owns no groups.
//
// Evict returns when the change is complete. The replica is removed and its certificate revoked
// later, once the node is Down. The node learns that at its next contact with another node, and
// stops with ErrEvicted. Evict may use the space reserve, because a full disk may be the reason for
// the eviction. Errors: ErrNotFound, ErrLastNode, ErrQuorum.
func (db *DB) Evict(ctx context.Context, who registry.Who, node uint32) error {
	if err := db.Commit(ctx, who, func(tx *registry.Tx) error { return EvictNode(tx, node) }); err != nil {
		return err
	}
	return db.Settled(ctx)
}

// EvictNode is Evict as part of a larger update.
func EvictNode(tx *registry.Tx, node uint32) error {
	m, err := tx.Members()
	if err != nil {
		return err
	}
	q, err := readQuorum(tx, m)
	switch {
	case err != nil:
		return err
	case m.ReplicaOf(lease.NodeID(node)) == 0:
		return fmt.Errorf("evict node %d: %w", node, registry.ErrNotFound)
	case !slices.ContainsFunc(m.List, func(p *pb.Member) bool { return !p.Witness && !p.Leaving && p.Node != node }):
		return fmt.Errorf("evict node %d: %w", node, ErrLastNode)
	case !q.SurvivesEvict(node):
		return fmt.Errorf("evict node %d: %w", node, ErrQuorum)
	}
	if err = markLeaving(tx, node); err != nil || node == quorum.WitnessNode {
		return err
	}
	return schema.RemoveNode(tx, strconv.FormatUint(uint64(node), 10))
}

// Voteless waits until an evicted node has lost its vote. Until then the others may need it for
// their majority, so its machine must not be destroyed. On the evicted node it returns at once. It
// returns ctx's error or ErrClosed.
func (db *DB) Voteless(ctx context.Context, node uint32) error {
	tick := time.NewTicker(db.tick())
	defer tick.Stop()
	for db.NodeID() != node {
		q, err := db.Quorum()
		if err == nil && !slices.ContainsFunc(q.Votes, func(v quorum.Vote) bool { return v.Node == node && v.Leaving && v.Votes }) {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		case <-db.done:
			return ErrClosed
		}
	}
	return nil
}
