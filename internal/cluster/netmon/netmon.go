// Package netmon connects the gossip failure detector to the cluster database.
//
// Every node publishes a report of its adapters and of the nodes that it can reach. The leader
// derives networks, interface states and peer addresses from the reports, and rotates the gossip
// keys.
package netmon

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/tick"
	"clusd/failover/detect"
	"clusd/internal/cluster/claimindex"
	"clusd/resmon"
)

// monitor passes the list of peers from the database to the detector, and publishes what the
// detector observes. On the leader it also updates networks, interfaces and their states from the
// reports of all nodes.
type monitor struct {
	c         Config
	db        *clusdb.DB
	resources *resmon.Monitor
	live      claimindex.LiveFunc
	own       ownAdapters
	log       zerolog.Logger
	delay     time.Duration
	detector  *detect.Detector

	wake    chan struct{} // triggers publishing
	changes atomic.Uint64 // how often
	wg      sync.WaitGroup

	mu       sync.Mutex // guards the fields below
	adapters []detect.Adapter
	keys     uint64 // version of the keys in the detector
}

// Start starts the network monitor. Call stop before closing the database. The monitor outlives
// ctx, because a stopping node still has to move its groups off.
func Start(ctx context.Context, c Config, db *clusdb.DB, resources *resmon.Monitor, live claimindex.LiveFunc, log zerolog.Logger) (stop func()) {
	m := &monitor{c: c, db: db, resources: resources, live: live, log: log, wake: make(chan struct{}, 1)}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	m.wg.Go(func() {
		if err := m.run(ctx); err != nil && ctx.Err() == nil {
			m.log.Error().Err(err).Msg("network monitor failed: network states are unknown")
			db.Conditions().Report(monitorTask, err)
		}
	})
	return func() {
		cancel()
		m.wg.Wait()
	}
}

func (m *monitor) run(ctx context.Context) error {
	status, err := m.waitStatus(ctx)
	if err != nil {
		return err
	}
	m.delay = status.Constants.Renew
	delay, threshold := gossipTiming(status.Constants)
	m.wg.Go(func() { m.watchAdapters(ctx) })
	m.wg.Go(func() { m.every(ctx, nil, skipUnchanged(m.databaseStamp, m.updateNetworks)) })
	keys, err := m.waitKeys(ctx)
	if err != nil {
		return err
	}
	m.detector, err = detect.New(detect.Config{
		Node: m.db.NodeID(), Cluster: m.db.ClusterID(), Keys: keys.Keys, Meta: m.meta(),
		Delay: delay, Threshold: threshold,
		OnChange: m.changed, OnSilent: m.db.Silent, Logger: m.log,
	})
	if err != nil {
		return err
	}
	m.wg.Go(func() { m.every(ctx, m.wake, skipUnchanged(m.reportStamp, m.publish)) })
	m.wg.Go(func() { m.every(ctx, nil, m.detectorSyncer()) })
	defer m.db.Conditions().AddSource(m.conditions)()
	return m.detector.Run(ctx)
}

// gossipTiming derives the gossip timing from the lease timing (SameSubnetDelay and
// SameSubnetThreshold).
func gossipTiming(c lease.Constants) (delay time.Duration, threshold int) {
	return c.Renew, max(2, int(c.Length/c.Renew))
}

// every calls f periodically and on each signal, until ctx is done. Because f is retried, an error
// is logged only at debug level and only if it differs from the previous one.
func (m *monitor) every(ctx context.Context, poke <-chan struct{}, f func(context.Context) error) {
	next := tick.New(m.delay)
	defer next.Stop()
	last := ""
	for {
		select {
		case <-ctx.Done():
			return
		case <-poke:
		case <-next.C:
		}
		now := ""
		if err := f(ctx); err != nil && ctx.Err() == nil {
			now = err.Error()
			if now != last {
				m.log.Debug().Err(err).Msg("network monitor step failed; retrying")
			}
		}
		last = now
	}
}

// maxSkippedCalls makes skipUnchanged call its function at least every 16th time, because the
// passing of time alone can require a change.
const maxSkippedCalls = 16

// skipUnchanged wraps f so that it is skipped while stamp is unchanged since the last successful
// call, up to maxSkippedCalls times.
func skipUnchanged(stamp func() [2]uint64, f func(context.Context) error) func(context.Context) error {
	seen, left := [2]uint64{}, 0
	return func(ctx context.Context) error {
		now := stamp()
		if left--; now == seen && left > 0 {
			return nil
		}
		err := f(ctx)
		if seen, left = now, maxSkippedCalls; err != nil {
			left = 0
		}
		return err
	}
}

// databaseStamp returns the applied index and the leader term. Apart from time, updateNetworks
// depends on nothing else.
func (m *monitor) databaseStamp() [2]uint64 {
	index := uint64(0) // while there is no database
	_ = m.db.Local(func(tx *registry.Tx) error { index = tx.Index(); return nil })
	term, _ := m.db.Leads()
	return [2]uint64{index, term}
}

// reportStamp changes when there may be something to publish.
func (m *monitor) reportStamp() [2]uint64 {
	incarnation, _ := m.db.RunLease()
	return [2]uint64{incarnation, m.changes.Load()}
}

func (m *monitor) changed() {
	m.changes.Add(1)
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

func (m *monitor) meta() detect.Meta {
	incarnation, _ := m.db.RunLease()
	return detect.Meta{Format: detect.Format, Incarnation: incarnation, Program: m.c.Version}
}

// watchAdapters tracks the machine's adapters. A node on a loopback address, as in clusd dev, has
// one fixed adapter.
func (m *monitor) watchAdapters(ctx context.Context) {
	if m.c.Address.IsLoopback() {
		m.setAdapters(m.c.loopback())
		return
	}
	for ctx.Err() == nil {
		if err := detect.WatchAdapters(ctx, m.setAdapters); err != nil {
			m.log.Warn().Err(err).Msg("failed to watch network adapters; retrying")
			m.db.Conditions().Report(adaptersTask, err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

func (m *monitor) setAdapters(list []detect.Adapter) {
	m.db.Conditions().Report(adaptersTask, nil)
	m.mu.Lock()
	m.adapters = list
	m.mu.Unlock()
	m.changed()
}

// waitStatus waits until the database returns its status.
func (m *monitor) waitStatus(ctx context.Context) (clusdb.Status, error) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		s, err := m.db.Status()
		if err == nil {
			return s, nil
		}
		select {
		case <-ctx.Done():
			return s, err
		case <-tick.C:
		}
	}
}

// waitKeys waits until the database contains the gossip keys. A new node must receive the database
// before it can read them.
func (m *monitor) waitKeys(ctx context.Context) (k detect.Keys, err error) {
	tick := time.NewTicker(m.delay)
	defer tick.Stop()
	for len(k.Keys) == 0 {
		select {
		case <-ctx.Done():
			return k, ctx.Err()
		case <-tick.C:
		}
		if err = m.db.Local(func(tx *registry.Tx) (err error) { k, err = readKeys(tx); return err }); err != nil {
			m.log.Debug().Err(err).Msg("failed to read the gossip keys; retrying")
		}
	}
	m.mu.Lock()
	m.keys = k.Version
	m.mu.Unlock()
	return k, nil
}

// detectorSyncer returns a function, for use by one goroutine, that updates the detector from the
// database.
func (m *monitor) detectorSyncer() func(context.Context) error {
	seen := uint64(0)
	return func(context.Context) error {
		m.detector.SetMeta(m.meta())
		m.checkPorts()
		index, err := m.syncDetector(seen)
		if err == nil {
			seen = index
		}
		return err
	}
}

// syncDetector passes peers, timing and keys to the detector, unless the database is still at index
// seen.
func (m *monitor) syncDetector(seen uint64) (index uint64, err error) {
	var peers []detect.Peer
	var keys detect.Keys
	newPeers := false
	err = m.db.Local(func(tx *registry.Tx) (err error) {
		if index = tx.Index(); index == seen {
			return nil
		}
		if keys, err = readKeys(tx); err != nil {
			return err
		}
		if newPeers = tx.Touched(seen, changesPeers); newPeers {
			peers, err = m.peers(tx)
		}
		return err
	})
	if err != nil || index == seen {
		return index, err
	}
	if newPeers {
		m.detector.SetPeers(peers)
	}
	if err = m.detector.SetTiming(gossipTiming(m.db.Constants())); err != nil {
		return index, err
	}
	m.mu.Lock()
	same := m.keys == keys.Version
	m.mu.Unlock()
	if same || len(keys.Keys) == 0 {
		return index, nil
	}
	if err := m.detector.SetKeys(keys.Keys); err != nil {
		return index, err
	}
	m.mu.Lock()
	m.keys = keys.Version
	m.mu.Unlock()
	m.changed()
	return index, nil
}

// changesPeers reports whether an operation can change what peers returns.
func changesPeers(o *registry.ChangeOp) bool {
	if o.Kind == registry.VolatileSet || o.Kind == registry.VolatileDeleted {
		return strings.HasPrefix(o.Value.Name, detect.RecordsAt)
	}
	return o.Kind == registry.NodeUp || o.Kind == registry.NodeDown || o.Kind == registry.VolatilesCleared ||
		o.Within(schema.KeyNodes, schema.KeyNetworks, schema.KeyNetworkInterfaces)
}

// peers lists the other nodes, each with a link for every network that it shares with this one.
func (m *monitor) peers(tx *registry.Tx) ([]detect.Peer, error) {
	nodes, err := schema.Nodes(tx)
	if err != nil {
		return nil, err
	}
	links, err := m.links(tx, nodes)
	if err != nil {
		return nil, err
	}
	states, err := tx.NodeStates()
	if err != nil {
		return nil, err
	}
	var peers []detect.Peer
	for _, n := range nodes {
		if n.ID == m.db.NodeID() {
			continue
		}
		p := detect.Peer{Node: n.ID, Links: links[n.ID]}
		for _, s := range states {
			if s.Node == n.ID && s.Up {
				p.Incarnation = s.Incarnation
			}
		}
		peers = append(peers, p)
	}
	return peers, nil
}

// links returns the links to each other node, the preferred one first.
func (m *monitor) links(tx *registry.Tx, nodes []schema.Node) (map[uint32][]detect.Link, error) {
	reports, errReports := readReports(tx, nodes)
	list, errInterfaces := schema.NetworkInterfaces(tx)
	networks, errNetworks := schema.Objects(tx, schema.ClassNetwork)
	if err := errors.Join(errReports, errInterfaces, errNetworks); err != nil {
		return nil, err
	}
	names := make(map[string]string)
	for _, n := range networks {
		names[n.ID] = n.Name
	}
	self := m.db.NodeID()
	links := make(map[uint32][]detect.Link)
	for _, own := range list {
		if own.Node != self || own.Role&schema.RoleInternal == 0 {
			continue
		}
		for _, other := range list {
			if other.Node == self || other.Network != own.Network {
				continue
			}
			local, remote, ok := addressPair(own.Addresses, other.Addresses)
			if !ok {
				continue
			}
			port := cmp.Or(reports[other.Node].Port, m.c.GossipPort)
			peerMTU := adapterOf(reports[other.Node].Adapters, other).MTU
			links[other.Node] = append(links[other.Node], detect.Link{
				Own: own.ID, Peer: other.ID, Network: names[own.Network], MTU: m.linkMTU(own, peerMTU), PeerPads: peerMTU != 0,
				Local: netip.AddrPortFrom(local, m.c.GossipPort), Remote: netip.AddrPortFrom(remote, port),
			})
		}
	}
	return links, nil
}

// addressPair returns the first pair of distinct addresses of the same IP family. An interface may
// temporarily lack IPv4. Equal addresses are skipped: container bridges have the same address on
// every machine and reach no other node.
func addressPair(from, to []netip.Addr) (a, b netip.Addr, ok bool) {
	for _, a = range from {
		for _, b = range to {
			if a.Is4() == b.Is4() && a != b {
				return a, b, true
			}
		}
	}
	return a, b, false
}

// report returns this node's current report.
func (m *monitor) report() (r detect.Report, err error) {
	m.mu.Lock()
	r = detect.Report{Port: m.c.GossipPort, Keys: m.keys, Label: m.c.Label(), Adapters: m.adapters, KnowsRouters: true}
	m.mu.Unlock()
	if r.Adapters, err = m.withoutFloating(r.Adapters); err != nil {
		return r, err
	}
	resources := m.resources.Status()
	r.Unfenced, r.NoCgroups = resources.Unfenced, resources.Guardian != 0 && !resources.Cgroups
	r.Incarnation, _ = m.db.RunLease()
	r.Lost = m.detector.Lost()
	for _, f := range m.detector.Flaws(detect.UDPBlocked) {
		r.OnlyTCP = append(r.OnlyTCP, detect.Lost{Own: f.Link.Own, Peer: f.Link.Peer})
	}
	alive, incompatible := m.detector.Members()
	r.Alive, r.Incompatible = slices.Sorted(maps.Keys(alive)), incompatible
	r.Addresses = m.c.PeerAddresses(r.Adapters)
	return r, nil
}

// publish writes this node's report to the database if it has changed.
func (m *monitor) publish(ctx context.Context) error {
	if m.db.State() != clusdb.StateReadWrite {
		return nil
	}
	r, err := m.report()
	if err != nil || r.Incarnation == 0 || len(r.Adapters) == 0 {
		return err
	}
	want, err := json.Marshal(r)
	if err != nil {
		return err
	}
	name := reportName(m.db.NodeID())
	same := false
	err = m.db.Local(func(tx *registry.Tx) error {
		there, readErr := volatile(tx, name)
		same = readErr == nil && bytes.Equal(there, want)
		return readErr
	})
	if err != nil || same {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	return m.db.Update(ctx, registry.Who{Call: "publish"}, func(tx *registry.Tx) error { return tx.SetVolatile(name, want) })
}

var errUnchanged = errors.New("nothing to change")

// updateNetworks updates networks, addresses, states and keys from the reports. It does nothing
// unless this node is the leader.
func (m *monitor) updateNetworks(ctx context.Context) error {
	term, leads := m.db.Leads()
	if !leads {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	var news []string
	err := m.db.Update(ctx, registry.Who{Call: "networks"}, func(tx *registry.Tx) error {
		now, err := tx.ClusterTime()
		if err != nil {
			return err
		}
		u := networkUpdate{tx: tx, now: now}
		if err := u.run(); err != nil {
			return err
		}
		if news = u.transitions; !u.changed {
			return errUnchanged
		}
		return tx.RequireTerm(term)
	})
	if errors.Is(err, errUnchanged) || errors.Is(err, registry.ErrNotLeader) {
		return nil
	}
	if err == nil && news != nil {
		m.log.Info().Strs("changes", news).Msg("network interface states changed")
	}
	return err
}

// updateTimeout limits a write to the database, which may have to wait for a leader.
const updateTimeout = 15 * time.Second
