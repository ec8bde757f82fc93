package metrics

import (
	"errors"

	"clusd/clusdb/registry"
	"clusd/failover/engine"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload"
	"clusd/internal/workload/all"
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
	workloads, err := engine.WorkloadClones(tx)
	for _, c := range workloads {
		all.Find(c.Type).Measure(c, workloadGauges{g})
	}
	return err
}

// workloadMetrics lists the metrics of all workloads.
func workloadMetrics() (list []metric) {
	for _, w := range all.Workloads {
		for _, m := range w.Metrics() {
			list = append(list, metricOf(m))
		}
	}
	return list
}

func metricOf(m workload.Metric) metric { return metric{m.Name, m.Help, m.Labels} }

// workloadGauges implements workload.Gauges.
type workloadGauges struct{ gauges }

func (g workloadGauges) Set(m workload.Metric, value float64, labels ...string) {
	g.set(metricOf(m), value, labels...)
}

func (g workloadGauges) SetBool(m workload.Metric, ok bool, labels ...string) {
	g.setBool(metricOf(m), ok, labels...)
}

func (g workloadGauges) SetState(m workload.Metric, state string, labels ...string) {
	g.setState(metricOf(m), m.States, state, labels...)
}
