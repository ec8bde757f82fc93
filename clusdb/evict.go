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
func (db *DB) Evict(ctx context.Context, who Who, node uint32) error {
	if err := db.Commit(ctx, who, func(tx *Tx) error { return EvictNode(tx, node) }); err != nil {
		return err
	}
	return db.Settled(ctx)
}

// EvictNode is Evict as part of a larger update.
func EvictNode(tx *Tx, node uint32) error {
	m, err := tx.members()
	if err != nil {
		return err
	}
	q, err := tx.readQuorum(m)
	switch {
	case err != nil:
		return err
	case m.replicaOf(lease.NodeID(node)) == 0:
		return fmt.Errorf("evict node %d: %w", node, ErrNotFound)
	case !slices.ContainsFunc(m.list, func(p *pb.Member) bool { return !p.Witness && !p.Leaving && p.Node != node }):
		return fmt.Errorf("evict node %d: %w", node, ErrLastNode)
	case !q.SurvivesEvict(node):
		return fmt.Errorf("evict node %d: %w", node, ErrQuorum)
	}
	if err = tx.markLeaving(node); err != nil || node == WitnessNode {
		return err
	}
	return tx.removeNode(strconv.FormatUint(uint64(node), 10))
}

// Voteless returns when an evicted node has no vote any more. Before that the others may need it for their majority, so its machine must not be
// destroyed. On the node itself it returns at once. The error is ctx's.
func (db *DB) Voteless(ctx context.Context, node uint32) error {
	tick := time.NewTicker(db.tick())
	defer tick.Stop()
	for db.NodeID() != node {
		q, err := db.Quorum()
		if err == nil && !slices.ContainsFunc(q.Votes, func(v Vote) bool { return v.Node == node && v.Leaving && v.Votes }) {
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

// removeNode removes a node, its interfaces, and its place in the lists of owners.
func (tx *Tx) removeNode(node string) error {
	if err := tx.DeleteTree(Root, KeyNodes+`\`+node); err != nil {
		return err
	}
	cards, err := Objects(tx, ClassNetInterface)
	if err != nil {
		return err
	}
	for _, o := range cards {
		of, err := tx.String(o.Key, ValNode)
		if err == nil && of == node {
			err = tx.DeleteTree(Root, KeyNetworkInterfaces+`\`+o.ID)
		}
		if err != nil {
			return err
		}
	}
	for _, l := range []struct {
		class Class
		value string
	}{{ClassGroup, ValPreferredOwners}, {ClassResource, ValPossibleOwners}, {ClassResourceType, ValPossibleNodes}} {
		if err := tx.removeFromLists(l.class, l.value, node); err != nil {
			return err
		}
	}
	return errors.Join(Touch(tx, ClassNode), Touch(tx, ClassNetInterface))
}

// removeFromLists takes a node out of a list that objects of a class have. The only possible owner of a resource stays in its list, since an empty
// one excludes nobody: the resource then runs nowhere until a client says where it may. No node gets the number again.
func (tx *Tx) removeFromLists(c Class, value, node string) error {
	all, err := Objects(tx, c)
	if err != nil {
		return err
	}
	for _, o := range all {
		owners, err := tx.Strings(o.Key, value)
		if err != nil {
			return err
		}
		left := slices.DeleteFunc(slices.Clone(owners), func(s string) bool { return s == node })
		if len(left) == len(owners) || len(left) == 0 && c == ClassResource {
			continue
		}
		if err := tx.SetStrings(o.Key, value, left); err != nil {
			return err
		}
	}
	return nil
}

// DeleteTree deletes a key, if it is there, with all below it.
func (tx *Tx) DeleteTree(parent KeyID, path string) error {
	key, err := tx.OpenKey(parent, path)
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	var subs []string
	for k, err := range tx.SubKeys(key) {
		if err != nil {
			return err
		}
		subs = append(subs, k.Name)
	}
	for _, name := range subs {
		if err := tx.DeleteTree(key, name); err != nil {
			return err
		}
	}
	return tx.DeleteKey(parent, path)
}
