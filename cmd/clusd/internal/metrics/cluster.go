package metrics

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/backup"
	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/failover"
	"clusd/failover/detect"
	"clusd/failover/engine"
	"clusd/failover/query"
	"clusd/internal/api/control"
	"clusd/internal/api/health"
	"clusd/resmon"
)

// clusterMetrics collects the cluster state on each scrape. Every node reports the whole cluster,
// as seen in its own replica.
type clusterMetrics struct {
	node    string
	db      *clusdb.DB
	eng     *engine.Engine
	monitor func() resmon.Status
	backups func() backup.Stats

	mu      sync.Mutex            // guards the fields below
	counted time.Duration         // moves up to this cluster time are not counted again
	moves   map[[2]string]float64 // by group id and kind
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

// The metric families. The table in docs/reference/metrics.md is generated from them.
var (
	metricInfo          = metric{"clusd_build_info", "Always 1. The labels give the version of clusd and the names of the cluster and this node.", []string{"version", "cluster", "node"}}
	metricServing       = metric{"clusd_serving", "1 if this node serves clients.", nil}
	metricLease         = metric{"clusd_run_lease_seconds", "Remaining time of this node's run lease. Resources may run here until it expires.", nil}
	metricTerm          = metric{"clusd_raft_term", "Current raft term.", nil}
	metricApplied       = metric{"clusd_raft_applied_index", "Index of the last raft entry that this node has applied.", nil}
	metricStable        = metric{"clusd_raft_stable_index", "Highest raft index that is visible to reads on every node.", nil}
	metricSnapshot      = metric{"clusd_raft_snapshot_index", "Raft index of the latest snapshot. The log begins after it.", nil}
	metricLeader        = metric{"clusd_raft_leader", "1 if this node is the raft leader.", nil}
	metricHasLeader     = metric{"clusd_quorum", "1 if this node knows a leader, which means that the cluster has quorum.", nil}
	metricVotes         = metric{"clusd_quorum_votes", "Number of votes in the cluster.", nil}
	metricNeeded        = metric{"clusd_quorum_votes_needed", "Number of votes required for quorum.", nil}
	metricWitness       = metric{"clusd_witness_healthy", "1 if all nodes that are up can use the share, disk or blob that is the witness. No series without such a witness.", nil}
	metricWitnessTime   = metric{"clusd_witness_latency_seconds", "Duration of a node's last successful check of that witness.", []string{"node"}}
	metricWitnessOps    = metric{"clusd_witness_operations_total", "Operations of this node on that witness, by kind: read or write.", []string{"kind"}}
	metricWitnessFailed = metric{"clusd_witness_failures_total", "Operations of this node on that witness that failed.", nil}
	metricWitnessExpiry = metric{"clusd_witness_credentials_expiry_timestamp_seconds", "When the credentials of that witness end, in Unix time. No series unless they state an end.", nil}
	metricFull          = metric{"clusd_database_full", "1 if the database refuses changes because the disk is full.", nil}
	metricDamaged       = metric{"clusd_store_damaged", "1 while this node's store is being rebuilt, is disputed, or has a damaged file.", nil}
	metricRepairs       = metric{"clusd_store_repairs_total", "Repairs of this node's store since it was opened, after a damaged file or a difference from the majority.", nil}
	metricNode          = metric{"clusd_node_state", "1 for the current state of a node: Up, Down or Paused.", []string{"node", "state"}}
	metricVote          = metric{"clusd_node_vote", "1 if a node or the witness currently has a vote.", []string{"node"}}
	metricGroup         = metric{"clusd_group_state", "1 for the current state of a group.", []string{"group", "state"}}
	metricMigrating     = metric{"clusd_group_migrating", "1 while a guest of a group migrates or is being saved. Other groups have no series.", []string{"group"}}
	metricOwner         = metric{"clusd_group_owner", "1 for the node that owns a group. Other nodes have no series.", []string{"group", "node"}}
	metricResource      = metric{"clusd_resource_state", "1 for the current state of a resource.", []string{"resource", "group", "state"}}
	metricInterface     = metric{"clusd_interface_state", "1 for the current state of a network interface, as determined by heartbeats.", []string{"interface", "state"}}
	metricNetwork       = metric{"clusd_network_state", "1 for the current state of a network, derived from the states of its interfaces.", []string{"network", "state"}}
	metricOwned         = metric{"clusd_node_groups", "Number of groups that a node owns.", []string{"node"}}
	metricMoves         = metric{"clusd_group_moves_total", "Owner changes of a group since this process became active, by reason, such as failover, node-loss, move or drain. The first two start at 0. The series of a deleted group are removed.", []string{"group", "reason"}}
	metricSuspended     = metric{"clusd_resources_suspended", "Number of resources that are suspended on this node because its run lease has expired.", nil}
	metricSuspensions   = metric{"clusd_suspensions_total", "Number of times that this node has suspended its resources since it started.", nil}
	metricSuspendedTime = metric{"clusd_suspended_seconds_total", "Total time for which this node has suspended its resources since it started.", nil}
	metricFencing       = metric{"clusd_fencing_total", "Uses of a fencing device by this node since it started, by result: confirmed, failed or late.", []string{"result"}}
	metricBackupEvery   = metric{"clusd_backup_interval_seconds", "Time between this node's scheduled backups, or 0 if they are off.", nil}
	metricBackupTime    = metric{"clusd_backup_last_success_timestamp_seconds", "Unix time of this node's newest scheduled backup, or 0 if it has none.", nil}
	metricBackupSize    = metric{"clusd_backup_last_size_bytes", "Size of this node's newest scheduled backup.", nil}
	metricBackupFailed  = metric{"clusd_backup_failures_total", "Failed attempts at a scheduled backup since this node started. The log has the cause.", nil}
	metricFallbacks     = metric{"clusd_cache_fallbacks_total", "How often a cache of this node has read everything again instead of the changes, by cache.", []string{"cache"}}
	metricErrors        = metric{"clusd_metrics_errors", "1 if some metrics could not be read.", nil}
)

func metricFamilies() []metric {
	return slices.Concat([]metric{
		metricInfo, metricServing, metricLease, metricTerm, metricApplied, metricStable, metricSnapshot, metricLeader, metricHasLeader, metricVotes,
		metricNeeded, metricWitness, metricWitnessTime, metricWitnessOps, metricWitnessFailed, metricWitnessExpiry, metricFull, metricDamaged, metricRepairs,
		metricNode, metricVote, metricGroup, metricMigrating, metricOwner, metricResource, metricInterface, metricNetwork, metricOwned, metricMoves,
		metricInstance, metricPromoted, metricScore, metricPrimaries,
	}, workloadMetrics(), []metric{
		metricApplicationUp, metricAvailability, metricDowntime,
		metricWell, metricProblems, metricProblem, metricLossQuorum, metricLossGroups,
		metricSuspended, metricSuspensions, metricSuspendedTime, metricFencing,
		metricBackupEvery, metricBackupTime, metricBackupSize, metricBackupFailed, metricFallbacks, metricErrors,
	})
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
func (g gauges) count(m metric, value float64, labels ...string) {
	g.ch <- prometheus.MustNewConstMetric(m.desc(), prometheus.CounterValue, value, labels...)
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

// engineTimeout limits each question that a scrape puts to the engine.
const engineTimeout = 4 * time.Second

func (m *clusterMetrics) Collect(ch chan<- prometheus.Metric) {
	g := gauges{ch}
	failed := m.status(g)
	store, repairs := m.db.StoreHealth()
	g.setBool(metricDamaged, store.Condition != clusdb.StoreIntact)
	g.count(metricRepairs, float64(repairs))
	for cache, n := range m.db.Fallbacks().All() {
		g.count(metricFallbacks, float64(n), cache)
	}
	monitor := m.monitor()
	g.set(metricSuspended, float64(len(monitor.Suspended)))
	g.count(metricSuspensions, float64(monitor.Suspensions))
	g.count(metricSuspendedTime, monitor.SuspendedTime.Seconds())
	for result, n := range m.eng.FenceResults() {
		g.count(metricFencing, float64(n), string(result))
	}
	backups := m.backups()
	g.set(metricBackupEvery, backups.Every.Seconds())
	g.set(metricBackupTime, float64(max(0, backups.Last.Unix())))
	g.set(metricBackupSize, float64(backups.Size))
	g.count(metricBackupFailed, float64(backups.Failures))
	ctx, cancel := context.WithTimeout(context.Background(), engineTimeout)
	defer cancel()
	now, unjudged := m.eng.Health(ctx)
	err := m.db.Local(func(tx *registry.Tx) error { return m.objects(tx, g, &now) })
	if unjudged == nil && err == nil {
		verdictMetrics(g, new(health.Assess(now)))
		err = m.applications(g, &now)
	}
	g.setBool(metricErrors, errors.Join(failed, unjudged, err, m.collectMoves(ch)) != nil)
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
	_, left := m.db.RunLeaseLeft()
	g.set(metricInfo, 1, buildinfo.Version, s.Cluster, m.node)
	g.setBool(metricServing, s.Serving)
	g.set(metricLease, left.Seconds())
	g.set(metricTerm, float64(s.Term))
	g.set(metricApplied, float64(s.Applied))
	g.set(metricStable, float64(s.Stable))
	g.set(metricSnapshot, float64(s.Snapshot))
	g.setBool(metricLeader, s.Leader == s.Copy && s.Leader != 0)
	g.setBool(metricHasLeader, s.Leader != 0)
	g.set(metricVotes, float64(votes))
	g.set(metricNeeded, float64(s.Quorum.Need()))
	g.setBool(metricFull, s.Full)
	witness(g, s.StoreWitness)
	return nil
}

// witness collects the metrics of a witness on storage.
func witness(g gauges, w clusdb.WitnessStatus) {
	if !w.Configured {
		return
	}
	g.setBool(metricWitness, w.Healthy)
	if !w.Expires.IsZero() {
		g.set(metricWitnessExpiry, float64(w.Expires.Unix()))
	}
	g.count(metricWitnessOps, float64(w.Reads), "read")
	g.count(metricWitnessOps, float64(w.Writes), "write")
	g.count(metricWitnessFailed, float64(w.Failures))
	for _, p := range w.Nodes {
		if p.Error == "" {
			g.set(metricWitnessTime, p.Latency.Seconds(), p.Name)
		}
	}
}

// objects collects the states of nodes, groups, resources, interfaces and networks.
func (m *clusterMetrics) objects(tx *registry.Tx, g gauges, now *health.Snapshot) error {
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
	if err = errors.Join(m.groups(tx, g, names), cloneMetrics(tx, g, names)); err != nil {
		return err
	}
	for i := range now.Groups {
		if group := &now.Groups[i]; group.Guests.Migration.Advances() {
			g.set(metricMigrating, 1, group.Name)
		}
	}
	return networks(tx, g, up, now)
}

// networks collects the states of interfaces and of their networks, and adds them to now.
func networks(tx *registry.Tx, g gauges, up map[uint32]bool, now *health.Snapshot) error {
	interfaces, err := schema.NetworkInterfaces(tx)
	if err != nil {
		return err
	}
	list, err := schema.Objects(tx, schema.ClassNetwork)
	states, names := map[string][]detect.InterfaceState{}, map[string]string{}
	for _, n := range list {
		names[n.ID] = n.Name
	}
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
		now.Interfaces = append(now.Interfaces, health.Interface{ID: i.ID, Name: i.Name, State: state.String(), Network: names[i.Network]})
	}
	for _, n := range list {
		state := detect.StateOfNetwork(states[n.ID]).String()
		g.setState(metricNetwork, networkStates, state, n.Name)
		unused, failed := schema.NetworkUnused(tx, n.Key)
		if failed != nil {
			return failed
		}
		now.Networks = append(now.Networks, health.Network{ID: n.ID, Name: n.Name, State: state, Unused: unused})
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

// collectMoves counts the owner changes since the last scrape and sends the totals.
func (m *clusterMetrics) collectMoves(ch chan<- prometheus.Metric) error {
	list, _ := recentDecisions(m.eng) // empty without quorum
	m.mu.Lock()
	defer m.mu.Unlock()
	m.count(list)
	// The groups are read after the history, so a group that is missing here was deleted.
	names := map[string]string{}
	err := m.db.Local(func(tx *registry.Tx) error {
		groups, err := schema.Objects(tx, schema.ClassGroup)
		for _, o := range groups {
			names[o.ID] = o.Name
		}
		return err
	})
	if err == nil {
		m.sendMoves(ch, names)
	}
	return err
}

// sendMoves sends the totals under the current names of the groups, and forgets those of deleted
// groups.
func (m *clusterMetrics) sendMoves(ch chan<- prometheus.Metric, names map[string]string) {
	maps.DeleteFunc(m.moves, func(key [2]string, _ float64) bool { return names[key[0]] == "" })
	// Prometheus does not count the first sample of a series as an increase.
	for id := range names {
		m.moves[[2]string{id, string(failover.MoveFailover)}] += 0
		m.moves[[2]string{id, string(failover.MoveNodeLoss)}] += 0
	}
	desc := metricMoves.desc()
	for key, n := range m.moves {
		ch <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, n, names[key[0]], key[1])
	}
}

// count adds the moves in list that have not been counted yet.
func (m *clusterMetrics) count(list []engine.Entry) {
	for i := range list {
		e := &list[i]
		if e.At <= m.counted {
			break
		}
		if e.Action.Move != nil {
			m.moves[[2]string{e.Action.Group, string(e.Action.Move.Kind)}]++
		}
	}
	if len(list) > 0 {
		m.counted = max(m.counted, list[0].At)
	}
}

// recentDecisions returns the engine's latest decisions, newest first.
func recentDecisions(eng *engine.Engine) ([]engine.Entry, error) {
	const maxEntries = 1000
	ctx, cancel := context.WithTimeout(context.Background(), engineTimeout)
	defer cancel()
	question, err := json.Marshal(query.Question{Kind: control.AskHistory, Limit: maxEntries})
	if err != nil {
		return nil, err
	}
	b, err := eng.Ask(ctx, question)
	if err != nil {
		return nil, err
	}
	var a engine.Answer
	if err := json.Unmarshal(b, &a); err != nil {
		return nil, fmt.Errorf("decode the history: %w", err)
	}
	return a.History, nil
}
