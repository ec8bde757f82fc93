package clusdb

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"clusd/clusdb/internal/disk"
	"clusd/clusdb/registry"
)

// A leader with a full disk hands over to a node with space. If no node has space, every node
// reports that to clients, but the writes that failover needs still succeed.
func TestFullLeader(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, c := w.three()
		write := func(db *DB, commit func(context.Context, registry.Who, func(*registry.Tx) error) error, want error) {
			t.Helper()
			ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
			defer cancel()
			if err := commit(ctx, registry.Who{}, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "n", 1) }); !errors.Is(err, want) {
				t.Errorf("replica %d: %v, not %v", db.copyID(), err, want)
			}
		}
		leads := func(db *DB) bool { _, ok := db.Leads(); return ok }
		w.until("a leads", func() bool { return leads(a) })
		w.full.Store(uint64(1), true)
		w.until("another one leads", func() bool { return leads(b) || leads(c) })
		<-time.After(time.Second)
		write(a, a.Update, ErrNoSpace)
		write(b, b.Update, nil)
		write(c, c.Update, nil)
		w.full.Store(uint64(2), true)
		w.full.Store(uint64(3), true)
		<-time.After(time.Second)
		for _, db := range []*DB{a, b, c} {
			write(db, db.Update, ErrNoSpace)
			write(db, db.Commit, nil)
		}
		w.full.Clear()
		<-time.After(time.Second)
		write(a, a.Update, nil)
		w.crash(3)
		w.until("one votes", func() bool { return w.votesConverged() && len(w.voters()) == 1 })
		leader := a.node.leader.Load()
		w.full.Store(leader, true) // no other node can take over
		<-time.After(time.Second)
		other := w.node(3 - leader)
		write(other, other.Update, ErrNoSpace)
		write(other, other.Commit, nil)
	})
}

// A node must not hand over to a new process if its disk has too little space to open the database.
func TestReopens(t *testing.T) {
	t.Parallel()
	var free atomic.Int64
	free.Store(1 << 30)
	in := defaultInternals()
	in.free = func(string) (int64, error) { return free.Load(), nil }
	db := openedAs(t, formed(t), in)
	if err := db.Reopens(); err != nil {
		t.Error(err)
	}
	free.Store(disk.OpenSpace - 1)
	if err := db.Reopens(); !errors.Is(err, ErrNoSpace) {
		t.Errorf("%v", err)
	}
}
