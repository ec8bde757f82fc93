package peer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"clusd/clusdb/peer/pb"
)

// Transport is the node's end of all connections with the others. Its methods are safe for
// concurrent use.
type Transport struct {
	cfg   Config
	run   uint64 // distinguishes this Transport's connections from a predecessor's
	cred  atomic.Pointer[Credentials]
	local atomic.Pointer[local]
	peers atomic.Pointer[map[ID]*target] // replaced under mu
	addrs atomic.Pointer[Addrs]          // this node's addresses, from SetPeers
	gate  gate
	joins joinLimit
	bulks chan struct{} // one token per bulk stream being received

	dialTurn chan struct{} // holds a token while an unused lane has its turn
	offload  offload

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup // all goroutines except the callers of Serve and SendBulk (see users)
	users  sync.WaitGroup

	mu      sync.Mutex // protects what follows
	closed  bool
	named   map[ID]Addrs    // set by SetPeers
	former  map[ID]struct{} // removed by SetPeers
	inbound map[inboundKey]*inbound
	streams map[*conn]ID // bulk streams being received, and each Stream
}

// target is the sending side for one peer.
type target struct {
	normal, urgent *lane
}

// NewTransport returns a Transport without peers or listeners.
func NewTransport(cfg Config) (*Transport, error) {
	if cfg.Credentials == nil || cfg.Handler == nil {
		return nil, errors.New("create transport: credentials and a handler are needed")
	}
	if len(cfg.Incarnation) > MaxIncarnation {
		return nil, fmt.Errorf("create transport: incarnation has more than %d bytes", MaxIncarnation)
	}
	if err := cfg.setDefaults(); err != nil {
		return nil, err
	}
	t := &Transport{
		cfg: cfg, run: rand.Uint64(), inbound: make(map[inboundKey]*inbound), streams: make(map[*conn]ID), //nolint:gosec // no secret
		dialTurn: make(chan struct{}, 1),
		former:   make(map[ID]struct{}),
		bulks:    make(chan struct{}, cfg.MaxBulk),
		gate:     gate{max: cfg.MaxHandshakes, perSite: cfg.MaxPerAddress, met: make(map[ID]string), hosts: make(map[string]int)},
		joins:    joinLimit{perMinute: cfg.JoinsPerMinute},
	}
	t.cred.Store(cfg.Credentials)
	t.local.Store(&local{epoch: cfg.Epoch, incarnation: slices.Clone(cfg.Incarnation)})
	t.peers.Store(&map[ID]*target{})
	t.addrs.Store(&Addrs{})
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t, nil
}

func orDefault[T comparable](v *T, d T) {
	var zero T
	if *v == zero {
		*v = d
	}
}

func (c *Config) setDefaults() error {
	orDefault(&c.PingEvery, 50*time.Millisecond)
	orDefault(&c.PingIdle, time.Second)
	orDefault(&c.DeadAfter, 300*time.Millisecond)
	orDefault(&c.DialTimeout, time.Second)
	orDefault(&c.DialStagger, 50*time.Millisecond)
	orDefault(&c.BackoffMin, 50*time.Millisecond)
	orDefault(&c.BackoffMax, 500*time.Millisecond)
	orDefault(&c.HandshakeTimeout, 3*time.Second)
	orDefault(&c.BulkStall, 10*time.Second)
	orDefault(&c.JoinTimeout, 30*time.Second)
	orDefault(&c.MaxFrame, 8<<20)
	orDefault(&c.MaxUrgent, 64<<10)
	orDefault(&c.QueueFrames, 2048)
	orDefault(&c.QueueOctets, 16<<20)
	orDefault(&c.MaxHandshakes, 64)
	orDefault(&c.MaxPerAddress, 16)
	orDefault(&c.MaxBulk, 4)
	orDefault(&c.JoinsPerMinute, 20)
	if c.Dial == nil {
		c.Dial = dialTCP
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	switch {
	case c.DeadAfter < 6*c.PingEvery:
		return fmt.Errorf("create transport: DeadAfter (%v) must allow 3 keepalives (up to %v each)", c.DeadAfter, 2*c.PingEvery)
	case c.MaxFrame > maxBody || c.MaxUrgent > c.MaxFrame || c.QueueOctets < c.MaxFrame:
		return fmt.Errorf("create transport: sizes must be MaxUrgent %d <= MaxFrame %d <= QueueOctets %d and MaxFrame <= %d",
			c.MaxUrgent, c.MaxFrame, c.QueueOctets, maxBody)
	}
	return nil
}

// silent marks the normal lane to a peer as silent if it uses the address at which the urgent lane
// is. An idle connection would notice much later.
func (t *Transport) silent(to ID, addr string) {
	p := (*t.peers.Load())[to]
	if p == nil {
		return
	}
	p.normal.mu.Lock()
	defer p.normal.mu.Unlock()
	if o := p.normal.c; o != nil && o.addr == addr {
		o.markSilent()
	}
}

// SetPeers replaces the set of peers and their addresses. A connection to an address that is still
// listed stays open. The set may include this node, whose addresses are then sent in its hellos.
// Inbound connections of revoked replicas are closed.
func (t *Transport) SetPeers(peers map[ID]Addrs) {
	t.mu.Lock()
	for id := range t.named {
		t.former[id] = struct{}{}
	}
	t.named = maps.Clone(peers)
	own := slices.Clone(peers[t.cred.Load().Copy])
	t.addrs.Store(&own)
	t.arrange()
	t.mu.Unlock()
	if t.cfg.Revoked == nil {
		return
	}
	for id := range t.connected() {
		if t.cfg.Revoked(id) {
			t.Drop(id)
		}
	}
}

// arrange creates lanes to the peers that the owner has named, and to unknown replicas that are
// connected to us. Such a replica joined while this node was away. If it leads, it needs replies
// before it sends the missing entries. t.mu is held.
func (t *Transport) arrange() {
	if t.closed {
		return
	}
	peers := make(map[ID]Addrs, len(t.named))
	for k, in := range t.inbound {
		if _, former := t.former[k.from]; !former && len(t.named) > 0 && len(in.addrs) > 0 {
			peers[k.from] = in.addrs
		}
	}
	maps.Copy(peers, t.named)
	old, now := *t.peers.Load(), make(map[ID]*target, len(peers))
	for id, addrs := range peers {
		if id == t.cred.Load().Copy {
			continue
		}
		p := old[id]
		if p == nil {
			p = &target{normal: t.newLane(id, pb.Lane_LANE_NORMAL, addrs), urgent: t.newLane(id, pb.Lane_LANE_URGENT, addrs)}
		} else {
			p.normal.setAddrs(addrs)
			p.urgent.setAddrs(addrs)
		}
		now[id] = p
	}
	for id, p := range old {
		if now[id] == nil {
			p.normal.cancel()
			p.urgent.cancel()
		}
	}
	t.peers.Store(&now)
	for id, p := range now { // last, because the lanes pace themselves by the number of peers
		if old[id] == nil {
			t.wg.Go(p.urgent.run)
			t.wg.Go(p.normal.run)
		}
	}
	t.gate.know(peers)
}

// connected returns the replicas that have a connection to us.
func (t *Transport) connected() map[ID]bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	ids := make(map[ID]bool)
	for k := range t.inbound {
		ids[k.from] = true
	}
	for _, id := range t.streams {
		ids[id] = true
	}
	return ids
}

// Reaches reports whether the urgent lane to a peer has a connection that is not silent.
func (t *Transport) Reaches(to ID) bool { return t.addrInUse(to) != "" }

// Postpones reports whether the urgent lane to a peer lacks a connection only because it has not
// had its turn to dial.
func (t *Transport) Postpones(to ID) bool {
	p := (*t.peers.Load())[to]
	return p != nil && p.urgent.postponed.Load() && !p.urgent.down.Load()
}

// addrInUse returns the address at which the urgent lane reaches a peer, or "".
func (t *Transport) addrInUse(to ID) string {
	if p := (*t.peers.Load())[to]; p != nil {
		return p.urgent.addr()
	}
	return ""
}

// Send queues a frame of up to MaxFrame bytes without blocking. The caller must not change the
// frame afterwards. It returns false if the frame is dropped, because the peer is unknown,
// unreachable or too slow.
func (t *Transport) Send(to ID, frame []byte) (queued bool) {
	p := (*t.peers.Load())[to]
	return p != nil && len(frame) <= t.cfg.MaxFrame && p.normal.push(frame)
}

// SendUrgent is Send for frames of up to MaxUrgent bytes that must not wait behind others: leases,
// heartbeats, votes. Urgent frames are in order among themselves.
func (t *Transport) SendUrgent(to ID, frame []byte) (queued bool) {
	p := (*t.peers.Load())[to]
	return p != nil && len(frame) <= t.cfg.MaxUrgent && p.urgent.push(frame)
}

// Reset changes this node's hello. All connections are closed and reopened.
func (t *Transport) Reset(epoch uint64, incarnation []byte) error {
	if len(incarnation) > MaxIncarnation {
		return fmt.Errorf("incarnation has more than %d bytes", MaxIncarnation)
	}
	t.local.Store(&local{epoch: epoch, incarnation: slices.Clone(incarnation)})
	t.dropAll(errors.New("this node changed its epoch or incarnation"))
	return nil
}

// SetCredentials replaces the certificate and the trusted CAs for new connections.
func (t *Transport) SetCredentials(c *Credentials) error {
	if old := t.cred.Load().Identity; c.Cluster != old.Cluster || c.Copy != old.Copy || c.Node != old.Node {
		return fmt.Errorf("replace credentials of %s by those of %s", old, c.Identity)
	}
	t.cred.Store(c)
	return nil
}

// Drop closes all connections with a replica. They are reopened unless it is revoked.
func (t *Transport) Drop(id ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	cause := errors.New("dropped")
	for k, in := range t.inbound {
		if k.from == id {
			in.c.close(cause)
		}
	}
	for c, from := range t.streams {
		if from == id {
			c.close(cause)
		}
	}
	if p := (*t.peers.Load())[id]; p != nil {
		p.normal.drop(cause)
		p.urgent.drop(cause)
	}
}

func (t *Transport) dropAll(cause error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, in := range t.inbound {
		in.c.close(cause)
	}
	for c := range t.streams {
		c.close(cause)
	}
	for _, p := range *t.peers.Load() {
		p.normal.drop(cause)
		p.urgent.drop(cause)
	}
}

// use counts a caller, unless the transport is closed. done is called when the caller leaves.
func (t *Transport) use() (done func(), err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil, ErrClosed
	}
	t.users.Add(1)
	return t.users.Done, nil
}

// Close ends all connections and returns when all goroutines have ended and no function of Config
// runs any more. It must not be called from one of these functions.
func (t *Transport) Close() error {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.cancel()
	t.dropAll(ErrClosed)
	t.users.Wait()
	t.wg.Wait()
	return nil
}
