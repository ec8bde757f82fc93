package metrics

import (
	"errors"

	"clusd/clusdb/registry"
	"clusd/failover/engine"
	"clusd/internal/cluster/clonestore"
)

var (
	metricInstance  = metric{"clusd_clone_instance_active", "1 if the instance of a clone on a node is running.", []string{"clone", "node"}}
	metricPromoted  = metric{"clusd_clone_instance_promoted", "1 if the instance of a promotable clone on a node is a primary.", []string{"clone", "node"}}
	metricScore     = metric{"clusd_clone_promotion_score", "Promotion score of an instance. No series if it has none.", []string{"clone", "node"}}
	metricPrimaries = metric{"clusd_clone_primaries", "Number of primaries of a promotable clone.", []string{"clone"}}
)

// cloneMetrics collects the states of clones. nodes holds the names of the nodes by ID.
func cloneMetrics(tx *registry.Tx, g gauges, nodes map[uint32]string) error {
	list, err := clonestore.List(tx)
	if err != nil {
		return err
	}
	for _, c := range list {
		state, stateErr := engine.DescribeClone(tx, c, nodes)
		live, liveErr := engine.ViewClone(tx, c.Name)
		if err = errors.Join(stateErr, liveErr); err != nil {
			return err
		}
		primaries := 0.0
		for at, i := range state.Instances {
			if i.Node == "" { // it was evicted
				continue
			}
			if g.setBool(metricInstance, i.Active && !i.Failed, c.Name, i.Node); c.PromotedMax > 0 {
				g.setBool(metricPromoted, i.Promoted, c.Name, i.Node)
			}
			if score, has := live.Scores[c.Instances[at].Node]; has {
				g.set(metricScore, float64(score), c.Name, i.Node)
			}
			if i.Promoted {
				primaries++
			}
		}
		if c.PromotedMax > 0 {
			g.set(metricPrimaries, primaries, c.Name)
		}
	}
	databases, err := engine.Databases(tx)
	disks, disksErr := engine.ReplicatedDisks(tx)
	if err = errors.Join(err, disksErr); err == nil {
		databaseMetrics(g, databases)
		copyMetrics(g, disks)
	}
	return err
}
