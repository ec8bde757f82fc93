// Package detect monitors connectivity to the other nodes. It sends heartbeats over every network
// that two nodes share, and runs memberlist's gossip over the best one. It reports which nodes are
// reachable over which interfaces, and the state of the local adapters.
//
// The package makes no membership decisions: leases in the cluster database decide whether a node
// is Down. Its results only trigger an earlier check of a silent node, and determine the states of
// networks and interfaces. See DESIGN.md.
package detect

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/tick"
)

// Port is the UDP and TCP port for heartbeats and gossip.
const Port = 3343

// Config configures a Detector. The callbacks run on goroutines of the Detector and of memberlist.
// They must not block or call the Detector.
type Config struct {
	Node      uint32
	Cluster   string        // cluster ID; messages from other clusters fail to decrypt
	Keys      [][]byte      // gossip keys of 32 bytes; the first encrypts, all decrypt
	Meta      Meta          // metadata that this node gossips
	Delay     time.Duration // heartbeat interval in a cluster of up to nodesPerDelay nodes
	Threshold int           // heartbeats that may be missed

	OnChange func()            // called when Lost, Members or the flaws of kind UDPBlocked change
	OnSilent func(node uint32) // called when a node is silent on all links for two intervals

	Network Network // defaults to the machine's network
	Logger  zerolog.Logger
}

// Network opens sockets.
type Network struct {
	Packets func(local netip.AddrPort) (net.PacketConn, error)
	Listen  func(local netip.AddrPort) (net.Listener, error)
	Dial    func(ctx context.Context, local netip.Addr, remote netip.AddrPort) (net.Conn, error)
}

// Meta is the metadata that a node gossips. Its JSON is at most memberlist.MetaMaxSize bytes.
type Meta struct {
	Format      int    `json:"f"` // heartbeat and gossip format; other formats are incompatible
	Incarnation uint64 `json:"i"`
	Program     string `json:"v"` // clusd version, for display only
}

// Format is the version of the heartbeat and gossip format that this binary uses.
const Format = 1

// Link is a pair of interfaces on one network, this node's and a peer's.
type Link struct {
	Own, Peer     string // ids of the interfaces
	Local, Remote netip.AddrPort

	Network  string // name, for display only
	MTU      int    // size of the padded heartbeats in bytes; 0: none are sent
	PeerPads bool   // the peer is known to send them
}

// sameEnds reports whether two links connect the same interfaces and addresses.
func (l Link) sameEnds(o Link) bool {
	return l.Own == o.Own && l.Peer == o.Peer && l.Local == o.Local && l.Remote == o.Remote
}

// Peer is another node, with the links to it, the preferred one first.
type Peer struct {
	Node        uint32
	Incarnation uint64 // 0 if the node is inactive; its links are then never reported as lost
	Links       []Link
}

// Lost identifies a link on which no heartbeats arrive, by the IDs of its interfaces.
type Lost struct{ Own, Peer string }

// Detector monitors the links from this node to its peers. It is safe for concurrent use.
type Detector struct {
	cfg    Config
	gossip gossip
	log    zerolog.Logger

	mu      sync.Mutex // protects the fields below
	seal    *sealer
	beats   beats
	sockets map[netip.AddrPort]*socket
	wanted  map[netip.AddrPort]bool // local addresses that need a socket
	taken   map[netip.AddrPort]bool // wanted addresses already logged as being in use
	streams map[netip.Addr]int      // connections from each address
	closed  bool
	stats   Stats

	ctx    context.Context // ends with Run
	cancel context.CancelFunc
	wg     sync.WaitGroup // tracks the socket goroutines
}

// Stats counts the traffic that a Detector has sent since it was created.
type Stats struct {
	Heartbeats, Packets, Streams uint64 // Packets and Streams count gossip
	Octets                       uint64 // bytes in heartbeats and gossip packets
}

// New returns a Detector. It is inactive until Run and SetPeers are called.
func New(cfg Config) (*Detector, error) {
	switch {
	case cfg.Node == 0 || cfg.Delay <= 0 || cfg.Threshold < 2:
		return nil, errors.New("create detector: a node ID, a delay and a threshold of at least 2 are required")
	case len(cfg.Keys) == 0:
		return nil, errors.New("create detector: no gossip key")
	}
	if cfg.Network.Packets == nil {
		cfg.Network = machine()
	}
	seal, err := newSealer(cfg.Cluster, cfg.Keys)
	if err != nil {
		return nil, err
	}
	d := &Detector{
		cfg: cfg, log: cfg.Logger, seal: seal, sockets: make(map[netip.AddrPort]*socket), wanted: make(map[netip.AddrPort]bool),
		taken:   make(map[netip.AddrPort]bool),
		streams: make(map[netip.Addr]int),
		beats:   beats{node: cfg.Node, delay: cfg.Delay, threshold: cfg.Threshold, random: randomSeq},
	}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	return d, d.gossip.init(d)
}

// Run exchanges heartbeats and gossip until ctx ends. It then announces that this node is leaving,
// and returns.
func (d *Detector) Run(ctx context.Context) error {
	defer d.stop()
	if err := d.gossip.start(); err != nil {
		return err
	}
	d.wg.Go(d.gossip.join)
	interval := d.cfg.Delay
	next := tick.New(interval)
	defer func() { next.Stop() }()
	left := make(chan struct{})
	context.AfterFunc(ctx, func() {
		defer close(left)
		d.gossip.leave()
	})
	for {
		select {
		case <-left:
			return nil
		case <-next.C:
		}
		d.beat()
		if now := d.interval(); now != interval {
			interval = now
			next.Stop()
			next = tick.New(interval)
			d.beat() // the first tick is up to two intervals away
		}
	}
}

func (d *Detector) interval() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.beats.interval()
}

// stop ends all goroutines.
func (d *Detector) stop() {
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	d.cancel()
	d.gossip.stop()
	d.mu.Lock()
	for a, s := range d.sockets {
		s.close()
		delete(d.sockets, a)
	}
	d.mu.Unlock()
	d.wg.Wait()
}

// beat sends a heartbeat on each link and reports the nodes that have become silent.
func (d *Detector) beat() {
	type packet struct {
		s  *socket
		to netip.AddrPort
		b  []byte
	}
	var packets []packet
	d.mu.Lock()
	d.openSockets()
	out, changed, silent := d.beats.tick(time.Now())
	d.checkLostLinks(time.Now())
	for _, h := range out {
		if s := d.sockets[h.link.Local]; s != nil {
			b := d.seal.seal(h.heartbeat)
			packets = append(packets, packet{s, h.link.Remote, b})
			d.stats.Heartbeats++
			d.stats.Octets += uint64(len(b))
			if b = pad(b, h); b != nil {
				packets = append(packets, packet{s, h.link.Remote, b})
				d.stats.Octets += uint64(len(b))
			}
		}
	}
	d.mu.Unlock()
	for _, p := range packets {
		p.s.send(p.b, p.to)
	}
	for _, n := range silent {
		d.log.Debug().Uint32("node", n).Msg("node is silent")
		if d.cfg.OnSilent != nil {
			d.cfg.OnSilent(n)
		}
	}
	if changed {
		d.changed()
	}
}

// heard processes a heartbeat packet received on a socket.
func (d *Detector) heard(local, from netip.AddrPort, b []byte) {
	d.mu.Lock()
	h, ok := d.seal.open(b[:min(len(b), beatSize)])
	if ok && len(b) > beatSize {
		d.beats.heardPadded(local, from, h)
	}
	changed := ok && d.beats.heard(time.Now(), local, from, h)
	d.mu.Unlock()
	if changed {
		d.changed()
	}
}

func (d *Detector) changed() {
	if d.cfg.OnChange != nil {
		d.cfg.OnChange()
	}
}

// SetPeers replaces the list of peers and their links. Unchanged links keep their state.
func (d *Detector) SetPeers(peers []Peer) {
	d.mu.Lock()
	d.beats.setPeers(time.Now(), peers)
	clear(d.wanted)
	for _, p := range peers {
		for _, l := range p.Links {
			d.wanted[l.Local] = true
		}
	}
	d.openSockets()
	d.mu.Unlock()
	d.gossip.keep(peers)
}

// SetKeys replaces the gossip keys. The first key is used to encrypt.
func (d *Detector) SetKeys(keys [][]byte) error {
	s, err := newSealer(d.cfg.Cluster, keys)
	if err != nil {
		return err
	}
	d.mu.Lock()
	d.seal = s
	d.mu.Unlock()
	return d.gossip.setKeys(keys)
}

// SetTiming changes the delay and threshold of heartbeats and gossip.
func (d *Detector) SetTiming(delay time.Duration, threshold int) error {
	d.mu.Lock()
	same := d.beats.delay == delay && d.beats.threshold == threshold
	d.beats.delay, d.beats.threshold = delay, threshold
	d.mu.Unlock()
	if same {
		return nil
	}
	return d.gossip.retime()
}

func (d *Detector) timing() (delay time.Duration, threshold int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.beats.delay, d.beats.threshold
}

// SetMeta replaces the metadata that this node gossips.
func (d *Detector) SetMeta(m Meta) { d.gossip.setMeta(m) }

// Lost returns the lost links to active nodes, sorted. A new link, or a link to a node that has
// just become active, initially counts as working.
func (d *Detector) Lost() []Lost {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.beats.lost()
}

// Hears reports whether any link to the node works.
func (d *Detector) Hears(node uint32) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.beats.hears(node)
}

// Members returns the nodes that gossip considers alive, with their metadata, and the nodes that
// use an incompatible format.
func (d *Detector) Members() (alive map[uint32]Meta, incompatible []uint32) {
	return d.gossip.members()
}

// Stats returns the traffic counters.
func (d *Detector) Stats() Stats {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stats
}

// route returns the links to a node and their sockets, with working links first.
func (d *Detector) route(node uint32) []hop {
	d.mu.Lock()
	defer d.mu.Unlock()
	var heard, lost []hop
	for _, l := range d.beats.links(node) {
		s := d.sockets[l.Local]
		switch h := (hop{s, l.Local, l.Remote}); {
		case s == nil:
		case l.isLost:
			lost = append(lost, h)
		default:
			heard = append(heard, h)
		}
	}
	return slices.Concat(heard, lost)
}
