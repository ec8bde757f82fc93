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
	ErrEvicted  = errors.New("this node has been evicted from the cluster") // why the database stopped: SetAside takes its files away
)

// Evict takes a node, or with WitnessNode the witness, out of the cluster for good, also one that is down. Its copy of the
// database goes, and its certificate is refused, once it is Down; the node itself learns that when it next hears of
// another, and stops with ErrEvicted. Evict returns when the change is complete, which is before that. The caller has seen to it that the node
// owns no groups. It may use the reserve of space: the node may be leaving for its full disk. ErrNotFound, ErrLastNode, ErrQuorum.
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

// Voteless returns when an evicted node has no vote any more. Before that the others may need it for their majority, so its machine must not be
// destroyed. On the node itself it returns at once. The error is ctx's.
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
