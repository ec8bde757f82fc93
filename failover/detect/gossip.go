package detect

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	stdlog "log"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"clusd/clusdb/tick"
)

// gossip runs memberlist over the detector's sockets. memberlist knows a node only by its number,
// from which its name and virtual address (fd63:6c75:7364::number) are derived. Each packet uses
// the best current link, so address changes and the loss of one network do not affect memberlist.
type gossip struct {
	d       *Detector
	list    atomic.Pointer[memberlist.Memberlist] // nil before start
	ring    *memberlist.Keyring
	packets chan *memberlist.Packet
	streams chan net.Conn

	life  sync.Mutex // held while list is replaced or ended
	ended bool       // no further instance may be created

	mu           sync.Mutex // protects the fields below
	meta         Meta
	peers        map[uint32]uint64 // incarnations of the allowed peers; 0 if inactive
	alive        map[uint32]Meta   // built from events, because memberlist mutates its own list
	inherited    map[uint32]bool   // nodes in alive that only a previous instance knew
	run          int               // instance number; events of earlier instances are ignored
	reported     string            // this node's metadata as memberlist has it
	incompatible map[uint32]bool
}

// listEvents receives the events of one memberlist instance.
type listEvents struct {
	g   *gossip
	run int
}

// streamTimeout limits one full state exchange between two nodes.
const streamTimeout = time.Second

func (g *gossip) init(d *Detector) (err error) {
	g.d, g.meta = d, d.cfg.Meta
	g.packets, g.streams = make(chan *memberlist.Packet, 256), make(chan net.Conn)
	g.peers, g.alive, g.incompatible = make(map[uint32]uint64), make(map[uint32]Meta), make(map[uint32]bool)
	g.inherited = make(map[uint32]bool)
	g.ring, err = memberlist.NewKeyring(d.cfg.Keys, d.cfg.Keys[0])
	return err
}

func (g *gossip) start() error {
	g.life.Lock()
	defer g.life.Unlock()
	return g.create()
}

// retime replaces the memberlist instance, if there is one, after the timing has changed.
func (g *gossip) retime() error {
	g.life.Lock()
	defer g.life.Unlock()
	if g.list.Load() == nil {
		return nil
	}
	return g.create()
}

// create starts a memberlist instance. The caller holds g.life.
//
// memberlist cannot change its timing, so create replaces any existing instance. The old one stops
// without announcing a departure, and peers see no difference. Nodes that it knew stay alive until
// the new instance learns of them or their heartbeats stop.
func (g *gossip) create() error {
	if g.ended {
		return nil
	}
	d := g.d
	delay, threshold := d.timing()
	if old := g.list.Load(); old != nil {
		_ = old.Shutdown() // fails only if transport.Shutdown does
	}
	g.mu.Lock()
	g.run++
	for n := range g.alive {
		g.inherited[n] = true
	}
	events := listEvents{g, g.run}
	g.mu.Unlock()
	c := memberlist.DefaultLANConfig()
	c.Name = nodeName(d.cfg.Node)
	c.Label = d.cfg.Cluster
	c.Keyring = g.ring
	c.Transport = transport{g}
	c.Delegate, c.Events, c.Alive = g, events, g
	setProbeTiming(c, delay, threshold)
	c.GossipInterval, c.TCPTimeout = delay, streamTimeout
	c.PushPullInterval, c.GossipToTheDeadTime = 60*delay, 60*delay
	c.EnableCompression = false // packets are small
	c.Logger = stdlog.New(logWriter{d}, "", 0)
	list, err := memberlist.Create(c)
	if err != nil {
		return fmt.Errorf("start gossip: %w", err)
	}
	g.list.Store(list)
	return nil
}

// setProbeTiming makes probes up to three times rarer if the threshold is high. A suspicion begins
// about two probe intervals after a failure, so it is shortened to end at the same time.
func setProbeTiming(c *memberlist.Config, delay time.Duration, threshold int) {
	factor := min(max(threshold/6, 1), 3)
	c.ProbeInterval, c.ProbeTimeout = 2*delay*time.Duration(factor), delay
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = (threshold+2)/factor-2, 2
	if factor > 1 {
		c.SuspicionMaxTimeoutMult = 1 // confirmations by other nodes would come too late
	}
}

func (g *gossip) leave() {
	g.life.Lock()
	defer g.life.Unlock()
	g.ended = true
	if list := g.list.Load(); list != nil {
		delay, _ := g.d.timing()
		_ = list.Leave(2 * delay) // peers that miss the announcement soon time out
	}
}

// stop shuts memberlist down. It is called after the detector's context has ended.
func (g *gossip) stop() {
	if list := g.list.Load(); list != nil {
		_ = list.Shutdown() // fails only if transport.Shutdown does
	}
}

// join periodically joins a node whose heartbeats arrive but that gossip does not know. This
// happens at startup and after a partition. One node at a time is enough, because that node knows
// the others.
func (g *gossip) join() {
	next := tick.New(2 * g.d.cfg.Delay)
	defer next.Stop()
	for {
		select {
		case <-g.d.ctx.Done():
			return
		case <-next.C:
		}
		g.dropInherited()
		g.publishMeta()
		if missing := g.missing(); len(missing) > 0 && g.hasTurn() {
			n := missing[rand.IntN(len(missing))] //nolint:gosec // spreads load
			_, err := g.list.Load().Join([]string{nodeName(n) + "/" + virtual(n).String()})
			if err != nil {
				g.d.log.Debug().Err(err).Uint32("node", n).Msg("failed to join gossip")
			}
		}
	}
}

// hasTurn draws whether this node joins now. A join exchanges the state of all nodes, and gossip
// spreads its result. So in a large cluster only about maxJoiners nodes join in one interval.
func (g *gossip) hasTurn() bool {
	const maxJoiners = 8
	g.mu.Lock()
	defer g.mu.Unlock()
	return rand.IntN(len(g.peers)+1) < maxJoiners //nolint:gosec // spreads load
}

// missing returns the reachable nodes that gossip does not know, or knows with an outdated
// incarnation. A node can miss a gossip update.
func (g *gossip) missing() []uint32 {
	alive, _ := g.members()
	g.mu.Lock()
	var list []uint32
	for n, incarnation := range g.peers {
		if m, ok := alive[n]; !ok || g.inherited[n] || incarnation != 0 && m.Incarnation != incarnation {
			list = append(list, n)
		}
	}
	g.mu.Unlock()
	return slices.DeleteFunc(list, func(n uint32) bool { return !g.d.Hears(n) })
}

// dropInherited forgets unreachable nodes that only a previous memberlist instance knew.
func (g *gossip) dropInherited() {
	g.mu.Lock()
	list := slices.Collect(maps.Keys(g.inherited))
	g.mu.Unlock()
	list = slices.DeleteFunc(list, g.d.Hears)
	g.mu.Lock()
	for _, n := range list {
		if g.inherited[n] {
			delete(g.inherited, n)
			delete(g.alive, n)
		}
	}
	g.mu.Unlock()
	if len(list) > 0 {
		g.d.changed()
	}
}

// keep sets the peers that may take part in gossip. Other nodes are refused.
func (g *gossip) keep(peers []Peer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	clear(g.peers)
	for _, p := range peers {
		g.peers[p.Node] = p.Incarnation
	}
	for n := range g.incompatible {
		if _, known := g.peers[n]; !known {
			delete(g.incompatible, n)
		}
	}
}

func (g *gossip) setMeta(m Meta) {
	g.mu.Lock()
	g.meta = m
	g.mu.Unlock()
	g.publishMeta()
}

// publishMeta passes this node's metadata to memberlist if memberlist's copy is outdated. That can
// happen in two ways: a new instance may have read the old metadata, and memberlist drops an update
// while it refutes a claim about this node.
func (g *gossip) publishMeta() {
	meta := string(g.NodeMeta(memberlist.MetaMaxSize))
	g.mu.Lock()
	same := g.reported == meta
	g.mu.Unlock()
	if list := g.list.Load(); list != nil && !same {
		delay, _ := g.d.timing()
		_ = list.UpdateNode(delay) // after a timeout it is still sent, or is retried
	}
}

func (g *gossip) setKeys(keys [][]byte) error {
	var errs []error
	for _, k := range slices.Backward(keys) {
		errs = append(errs, g.ring.AddKey(k), g.ring.UseKey(k)) // keys[0] comes last and becomes the primary key
	}
	old := g.ring.GetKeys()
	for i := len(old) - 1; i >= len(keys); i-- { // backwards, so that no key moves during a concurrent read
		errs = append(errs, g.ring.RemoveKey(old[i]))
	}
	return errors.Join(errs...)
}

func (g *gossip) members() (alive map[uint32]Meta, incompatible []uint32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for n := range g.incompatible {
		incompatible = append(incompatible, n)
	}
	slices.Sort(incompatible)
	return maps.Clone(g.alive), incompatible
}

func parseNode(n *memberlist.Node) (id uint32, m Meta, err error) {
	v, err := strconv.ParseUint(n.Name, 10, 32)
	if err != nil {
		return 0, m, err
	}
	return uint32(v), m, json.Unmarshal(n.Meta, &m)
}

// NotifyAlive refuses nodes that are not cluster members or that use a different format.
func (g *gossip) NotifyAlive(n *memberlist.Node) error {
	id, m, err := parseNode(n)
	if err != nil || id == g.d.cfg.Node {
		return err
	}
	g.mu.Lock()
	_, known := g.peers[id]
	was := g.incompatible[id]
	is := known && m.Format != Format
	if is {
		g.incompatible[id] = true
	} else {
		delete(g.incompatible, id)
	}
	g.mu.Unlock()
	if is != was {
		g.d.changed()
	}
	switch {
	case !known:
		return fmt.Errorf("node %d is not a cluster member", id)
	case is:
		return fmt.Errorf("node %d uses gossip format %d, but this node uses %d", id, m.Format, Format)
	}
	return nil
}

// NotifyJoin records that a node is alive.
func (e listEvents) NotifyJoin(n *memberlist.Node) { e.notify(n, true) }

// NotifyLeave records that a node has left or failed.
func (e listEvents) NotifyLeave(n *memberlist.Node) { e.notify(n, false) }

// NotifyUpdate records a change of a node's metadata.
func (e listEvents) NotifyUpdate(n *memberlist.Node) { e.notify(n, true) }

func (e listEvents) notify(n *memberlist.Node, alive bool) {
	g := e.g
	id, m, err := parseNode(n)
	if err != nil {
		return
	}
	g.mu.Lock()
	switch {
	case e.run != g.run:
		g.mu.Unlock()
		return
	case id == g.d.cfg.Node:
		g.reported = string(n.Meta)
		g.mu.Unlock()
		return
	}
	delete(g.inherited, id)
	if alive {
		g.alive[id] = m
	} else {
		delete(g.alive, id)
	}
	g.mu.Unlock()
	g.d.log.Debug().Uint32("node", id).Bool("alive", alive).Uint64("incarnation", m.Incarnation).Msg("gossip membership changed")
	g.d.changed()
}

// NodeMeta returns this node's encoded metadata.
func (g *gossip) NodeMeta(limit int) []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	b, err := json.Marshal(g.meta)
	if err != nil || len(b) > limit {
		m := g.meta
		m.Program = "" // the only field of unbounded length
		b, _ = json.Marshal(m)
	}
	return b
}

// The remaining methods of memberlist.Delegate are unused.

// NotifyMsg ignores messages.
func (g *gossip) NotifyMsg([]byte) {}

// GetBroadcasts returns no broadcasts.
func (g *gossip) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState returns no state.
func (g *gossip) LocalState(bool) []byte { return nil }

// MergeRemoteState ignores the remote state.
func (g *gossip) MergeRemoteState([]byte, bool) {}

// packet passes a received packet to memberlist.
func (g *gossip) packet(b []byte, from net.Addr) {
	select {
	case g.packets <- &memberlist.Packet{Buf: b, From: from, Timestamp: time.Now()}:
	default: // drop it, as a full socket buffer would
	}
}

func (g *gossip) stream(c net.Conn) {
	select {
	case g.streams <- c:
	case <-g.d.ctx.Done():
		_ = c.Close()
	}
}

func nodeName(n uint32) string { return strconv.FormatUint(uint64(n), 10) }

var virtualPrefix = [12]byte{0xfd, 'c', 'l', 'u', 's', 'd'}

// virtual returns the address by which memberlist knows a node.
func virtual(n uint32) netip.AddrPort {
	a := [16]byte{}
	copy(a[:], virtualPrefix[:])
	binary.BigEndian.PutUint32(a[12:], n)
	return netip.AddrPortFrom(netip.AddrFrom16(a), Port)
}

// nodeOf is the reverse of virtual.
func nodeOf(addr string) (uint32, error) {
	a, err := netip.ParseAddrPort(addr)
	if err != nil {
		return 0, err
	}
	b := a.Addr().As16()
	if [12]byte(b[:12]) != virtualPrefix {
		return 0, fmt.Errorf("%s is not the virtual address of a node", addr)
	}
	return binary.BigEndian.Uint32(b[12:]), nil
}

// transport implements memberlist.Transport.
type transport struct{ g *gossip }

// FinalAdvertiseAddr returns the node's virtual address.
func (c transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	a := virtual(c.g.d.cfg.Node)
	return a.Addr().AsSlice(), int(a.Port()), nil
}

// WriteTo sends a packet over the first working link, or over all links if none works.
func (c transport) WriteTo(b []byte, addr string) (time.Time, error) {
	n, err := nodeOf(addr)
	if err != nil {
		return time.Time{}, err
	}
	d := c.g.d
	hops := d.route(n)
	if d.Hears(n) && len(hops) > 1 {
		hops = hops[:1]
	}
	d.mu.Lock()
	d.stats.Packets += uint64(len(hops))
	d.stats.Octets += uint64(len(hops) * len(b))
	d.mu.Unlock()
	for _, h := range hops {
		h.s.send(b, h.remote)
	}
	return time.Now(), nil
}

// DialTimeout tries the links in order and returns the first connection that succeeds.
func (c transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	n, err := nodeOf(addr)
	if err != nil {
		return nil, err
	}
	d := c.g.d
	ctx, cancel := context.WithTimeout(d.ctx, timeout)
	defer cancel()
	err = fmt.Errorf("node %d has no address that is reachable from this node", n)
	hops := d.route(n)
	for i, h := range hops {
		try, stop := context.WithTimeout(ctx, timeout/time.Duration(len(hops)-i))
		conn, dialErr := d.cfg.Network.Dial(try, h.local.Addr(), h.remote)
		stop()
		if dialErr == nil {
			d.mu.Lock()
			d.stats.Streams++
			d.mu.Unlock()
			// memberlist writes its label before it sets a deadline.
			return conn, conn.SetDeadline(time.Now().Add(timeout))
		}
		err = dialErr
	}
	return nil, err
}

// PacketCh returns the channel of incoming packets.
func (c transport) PacketCh() <-chan *memberlist.Packet { return c.g.packets }

// StreamCh returns the channel of incoming connections.
func (c transport) StreamCh() <-chan net.Conn { return c.g.streams }

// Shutdown does nothing, because the detector owns the sockets.
func (transport) Shutdown() error { return nil }

// logWriter forwards memberlist's log at debug level.
type logWriter struct{ d *Detector }

func (w logWriter) Write(b []byte) (int, error) {
	w.d.log.Debug().Msg(strings.TrimSpace(string(b)))
	return len(b), nil
}

var _ io.Writer = logWriter{}
