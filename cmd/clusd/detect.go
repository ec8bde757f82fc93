package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/tick"
	"clusd/failover/detect"
	"clusd/resmon"
)

func reportName(node uint32) string { return detect.RecordsAt + nodeID(node) }

// secretKeys is the secret with the detect.Keys.
const secretKeys = "gossip"

// awareness joins the detector to the database: it tells the detector who the others are, and the others what it hears. On the
// node that leads it also keeps networks, interfaces and their states in step with what the nodes publish.
type awareness struct {
	c        *config
	db       *clusdb.DB
	monitor  *resmon.Monitor
	log      zerolog.Logger
	delay    time.Duration
	detector *detect.Detector

	poke    chan struct{} // something has changed: publish
	changes atomic.Uint64 // how often
	wg      sync.WaitGroup

	mu       sync.Mutex // protects what follows
	adapters []detect.Adapter
	keys     uint64 // version that the detector has
}

// startAwareness starts it; stop ends it, before the database is closed. The end of ctx does not: the node has groups to move off then.
func startAwareness(ctx context.Context, c *config, db *clusdb.DB, monitor *resmon.Monitor, logs *logs) (stop func()) {
	a := &awareness{c: c, db: db, monitor: monitor, log: logs.of("detect"), poke: make(chan struct{}, 1)}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	a.wg.Go(func() {
		if err := a.run(ctx); err != nil && ctx.Err() == nil {
			a.log.Error().Err(err).Msg("nothing is heard of other nodes: states of networks are not known")
		}
	})
	return func() {
		cancel()
		a.wg.Wait()
	}
}

func (a *awareness) run(ctx context.Context) error {
	status, err := a.waitStatus(ctx)
	if err != nil {
		return err
	}
	a.delay = status.Constants.Renew
	delay, threshold := gossipTiming(status)
	a.wg.Go(func() { a.watchAdapters(ctx) })
	a.wg.Go(func() { a.every(ctx, nil, seldom(a.index, a.updateNetworks)) })
	keys, err := a.waitKeys(ctx)
	if err != nil {
		return err
	}
	a.detector, err = detect.New(detect.Config{
		Node: a.db.NodeID(), Cluster: a.db.ClusterID(), Keys: keys.Keys, Meta: a.meta(),
		Delay: delay, Threshold: threshold,
		OnChange: a.changed, OnSilent: a.db.Silent, Logger: a.log,
	})
	if err != nil {
		return err
	}
	a.wg.Go(func() { a.every(ctx, a.poke, seldom(a.occasion, a.publish)) })
	a.wg.Go(func() { a.every(ctx, nil, a.view()) })
	return a.detector.Run(ctx)
}

// gossipTiming is that of the leases: SameSubnetDelay and SameSubnetThreshold.
func gossipTiming(s clusdb.Status) (delay time.Duration, threshold int) {
	return s.Constants.Renew, max(2, int(s.Constants.Length/s.Constants.Renew))
}

// every calls f at each delay, and when poked, until ctx ends. An error of f is logged once, and only at level debug, since
// f is called again.
func (a *awareness) every(ctx context.Context, poke <-chan struct{}, f func(context.Context) error) {
	next := tick.New(a.delay)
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
				a.log.Debug().Err(err).Msg("tried again")
			}
		}
		last = now
	}
}

// calm is after how many calls seldom lets one through though its stamp is the same: time alone may have changed something.
const calm = 16

// seldom leaves f out while stamp says the same as when f had no complaint last, but not for ever.
func seldom(stamp func() [2]uint64, f func(context.Context) error) func(context.Context) error {
	seen, left := [2]uint64{}, 0
	return func(ctx context.Context) error {
		now := stamp()
		if left--; now == seen && left > 0 {
			return nil
		}
		err := f(ctx)
		if seen, left = now, calm; err != nil {
			left = 0
		}
		return err
	}
}

// index says how far the database is, and who leads: updateNetworks goes by nothing else but the time.
func (a *awareness) index() [2]uint64 {
	index := uint64(0) // while there is no database
	_ = a.db.Local(func(tx *clusdb.Tx) error { index = tx.Index(); return nil })
	term, _ := a.db.Leads()
	return [2]uint64{index, term}
}

// occasion changes when there may be something to publish.
func (a *awareness) occasion() [2]uint64 {
	incarnation, _ := a.db.RunLease()
	return [2]uint64{incarnation, a.changes.Load()}
}

func (a *awareness) changed() {
	a.changes.Add(1)
	select {
	case a.poke <- struct{}{}:
	default:
	}
}

func (a *awareness) meta() detect.Meta {
	incarnation, _ := a.db.RunLease()
	return detect.Meta{Format: detect.Format, Incarnation: incarnation, Program: version}
}

// watchAdapters follows the machine's addresses. A node on the loopback, as of clusd dev, has one adapter that never changes.
func (a *awareness) watchAdapters(ctx context.Context) {
	if a.c.nodeAddress.IsLoopback() {
		a.setAdapters(a.c.loopback())
		return
	}
	for ctx.Err() == nil {
		if err := detect.WatchAdapters(ctx, a.setAdapters); err != nil {
			a.log.Warn().Err(err).Msg("watching them anew")
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

func (a *awareness) setAdapters(list []detect.Adapter) {
	a.mu.Lock()
	a.adapters = list
	a.mu.Unlock()
	a.changed()
}

func (c *config) loopback() []detect.Adapter {
	return []detect.Adapter{{Name: "lo", Up: true, Prefixes: []netip.Prefix{netip.PrefixFrom(c.nodeAddress, 8)}}}
}

// label is what the node's adapters are called after its name; "": by their own names. One on the loopback is called as most
// are on Windows.
func (c *config) label() string {
	if c.adapterLabel == "" && c.nodeAddress.IsLoopback() {
		return "Ethernet"
	}
	return c.adapterLabel
}

// adapters are the machine's, for the node's first entry in the database.
func (c *config) adapters() ([]detect.Adapter, error) {
	if c.nodeAddress.IsLoopback() {
		return c.loopback(), nil
	}
	return detect.Adapters()
}

func toInterfaces(list []detect.Adapter, label string) []clusdb.Interface {
	out := make([]clusdb.Interface, len(list))
	for i, a := range list {
		out[i] = clusdb.Interface{
			Name: a.Name, Label: label, Prefixes: a.Prefixes, Gateway: a.Gateway, Speed: a.Speed, DHCP: a.DHCP, Down: !a.Up,
		}
		if label == "" {
			out[i].Label = a.Name
		}
	}
	return out
}

// waitStatus waits until the database can be asked.
func (a *awareness) waitStatus(ctx context.Context) (clusdb.Status, error) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		s, err := a.db.Status()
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

// waitKeys waits until the database has the keys. A new node has to receive it first, and cannot be read until then.
func (a *awareness) waitKeys(ctx context.Context) (k detect.Keys, err error) {
	tick := time.NewTicker(a.delay)
	defer tick.Stop()
	for len(k.Keys) == 0 {
		select {
		case <-ctx.Done():
			return k, ctx.Err()
		case <-tick.C:
		}
		if err = a.db.Local(func(tx *clusdb.Tx) (err error) { k, err = readKeys(tx); return err }); err != nil {
			a.log.Debug().Err(err).Msg("no keys yet")
		}
	}
	a.mu.Lock()
	a.keys = k.Version
	a.mu.Unlock()
	return k, nil
}

func readKeys(tx *clusdb.Tx) (k detect.Keys, err error) {
	b, err := tx.Secret(secretKeys)
	if err != nil || b == nil {
		return k, err
	}
	return k, json.Unmarshal(b, &k)
}

func writeKeys(tx *clusdb.Tx, k detect.Keys) error {
	b, err := json.Marshal(k)
	if err != nil {
		return err
	}
	return tx.SetSecret(secretKeys, b)
}

// volatile reads a record; nil: absent.
func volatile(tx *clusdb.Tx, name string) ([]byte, error) {
	b, err := tx.Volatile(name)
	if errors.Is(err, clusdb.ErrNotFound) {
		return nil, nil
	}
	return b, err
}

// readReports reads what the nodes have published.
func readReports(tx *clusdb.Tx, nodes []clusdb.Node) (map[uint32]detect.Report, error) {
	reports := make(map[uint32]detect.Report)
	for _, n := range nodes {
		b, err := volatile(tx, reportName(n.ID))
		if err != nil {
			return nil, err
		}
		var r detect.Report
		if b != nil && json.Unmarshal(b, &r) == nil { // of another version, perhaps
			reports[n.ID] = r
		}
	}
	return reports, nil
}

// view gives the goroutine's function that tells the detector what the database says of the others.
func (a *awareness) view() func(context.Context) error {
	seen := uint64(0)
	return func(context.Context) error {
		a.detector.SetMeta(a.meta())
		index, err := a.look(seen)
		if err == nil {
			seen = index
		}
		return err
	}
}

// look tells it, unless the database is still at the index seen.
func (a *awareness) look(seen uint64) (index uint64, err error) {
	var peers []detect.Peer
	var keys detect.Keys
	err = a.db.Local(func(tx *clusdb.Tx) (err error) {
		if index = tx.Index(); index == seen {
			return nil
		}
		if keys, err = readKeys(tx); err != nil {
			return err
		}
		peers, err = a.peers(tx)
		return err
	})
	if err != nil || index == seen {
		return index, err
	}
	a.detector.SetPeers(peers)
	status, err := a.db.Status()
	if err != nil {
		return index, err
	}
	if err = a.detector.SetTiming(gossipTiming(status)); err != nil {
		return index, err
	}
	a.mu.Lock()
	same := a.keys == keys.Version
	a.mu.Unlock()
	if same || len(keys.Keys) == 0 {
		return index, nil
	}
	if err := a.detector.SetKeys(keys.Keys); err != nil {
		return index, err
	}
	a.mu.Lock()
	a.keys = keys.Version
	a.mu.Unlock()
	a.changed()
	return index, nil
}

// peers lists the other nodes, each with a link for every network that it shares with this one.
func (a *awareness) peers(tx *clusdb.Tx) ([]detect.Peer, error) {
	nodes, err := clusdb.Nodes(tx)
	if err != nil {
		return nil, err
	}
	reports, err := readReports(tx, nodes)
	if err != nil {
		return nil, err
	}
	list, err := clusdb.NetworkInterfaces(tx)
	if err != nil {
		return nil, err
	}
	self := a.db.NodeID()
	links := make(map[uint32][]detect.Link)
	for _, own := range list {
		if own.Node != self || own.Role&clusdb.RoleInternal == 0 {
			continue
		}
		for _, other := range list {
			if other.Node == self || other.Network != own.Network {
				continue
			}
			local, remote, ok := ofOneFamily(own.Addresses, other.Addresses)
			if !ok {
				continue
			}
			port := reports[other.Node].Port
			if port == 0 {
				port = a.c.gossipPort
			}
			links[other.Node] = append(links[other.Node], detect.Link{
				Own: own.ID, Peer: other.ID,
				Local: netip.AddrPortFrom(local, a.c.gossipPort), Remote: netip.AddrPortFrom(remote, port),
			})
		}
	}
	states, err := tx.NodeStates()
	if err != nil {
		return nil, err
	}
	var peers []detect.Peer
	for _, n := range nodes {
		if n.ID == self {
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

// ofOneFamily gives the first address of one interface from which one of another can be reached: an interface may be without IPv4 for a while. Bridges for
// containers have the same address on each machine, where nobody is reached.
func ofOneFamily(from, to []netip.Addr) (a, b netip.Addr, ok bool) {
	for _, a = range from {
		for _, b = range to {
			if a.Is4() == b.Is4() && a != b {
				return a, b, true
			}
		}
	}
	return a, b, false
}

// report is what this node has to say now.
func (a *awareness) report() (r detect.Report) {
	a.mu.Lock()
	r = detect.Report{Port: a.c.gossipPort, Keys: a.keys, Label: a.c.label(), Adapters: a.adapters}
	a.mu.Unlock()
	r.Unfenced = a.monitor.Status().Unfenced
	r.Incarnation, _ = a.db.RunLease()
	r.Lost = a.detector.Lost()
	alive, incompatible := a.detector.Members()
	r.Alive, r.Incompatible = slices.Sorted(maps.Keys(alive)), incompatible
	r.Addresses = a.c.peerAddresses(r.Adapters)
	return r
}

// publish writes the report when it differs from what is there.
func (a *awareness) publish(ctx context.Context) error {
	if a.db.State() != clusdb.StateReadWrite {
		return nil
	}
	r := a.report()
	if r.Incarnation == 0 || len(r.Adapters) == 0 {
		return nil
	}
	want, err := json.Marshal(r)
	if err != nil {
		return err
	}
	name := reportName(a.db.NodeID())
	same := false
	err = a.db.Local(func(tx *clusdb.Tx) error {
		there, readErr := volatile(tx, name)
		same = readErr == nil && bytes.Equal(there, want)
		return readErr
	})
	if err != nil || same {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return a.db.Update(ctx, clusdb.Who{Call: "publish"}, func(tx *clusdb.Tx) error { return tx.SetVolatile(name, want) })
}

var errNothing = errors.New("nothing to change")

// updateNetworks is what the leader does: networks, addresses, states and keys follow the reports.
func (a *awareness) updateNetworks(ctx context.Context) error {
	term, leads := a.db.Leads()
	if !leads {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var news []string
	err := a.db.Update(ctx, clusdb.Who{Call: "networks"}, func(tx *clusdb.Tx) error {
		now, err := tx.ClusterTime()
		if err != nil {
			return err
		}
		u := networkUpdate{tx: tx, now: now}
		if err := u.all(); err != nil {
			return err
		}
		if news = u.news; !u.changed {
			return errNothing
		}
		return tx.RequireTerm(term)
	})
	if errors.Is(err, errNothing) || errors.Is(err, clusdb.ErrNotLeader) {
		return nil
	}
	if err == nil && news != nil {
		a.log.Info().Strs("changes", news).Msg("states of network interfaces")
	}
	return err
}

// nodeID is the name of a node's key.
func nodeID(n uint32) string { return strconv.FormatUint(uint64(n), 10) }
