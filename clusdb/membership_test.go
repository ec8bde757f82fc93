package clusdb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/raft/v3/tracker"

	"clusd/clusdb/lease"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// votesConverged reports whether the votes have converged, and the registry reflects them.
func (w *world) votesConverged() bool {
	for _, db := range w.all() {
		s, err := db.Status()
		if err != nil {
			return false
		}
		if s.Leader != s.Copy {
			continue
		}
		var have []uint64
		for _, v := range s.Quorum.Votes {
			if v.Votes {
				have = append(have, v.Copy)
			}
		}
		slices.Sort(have)
		return slices.Equal(have, s.Quorum.WantedVoters()) && db.weightsMatchVoters()
	}
	return false
}

// weightsMatchVoters reports whether each node's DynamicWeight and the WitnessDynamicWeight match
// the leader's voters.
func (db *DB) weightsMatchVoters() bool {
	s, err := db.Status()
	if err != nil {
		return false
	}
	want, witness := map[string]uint32{}, uint32(0)
	for _, v := range s.Quorum.Votes {
		weight := uint32(0)
		if v.Votes {
			weight = 1
		}
		if v.Witness {
			witness += weight
		} else {
			want[v.Name] = weight
		}
	}
	have := map[string]uint32{}
	err = db.Local(func(tx *registry.Tx) error {
		now, errs := tx.DWord(registry.Root, "WitnessDynamicWeight", 0)
		witness -= now
		nodes, failed := schema.Nodes(tx)
		errs = errors.Join(errs, failed)
		for _, n := range nodes {
			have[n.Name], err = tx.DWord(n.Key, "DynamicWeight", 7)
			errs = errors.Join(errs, err)
		}
		return errs
	})
	return err == nil && witness == 0 && maps.Equal(have, want)
}

// voters returns the names of the voters according to the leader.
func (w *world) voters() (names []string) {
	for _, db := range w.all() {
		if s, err := db.Status(); err == nil && s.Leader == s.Copy {
			names = nil
			for _, v := range s.Quorum.Votes {
				if v.Votes {
					names = append(names, v.Name)
				}
			}
		}
	}
	return names
}

func (w *world) vote(names ...string) {
	w.t.Helper()
	w.until(fmt.Sprint(names, " vote"), func() bool { return w.votesConverged() && slices.Equal(w.voters(), names) })
}

// writes returns an error unless a write through the node completes in time.
func (w *world) writes(db *DB, patience time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for {
		err := db.Update(ctx, registry.Who{}, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "written", 1) })
		if err == nil || ctx.Err() != nil || errors.Is(err, ErrClosed) {
			return err
		}
		<-time.After(10 * time.Millisecond)
	}
}

// pair creates a cluster of two nodes with a witness.
func (w *world) pair() (a, b, witness *DB) {
	w.t.Helper()
	a = w.form()
	b = w.join(a, "NODE2", false)
	w.ready(b)
	id, err := w.admit(a, joiningNode{FormOptions: FormOptions{Node: "W"}, witness: true})
	if err != nil {
		w.t.Fatal(err)
	}
	witness = w.open(id)
	w.vote("NODE1", "NODE2", "W")
	return a, b, witness
}

// Votes follow the nodes that are up, and their number is odd.
func TestDynamicVotes(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, _, _ := w.three()
		w.vote("NODE1", "NODE2", "NODE3")
		w.crash(3)
		w.vote("NODE1")
		w.crash(2)
		w.vote("NODE1")
		if err := w.writes(a, 5*time.Second); err != nil {
			t.Errorf("the last node: %v", err)
		}
		w.ready(w.open(2))
		w.vote("NODE1")
		w.ready(w.open(3))
		w.vote("NODE1", "NODE2", "NODE3")
		d := w.join(a, "NODE4", false)
		w.ready(d)
		w.vote("NODE1", "NODE2", "NODE3")
		w.set(d, "n", 4)
		setWeight(t, a, "2", 0)
		w.vote("NODE1", "NODE3", "NODE4")
		update(t, a, func(tx *registry.Tx) error {
			key, err := tx.OpenKey(registry.Root, schema.KeyNodes+`\2`)
			if err == nil {
				err = tx.DeleteValue(key, schema.ValNodeWeight) // the default is to vote
			}
			return errors.Join(err, tx.SetDWord(registry.Root, schema.ValDynamicQuorum, 0))
		})
		w.vote("NODE1", "NODE2", "NODE3", "NODE4")
		setWeight(t, a, "2", 0)
		w.vote("NODE1", "NODE3", "NODE4")
		setWeight(t, a, "2", 1)
		w.vote("NODE1", "NODE2", "NODE3", "NODE4")
		w.crash(4)
		<-time.After(5 * time.Second)
		w.vote("NODE1", "NODE2", "NODE3", "NODE4")
	})
}

func setWeight(t *testing.T, db *DB, node string, weight uint32) {
	t.Helper()
	update(t, db, func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, schema.KeyNodes+`\`+node)
		if err != nil {
			return err
		}
		return tx.SetDWord(key, schema.ValNodeWeight, weight)
	})
}

// Two nodes with a witness survive a series of single failures, and a node that stops hands over.
func TestPairSurvives(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		w.pair()
		for round := range 6 {
			victim := uint64(1 + round%3)
			if round < 3 {
				w.crash(victim)
			} else {
				w.leave(victim)
			}
			for id, db := range w.all() {
				if db.Witness() {
					if db.State() != StateReadOnly || db.holding.isServing() {
						t.Error("the witness serves")
					}
				} else if err := w.writes(db, 5*time.Second); err != nil {
					t.Fatalf("round %d without replica %d: replica %d: %v", round, victim, id, err)
				}
			}
			w.open(victim)
			w.until("all there", func() bool {
				up := 0
				for _, db := range w.all() {
					if db.holding.isServing() {
						up++
					}
				}
				return up == 2
			})
			w.vote("NODE1", "NODE2", "W")
		}
		w.equal()
	})
}

// A node that fails again at any time shortly after its return does not cost the quorum.
func TestCrashLoop(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, _, _ := w.pair()
		for after := time.Duration(0); after < 500*time.Millisecond; after += 25 * time.Millisecond {
			w.crash(2)
			w.vote("NODE1")
			w.open(2)
			<-time.After(after)
			w.crash(2)
			if err := w.writes(a, 5*time.Second); err != nil {
				t.Fatalf("failed again after %v: %v", after, err)
			}
		}
	})
}

// The only vote moves to the other node before its holder stops or is evicted, however slow the
// disks are.
func TestOnlyVoterLeaves(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(w *world, a *DB){
		"stop": func(w *world, _ *DB) { w.leave(1) },
		"eviction": func(w *world, a *DB) {
			if err := a.Evict(context.Background(), registry.Who{}, 1); err != nil {
				w.t.Fatal(err)
			}
			w.until("out", func() bool { return errors.Is(a.Err(), ErrEvicted) })
			w.reap()
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(w *world) {
				var slow atomic.Bool
				w.hook = func(_ uint64, point string) {
					if slow.Load() && point == "before log append" {
						<-time.After(130 * time.Millisecond)
					}
				}
				a := w.form()
				b := w.join(a, "NODE2", false)
				w.ready(b)
				w.vote("NODE1")
				slow.Store(true)
				leave(w, a)
				slow.Store(false)
				if err := w.writes(b, 5*time.Second); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// A cluster has at most one witness. It has a unique name, and can be evicted and replaced.
func TestWitness(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, witness := w.pair()
		for _, n := range []joiningNode{
			{FormOptions: FormOptions{Node: "X"}, witness: true},
			{FormOptions: FormOptions{Node: "node2"}, witness: true, replace: true},
			{FormOptions: FormOptions{Node: "clus1"}, witness: true, replace: true},
			{FormOptions: FormOptions{Node: "w"}},
			{FormOptions: FormOptions{Node: "w"}, replace: true},
		} {
			if _, err := w.admit(a, n); err == nil {
				t.Errorf("admitted %+v", n)
			}
		}
		w.crash(witness.copyID())
		id, err := w.admit(b, joiningNode{FormOptions: FormOptions{Node: "W2"}, witness: true, replace: true})
		if err != nil {
			t.Fatal(err)
		}
		w.open(id)
		w.vote("NODE1", "NODE2", "W2")
		old := w.open(witness.copyID())
		w.until("the old witness is told", func() bool { return errors.Is(old.Err(), ErrEvicted) })
		w.reap()
		if err := a.Evict(context.Background(), registry.Who{}, quorum.WitnessNode); err != nil {
			t.Fatal(err)
		}
		w.until("the witness is out", func() bool { return errors.Is(w.node(id).Err(), ErrEvicted) })
		w.reap()
		w.until("one votes", func() bool { return w.votesConverged() && len(w.voters()) == 1 })
		w.equal()
	})
}

// A witness that is elected hands over to a node.
func TestWitnessLeads(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, _, witness := w.pair()
		if err := a.node.do(func() error { a.node.rn.TransferLeader(witness.copyID()); return nil }); err != nil {
			t.Fatal(err)
		}
		w.until("elected", func() bool { return witness.node.leader.Load() == witness.copyID() })
		w.until("handed over", func() bool { l := witness.node.leader.Load(); return l != 0 && l != witness.copyID() })
		w.vote("NODE1", "NODE2", "W")
	})
}

// A leader that is told that a replica is unreachable sends it at most one message until it
// answers.
func TestUnreachable(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		e := &detectors{w: w, all: map[uint64]*detectorRun{}, socks: map[netip.Addr]*sock{}}
		w.opened, w.ended = e.open, e.crash
		defer e.end()
		a, _, _ := w.three()
		state := func() (s tracker.StateType) {
			err := a.node.do(func() error { s = a.node.rn.Status().Progress[2].State; return nil })
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		w.crash(2)
		if s := state(); s != tracker.StateReplicate {
			t.Fatalf("before: %v", s)
		}
		w.until("its silence is told", func() bool { return state() == tracker.StateProbe })
		w.ready(w.open(2))
		w.until("all is sent again", func() bool { return state() == tracker.StateReplicate })
	})
}

// CreateToken waits out a short loss of the lease, and returns ErrNotReady after a long one.
func TestTokenWaitsForLease(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, _, _ := w.three()
		create := func() error {
			_, err := a.CreateToken(context.Background(), registry.Who{}, time.Minute, "")
			return err
		}
		w.isolate(1, true)
		w.until("a is without a lease", func() bool { return !a.holding.isServing() })
		time.AfterFunc(2*time.Second, func() { w.isolate(1, false) })
		if err := create(); err != nil {
			t.Errorf("after a moment: %v", err)
		}
		w.isolate(1, true)
		w.until("a is without a lease again", func() bool { return !a.holding.isServing() })
		if err := create(); !errors.Is(err, ErrNotReady) {
			t.Errorf("cut off: %v", err)
		}
	})
}

// A disk that stalls the only voter for seconds ends no node's run lease.
func TestSlowDisk(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		var slow atomic.Uint64 // raft member ID of the stalled replica
		w.hook = func(id uint64, point string) {
			if id == slow.Load() && point == "before log append" {
				<-time.After(5 * time.Second)
			}
		}
		a := w.form()
		nodes := []*DB{a}
		for range 2 {
			w.until("one votes", func() bool { return w.votesConverged() && len(w.voters()) == 1 })
			slow.Store(a.node.leader.Load())
			go func() {
				_ = a.Commit(context.Background(), registry.Who{}, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "n", 1) })
			}()
			for range 500 {
				<-time.After(10 * time.Millisecond)
				for _, db := range nodes {
					if _, until := db.RunLease(); until < w.clock(db.copyID()).Add(db.pos.Load().State.Constants.Stop) {
						w.t.Fatalf("%d nodes: the guardian of node %d stops everything", len(nodes), db.NodeID())
					}
				}
			}
			slow.Store(0)
			if len(nodes) == 1 {
				nodes = append(nodes, w.join(a, "NODE2", false))
				w.ready(nodes...)
			}
		}
	})
}

// Without a majority, the remaining nodes report that they are not ready. They resume when there is
// a majority again.
func TestHalfLost(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, _, _ := w.three()
		w.vote("NODE1", "NODE2", "NODE3")
		w.set(a, "n", 1)
		w.crash(2)
		w.crash(3)
		w.until("a is without a lease", func() bool { return !a.holding.isServing() })
		if err := a.View(context.Background(), func(*registry.Tx) error { return nil }); !errors.Is(err, ErrNotReady) {
			t.Errorf("read without a quorum: %v", err)
		}
		if err := w.writes(a, 10*time.Second); !errors.Is(err, ErrNotReady) {
			t.Errorf("write without a quorum: %v", err)
		}
		w.crash(1)
		a = w.open(1)
		<-time.After(10 * time.Second)
		if a.State() != StateReadOnly {
			t.Error("a lone node became active")
		}
		c := w.open(3)
		w.ready(a, c)
		if n := w.get(c, "n"); n != 1 {
			t.Errorf("n is %d", n)
		}
		w.ready(w.open(2))
		w.vote("NODE1", "NODE2", "NODE3")
	})
}

// If nodes stop one after the other, in any order, the last one keeps serving.
func TestCleanStops(t *testing.T) {
	t.Parallel()
	for last := uint64(1); last <= 3; last++ {
		bubble(t, last, func(w *world) {
			w.three()
			w.vote("NODE1", "NODE2", "NODE3")
			for id := uint64(1); id <= 3; id++ {
				if id == last {
					continue
				}
				began := time.Now()
				w.leave(id)
				if took := time.Since(began); took > 900*time.Millisecond {
					t.Errorf("stop of replica %d took %v", id, took)
				}
				if err := w.writes(w.node(last), 3*time.Second); err != nil {
					t.Errorf("replica %d alone, after the stop of %d: %v", last, id, err)
				}
			}
			if n := w.node(last).pos.Load().State.Nodes[lease.NodeID(last)]; !n.Up {
				t.Errorf("the last node is %+v", n)
			}
		})
	}
}
