package clusdb

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/timing"
)

// disks stalls the disks of replicas at the hooks of a world.
type disks struct {
	only    string   // the hook at which to stall; empty: both log and store
	stalled sync.Map // maps a raft member ID to a channel that ends its stall
}

func (d *disks) hook(id uint64, point string) {
	stalls := point == d.only || d.only == "" && (point == "before log append" || point == "before badger commit")
	if end, ok := d.stalled.Load(id); ok && stalls {
		<-end.(chan struct{})
	}
}

// stall stalls the disks until the returned function is called.
func (d *disks) stall(ids ...uint64) func() {
	end := make(chan struct{})
	for _, id := range ids {
		d.stalled.Store(id, end)
	}
	return sync.OnceFunc(func() { close(end) })
}

// on runs f on the raft goroutine of db.
func (w *world) on(db *DB, f func(n *raftNode)) {
	w.t.Helper()
	if err := db.node.do(func() error { f(db.node); return nil }); err != nil {
		w.t.Fatal(err)
	}
}

// lead makes db the leader.
func (w *world) lead(db *DB) {
	w.t.Helper()
	w.until("leadership has moved", func() bool {
		_, leads := db.Leads()
		if from := w.node(db.node.leader.Load()); from != nil && from != db {
			w.on(from, func(n *raftNode) { n.rn.TransferLeader(db.copyID()) })
		}
		return leads
	})
}

// mayRun reports whether the guardian of db lets resources run at this moment.
func (w *world) mayRun(db *DB) bool {
	_, until := db.RunLease()
	return until > w.clock(db.copyID()).Add(db.Constants().Stop)
}

// keepRunning lets d pass, and fails if a guardian would act meanwhile.
func (w *world) keepRunning(d time.Duration) {
	w.t.Helper()
	for began := time.Now(); time.Since(began) < d; <-time.After(10 * time.Millisecond) {
		for _, db := range w.all() {
			if !w.mayRun(db) {
				w.t.Fatalf("the run lease of node %d ends after %v", db.NodeID(), time.Since(began))
			}
		}
	}
}

// incarnations returns the incarnations of nodes 1 to 3 according to db, with 0 for a node that is
// Down.
func incarnations(db *DB) (list [3]lease.Incarnation) {
	for id, n := range db.pos.Load().State.Nodes {
		if n.Up {
			list[id-1] = n.Incarnation
		}
	}
	return list
}

// writeLater starts a write and returns the channel of its result.
func writeLater(db *DB) <-chan error {
	result := make(chan error, 1)
	go func() {
		result <- db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "n", 1) })
	}()
	return result
}

// While a majority of the disks stall, a write waits and the leases are still renewed.
func TestStalledDisks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, only string
		ids        []uint64 // replica 1 leads
	}{
		{"all", "", []uint64{1, 2, 3}},
		{"all stores", "before badger commit", []uint64{1, 2, 3}},
		{"followers", "", []uint64{2, 3}},
		{"leader and follower", "", []uint64{1, 2}},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, 1, func(w *world) {
				d := disks{only: c.only}
				w.hook = d.hook
				a, b, _ := w.three()
				w.lead(a)
				w.equal()
				before := incarnations(a)
				thaw := d.stall(c.ids...)
				defer thaw()
				written := writeLater(b)
				if w.keepRunning(30 * time.Second); len(written) > 0 {
					t.Fatalf("the write did not wait: %v", <-written)
				}
				thaw()
				w.keepRunning(3 * time.Second)
				if err := <-written; err != nil || incarnations(a) != before {
					t.Errorf("incarnations %v became %v; write: %v", before, incarnations(a), err)
				}
			})
		})
	}
}

// A leader does not hand over to a node whose disk has stalled since it last acknowledged an entry.
func TestDisksStallInTurn(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		var d disks
		w.hook = d.hook
		a, b, _ := w.three()
		w.lead(a)
		defer d.stall(1)()
		writeLater(b)
		w.keepRunning(100 * time.Millisecond)
		defer d.stall(2, 3)()
		w.keepRunning(6 * time.Second)
	})
}

// A leader hands over if only its own disk stalls. Writes continue, and it keeps its run lease.
func TestStalledLeader(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		var d disks
		w.hook = d.hook
		a, b, _ := w.three()
		w.lead(a)
		before := incarnations(b)
		thaw := d.stall(a.copyID())
		defer thaw()
		written := writeLater(b)
		w.keepRunning(30 * time.Second)
		if leader := b.node.leader.Load(); leader == a.copyID() || len(written) == 0 {
			t.Fatalf("replica %d leads; the write has returned: %v", leader, len(written) > 0)
		}
		thaw()
		w.keepRunning(3 * time.Second)
		if err := <-written; err != nil || incarnations(b) != before || w.get(a, "n") != 1 {
			t.Errorf("incarnations %v became %v; write: %v", before, incarnations(b), err)
		}
	})
}

// useProfile sets a timing profile and waits until only its leases are left.
func (w *world) useProfile(db *DB, name string) lease.Constants {
	w.t.Helper()
	v, err := timing.Profile(name)
	if err != nil {
		w.t.Fatal(err)
	}
	w.set(db, schema.ValSameSubnetThreshold, v.SameSubnetThreshold)
	<-time.After(30 * time.Second)
	return db.Constants()
}

// reconnect ends the partition between nodes, and reports that as package peer does.
func (w *world) reconnect(dbs ...*DB) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range dbs {
		for _, b := range dbs {
			if link := [2]uint64{a.copyID(), b.copyID()}; a != b && w.cut[link] {
				w.cut[link] = false
				defer a.Reachable(b.copyID())
			}
		}
	}
}

// After an outage of the whole network, each node soon regains its lease under the same
// incarnation. That includes a node that reconnects later than the majority.
func TestTotalOutage(t *testing.T) {
	t.Parallel()
	for _, profile := range timing.Names() {
		t.Run(profile, func(t *testing.T) {
			bubble(t, 1, func(w *world) {
				a, b, c := w.three()
				constants := w.useProfile(a, profile)
				before := incarnations(a)
				dbs := []*DB{a, b, c}
				resumes := func(what string, back ...*DB) {
					w.reconnect(back...)
					began := time.Now()
					w.until("leases", func() bool { return !slices.ContainsFunc(back, func(db *DB) bool { return !w.mayRun(db) }) })
					if took := time.Since(began); took > 250*time.Millisecond { // in virtual time
						t.Errorf("%s: leases after %v", what, took)
					}
				}
				for i, d := range []time.Duration{2 * time.Second, 8 * time.Second, 30 * time.Second} {
					for _, db := range dbs {
						w.isolate(db.copyID(), true)
					}
					<-time.After(d)
					resumes(fmt.Sprint(d, ", majority"), dbs[i], dbs[(i+1)%3])
					<-time.After(500 * time.Millisecond)
					resumes(fmt.Sprint(d, ", all"), dbs...)
					if w.keepRunning(2 * constants.Length); incarnations(a) != before {
						t.Fatalf("%v: incarnations %v became %v", d, before, incarnations(a))
					}
				}
			})
		})
	}
}

// No guardian acts during an outage that the standard profile tolerates, and a dead leader is Down
// within the documented time.
func TestStandardProfile(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, c := w.three()
		constants := w.useProfile(a, timing.Standard)
		for _, silent := range [][]uint64{{1}, {2}, {1, 2, 3}} {
			w.lead(a)
			for _, id := range silent {
				w.isolate(id, true)
			}
			w.keepRunning(timing.Silence(constants))
			w.reconnect(a, b, c)
			w.keepRunning(2 * constants.Length)
		}
		w.lead(a)
		w.crash(a.copyID())
		began := time.Now()
		w.until("node 1 is Down", func() bool { return !b.NodeUp(1) })
		if took := time.Since(began); took > timing.Takeover(constants)+constants.Election { // the vote may be split
			t.Errorf("Down after %v", took)
		}
	})
}

// A node that was partitioned and declared Down notifies its guardian soon after it reconnects.
func TestDownNodeLearns(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, c := w.three()
		w.lead(c)
		revoked := make(chan uint64, 1)
		c.OnRunLease(func(inc uint64, until lease.Instant) {
			if until == 0 && len(revoked) == 0 {
				revoked <- inc
			}
		})
		inc, _ := c.RunLease()
		w.isolate(c.copyID(), true)
		<-time.After(8 * time.Second)
		w.reconnect(a, b, c)
		if <-time.After(250 * time.Millisecond); len(revoked) == 0 || <-revoked != inc {
			t.Errorf("the guardian was not told that incarnation %d is Down", inc)
		}
	})
}
