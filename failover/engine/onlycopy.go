package engine

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/drbd"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
	drbdrule "clusd/internal/workload/drbd/rule"
	postgresrule "clusd/internal/workload/postgres/rule"
)

// ErrOnlyCopy is wrapped by the refusal to remove the nodes or instances that a clone's data needs.
var ErrOnlyCopy = errors.New("the only current copy")

// EvictNode is clusdb.EvictNode. Without force, it also applies CheckCopies to every clone.
func EvictNode(tx *registry.Tx, node uint32, force bool) error {
	if force {
		return clusdb.EvictNode(tx, node)
	}
	list, refusal := clonestore.List(tx)
	for _, c := range list {
		refusal = errors.Join(refusal, CheckCopies(tx, c, node))
	}
	return cmp.Or(clusdb.EvictNode(tx, node), refusal) // a refusal that no force overrides comes first
}

// CheckCopies refuses to remove a clone's instances from some nodes if one of them has current data,
// unless the remaining nodes that are up have all of it. A node that is down may never return, and
// a stopped instance is about to fall behind a running one.
func CheckCopies(tx *registry.Tx, c *clonestore.Clone, removed ...uint32) error {
	if c.PromotedMax == 0 || len(removed) == 0 {
		return nil
	}
	nodes, nodesErr := schema.Nodes(tx)
	states, statesErr := tx.NodeStates()
	online, onlineErr := onlineInstances(tx, c)
	copies, err := currentCopies(tx, c, nodes, online)
	if err = errors.Join(nodesErr, statesErr, onlineErr, err); err != nil {
		return err
	}
	running := slices.ContainsFunc(removed, func(n uint32) bool { return online[n] })
	lacking := func(n uint32) bool {
		return slices.Contains(removed, n) || running && !online[n] ||
			!slices.ContainsFunc(states, func(s registry.NodeState) bool { return s.Node == n && s.Up })
	}
	if slices.ContainsFunc(copies, func(holders []uint32) bool { return !slices.ContainsFunc(holders, lacking) }) {
		return nil
	}
	var needed []string
	for _, n := range nodes {
		if slices.Contains(removed, n.ID) && slices.Contains(slices.Concat(copies...), n.ID) {
			needed = append(needed, n.Name)
		}
	}
	if needed == nil {
		return nil
	}
	return fmt.Errorf("%s may have %w of the data of clone %q: start its other instances and wait until one can take over, "+
		"or use the option force and risk that data", strings.Join(needed, " or "), ErrOnlyCopy, c.Name)
}

// onlineInstances returns the nodes on which a clone's instance is online.
func onlineInstances(tx *registry.Tx, c *clonestore.Clone) (map[uint32]bool, error) {
	online := map[uint32]bool{}
	for _, i := range c.Instances {
		l, err := peek[failover.ResourceLive](tx, resourceRecord(i.Resource))
		if err != nil {
			return nil, err
		}
		online[i.Node] = l != nil && l.State == failover.ResourceOnline
	}
	return online, nil
}

// currentCopies returns sets of nodes, each of which has every acknowledged write of a clone.
func currentCopies(tx *registry.Tx, c *clonestore.Clone, nodes []schema.Node, online map[uint32]bool) (copies [][]uint32, err error) {
	if drbd.IsType(c.Type) {
		return diskCopies(tx, c, nodes, online)
	}
	if postgres.IsType(c.Type) {
		return recordedCopies(tx, c, nodes)
	}
	live, err := ViewClone(tx, c.Name)
	if err != nil {
		return nil, err
	}
	known := len(c.Lineage) > 0 && c.Lineage[0] != failover.PrimaryUnknown
	for _, i := range c.Instances {
		// Beside a running primary, the planner would switch over to any instance with a score.
		score, scored := live.Scores[i.Node]
		fit := online[i.Node] && scored && score >= 0 && (!known || len(live.Roles) > 0)
		if fit || slices.Contains(c.Lineage, i.Resource) {
			copies = append(copies, []uint32{i.Node})
		}
	}
	return copies, nil
}

// recordedCopies is currentCopies for a database. The primary has every commit, and so have its
// synchronous standbys together. A member without an instance counts as the absent node 0.
func recordedCopies(tx *registry.Tx, c *clonestore.Clone, nodes []schema.Node) ([][]uint32, error) {
	text, err := c.Record(tx)
	if text == "" {
		return nil, err
	}
	var record postgresrule.Record
	if err = json.Unmarshal([]byte(text), &record); err != nil {
		return nil, fmt.Errorf("read the record of clone %q: %w", c.Name, err)
	}
	nodeOf := func(m postgresrule.Member) uint32 {
		for _, n := range nodes {
			if _, at := c.On(n.ID); at >= 0 && registry.SameName(n.Name, m.Node) {
				return n.ID
			}
		}
		return 0
	}
	var standbys []uint32
	for _, m := range record.Standbys {
		standbys = append(standbys, nodeOf(m))
	}
	if standbys == nil {
		return [][]uint32{{nodeOf(record.Primary)}}, nil
	}
	return [][]uint32{{nodeOf(record.Primary)}, standbys}, nil
}

// diskCopies is currentCopies for a replicated disk. The record learns late of a disk that has
// dropped out, so a current copy counts only if its instance has a score, or has stopped as the
// only current one. If no copy counts, all are needed.
func diskCopies(tx *registry.Tx, c *clonestore.Clone, nodes []schema.Node, online map[uint32]bool) (copies [][]uint32, err error) {
	text, textErr := c.Record(tx)
	record, recordErr := drbdrule.DecodeRecord(text)
	live, err := ViewClone(tx, c.Name)
	if err = errors.Join(textErr, recordErr, err); err != nil {
		return nil, fmt.Errorf("read the copies of clone %q: %w", c.Name, err)
	}
	var all, current []uint32
	for _, n := range nodes {
		if _, at := c.On(n.ID); at < 0 {
			continue
		}
		all = append(all, n.ID)
		isCurrent := func(x drbdrule.Copy) bool { return x.Standing == drbdrule.Current && registry.SameName(x.Node, n.Name) }
		if slices.ContainsFunc(record.Copies[:], isCurrent) {
			current = append(current, n.ID)
		}
	}
	for _, n := range current {
		if score, scored := live.Scores[n]; len(current) == 1 && !online[n] || online[n] && scored && score >= 0 {
			copies = append(copies, []uint32{n})
		}
	}
	if copies == nil {
		return [][]uint32{all}, nil
	}
	return copies, nil
}
