package clusdb

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/internal/disk"
	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// reap handles stopped databases as clusd does. It renames those of evicted replicas, and restarts
// those that learned of a later epoch.
func (w *world) reap() {
	w.t.Helper()
	for id, db := range w.all() {
		err := db.Err()
		old := (*OldEpochError)(nil)
		if !errors.Is(err, ErrEvicted) && !errors.As(err, &old) {
			if err != nil {
				w.t.Errorf("replica %d has stopped: %v", id, err)
			}
			continue
		}
		w.mu.Lock()
		delete(w.nodes, id)
		w.mu.Unlock()
		if got := db.halt(); !errors.Is(got, err) {
			w.t.Errorf("halt replica %d: %v, not %v", id, got, err)
		}
		if old == nil {
			if _, err := SetAside(w.home(id), "evicted"); err != nil {
				w.t.Error(err)
			}
			continue
		}
		if _, err := Rejoin(w.home(id), old); err != nil {
			w.t.Errorf("rejoin replica %d: %v", id, err)
			continue
		}
		w.open(id)
	}
}

// TestEvict evicts a node that is up and one that is down, and checks the refusals.
func TestEvict(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, c := w.three()
		update(t, a, func(tx *registry.Tx) error {
			groups, err := schema.Objects(tx, schema.ClassGroup)
			if err != nil {
				return err
			}
			resources, err := schema.Objects(tx, schema.ClassResource)
			if err != nil {
				return err
			}
			return errors.Join(tx.SetStrings(groups[0].Key, schema.ValPreferredOwners, []string{"3", "2"}), tx.SetStrings(resources[0].Key, schema.ValPossibleOwners, []string{"3"}))
		})
		if err := b.Evict(context.Background(), registry.Who{}, 7); !errors.Is(err, registry.ErrNotFound) {
			t.Errorf("node 7: %v", err)
		}
		inc, until := c.RunLease()
		if inc == 0 || until == 0 {
			t.Fatal("c has no run lease")
		}
		if err := b.Evict(context.Background(), registry.Who{}, 3); err != nil {
			t.Fatal(err)
		}
		w.until("c is out", func() bool { return errors.Is(c.Err(), ErrEvicted) })
		w.reap()
		w.until("forgotten", func() bool {
			_, known := a.pos.Load().State.Nodes[3]
			return !known && a.members.Load().Find(3) == nil
		})
		if end := w.clock(3); end < until {
			t.Errorf("node 3 was removed before its run lease expired")
		}
		view(t, a, func(tx *registry.Tx) error {
			groups, err := schema.Objects(tx, schema.ClassGroup)
			if err != nil {
				return err
			}
			owners, err := tx.Strings(groups[0].Key, schema.ValPreferredOwners)
			if err != nil || len(owners) != 1 || owners[0] != "2" {
				t.Errorf("preferred owners %v: %v", owners, err)
			}
			resources, err := schema.Objects(tx, schema.ClassResource)
			if err != nil {
				return err
			}
			if owners, err = tx.Strings(resources[0].Key, schema.ValPossibleOwners); err != nil || len(owners) != 1 { // an empty list would allow all nodes
				t.Errorf("possible owners %v: %v", owners, err)
			}
			cards, err := schema.Objects(tx, schema.ClassNetInterface)
			if err != nil || len(cards) != 2 {
				t.Errorf("interfaces %v: %v", cards, err)
			}
			_, err = tx.OpenKey(registry.Root, schema.KeyNodes+`\3`)
			if !errors.Is(err, registry.ErrNotFound) {
				t.Errorf("key of node 3: %v", err)
			}
			return nil
		})
		w.vote("NODE1")
		w.crash(2)
		w.until("b is down", func() bool { return !a.NodeUp(2) })
		if err := a.Evict(context.Background(), registry.Who{}, 1); !errors.Is(err, ErrQuorum) {
			t.Errorf("the only voter: %v", err)
		}
		if err := a.Evict(context.Background(), registry.Who{}, 2); err != nil {
			t.Fatal(err)
		}
		if err := a.Evict(context.Background(), registry.Who{}, 1); !errors.Is(err, ErrLastNode) {
			t.Errorf("the last node: %v", err)
		}
		w.until("b is forgotten", func() bool { return len(a.members.Load().List) == 1 })
		b = w.open(2)
		w.until("b is told", func() bool { return errors.Is(b.Err(), ErrEvicted) })
		w.reap()
		if ok, err := Exists(w.home(2)); ok || err != nil {
			t.Errorf("the replica of b still exists: %v", err)
		}
		d := w.join(a, "NODE3", false) // the name can be reused, but not the ID
		w.ready(d)
		if d.NodeID() != 4 {
			t.Errorf("node id %d", d.NodeID())
		}
		w.crash(1)
		w.crash(4)
		a = w.open(1)
		w.ready(a, w.open(4))
	})
}

// Nodes can evict themselves, including the leader, while the others keep serving.
func TestLeave(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, c := w.three()
		w.vote("NODE1", "NODE2", "NODE3")
		for _, db := range []*DB{a, b} {
			if err := db.Evict(context.Background(), registry.Who{}, db.NodeID()); err != nil {
				t.Fatalf("node %d: %v", db.NodeID(), err)
			}
			w.until("out", func() bool { return errors.Is(db.Err(), ErrEvicted) })
			w.reap()
			if err := w.writes(c, 5*time.Second); err != nil {
				t.Fatalf("without node %d: %v", db.NodeID(), err)
			}
		}
		w.equal()
	})
}

// Two of three nodes are lost, and the third continues in a new epoch. The others get its database
// when they return.
func TestForceQuorum(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, _ := w.three()
		w.vote("NODE1", "NODE2", "NODE3")
		w.set(a, "n", 1)
		w.crash(3)
		w.set(b, "n", 2) // c does not receive this
		w.vote("NODE1")
		w.crash(1)
		w.crash(2)
		f, err := ForceQuorum(w.home(3), w.log)
		if err != nil {
			t.Fatal(err)
		}
		if f.Cluster != "CLUS1" || EpochGeneration(f.Epoch) != 2 {
			t.Errorf("forced %+v", f)
		}
		if _, err := os.Stat(filepath.Join(f.Aside, logDir)); err != nil {
			t.Errorf("the old replica: %v", err)
		}
		c := w.open(3)
		w.ready(c)
		if n := w.get(c, "n"); n != 1 {
			t.Errorf("n is %d at the forced node", n)
		}
		w.set(c, "n", 3)
		// The old epoch's majority returns and serves until it meets the new epoch.
		w.mu.Lock()
		for _, id := range []uint64{1, 2} {
			w.cut[[2]uint64{id, 3}], w.cut[[2]uint64{3, id}] = true, true
		}
		w.mu.Unlock()
		<-time.After(time.Second) // lets messages in flight arrive
		a, b = w.open(1), w.open(2)
		w.ready(a)
		if n := w.get(a, "n"); n != 2 {
			t.Errorf("n is %d in the old epoch", n)
		}
		w.mu.Lock()
		clear(w.cut)
		w.mu.Unlock()
		w.until("a and b learn it", func() bool { return a.Err() != nil && b.Err() != nil })
		w.reap()
		a, b = w.node(1), w.node(2)
		w.ready(a, b)
		for _, db := range []*DB{a, b, c} {
			if n := w.get(db, "n"); n != 3 || db.Epoch() != f.Epoch {
				t.Errorf("replica %d: n is %d in epoch %d", db.copyID(), n, db.Epoch())
			}
		}
		if _, err := os.Stat(w.home(1) + ".old-epoch-1"); err != nil {
			t.Error(err)
		}
		w.vote("NODE1", "NODE2", "NODE3")
		w.equal()
		w.crash(3)
		if err := w.writes(a, 5*time.Second); err != nil {
			t.Error(err)
		}
	})
}

// Quorum is forced on a node that does not know that it was evicted. A remaining node without a
// vote cannot stop it. Once the remaining nodes have a majority again, they run the cluster and the
// forced node stops.
func TestForceQuorumEvicted(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, _ := w.three()
		w.crash(3)
		if err := a.Evict(context.Background(), registry.Who{}, 3); err != nil {
			t.Fatal(err)
		}
		w.until("forgotten", func() bool { return a.members.Load().Find(3) == nil && b.members.Load().Find(3) == nil })
		w.vote("NODE1")
		w.crash(2)
		w.crash(1)
		if _, err := ForceQuorum(w.home(3), w.log); err != nil {
			t.Fatal(err)
		}
		c := w.open(3)
		w.ready(c)
		b = w.open(2)
		for range 300 {
			w.meet()
			<-time.After(10 * time.Millisecond)
		}
		w.set(c, "n", 1)
		if b.Err() != nil || b.holding.isServing() {
			t.Errorf("a node without a vote serves: %t, %v", b.holding.isServing(), b.Err())
		}
		a = w.open(1)
		w.ready(a, b)
		w.until("c is out", func() bool { return errors.Is(c.Err(), ErrEvicted) })
		w.reap()
		if len(w.all()) != 2 {
			t.Errorf("running: %v", w.all())
		}
		w.set(b, "n", 2)
		w.equal()
	})
}

// Quorum cannot be forced on a node that knows of its own eviction, because no node could join that
// epoch, including itself.
func TestForceQuorumLeaving(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, _, c := w.three()
		if err := a.Evict(context.Background(), registry.Who{}, 3); err != nil {
			t.Fatal(err)
		}
		w.until("it knows", func() bool { p := c.members.Load().Find(3); return p == nil || p.Leaving })
		w.crash(3)
		if _, err := ForceQuorum(w.home(3), w.log); err == nil || !strings.Contains(err.Error(), "this node was evicted") {
			t.Errorf("forced: %v", err)
		}
		if _, err := os.Stat(filepath.Join(w.home(3), logDir)); err != nil {
			t.Error(err)
		}
	})
}

// Quorum is forced on a node that does not know the newest node. The next node to join gets a
// different raft member ID, and the newest node learns that it is not a member.
func TestForcedWithoutNewest(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, _, _ := w.three()
		w.crash(3)
		w.ready(w.join(a, "NODE4", false))
		for id := range w.all() {
			w.crash(id)
		}
		if _, err := ForceQuorum(w.home(3), w.log); err != nil {
			t.Fatal(err)
		}
		c := w.open(3)
		w.ready(c)
		e := w.join(c, "NODE5", false)
		w.ready(e)
		w.open(4)
		w.until("node 4 is out", func() bool { // it may learn of the epoch first
			w.reap()
			return w.node(4) == nil
		})
		w.set(e, "n", 1)
		w.equal()
	})
}

// If quorum is forced on two nodes by mistake, one adopts the other's whole database.
func TestForceQuorumTwice(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		w.three()
		for id := range w.all() {
			w.crash(id)
		}
		for _, id := range []uint64{1, 2} {
			if _, err := ForceQuorum(w.home(id), w.log); err != nil {
				t.Fatal(err)
			}
			w.open(id)
		}
		w.open(3)
		w.until("one epoch", func() bool {
			w.reap()
			for _, db := range w.all() {
				if !db.holding.isServing() || db.Epoch() != w.node(1).Epoch() {
					return false
				}
			}
			return true
		})
		w.equal()
	})
}

// TestForcedState checks what nodes know about each other after a forced quorum.
func TestForcedState(t *testing.T) {
	t.Parallel()
	s := &lease.State{Nodes: map[lease.NodeID]lease.Node{
		1: {Role: lease.Member, Up: true, Incarnation: 5, Since: 6, Serving: 6},
		2: {Role: lease.Member, Up: true, Incarnation: 7, Since: 8, Serving: 8},
		3: {Role: lease.Member},
		9: {Role: lease.Witness},
	}}
	for _, o := range allDown(s, 4, 1) {
		c, err := registry.DecodeLeaseCommand(o)
		if err == nil {
			s, err = s.Apply(20, 4, c)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for id, want := range map[lease.NodeID]lease.Role{1: lease.Member, 2: lease.Learner, 3: lease.Learner, 9: lease.Witness} {
		if n := s.Nodes[id]; n.Up || n.Since != 0 || n.Role != want {
			t.Errorf("node %d is %+v", id, n)
		}
	}
}

// A crash while a replica is replaced leaves either the old or the new one.
func TestInterruptedReplacement(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "db")
	if err := Form(dir, FormOptions{Cluster: "CLUS1", Node: "NODE1", Interfaces: loopback()}); err != nil {
		t.Fatal(err)
	}
	failed := errors.New("crash")
	if _, err := replace(dir, "old-epoch", func(string) error { return failed }); !errors.Is(err, failed) {
		t.Fatal(err)
	}
	if ok, err := Exists(dir); !ok || err != nil {
		t.Fatalf("the old replica is gone: %v", err)
	}
	f, err := ForceQuorum(dir, testLog(t))
	if err != nil {
		t.Fatal(err)
	}
	// The state between the two renames.
	if err := os.Rename(dir, disk.FreshDir(dir)); err != nil {
		t.Fatal(err)
	}
	if witness, err := IsWitness(dir); witness || err != nil { // clusd calls this first
		t.Errorf("witness: %t, %v", witness, err)
	}
	if ok, err := Exists(dir); !ok || err != nil {
		t.Fatalf("the new replica is gone: %v", err)
	}
	if id, err := raftlog.ReadID(filepath.Join(dir, logDir)); err != nil || id.Epoch != f.Epoch {
		t.Errorf("epoch %d: %v", id.GetEpoch(), err)
	}
	// The state before both renames, in which the old replica is kept.
	if err := os.CopyFS(disk.FreshDir(dir), os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if err := opened(t, dir).Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if ok, err := Exists(dir); ok || err != nil {
		t.Errorf("with no database: %t %v", ok, err)
	}
}

// Quorum cannot be forced on a node that has joined but never received the database.
func TestForceEmptyCopy(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "db")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := createEmptyReplica(dir, &pb.LogID{Cluster: schema.NewID(), Copy: 3, Node: 3}, []uint64{1, 2}); err != nil {
		t.Fatal(err)
	}
	if _, err := ForceQuorum(dir, testLog(t)); err == nil || !strings.Contains(err.Error(), "has not received the database") {
		t.Errorf("forced: %v", err)
	}
}

// countingWire counts the frames that are sent.
type countingWire struct {
	wire
	frames int
}

func (w *countingWire) Send(uint64, bool, []byte) bool { w.frames++; return true }

// A replaced replica sends no lease requests for its node ID, whose incarnation belongs to another
// machine.
func TestReplacedSendsNothing(t *testing.T) {
	t.Parallel()
	for replaced, want := range map[bool]int{false: 2, true: 0} { // 2 frames: the last incarnation has stopped, and a new one joins
		to := &countingWire{}
		db := &DB{o: Options{Wire: to, Clock: bootClock, Now: time.Now}, id: &pb.LogID{Copy: 3, Node: 3}, node: &raftNode{}}
		db.linkParts()
		db.node.leader.Store(1)
		db.holding.next, db.holding.boot = time.NewTimer(time.Hour), newBoot()
		db.pos.Store(&registry.Position{State: &lease.State{Nodes: map[lease.NodeID]lease.Node{3: {Up: true, Role: lease.Member, Incarnation: 7, Boot: 5}}}})
		m := &registry.Members{List: []*pb.Member{{Copy: 3, Node: 3, Leaving: replaced}}}
		if replaced {
			m.List = append(m.List, &pb.Member{Copy: 4, Node: 3})
		}
		db.members.Store(m)
		db.holding.sendRequest()
		if to.frames != want {
			t.Errorf("replaced %v: sent %d frames, want %d", replaced, to.frames, want)
		}
	}
}

// If quorum was forced on two nodes, the later epoch wins.
func TestEpochs(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	for range 100 {
		first, second := epochAfter(firstEpoch, now), epochAfter(firstEpoch, now.Add(time.Second))
		if third := epochAfter(first, now.Add(-time.Hour)); first >= second || second >= third || EpochGeneration(third) != 3 {
			t.Fatalf("epochs %x, %x and then %x", first, second, third)
		}
	}
}

// A node's machine is rolled back to a VM snapshot from when it had the only vote. It must not lead
// beside the current leader.
func TestRolledBackMachine(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a := w.form()
		b := w.join(a, "NODE2", false)
		w.ready(b)
		w.vote("NODE1")
		w.set(a, "n", 1)
		w.crash(1)
		old := filepath.Join(w.dir, "snapshot")
		if err := os.CopyFS(old, os.DirFS(w.home(1))); err != nil {
			t.Fatal(err)
		}
		a = w.open(1)
		w.ready(a)
		w.leave(1)
		w.ready(b)
		w.set(b, "n", 2)
		if err := errors.Join(os.RemoveAll(w.home(1)), os.Rename(old, w.home(1))); err != nil {
			t.Fatal(err)
		}
		a = w.open(1)
		w.until("the old copy notices", func() bool { return a.Err() != nil })
		if !errors.Is(a.Err(), ErrSetBack) {
			t.Errorf("the old replica stopped: %v", a.Err())
		}
		w.set(b, "n", 3)
		w.mu.Lock()
		delete(w.nodes, 1)
		w.mu.Unlock()
		_ = a.halt()
	})
}

// A node with a full disk can be evicted.
func TestEvictFull(t *testing.T) {
	t.Parallel()
	bubble(t, 41, func(w *world) {
		a, _, _ := w.three()
		a.space.setPeerFull(a.node.leader.Load(), true)
		if err := a.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "V", 1) }); !errors.Is(err, ErrNoSpace) {
			t.Errorf("a change: %v", err)
		}
		if err := a.Evict(context.Background(), registry.Who{}, 3); err != nil {
			t.Error(err)
		}
	})
}

// After an eviction, a remaining voter must be able to lead, which a witness cannot.
func TestEvictLastLeader(t *testing.T) {
	t.Parallel()
	q := quorum.Quorum{Votes: []quorum.Vote{
		{Copy: 1, Node: 1, Weight: true, Votes: true, Up: true, Live: true, Ready: true, Leads: true},
		{Copy: 2, Node: 2, Up: true, Live: true, Ready: true},
		{Copy: 3, Node: quorum.WitnessNode, Witness: true, Weight: true, Votes: true, Up: true, Live: true, Ready: true},
	}}
	if q.SurvivesEvict(1) {
		t.Error("the only node that may vote can be evicted")
	}
	if q.Votes[1].Weight = true; !q.SurvivesEvict(1) {
		t.Error("it cannot be evicted although another node may vote")
	}
	for i := range q.Votes { // without any weight, all keep their votes
		q.Votes[i].Weight = false
	}
	if !q.SurvivesEvict(2) || !q.SurvivesEvict(quorum.WitnessNode) {
		t.Error("no node can be evicted when no node has a weight")
	}
}
