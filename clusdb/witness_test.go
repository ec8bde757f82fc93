package clusdb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/conformance/soak"
	"clusd/internal/testkit/witnesstest"
	"clusd/internal/witness"
)

// storeWorld is a world with two witness stores, at the locations "first" and "second". A location
// may go on after a colon, as if with credentials.
type storeWorld struct {
	*world
	store, second witnesstest.Memory
	noCarrier     atomic.Uint64 // the replica that has none
}

func withStores(w *world) *storeWorld {
	s := &storeWorld{world: w}
	w.options = func(id uint64, o *Options) {
		if id != 1 { // a real join delivers the key
			if err := os.WriteFile(registry.SecretsFile(o.Dir), clusterKeyOf(w.t, w.home(1)), 0o600); err != nil {
				w.t.Fatal(err)
			}
		}
		o.NoCarrier = func() bool { return s.noCarrier.Load() == id }
		o.OpenWitness = func(_ context.Context, _ string, location []byte) (witness.Store, error) {
			switch place, _, _ := strings.Cut(string(location), ":"); place {
			case "first":
				return s.store.Open(id), nil
			case "second":
				return s.second.Open(id), nil
			}
			return nil, errors.New("no such store")
		}
	}
	return s
}

// storeBubble runs a test on an even number of nodes and a store, all of which vote. Node 1 leads.
func storeBubble(t *testing.T, nodes int, f func(w *storeWorld)) {
	t.Helper()
	bubble(t, 1, func(w *world) {
		s := withStores(w)
		s.build(nodes)
		f(s)
	})
}

func (w *storeWorld) build(nodes int) {
	w.t.Helper()
	first := w.form()
	for i := 2; i <= nodes; i++ {
		w.ready(w.join(first, fmt.Sprint("NODE", i), false))
	}
	w.store.Fail(witnesstest.Fault{Delay: 20 * time.Millisecond})
	w.setStore(w.node(2), "first")
	w.allVote()
	w.until("the constants allow for the store", func() bool { return first.Constants().Handover == 200*time.Millisecond })
}

func (w *storeWorld) setStore(db *DB, location string) {
	w.t.Helper()
	if _, err := db.SetWitness(w.t.Context(), registry.Who{}, WitnessStore{Name: "W", Location: []byte(location)}, nil); err != nil {
		w.t.Fatal(err)
	}
}

// allVote waits until all running nodes serve and vote, together with a healthy store.
func (w *storeWorld) allVote() {
	w.t.Helper()
	w.until("all nodes and the store vote", func() bool {
		for _, db := range w.all() {
			conf, s := db.conf.Load(), db.WitnessStatus()
			if !db.holding.isServing() || !s.Votes || !s.Healthy || len(conf.GetVoters()) != len(w.all())+1 || len(conf.GetVotersOutgoing()) > 0 {
				return false
			}
		}
		return w.votesConverged()
	})
}

func (w *storeWorld) mustWrite(db *DB) {
	w.t.Helper()
	if err := w.writes(db, 10*time.Second); err != nil {
		w.t.Fatalf("replica %d cannot write: %v; %+v", db.copyID(), err, db.WitnessStatus())
	}
}

func (w *storeWorld) cutLink(from, to uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cut[[2]uint64{from, to}] = true
}

func (w *storeWorld) healLinks() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.cut)
}

// watchLeases lets d pass, and fails if a node may run resources while another holds it for Down.
func (w *storeWorld) watchLeases(d time.Duration) {
	(&faultSoak{world: w.world, end: time.Now().Add(d)}).watch()
}

func (w *storeWorld) incident(db *DB) (text string) {
	_ = db.Local(func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, schema.KeyParameters)
		if err == nil {
			text, err = tx.String(key, ValWitnessIncident)
		}
		return err
	})
	return text
}

// The survivor of a crash or a stop keeps its lease and all writes. While both nodes are up, a write
// does not touch the store.
func TestStorePairSurvives(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		for round, victim := range []uint64{1, 2, 1, 2} {
			w.lead(w.node(1))
			<-time.After(time.Second)
			survivor := w.node(3 - victim)
			before := w.node(1).WitnessStatus()
			for range 20 {
				w.set(w.node(victim), "n", uint32(round))
			}
			if s := w.node(1).WitnessStatus(); s.Writes > before.Writes+1 || s.Reads > before.Reads+2 { // probes and stamps
				t.Errorf("writes used the store: %+v, then %+v", before, s)
			}
			if round < 2 {
				w.crash(victim)
			} else {
				w.leave(victim)
			}
			w.keepRunning(2 * time.Second)
			w.mustWrite(survivor)
			if n := w.get(survivor, "n"); n != uint32(round) {
				t.Errorf("round %d: n is %d", round, n)
			}
			w.vote(fmt.Sprint("NODE", 3-victim))
			w.open(victim)
			w.allVote()
		}
		w.equal()
	})
}

// A fault of the store costs its vote, is reported, and disturbs no node. A store that has lost its
// content returns under a new raft ID.
func TestStoreFaults(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		fail := func(f witnesstest.Fault, users ...uint64) func() { return func() { w.store.Fail(f, users...) } }
		for _, c := range []struct {
			cause   string
			inject  func()
			renewed bool
		}{
			{"too slow", fail(witnesstest.Fault{Delay: 400 * time.Millisecond}), false},
			{"did not answer", fail(witnesstest.Fault{Hang: true}), false},
			{"NODE2: no route", fail(witnesstest.Fault{Cut: true}, 2), false},
			{"does not exist", func() { w.store.SetImage(nil); w.store.Fail(witnesstest.Fault{Full: true}) }, true},
			{"damaged", func() { b := w.store.Image(); b[len(b)-1]++; w.store.SetImage(b) }, true},
			{"rolled back", func() {
				old := w.store.Image()
				w.lead(w.node(3 - w.node(1).node.leader.Load())) // the election writes a term
				<-time.After(2 * time.Second)
				w.store.SetImage(old)
			}, true},
		} {
			a := w.node(1)
			id := a.WitnessStatus().ID
			c.inject()
			reported := false
			w.until(c.cause, func() bool {
				w.keepRunning(50 * time.Millisecond)
				w.set(a, "n", 1)
				s := a.WitnessStatus()
				reported = reported || strings.Contains(w.incident(a), c.cause)
				return reported && (!s.Votes || s.ID != id)
			})
			w.store.Fail(witnesstest.Fault{Delay: 40 * time.Millisecond})
			w.allVote()
			w.until("the recovery is recorded", func() bool { return strings.HasSuffix(w.incident(a), "works again") })
			if now := a.WitnessStatus().ID; now != id != c.renewed {
				t.Errorf("%s: the raft ID was %d and is %d", c.cause, id, now)
			}
		}
	})
}

// After a cut in one or both directions, exactly one node goes on. A node without a carrier loses.
func TestStorePartition(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		for _, c := range []struct {
			cuts              [][2]uint64
			noCarrier, winner uint64
		}{
			{[][2]uint64{{1, 2}, {2, 1}}, 0, 2},
			{[][2]uint64{{1, 2}, {2, 1}}, 2, 1},
			{[][2]uint64{{1, 2}}, 0, 2},
			{[][2]uint64{{2, 1}}, 0, 1},
		} {
			w.lead(w.node(1))
			w.keepRunning(500 * time.Millisecond)
			w.noCarrier.Store(c.noCarrier)
			winner, loser := w.node(c.winner), w.node(3-c.winner)
			incarnation := winner.incarnation.Load()
			for _, cut := range c.cuts {
				w.cutLink(cut[0], cut[1])
			}
			w.watchLeases(4 * time.Second)
			w.mustWrite(winner)
			if w.mayRun(loser) || winner.NodeUp(loser.NodeID()) || winner.incarnation.Load() != incarnation {
				t.Errorf("%+v: the wrong node goes on", c)
			}
			w.healLinks()
			w.allVote()
		}
		w.equal()
	})
}

// Four nodes and a store survive the loss of two at once, even with the leader among them.
func TestStoreFourNodes(t *testing.T) {
	t.Parallel()
	storeBubble(t, 4, func(w *storeWorld) {
		w.set(w.node(1), "n", 1)
		w.crash(1)
		w.crash(2)
		w.watchLeases(3 * time.Second)
		w.mustWrite(w.node(3))
		if n := w.get(w.node(4), "n"); n != 1 {
			t.Errorf("n is %d", n)
		}
		w.open(1)
		w.open(2)
		w.allVote()
		w.equal()
	})
}

// After both nodes have failed at once, either forms the cluster with the store. A node that has
// missed changes does not, and names the node that has them.
func TestStoreColdStart(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		w.set(w.node(1), "n", 1)
		w.end()
		b := w.open(2)
		w.mustWrite(b)
		w.set(b, "n", w.get(b, "n")+1)
		w.crash(2)
		a := w.open(1)
		if w.writes(a, 3*time.Second) == nil {
			t.Fatal("the stale node has formed the cluster")
		}
		if s, err := a.Status(); err != nil || s.StoreWitness.WaitsFor != "NODE2" {
			t.Errorf("status %+v, %v", s.StoreWitness, err)
		}
		w.open(2)
		w.allVote()
		if n, s := w.get(a, "n"), a.WitnessStatus(); n != 2 || s.WaitsFor != "" {
			t.Errorf("n is %d; %+v", n, s)
		}
	})
}

// A leader whose disk stalls hands over, although the store cannot commit its probe.
func TestStoreStalledLeader(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(world *world) {
		var d disks
		world.hook = d.hook
		w := withStores(world)
		w.build(2)
		defer d.stall(1)()
		w.mustWrite(w.node(2))
	})
}

// A store can be tested, refused, moved, given new credentials and removed.
func TestSetWitness(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		a, ctx, second := w.node(1), w.t.Context(), WitnessStore{Name: "W", Location: []byte("second:secret"), LatencyBudget: 100 * time.Millisecond}
		if p, err := a.TestWitness(ctx, []byte("first")); err != nil || len(p) != 2 || p[1].Name != "NODE2" || p[1].Latency != 20*time.Millisecond {
			t.Errorf("test: %+v, %v", p, err)
		}
		if _, err := w.admit(a, joiningNode{FormOptions: FormOptions{Node: "X"}, witness: true}); err == nil {
			t.Error("a witness machine has joined")
		}
		errHook := errors.New("hook")
		if _, err := a.SetWitness(ctx, registry.Who{}, second, func(*registry.Tx) error { return errHook }); !errors.Is(err, errHook) || w.second.Image() != nil {
			t.Errorf("a refused change: %v", err)
		}
		w.second.Fail(witnesstest.Fault{Full: true}, 2)
		if _, err := a.SetWitness(ctx, registry.Who{}, second, nil); !errors.Is(err, ErrWitnessTest) || !strings.Contains(err.Error(), "NODE2: the store is full") {
			t.Errorf("a store that one node cannot write: %v", err)
		}
		w.second.Fail(witnesstest.Fault{Delay: 100 * time.Millisecond})
		for _, location := range []string{"second:secret", "second:renewed"} {
			id := a.WitnessStatus().ID
			second.Location = []byte(location)
			_, err := a.SetWitness(ctx, registry.Who{}, second, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "hook", 1) })
			if err != nil || w.get(a, "hook") != 1 {
				t.Fatal(err)
			}
			w.keepRunning(3 * time.Second)
			w.allVote()
			h, err := witness.ParseHeader(w.second.Image())
			if m := a.members.Load(); err != nil || h.ID == id || h.ID != m.Store().Copy || bytes.Contains(m.Witness.Location, []byte("second")) {
				t.Errorf("%s: header %+v, %v; %v", location, h, err, m.Stores)
			}
		}
		if c := a.Constants(); c.Length != 1750*time.Millisecond {
			t.Errorf("constants for 100 ms: %+v", c)
		}
		w.crash(1)
		w.keepRunning(3 * time.Second)
		a = w.open(1)
		w.allVote()
		update(t, a, RemoveWitness)
		w.until("the store has left", func() bool {
			return len(a.members.Load().Stores) == 0 && a.Constants().Handover == 100*time.Millisecond
		})
		w.mustWrite(a)
	})
}

// A restored cluster keeps its witness.
func TestStoreRestore(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		r, a := w.restoreCluster(w.bare(), archiveOf(t, w.node(1)), RestoreOptions{Node: "NODE1"})
		w.follow(a, 2)
		w.allVote()
		if h, err := witness.ParseHeader(w.store.Image()); err != nil || h.Epoch != r.Epoch {
			t.Errorf("header %+v, %v", h, err)
		}
	})
}

// A clone of a cluster leaves the original's witness alone.
func TestStoreRestoreAsClone(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		backup, image := archiveOf(t, w.node(1)), w.store.Image()
		w.options = nil // the clone has a key of its own
		r, a := w.restoreCluster(w.bare(), backup, RestoreOptions{Node: "NODE1", NewIdentity: true})
		w.until("the constants follow", func() bool { return a.Constants().Handover == 100*time.Millisecond })
		if a.WitnessStatus().Configured || len(a.members.Load().Stores) > 0 || !slices.Contains(r.Lost, "witness") || !bytes.Equal(image, w.store.Image()) {
			t.Errorf("%+v; lost %q", a.WitnessStatus(), r.Lost)
		}
	})
}

// troubleStore injects or heals faults of the store until the soak ends. It never rolls back.
func (w *storeWorld) troubleStore(r *rand.Rand, end time.Time) {
	for time.Now().Before(end) {
		<-time.After(time.Duration(r.Int64N(int64(2 * time.Second))))
		var users []uint64
		if r.IntN(2) == 0 {
			users = []uint64{1 + r.Uint64N(2)}
		}
		faults := []witnesstest.Fault{{Hang: true}, {Cut: true}, {Full: true}, {Delay: time.Duration(r.IntN(600)) * time.Millisecond}}
		if i := r.IntN(2 * len(faults)); i < len(faults) {
			w.store.Fail(faults[i], users...)
		} else {
			w.store.Fail(witnesstest.Fault{Delay: 10 * time.Millisecond})
		}
	}
	w.store.Fail(witnesstest.Fault{})
}

func newStoreSoak(w *world, seed uint64, nodes int, disk bool) (*memberSoak, *storeWorld) {
	if os.Getenv("SEED") == "" {
		w.log = zerolog.Nop()
	}
	s := &memberSoak{
		faultSoak: &faultSoak{world: w, failed: map[string]int{}, slow: map[uint64]time.Duration{}, down: map[uint64]bool{}},
		rnd:       rand.New(rand.NewPCG(seed, 3)), done: map[string]int{}, names: nodes,
	}
	w.hook = s.stall
	stores := withStores(w)
	if disk {
		stores.store.SetCapacity(diskBytes)
	}
	stores.build(nodes)
	for id := range w.all() {
		w.homes[id] = struct{}{}
	}
	return s, stores
}

// TestStoreInVirtualTime is TestMembersInVirtualTime for 2 and 4 nodes with a faulty store. With
// an even seed, that is a disk.
func TestStoreInVirtualTime(t *testing.T) {
	t.Parallel()
	seeds, length := 4, 10*time.Second
	switch {
	case testing.Short():
		seeds, length = 1, 3*time.Second
	case soak.Wanted():
		seeds, length = 500, 2*time.Minute
	}
	if d, err := time.ParseDuration(os.Getenv("LENGTH")); err == nil {
		length = d
	}
	eachSeed(t, seeds, func(t *testing.T, seed uint64) {
		t.Helper()
		bubble(t, seed, func(w *world) {
			s, stores := newStoreSoak(w, seed, []int{2, 2, 2, 4, 2, 2, 4, 2}[seed%8], seed%2 == 0)
			s.wg.Go(func() { stores.troubleStore(rand.New(rand.NewPCG(seed, 4)), time.Now().Add(length)) })
			defer s.wg.Wait()
			s.run(length)
		})
	})
}

// slotsWritten returns the slots that a replica has written.
func (w *storeWorld) slotsWritten(id uint64) (slots []int) {
	for _, offset := range w.store.Written(id) {
		slots = append(slots, offset/(8*witnesstest.SectorSize)-1)
	}
	slices.Sort(slots)
	return slices.Compact(slots)
}
