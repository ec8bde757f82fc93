package netmon

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/detect"
	"clusd/internal/testkit/testnode"
	"clusd/resmon"
)

func TestOrderedAddresses(t *testing.T) {
	ip := func(s string) []netip.Addr { return []netip.Addr{netip.MustParseAddr(s)} }
	list := []schema.NetworkInterface{ // by metric
		{Node: 1, Addresses: ip("10.1.0.1"), Role: 1},
		{Node: 2, Addresses: ip("10.1.0.2"), Role: 1},
		{Node: 1, Addresses: ip("10.0.0.1"), Role: 3},
		{Node: 1, Addresses: ip("10.9.0.1"), Role: 0},
	}
	for _, tt := range []struct{ have, want []string }{
		{[]string{"10.0.0.1:1", "10.1.0.1:1"}, []string{"10.1.0.1:1", "10.0.0.1:1"}},
		{[]string{"10.7.0.1:1", "10.9.0.1:1", "10.0.0.1:1"}, []string{"10.0.0.1:1", "10.7.0.1:1"}}, // an unknown network and a disabled one
		{[]string{"10.9.0.1:1"}, []string{"10.9.0.1:1"}},                                           // better than none
		{[]string{"name:1", "10.1.0.1:1"}, []string{"10.1.0.1:1", "name:1"}},
	} {
		if got := orderByMetric(tt.have, 1, list); !slices.Equal(got, tt.want) {
			t.Errorf("%v: %v, want %v", tt.have, got, tt.want)
		}
	}
}

// networkNode is a cluster of one whose database networkUpdate works on.
type networkNode struct {
	t  *testing.T
	db *clusdb.DB
}

func newNetworkNode(t *testing.T, label string) *networkNode {
	t.Helper()
	return &networkNode{t, testnode.OpenDB(t, ToInterfaces(testAdapters(true), label)...)}
}

func testAdapters(link bool) []detect.Adapter {
	return []detect.Adapter{
		{Name: "eth0", Up: true, Gateway: true, Prefixes: []netip.Prefix{netip.MustParsePrefix("10.0.0.1/24")}},
		{Name: "eth1", Up: link, Prefixes: []netip.Prefix{netip.MustParsePrefix("10.1.0.1/24")}},
	}
}

func (n *networkNode) update(fn func(tx *registry.Tx) error) {
	n.t.Helper()
	testnode.Update(n.t, n.db, fn)
}

// report publishes r as the node's report.
func (n *networkNode) report(r detect.Report) {
	n.t.Helper()
	r.Incarnation, _ = n.db.RunLease()
	n.update(func(tx *registry.Tx) error {
		b, err := json.Marshal(r)
		if err != nil {
			return err
		}
		return tx.SetVolatile(reportName(1), b)
	})
}

// updateNetworks runs one reconciliation pass and reports whether it changed anything.
func (n *networkNode) updateNetworks() (changed bool) {
	n.t.Helper()
	n.update(func(tx *registry.Tx) error {
		now, err := tx.ClusterTime()
		u := networkUpdate{tx: tx, now: now}
		if err == nil {
			err = u.run()
		}
		changed = u.changed
		return err
	})
	return changed
}

// records returns the first byte of each volatile record with the prefix.
func (n *networkNode) records(prefix string) (out map[string]byte) {
	n.t.Helper()
	out = make(map[string]byte)
	n.update(func(tx *registry.Tx) error {
		for v, err := range tx.Volatiles(prefix) {
			if err != nil {
				return err
			}
			out[v.Name] = v.Data[0]
		}
		return nil
	})
	return out
}

func (n *networkNode) keys() (k detect.Keys) {
	n.t.Helper()
	n.update(func(tx *registry.Tx) (err error) { k, err = readKeys(tx); return err })
	return k
}

// The leader creates the keys and applies a report. A repeated pass changes nothing.
func TestNetworkUpdate(t *testing.T) {
	n := newNetworkNode(t, "")
	if !n.updateNetworks() || n.updateNetworks() {
		t.Error("the first run makes the keys, the second finds nothing to do")
	}
	if k := n.keys(); k.Version != 1 || len(k.Keys) != 1 || len(k.Keys[0]) != detect.KeySize {
		t.Errorf("keys %+v", k)
	}
	n.report(detect.Report{Keys: 1, Adapters: testAdapters(false), Addresses: []string{"10.0.0.1:3344", "10.1.0.1:3344"}})
	if !n.updateNetworks() || n.updateNetworks() {
		t.Error("one run follows a report, the next finds nothing to do")
	}
	if got := n.records(schema.VolatileInterface); len(got) != 1 {
		t.Errorf("eth1 has no link, but the states are %v", got)
	}
	resting := testAdapters(false)
	resting[1].Prefixes = nil // as network managers do without a link
	n.report(detect.Report{Keys: 1, Adapters: resting, Addresses: []string{"10.0.0.1:3344"}})
	n.updateNetworks()
	if s, err := n.db.Status(); err != nil || !slices.Equal(s.Copies[0].Addresses, []string{"10.0.0.1:3344", "10.1.0.1:3344"}) {
		t.Errorf("eth1 may get its link back first, and the database is to be reached at %v (%v)", s.Copies[0].Addresses, err)
	}
	n.report(detect.Report{Keys: 1, Adapters: testAdapters(true)[:1]})
	n.updateNetworks()
	if got := n.records(schema.VolatileInterface); len(got) != 0 {
		t.Errorf("eth1 is gone, but the states are %v", got)
	}
	n.update(func(tx *registry.Tx) error {
		list, err := schema.NetworkInterfaces(tx)
		if err != nil || len(list) != 1 || list[0].Adapter != "eth0" {
			return fmt.Errorf("interfaces %+v: %w", list, err)
		}
		return nil
	})
}

// A key rotation advances as the nodes report which keys they have.
func TestKeysRotate(t *testing.T) {
	n := newNetworkNode(t, "")
	n.updateNetworks()
	old := n.keys()
	if v, err := RotateKeys(t.Context(), n.db); err != nil || v != old.Version {
		t.Fatalf("version %d: %v", v, err)
	}
	n.updateNetworks()
	if k := n.keys(); k.Step != detect.KeyAnnounced || len(k.Keys) != 2 {
		t.Fatalf("not announced: %+v", k)
	}
	if n.updateNetworks() {
		t.Error("went on before the node has said that it knows the key")
	}
	for n.keys().Step != detect.KeyStable {
		n.report(detect.Report{Keys: n.keys().Version, Adapters: testAdapters(true)})
		if !n.updateNetworks() {
			t.Fatalf("stands still at %+v", n.keys())
		}
	}
	if k := n.keys(); len(k.Keys) != 1 || slices.Equal(k.Keys[0], old.Keys[0]) {
		t.Errorf("still the old key: %+v", k)
	}
}

// interfaces lists the cluster's interfaces, those of preferred networks first.
func (n *networkNode) interfaces() (list []schema.NetworkInterface) {
	n.t.Helper()
	n.update(func(tx *registry.Tx) (err error) { list, err = schema.NetworkInterfaces(tx); return err })
	return list
}

// Interfaces use the configured label, including those of adapters added later.
func TestAdapterLabel(t *testing.T) {
	for _, tt := range []struct {
		label string
		want  []string
	}{
		{"", []string{"N1 - eth0", "N1 - eth1", "N1 - eth2"}},
		{"Prod LAN", []string{"N1 - Prod LAN", "N1 - Prod LAN 2", "N1 - Prod LAN 3"}},
	} {
		c := Config{Address: netip.MustParseAddr("10.0.0.1"), AdapterLabel: tt.label}
		n := newNetworkNode(t, c.Label())
		later := detect.Adapter{Name: "eth2", Up: true, Prefixes: []netip.Prefix{netip.MustParsePrefix("10.2.0.1/24")}}
		a := &monitor{c: c, db: n.db, resources: new(resmon.Monitor), detector: &detect.Detector{}, adapters: append(testAdapters(true), later)}
		report, err := a.report()
		if err != nil {
			t.Fatal(err)
		}
		n.report(report)
		n.updateNetworks()
		var names []string
		for _, i := range n.interfaces() {
			names = append(names, i.Name)
		}
		if slices.Sort(names); !slices.Equal(names, tt.want) {
			t.Errorf("with %q the interfaces are %q, want %q", tt.label, names, tt.want)
		}
	}
}

// addSecondNode makes N2 a node of the cluster, which never comes up.
func (n *networkNode) addSecondNode(adapters []detect.Adapter) {
	n.t.Helper()
	n.update(func(tx *registry.Tx) error {
		key, _, err := tx.CreateKey(registry.Root, schema.KeyNodes+`\2`, nil)
		if err != nil {
			return err
		}
		_, err = schema.SetInterfaces(tx, schema.Adapters{Node: 2, Name: "N2", List: ToInterfaces(adapters, "")})
		return errors.Join(err, tx.SetString(key, schema.ValNodeName, "N2"))
	})
}

// Nodes use the networks that allow cluster traffic, in the order of their metrics.
func TestNetworkPreference(t *testing.T) {
	n := newNetworkNode(t, "")
	other := testAdapters(true)
	for i := range other {
		other[i].Prefixes = []netip.Prefix{netip.PrefixFrom(other[i].Prefixes[0].Addr().Next(), 24)}
	}
	n.addSecondNode(other)
	const eth0, eth1 = "10.0.0.1:3344", "10.1.0.1:3344"
	n.report(detect.Report{Adapters: testAdapters(true), Addresses: []string{eth0, eth1}})
	a := &monitor{c: Config{GossipPort: 3343}, db: n.db}
	for _, tt := range []struct {
		value string // of the network of eth1
		to    uint32
		want  []string
	}{
		{schema.ValMetric, 1, []string{eth1, eth0}},
		{schema.ValMetric, 99999, []string{eth0, eth1}},
		{schema.ValRole, 0, []string{eth0}},
		{schema.ValRole, 2, []string{eth0}}, // clients only
		{schema.ValRole, 3, []string{eth0, eth1}},
		{schema.ValMetric, 1, []string{eth1, eth0}},
	} {
		n.update(func(tx *registry.Tx) error {
			networks, err := schema.Objects(tx, schema.ClassNetwork)
			if err != nil {
				return err
			}
			key := networks[slices.IndexFunc(networks, func(o schema.Object) bool { return o.Name == "Cluster Network 2" })].Key
			return errors.Join(tx.SetDWord(key, schema.ValAutoMetric, 0), tx.SetDWord(key, tt.value, tt.to))
		})
		n.updateNetworks()
		s, err := n.db.Status()
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Copies[0].Addresses; !slices.Equal(got, tt.want) {
			t.Errorf("%s is %d: the database is to be reached at %v, want %v", tt.value, tt.to, got, tt.want)
		}
		var peers []detect.Peer
		n.update(func(tx *registry.Tx) (err error) { peers, err = a.peers(tx); return err })
		var links []string
		for _, l := range peers[0].Links {
			links = append(links, netip.AddrPortFrom(l.Local.Addr(), 3344).String())
		}
		if !slices.Equal(links, tt.want) {
			t.Errorf("%s is %d: node 2 is sent to from %v, want %v", tt.value, tt.to, links, tt.want)
		}
	}
}

// If all machines have a bridge with the same address, a node does not send gossip to itself over
// it.
func TestBridges(t *testing.T) {
	n := newNetworkNode(t, "")
	own, other := testAdapters(true), testAdapters(true)
	other[0].Prefixes = []netip.Prefix{netip.MustParsePrefix("10.0.0.2/24")}
	n.addSecondNode(other)
	n.report(detect.Report{Adapters: own, Addresses: []string{"10.0.0.1:3344"}})
	n.updateNetworks()
	var peers []detect.Peer
	a := &monitor{c: Config{GossipPort: 3343}, db: n.db}
	n.update(func(tx *registry.Tx) (err error) { peers, err = a.peers(tx); return err })
	if len(peers) != 1 || len(peers[0].Links) != 1 || peers[0].Links[0].Remote.Addr() != netip.MustParseAddr("10.0.0.2") {
		t.Errorf("links %+v", peers)
	}
}

// startDetector runs the detector of a node. Its threshold is so high that it loses no peer until
// its timing is changed.
func (n *networkNode) startDetector(node uint32, keys [][]byte) *detect.Detector {
	n.t.Helper()
	d, err := detect.New(detect.Config{
		Node: node, Cluster: n.db.ClusterID(), Keys: keys, Meta: detect.Meta{Format: detect.Format},
		Delay: 250 * time.Millisecond, Threshold: 1 << 20, Logger: zerolog.Nop(),
	})
	if err != nil {
		n.t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := d.Run(n.t.Context()); err != nil {
			n.t.Error(err)
		}
	})
	n.t.Cleanup(wg.Wait)
	return d
}

// The detector uses the keys and timing from the database. The report lists incompatible nodes and
// a missing watchdog.
func TestDetectorFollowsDatabase(t *testing.T) {
	c := Config{Address: netip.MustParseAddr(testnode.Address(70)), GossipPort: 3343}
	here, there := netip.AddrPortFrom(c.Address, c.GossipPort), netip.AddrPortFrom(c.Address.Next(), c.GossipPort)
	n := newNetworkNode(t, "")
	n.report(detect.Report{Adapters: c.loopback()})
	n.updateNetworks()
	n.addSecondNode(Config{Address: there.Addr()}.loopback())

	old, now := [][]byte{make([]byte, detect.KeySize)}, n.keys().Keys
	a := &monitor{c: c, db: n.db, resources: new(resmon.Monitor), adapters: c.loopback(), detector: n.startDetector(1, old)}
	other := n.startDetector(2, now)
	other.SetPeers([]detect.Peer{{Node: 1, Links: []detect.Link{{Local: there, Remote: here}}}})
	incarnation, _ := n.db.RunLease()
	until := func(wantAlive, wantIncompatible int) {
		t.Helper()
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for limit := time.Now().Add(time.Minute); ; <-tick.C {
			alive, incompatible := a.detector.Members()
			heard, _ := other.Members()
			if len(alive) == wantAlive && len(incompatible) == wantIncompatible && (wantAlive == 0 || heard[1].Incarnation == incarnation) {
				return
			}
			if time.Now().After(limit) {
				t.Fatalf("alive are %v, incompatible %v; the other hears %v", alive, incompatible, heard)
			}
		}
	}

	err := a.detectorSyncer()(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	until(1, 0) // the key was updated
	if err = other.SetKeys(old); err != nil {
		t.Fatal(err)
	}
	until(0, 0) // the timing was updated
	other.SetMeta(detect.Meta{Format: detect.Format + 1})
	if err = other.SetKeys(now); err != nil {
		t.Fatal(err)
	}
	until(0, 1)

	r, err := a.report()
	if err != nil || r.Keys != n.keys().Version {
		t.Errorf("the node says that it has keys %d: they are never used alone", r.Keys)
	}
	if !slices.Equal(r.Incompatible, []uint32{2}) || !r.Unfenced {
		t.Errorf("report %+v, want node 2 incompatible and this node unfenced", r)
	}
}
