package metrics

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/failover/detect"
	"clusd/failover/engine"
	"clusd/failover/query"
	"clusd/resmon"
	"clusd/resmon/guard"
)

// clusterMetrics collects the cluster state on each scrape. Every node reports the whole cluster,
// as seen in its own replica.
type clusterMetrics struct {
	node    string
	db      *clusdb.DB
	eng     *engine.Engine
	monitor func() resmon.Status

	mu      sync.Mutex            // guards the fields below
	counted time.Duration         // moves up to this cluster time are not counted again
	moves   map[[2]string]float64 // by group and kind
}

func newClusterMetrics(node string, db *clusdb.DB, eng *engine.Engine, monitor func() resmon.Status) *clusterMetrics {
	return &clusterMetrics{node: node, db: db, eng: eng, monitor: monitor, counted: math.MaxInt64, moves: map[[2]string]float64{}}
}

// startCountingMoves sets the cluster time from which moves are counted to the moment when this
// node becomes active. Its replica has all earlier moves by then. Wall clocks are unsuitable,
// because they can be set and differ between nodes.
func (m *clusterMetrics) startCountingMoves(ctx context.Context) {
	if m.db.WaitReady(ctx) != nil {
		return // the node is stopping
	}
	_ = m.db.Patiently(ctx, func() error { // on failure no moves are counted
		return m.db.View(ctx, func(tx *registry.Tx) error {
			now, err := tx.ClusterTime()
			if err == nil {
				m.mu.Lock()
				m.counted = now
				m.mu.Unlock()
			}
			return err
		})
	})
}

// metric describes one metric family.
type metric struct {
	name, help string
	labels     []string
}

func (m *metric) desc() *prometheus.Desc { return prometheus.NewDesc(m.name, m.help, m.labels, nil) }

// The metric families. The table in docs/metrics.md is generated from them.
var (
	metricInfo          = metric{"clusd_build_info", "1, with the version of the program and the name of the cluster.", []string{"version", "cluster", "node"}}
	metricServing       = metric{"clusd_serving", "1 when this node answers clients.", nil}
	metricLease         = metric{"clusd_run_lease_seconds", "How long resources may still run here without a renewal.", nil}
	metricTerm          = metric{"clusd_raft_term", "Term of raft.", nil}
	metricApplied       = metric{"clusd_raft_applied_index", "Index of the last entry that this node has applied.", nil}
	metricStable        = metric{"clusd_raft_stable_index", "Index up to which changes are complete: no node answers without them.", nil}
	metricSnapshot      = metric{"clusd_raft_snapshot_index", "Index that the log begins after.", nil}
	metricLeader        = metric{"clusd_raft_leader", "1 when this node leads raft.", nil}
	metricHasLeader     = metric{"clusd_quorum", "1 when a leader is known, so that there is quorum.", nil}
	metricVotes         = metric{"clusd_quorum_votes", "Votes in the cluster.", nil}
	metricNeeded        = metric{"clusd_quorum_votes_needed", "Votes that it takes.", nil}
	metricFull          = metric{"clusd_database_full", "1 when changes are refused for lack of space.", nil}
	metricDamaged       = metric{"clusd_store_damaged", "1 while this node's store is being rebuilt, is disputed, or has a damaged file.", nil}
	metricRepairs       = metric{"clusd_store_repairs_total", "Repairs of this node's store since it was opened: damaged files, and differences from the majority.", nil}
	metricNode          = metric{"clusd_node_state", "1 for the state that a node is in: Up, Down, Paused.", []string{"node", "state"}}
	metricVote          = metric{"clusd_node_vote", "1 when a node or witness has a vote now.", []string{"node"}}
	metricGroup         = metric{"clusd_group_state", "1 for the state that a group is in.", []string{"group", "state"}}
	metricOwner         = metric{"clusd_group_owner", "1 for the node that owns a group; the others have no series.", []string{"group", "node"}}
	metricResource      = metric{"clusd_resource_state", "1 for the state that a resource is in.", []string{"resource", "group", "state"}}
	metricInterface     = metric{"clusd_interface_state", "1 for the state that a network interface is in, as the nodes hear of each other.", []string{"interface", "state"}}
	metricNetwork       = metric{"clusd_network_state", "1 for the state that a network is in, by those of its interfaces.", []string{"network", "state"}}
	metricOwned         = metric{"clusd_node_groups", "Groups that a node owns.", []string{"node"}}
	metricMoves         = metric{"clusd_group_moves_total", "Changes of owner of a group since this process became active, by reason: failover, node-loss, move, drain and so on.", []string{"group", "reason"}}
	metricSuspended     = metric{"clusd_resources_suspended", "Resources that are suspended on this node because its run lease has lapsed.", nil}
	metricSuspensions   = metric{"clusd_suspensions_total", "Times that this node has suspended its resources since it started.", nil}
	metricSuspendedTime = metric{"clusd_suspended_seconds_total", "Total duration of these suspensions.", nil}
	metricErrors        = metric{"clusd_metrics_errors", "1 when some of the metrics could not be read.", nil}
)

func metricFamilies() []metric {
	return []metric{
		metricInfo, metricServing, metricLease, metricTerm, metricApplied, metricStable, metricSnapshot, metricLeader, metricHasLeader, metricVotes,
		metricNeeded, metricFull, metricDamaged, metricRepairs,
		metricNode, metricVote, metricGroup, metricOwner, metricResource, metricInterface, metricNetwork, metricOwned, metricMoves,
		metricSuspended, metricSuspensions, metricSuspendedTime, metricErrors,
	}
}

// The states of objects, in the order of their numbers.
var (
	groupStates     = []string{"Online", "Offline", "Failed", "PartialOnline", "Pending"}
	interfaceStates = []string{"Failed", "Unreachable", "Unavailable", "Up"}
	networkStates   = []string{"Unavailable", "Down", "Partitioned", "Up"}
	nodeStates      = []string{"Up", "Down", "Paused"}
	resourceStates  = []string{"Initializing", "Online", "Offline", "Failed", "OnlinePending", "OfflinePending"}
)

func resourceStateName(state uint32) string {
	return map[uint32]string{1: "Initializing", 2: "Online", 3: "Offline", 4: "Failed", 0x81: "OnlinePending", 0x82: "OfflinePending"}[state]
}

func (m *clusterMetrics) Describe(ch chan<- *prometheus.Desc) {
	for _, f := range metricFamilies() {
		ch <- f.desc()
	}
}

// gauges sends values.
type gauges struct{ ch chan<- prometheus.Metric }

func (g gauges) set(m metric, value float64, labels ...string) {
	g.ch <- prometheus.MustNewConstMetric(m.desc(), prometheus.GaugeValue, value, labels...)
}

// count sends the value of a counter.
func (g gauges) count(m metric, value float64) {
	g.ch <- prometheus.MustNewConstMetric(m.desc(), prometheus.CounterValue, value)
}

func (g gauges) setBool(m metric, ok bool, labels ...string) {
	value := 0.0
	if ok {
		value = 1
	}
	g.set(m, value, labels...)
}

// setState sets the gauge of the current state to 1 and those of the other states to 0.
func (g gauges) setState(m metric, states []string, state string, labels ...string) {
	for _, s := range states {
		g.setBool(m, s == state, append(append([]string(nil), labels...), s)...)
	}
}

func (m *clusterMetrics) Collect(ch chan<- prometheus.Metric) {
	g := gauges{ch}
	failed := m.status(g)
	health, repairs := m.db.StoreHealth()
	g.setBool(metricDamaged, health.Condition != clusdb.StoreIntact)
	g.count(metricRepairs, float64(repairs))
	monitor := m.monitor()
	g.set(metricSuspended, float64(len(monitor.Suspended)))
	g.count(metricSuspensions, float64(monitor.Suspensions))
	g.count(metricSuspendedTime, monitor.SuspendedTime.Seconds())
	names := map[string]string{}
	err := m.db.Local(func(tx *registry.Tx) error { return errors.Join(m.objects(tx, g), groupNames(tx, names)) })
	m.collectMoves(ch, names)
	g.setBool(metricErrors, err != nil || failed != nil)
}

// status collects the metrics of raft, quorum and leases.
func (m *clusterMetrics) status(g gauges) error {
	s, err := m.db.Status()
	if err != nil {
		return err
	}
	votes := 0
	for _, v := range s.Quorum.Votes {
		g.setBool(metricVote, v.Votes, v.Name)
		if v.Votes {
			votes++
		}
	}
	_, until := m.db.RunLease()
	g.set(metricInfo, 1, buildinfo.Version, s.Cluster, m.node)
	g.setBool(metricServing, s.Serving)
	g.set(metricLease, max(0, time.Duration(int64(until)-guard.Now()).Seconds()))
	g.set(metricTerm, float64(s.Term))
	g.set(metricApplied, float64(s.Applied))
	g.set(metricStable, float64(s.Stable))
	g.set(metricSnapshot, float64(s.Snapshot))
	g.setBool(metricLeader, s.Leader == s.Copy && s.Leader != 0)
	g.setBool(metricHasLeader, s.Leader != 0)
	g.set(metricVotes, float64(votes))
	g.set(metricNeeded, float64(s.Quorum.Need()))
	g.setBool(metricFull, s.Full)
	return nil
}

// objects collects the states of nodes, groups, resources, interfaces and networks.
func (m *clusterMetrics) objects(tx *registry.Tx, g gauges) error {
	nodes, err := schema.Nodes(tx)
	if err != nil {
		return err
	}
	states, err := tx.NodeStates()
	if err != nil {
		return err
	}
	up, names := map[uint32]bool{}, map[uint32]string{}
	for _, s := range states {
		up[s.Node] = s.Up
	}
	for _, n := range nodes {
		names[n.ID] = n.Name
		state := "Up"
		switch {
		case !up[n.ID]:
			state = "Down"
		case n.Paused:
			state = "Paused"
		}
		g.setState(metricNode, nodeStates, state, n.Name)
	}
	if err = m.groups(tx, g, names); err != nil {
		return err
	}
	return networks(tx, g, up)
}

// networks collects the states of interfaces and of their networks.
func networks(tx *registry.Tx, g gauges, up map[uint32]bool) error {
	interfaces, err := schema.NetworkInterfaces(tx)
	if err != nil {
		return err
	}
	states := map[string][]detect.InterfaceState{}
	for _, i := range interfaces {
		state := detect.InterfaceUnavailable
		if up[i.Node] {
			state = detect.InterfaceUp
			// A stored Unavailable may date from before the node came up.
			if b, e := tx.Volatile(schema.VolatileInterface + i.ID); e == nil && len(b) == 1 && b[0] < byte(detect.InterfaceUnavailable) {
				state = detect.InterfaceState(b[0])
			}
		}
		g.setState(metricInterface, interfaceStates, state.String(), i.Name)
		states[i.Network] = append(states[i.Network], state)
	}
	list, err := schema.Objects(tx, schema.ClassNetwork)
	for _, n := range list {
		g.setState(metricNetwork, networkStates, detect.StateOfNetwork(states[n.ID]).String(), n.Name)
	}
	return err
}

func (m *clusterMetrics) groups(tx *registry.Tx, g gauges, nodes map[uint32]string) error {
	groups, err := schema.Objects(tx, schema.ClassGroup)
	if err != nil {
		return err
	}
	owned, in := map[uint32]float64{}, map[string]string{}
	for _, o := range groups {
		in[o.ID] = o.Name
		live, viewErr := m.eng.ViewGroup(tx, o.ID)
		if viewErr != nil {
			return viewErr
		}
		state, owner := "Offline", uint32(0)
		if live != nil && int(live.State) < len(groupStates) {
			state, owner = groupStates[live.State], live.Owner
		}
		owned[owner]++
		g.setState(metricGroup, groupStates, state, o.Name)
		// Only the owner gets a series, to avoid one for each pair of group and node.
		if name, ok := nodes[owner]; ok {
			g.set(metricOwner, 1, o.Name, name)
		}
	}
	for id, name := range nodes {
		g.set(metricOwned, owned[id], name)
	}
	resources, err := schema.Objects(tx, schema.ClassResource)
	if err != nil {
		return err
	}
	for _, o := range resources {
		live, err := m.eng.ViewResource(tx, o.ID)
		if err != nil {
			return err
		}
		state, group := "Offline", ""
		if live != nil {
			state, group = cmp.Or(resourceStateName(live.State), state), in[live.Group]
		}
		g.setState(metricResource, resourceStates, state, o.Name, group)
	}
	return nil
}

func groupNames(tx *registry.Tx, names map[string]string) error {
	groups, err := schema.Objects(tx, schema.ClassGroup)
	for _, o := range groups {
		names[o.ID] = o.Name
	}
	return err
}

// collectMoves counts the owner changes since the last scrape and sends the totals.
func (m *clusterMetrics) collectMoves(ch chan<- prometheus.Metric, names map[string]string) {
	list, err := recentDecisions(m.eng) // fails without quorum
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil {
		m.count(list, names)
	}
	for key, n := range m.moves {
		ch <- prometheus.MustNewConstMetric(metricMoves.desc(), prometheus.CounterValue, n, key[0], key[1])
	}
}

func (m *clusterMetrics) count(list []engine.Entry, names map[string]string) {
	for i := range list {
		e := &list[i]
		if e.At <= m.counted {
			break
		}
		if e.Action.Move != nil {
			m.moves[[2]string{cmp.Or(names[e.Action.Group], e.Action.Group), string(e.Action.Move.Kind)}]++
		}
	}
	if len(list) > 0 {
		m.counted = max(m.counted, list[0].At)
	}
}

// recentDecisions returns the engine's latest decisions, newest first.
func recentDecisions(eng *engine.Engine) ([]engine.Entry, error) {
	const most, patience = 1000, 5 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	question, err := json.Marshal(query.Question{Kind: "history", Limit: most})
	if err != nil {
		return nil, err
	}
	b, err := eng.Ask(ctx, question)
	if err != nil {
		return nil, err
	}
	var a engine.Answer
	if err := json.Unmarshal(b, &a); err != nil {
		return nil, errors.Join(errors.New("history"), err)
	}
	return a.History, nil
}
