package clusdb

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// A leader whose database falls behind hands over leadership, even if it was just elected.
func TestSlowLeader(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		var slow atomic.Bool
		w.hook = func(id uint64, point string) {
			if id == 2 && point == "before badger commit" && slow.Load() {
				<-time.After(time.Minute)
			}
		}
		a, b, c := w.three()
		slow.Store(true)
		w.set(a, "change", 1)
		w.until("copy 2 leads", func() bool {
			leads := b.node.leader.Load() == 2
			if !leads {
				for _, db := range []*DB{a, c} {
					if err := db.node.do(func() error { db.node.rn.TransferLeader(2); return nil }); err != nil {
						t.Error(err)
					}
				}
			}
			return leads
		})
		if err := w.writes(c, 10*time.Second); err != nil {
			t.Error(err)
		}
	})
}

// If no node has a vote weight, the leader does not change.
func TestNoWeight(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, _ := w.three()
		err := a.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error {
			nodes, err := schema.Nodes(tx)
			for _, n := range nodes {
				err = errors.Join(err, tx.SetDWord(n.Key, schema.ValNodeWeight, 0))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Second)
		before, err := a.Status()
		<-time.After(10 * time.Second)
		after, e := a.Status()
		if err = errors.Join(err, e); err != nil || after.Term != before.Term {
			t.Errorf("term %d became %d: %v", before.Term, after.Term, err)
		}
		w.crash(3)
		if err := w.writes(b, 10*time.Second); err != nil {
			t.Error(err)
		}
	})
}

// The only voter restarts but cannot join, because one of its resources does not stop. The other
// node takes over.
func TestIdleLeader(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		w.guarded = true
		a := w.formWith(func(db *DB) { db.ReportStopped(0) })
		b := w.join(a, "NODE2", false)
		b.ReportStopped(0)
		w.ready(b)
		w.vote("NODE1")
		w.crash(1)
		a = w.open(1)
		w.until("node 2 leads", func() bool { _, leads := b.Leads(); return leads })
		if err := w.writes(b, 5*time.Second); err != nil {
			t.Error(err)
		}
		w.vote("NODE2")
		a.ReportStopped(0)
		w.ready(a)
		w.equal()
	})
}
