package clusdb

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"clusd/clusdb/registry"
)

// TestDormant: nobody waits for a node that nobody asks, and the first who asks it sees all that
// was complete.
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
			t.Errorf("a change waits %v for a node that nobody asks", d)
		}
		if tx, _ := c.Complete(); tx != nil {
			t.Errorf("it takes what it has at %d for complete, the first node has %d", tx.Index(), a.applied())
		}
		v := uint32(99)
		err := c.View(context.Background(), func(tx *registry.Tx) (err error) { v, err = tx.DWord(registry.Root, "V", 0); return err })
		if !errors.Is(err, ErrNotReady) {
			t.Errorf("the node that is cut off answers %d, %v", v, err)
		}
		w.isolate(3, false)
		<-time.After(5 * time.Second) // it may be Down by now, or about to be
		w.until("the third node is back, with its vote", func() bool { return w.mature() && len(w.voters()) == 3 && c.holding.isServing() })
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
			t.Errorf("its own copy has %d: %v", v, err)
		}
		w.isolate(3, true)
		if d := took(4); d < lease {
			t.Errorf("a change waits only %v for a node that answers", d)
		}
		if w.get(b, "V") != 4 {
			t.Error("not on the second node")
		}
	})
}

// TestDormantWatcher: who waits for changes hears of them at once, however long nothing happened.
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
				if c.Ops[0].Value.Name == "V" { // and not what the cluster writes by itself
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

// TestDormantOfTwo: with a single vote no node is dormant, and a change is on both disks before it
// is complete, though nobody asks the other node.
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

// What was committed by a single vote may be on one disk, also when a second one comes before it is
// applied.
func TestSingleVote(t *testing.T) {
	db := &DB{}
	db.linkParts()
	single := func(index uint64) bool { return db.leading.progress(&registry.Position{Index: index}, 0).Single }
	votes := func(committed uint64, voters ...uint64) { db.setConf(&raftpb.ConfState{Voters: voters}, committed) }
	if votes(0, 1, 2); single(1) {
		t.Error("two votes count as one")
	}
	if votes(3, 1); !single(1) || !single(100) {
		t.Error("one vote does not count as that")
	}
	if votes(7, 1, 2, 3); !single(7) || single(8) {
		t.Error("what one vote had committed counts as safe, or what three do does not")
	}
}
