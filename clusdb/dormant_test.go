package clusdb

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"clusd/clusdb/registry"
)

// Writes do not wait for a dormant node, and the first request to that node sees every completed
// write.
func TestDormant(t *testing.T) {
	t.Parallel()
	bubble(t, 31, func(w *world) {
		a, b, c := w.three()
		took := func(v uint32) time.Duration {
			began := time.Now()
			w.set(a, "V", v)
			return time.Since(began)
		}
		const soon, lease = 100 * time.Millisecond, 500 * time.Millisecond
		dormant := func(db *DB) func() bool {
			return func() bool { l := db.holding.lease.Load(); return l != nil && l.Dormant }
		}
		w.until("the third node is dormant", dormant(c))
		if !c.holding.isServing() || c.State() != StateReadWrite {
			t.Error("a dormant node is not active")
		}
		w.isolate(3, true)
		if d := took(1); d > soon {
			t.Errorf("a write waited %v for a dormant node", d)
		}
		if tx, _ := c.Complete(); tx != nil {
			t.Errorf("it considers index %d stable, but the first node has %d", tx.Index(), a.applied())
		}
		v := uint32(99)
		err := c.View(context.Background(), func(tx *registry.Tx) (err error) { v, err = tx.DWord(registry.Root, "V", 0); return err })
		if !errors.Is(err, ErrNotReady) {
			t.Errorf("the partitioned node returned %d, %v", v, err)
		}
		w.isolate(3, false)
		<-time.After(5 * time.Second) // it may be Down by now, or about to be
		w.until("the third node is back, with its vote", func() bool { return w.votesConverged() && len(w.voters()) == 3 && c.holding.isServing() })
		<-time.After(time.Minute) // it has lagged, and stays dormant while it counts as slow
		w.until("the third node is dormant again", dormant(c))
		took(2)
		began := time.Now()
		if v = w.get(c, "V"); v != 2 || time.Since(began) > soon {
			t.Errorf("it has %d after %v", v, time.Since(began))
		}
		w.until("the third node is dormant once more", dormant(c))
		took(3)
		if err := c.Current(context.Background()); err != nil {
			t.Error(err)
		}
		if err := c.Local(func(tx *registry.Tx) (err error) { v, err = tx.DWord(registry.Root, "V", 0); return err }); err != nil || v != 3 {
			t.Errorf("its own replica has %d: %v", v, err)
		}
		w.isolate(3, true)
		if d := took(4); d < lease {
			t.Errorf("a write waited only %v for a serving node", d)
		}
		if w.get(b, "V") != 4 {
			t.Error("not on the second node")
		}
	})
}

// A watcher receives a change immediately, however long its node was idle.
func TestDormantWatcher(t *testing.T) {
	t.Parallel()
	bubble(t, 32, func(w *world) {
		a, _, c := w.three()
		seen := make(chan time.Time, 1)
		watcher := c.Watch(0)
		go func() {
			for {
				c, err := watcher.Next(context.Background())
				if err != nil {
					return
				}
				if c.Ops[0].Value.Name == "V" { // ignore the cluster's own writes
					seen <- time.Now()
				}
			}
		}()
		<-time.After(time.Minute)
		w.set(a, "V", 1)
		if d := time.Since(<-seen); d > 50*time.Millisecond || d < -50*time.Millisecond {
			t.Errorf("seen %v before the change was complete", d)
		}
	})
}

// With a single vote no node is dormant. A write is on both disks before it completes, even if the
// other node gets no requests.
func TestDormantOfTwo(t *testing.T) {
	t.Parallel()
	bubble(t, 33, func(w *world) {
		a := w.form()
		b := w.join(a, "NODE2", false)
		w.ready(b)
		w.vote("NODE1")
		<-time.After(5 * time.Second)
		if l := b.holding.lease.Load(); l == nil || l.Dormant {
			t.Errorf("the second node has %+v", l)
		}
		w.set(a, "V", 1)
		index := a.applied()
		if b.applied() < index {
			t.Errorf("complete at %d, the other node has %d", index, b.applied())
		}
	})
}

// An entry that a single vote committed may be on only one disk. That stays true if more voters are
// added before it is applied.
func TestSingleVote(t *testing.T) {
	db := &DB{}
	db.linkParts()
	single := func(index uint64) bool { return db.leading.progress(&registry.Position{Index: index}, 0).Single }
	votes := func(committed uint64, voters ...uint64) { db.setConf(&raftpb.ConfState{Voters: voters}, committed) }
	if votes(0, 1, 2); single(1) {
		t.Error("two votes count as one")
	}
	if votes(3, 1); !single(1) || !single(100) {
		t.Error("a single vote is not recognized")
	}
	if votes(7, 1, 2, 3); !single(7) || single(8) {
		t.Error("want Single for entries that one vote committed, and not for those that three did")
	}
}

// Writes do not wait for a slow follower, although it has requests. Its reads miss no write.
func TestSlowFollower(t *testing.T) {
	t.Parallel()
	bubble(t, 34, func(w *world) {
		var slow atomic.Bool
		w.hook = func(id uint64, point string) {
			if id == 3 && point == "before log append" && slow.Load() {
				<-time.After(400 * time.Millisecond)
			}
		}
		a, b, c := w.three()
		w.lead(a)
		w.equal()
		slow.Store(true)
		for v := uint32(1); v <= 20; v++ {
			w.set(b, "V", v)
			if v > 2 && c.applied() >= b.applied() {
				t.Errorf("write %d waited for the slow node", v)
			}
			if got := w.get(c, "V"); got != v {
				t.Errorf("the slow node returned %d after write %d", got, v)
			}
		}
		w.set(c, "V", 0)
		slow.Store(false)
		<-time.After(time.Minute)
		if w.get(c, "V") != 0 || !c.holding.canServeNow() {
			t.Error("the node does not answer under its lease again")
		}
	})
}
