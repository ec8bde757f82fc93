package engine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload"
	"clusd/internal/workload/all"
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
	live, err := ViewClone(tx, c.Name)
	if err != nil {
		return nil, err
	}
	fit := func(node uint32) bool {
		score, scored := live.Scores[node]
		return online[node] && scored && score >= 0
	}
	if w := all.Find(c.Type); w != nil {
		var candidates []workload.Candidate
		ids := map[string]uint32{}
		for _, n := range nodes {
			if _, at := c.On(n.ID); at >= 0 {
				candidates = append(candidates, workload.Candidate{Node: n.Name, Online: online[n.ID], Fit: fit(n.ID)})
				ids[registry.FoldName(n.Name)] = n.ID
			}
		}
		return recordedCopies(tx, c, w, candidates, ids)
	}
	known := len(c.Lineage) > 0 && c.Lineage[0] != failover.PrimaryUnknown
	for _, i := range c.Instances {
		// Beside a running primary, the planner would switch over to any instance with a score.
		if fit(i.Node) && (!known || len(live.Roles) > 0) || slices.Contains(c.Lineage, i.Resource) {
			copies = append(copies, []uint32{i.Node})
		}
	}
	return copies, nil
}

// recordedCopies is currentCopies for a clone that keeps a record. ids has the nodes of the
// candidates by folded name. A holder without an instance counts as the absent node 0.
func recordedCopies(
	tx *registry.Tx, c *clonestore.Clone, w workload.Workload, candidates []workload.Candidate, ids map[string]uint32,
) ([][]uint32, error) {
	record, err := c.Record(tx)
	if err != nil {
		return nil, err
	}
	sets, err := w.Holders(record, candidates)
	if err != nil {
		return nil, fmt.Errorf("read the copies of clone %q: %w", c.Name, err)
	}
	copies := make([][]uint32, len(sets))
	for i, holders := range sets {
		for _, node := range holders {
			copies[i] = append(copies[i], ids[registry.FoldName(node)])
		}
	}
	return copies, nil
}
