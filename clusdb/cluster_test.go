package clusdb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/testkit/memdir"
)

// world is a cluster in one synctest bubble. It has real databases, and a network that drops,
// delays and reorders messages.
type world struct {
	t       *testing.T
	rnd     *rand.Rand
	dir     string
	cluster string
	start   time.Time
	log     zerolog.Logger
	hook    func(id uint64, point string)
	version uint32        // command version that nodes announce; 0: the real one
	former  *Succession   // handover state for the next node that opens
	guarded bool          // nodes have a guardian
	prevent bool          // nodes are opened with PreventQuorum
	doze    time.Duration // idle time until a node is dormant; 0: the default
	full    sync.Map      // replicas whose disks are full
	streams atomic.Int64  // number of snapshots sent
	opened  func(id uint64, db *DB)
	ended   func(id uint64)
	options func(id uint64, o *Options) // edits the options of a replica that opens

	mu    sync.Mutex // protects the following
	nodes map[uint64]*DB
	homes map[uint64]struct{} // replicas that have a directory
	cut   map[[2]uint64]bool
	known map[[2]uint64]bool // pairs of a replica and a peer that it connects to
	loss  float64
	delay time.Duration // maximum message delay
	long  time.Duration // extra time for a snapshot transfer
	moves time.Duration // time for a node to apply a change of its peers

	frames map[uint64]int // frames sent to each replica; nil: not counted
}

// tempDir returns a directory in memory, because virtual time does not wait for a disk.
func tempDir(tb testing.TB) string {
	tb.Helper()
	return memdir.New(tb)
}

func newWorld(t *testing.T, seed uint64) *world {
	t.Helper()
	return &world{
		t: t, rnd: rand.New(rand.NewPCG(seed, 1)), dir: tempDir(t), start: time.Now(), log: testLog(t),
		nodes: map[uint64]*DB{}, homes: map[uint64]struct{}{}, cut: map[[2]uint64]bool{}, known: map[[2]uint64]bool{},
		delay: 2 * time.Millisecond,
	}
}

func (w *world) node(id uint64) *DB {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodes[id]
}

// drawDelivery draws the delay of one message, and whether it is lost.
func (w *world) drawDelivery(from, to uint64) (delay time.Duration, lost bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delay = time.Duration(w.rnd.Int64N(int64(w.delay)))
	return delay, w.cut[[2]uint64{from, to}] || w.rnd.Float64() < w.loss
}

// wire is one node's end of the network.
type wire struct {
	w     *world
	from  uint64
	epoch uint64
}

func (l wire) SetMembers(addresses map[uint64][]string) {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	if l.w.moves > 0 {
		l.w.mu.Unlock()
		<-time.After(l.w.moves)
		l.w.mu.Lock()
	}
	maps.DeleteFunc(l.w.known, func(k [2]uint64, _ bool) bool { return k[0] == l.from })
	for id := range addresses {
		l.w.known[[2]uint64{l.from, id}] = true
	}
}

// reaches reports whether a replica has a connection to another. Either it knows the other's
// address, or it learns the address when the other connects.
func (l wire) reaches(to uint64) bool {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	return l.w.known[[2]uint64{l.from, to}] || l.w.known[[2]uint64{to, l.from}] && l.w.nodes[to] != nil
}

func (l wire) Send(to uint64, _ bool, frame []byte) bool {
	if !l.reaches(to) {
		return false
	}
	delay, lost := l.w.drawDelivery(l.from, to)
	if lost {
		return true
	}
	l.w.count(to)
	time.AfterFunc(delay, func() {
		if db := l.w.node(to); db != nil && l.admitted(db) {
			db.Receive(l.from, frame)
		}
	})
	return true
}

func (w *world) count(to uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.frames != nil {
		w.frames[to]++
	}
}

// admitted mimics the handshake of package peer. It refuses a revoked replica, and stops that
// replica unless its epoch is later and the other node is not serving. It also announces later
// epochs.
func (l wire) admitted(to *DB) bool {
	from := l.w.node(l.from)
	switch {
	case to.members.Load().Revoked(l.from):
		if from != nil && from.Epoch() == l.epoch && (to.Epoch() >= l.epoch || to.holding.isServing()) {
			from.stop(ErrEvicted)
		}
		return false
	case to.Epoch() < l.epoch:
		to.onNewEpoch(l.epoch)
		return false
	case to.Epoch() > l.epoch:
		if from != nil && from.Epoch() == l.epoch && !from.members.Load().Revoked(to.copyID()) {
			from.onNewEpoch(to.Epoch())
		}
		return false
	}
	return true
}

func (l wire) SendSnapshot(_ context.Context, to uint64, message []byte, r io.Reader) error {
	l.w.streams.Add(1)
	delay, lost := l.w.drawDelivery(l.from, to)
	<-time.After(10*delay + l.w.long)
	db := l.w.node(to)
	if lost || db == nil || !l.admitted(db) {
		return errors.New("lost")
	}
	if err := db.ReceiveSnapshot(l.from, message, r); err != nil {
		return &peer.Refused{Reason: peer.ErrInternal, Text: err.Error()}
	}
	return nil
}

// meet makes all nodes try to connect to each other, as package peer does continuously.
func (w *world) meet() {
	all := w.all()
	for id, db := range all {
		for other, to := range all {
			if _, lost := w.drawDelivery(id, other); !lost && id != other {
				wire{w, id, db.Epoch()}.admitted(to)
			}
		}
	}
}

// clock reads the clock of a replica's machine. The rates differ by up to 1%.
func (w *world) clock(id uint64) lease.Instant {
	rate := 1 + 0.0049*(float64(id%3)-1)
	return lease.Instant(float64(time.Since(w.start))*rate) + lease.Instant(time.Duration(id%100)*time.Hour)
}

func (w *world) home(id uint64) string { return filepath.Join(w.dir, fmt.Sprint("copy", id)) }

func loopback() []schema.Interface {
	return []schema.Interface{{Name: "lo", Prefixes: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/8")}}}
}

// form creates the first node and opens it.
func (w *world) form() *DB {
	w.t.Helper()
	return w.formWith(func(*DB) {})
}

// formWith is like form, but calls begin before the node is ready.
func (w *world) formWith(begin func(db *DB)) *DB {
	w.t.Helper()
	if err := Form(w.home(1), FormOptions{Cluster: "CLUS1", Node: "NODE1", Interfaces: loopback()}); err != nil {
		w.t.Fatal(err)
	}
	db := w.open(1)
	begin(db)
	w.ready(db)
	w.cluster = db.ClusterID()
	return db
}

// open starts a replica. Its small limits make snapshots frequent.
func (w *world) open(id uint64) *DB {
	w.t.Helper()
	in := defaultInternals()
	in.logLimit, in.logEntries, in.logMemory = 256<<10, 100, 256<<10
	in.simulatedSpace = true
	in.free = func(string) (int64, error) {
		if _, full := w.full.Load(id); full {
			return 0, nil
		}
		return 1 << 30, nil
	}
	if w.doze != 0 {
		in.dormantAfter = w.doze
	}
	if w.version != 0 {
		in.version = w.version
	}
	if w.hook != nil {
		in.hook = func(point string) { w.hook(id, point) }
	}
	self, err := raftlog.ReadID(filepath.Join(w.home(id), logDir))
	if err != nil {
		w.t.Fatalf("open replica %d: %v", id, err)
	}
	o := Options{
		Dir: w.home(id), Reserve: 1, Wire: wire{w, id, logEpoch(self)},
		Logger: w.log.With().Uint64("copy", id).Logger(), Guarded: w.guarded, Former: w.former, PreventQuorum: w.prevent,
		Clock: func() lease.Instant { return w.clock(id) },
	}
	if w.options != nil {
		w.options(id, &o)
	}
	db, err := open(o, in)
	if err != nil {
		w.t.Fatalf("open replica %d: %v", id, err)
	}
	w.mu.Lock()
	w.nodes[id] = db
	w.mu.Unlock()
	if w.opened != nil {
		w.opened(id, db)
	}
	return db
}

// join admits a new node through db and starts it.
func (w *world) join(db *DB, name string, replace bool) *DB {
	w.t.Helper()
	id, err := w.admit(db, joiningNode{FormOptions: FormOptions{Node: name}, replace: replace})
	if err != nil {
		w.t.Fatalf("admit %s: %v", name, err)
	}
	return w.open(id)
}

// admit creates the files of a new replica.
func (w *world) admit(db *DB, n joiningNode) (uint64, error) {
	n.Interfaces, n.AdapterLabel, n.version = loopback(), "Ethernet", registry.CommandVersion
	if w.version != 0 {
		n.version = min(n.version, w.version)
	}
	var m *pb.Member
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	err := db.Update(ctx, registry.Who{}, func(tx *registry.Tx) (err error) { m, err = admit(tx, n); return err })
	if err != nil {
		return 0, err
	}
	if err := os.MkdirAll(w.home(m.Copy), 0o700); err != nil {
		return 0, err
	}
	others := map[uint64][]string{}
	for _, p := range db.members.Load().List {
		others[p.Copy] = nil
	}
	wire{w: w, from: m.Copy}.SetMembers(others)
	return m.Copy, createEmptyReplica(w.home(m.Copy), &pb.LogID{Cluster: w.cluster, Copy: m.Copy, Node: m.Node, Epoch: db.Epoch()}, []uint64{1})
}

func (w *world) ready(dbs ...*DB) {
	w.t.Helper()
	for _, db := range dbs {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		if err := db.WaitReady(ctx); err != nil {
			s, _ := db.Status()
			w.t.Fatalf("replica %d is not ready: %v; %+v", db.node.log.ID.Copy, err, s)
		}
		cancel()
	}
}

// crash stops a node as kill -9 does.
func (w *world) crash(id uint64) {
	w.mu.Lock()
	db := w.nodes[id]
	delete(w.nodes, id)
	w.mu.Unlock()
	if w.ended != nil {
		w.ended(id)
	}
	if db != nil {
		if err := db.halt(); err != nil && !errors.Is(err, ErrEvicted) {
			w.t.Errorf("halt replica %d: %v", id, err)
		}
	}
}

// leave stops a node cleanly.
func (w *world) leave(id uint64) {
	if err := w.node(id).Close(); err != nil && !errors.Is(err, ErrEvicted) {
		w.t.Errorf("close replica %d: %v", id, err)
	}
	w.crash(id)
}

// isolate partitions a replica from all others, or ends that partition.
func (w *world) isolate(id uint64, is bool) {
	all := w.all()
	w.mu.Lock()
	defer w.mu.Unlock()
	for other := range all {
		w.cut[[2]uint64{id, other}], w.cut[[2]uint64{other, id}] = is, is
	}
}

func (w *world) end() {
	for id := range w.all() {
		w.crash(id)
	}
}

func (w *world) all() map[uint64]*DB {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := make(map[uint64]*DB)
	for id, db := range w.nodes {
		c[id] = db
	}
	return c
}

// until waits, in virtual time, for a condition.
func (w *world) until(what string, ok func() bool) {
	w.t.Helper()
	for range 6000 {
		w.meet()
		if ok() {
			return
		}
		<-time.After(10 * time.Millisecond)
	}
	for id, db := range w.all() {
		s, err := db.Status()
		w.t.Logf("replica %d: %+v %v", id, s, err)
	}
	w.t.Fatalf("never: %s", what)
}

// equal waits until all nodes have the same database.
func (w *world) equal() {
	w.t.Helper()
	w.until("equal databases", func() bool {
		seen := map[string]bool{}
		for _, db := range w.all() {
			if errors.Is(db.Err(), ErrEvicted) {
				continue
			}
			sum, index, err := db.Hash(context.Background())
			if err != nil {
				return false
			}
			seen[fmt.Sprintf("%d %x", index, sum)] = true
		}
		return len(seen) == 1
	})
}

func (w *world) set(db *DB, name string, v uint32) {
	w.t.Helper()
	if err := db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, name, v) }); err != nil {
		w.t.Fatalf("replica %d: set %s: %v", db.node.log.ID.Copy, name, err)
	}
}

// look reads as RPC methods do: it uses the stable snapshot if there is one, and otherwise waits.
func look(ctx context.Context, db *DB, fn func(tx *registry.Tx) error) error {
	if tx, end := db.Complete(); tx != nil {
		defer end()
		return fn(tx)
	}
	return db.View(ctx, fn)
}

func (w *world) get(db *DB, name string) (v uint32) {
	w.t.Helper()
	err := look(context.Background(), db, func(tx *registry.Tx) (err error) { v, err = tx.DWord(registry.Root, name, 0); return err })
	if err != nil {
		w.t.Fatalf("replica %d: get %s: %v", db.node.log.ID.Copy, name, err)
	}
	return v
}

// bubble runs a test in virtual time.
func bubble(t *testing.T, seed uint64, f func(w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, seed)
		defer w.end()
		f(w)
	})
}

// three creates a cluster of three nodes.
func (w *world) three() (a, b, c *DB) {
	w.t.Helper()
	a = w.form()
	b = w.join(a, "NODE2", false)
	w.ready(b)
	c = w.join(b, "NODE3", false)
	w.ready(c)
	w.until("three vote", func() bool { return w.votesConverged() && len(w.voters()) == 3 })
	return a, b, c
}

// Any node serves any call, and an acknowledged write is visible on all nodes.
func TestThreeNodes(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, c := w.three()
		n := uint32(0)
		for range 3 {
			for _, db := range []*DB{a, b, c} {
				n++
				w.set(db, "n", n)
				for _, other := range []*DB{a, b, c} {
					if v := w.get(other, "n"); v != n {
						t.Errorf("replica %d has %d, want %d", other.node.log.ID.Copy, v, n)
					}
				}
			}
		}
		err := b.View(context.Background(), func(tx *registry.Tx) error {
			nodes, err := schema.Nodes(tx)
			if err == nil && (len(nodes) != 3 || nodes[2].Name != "NODE3" || nodes[2].ID != 3) {
				err = fmt.Errorf("nodes %+v", nodes)
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
		w.equal()
	})
}
