package clusdb

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"clusd/clusdb/internal/raftlog"
)

// saveReady writes a state and entries as the log goroutine and the raft goroutine do together.
func saveReady(l *raftlog.Log, rd *raft.Ready) error {
	l.Hard = rd.HardState
	return errors.Join(l.Persist(rd.Entries), l.AddToMemory(rd.Entries))
}

// Concurrent writes share the syncs of the log.
func TestGroupCommit(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		const clients, each = 64, 10
		var saves atomic.Int64
		w.hook = func(_ uint64, point string) {
			if point == "after log append" {
				saves.Add(1)
				<-time.After(time.Millisecond) // a sync takes no virtual time by itself
			}
		}
		db := w.form()
		saves.Store(0)
		var all sync.WaitGroup
		for c := range clients {
			all.Go(func() {
				for i := range each {
					w.set(db, fmt.Sprint("n", c), uint32(i))
				}
			})
		}
		all.Wait()
		if n := saves.Load(); n > clients*each/8 {
			t.Errorf("%d changes took %d syncs", clients*each, n)
		}
	})
}

// In a term that it has not yet stored, a follower answers heartbeats, but gives no vote and
// acknowledges no entry.
func TestOnlyHeartbeatsBeforeTerm(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		var d disks
		w.hook = d.hook
		a, b, c := w.three()
		w.lead(a)
		thaw := d.stall(c.copyID())
		defer thaw()
		w.lead(b)
		w.crash(a.copyID())
		w.keepRunning(3 * time.Second) // only c can confirm the rounds of b
		acknowledged := func() (is bool) {
			w.on(b, func(n *raftNode) { is = n.rn.Status().Progress[c.copyID()].Match > 0 })
			return is
		}
		if acknowledged() {
			t.Fatal("the follower has acknowledged an entry")
		}
		w.crash(b.copyID())
		a = w.open(a.copyID())
		for range 500 {
			if <-time.After(10 * time.Millisecond); a.node.leader.Load() != 0 {
				t.Fatal("the follower has voted")
			}
		}
		thaw()
		w.ready(a)
	})
}

// Queued writes share a sync, unless the later one replaces entries.
func TestMergeWrites(t *testing.T) {
	t.Parallel()
	q := newLogQueue(&raftpb.HardState{Term: new(uint64(1))})
	add := func(term, commit, index uint64) {
		q.add(&raftpb.Message{Term: &term, Commit: &commit, Entries: []*raftpb.Entry{{Term: &term, Index: &index}}})
	}
	add(1, 4, 5)
	add(1, 5, 6)
	if len(q.waiting) != 1 || len(q.waiting[0].entries) != 2 || q.waiting[0].hard.GetCommit() != 5 || !q.termDurable() {
		t.Fatalf("consecutive entries: %d writes, the first is %+v", len(q.waiting), q.waiting[0])
	}
	if add(2, 5, 6); len(q.waiting) != 2 || !q.waiting[1].newTerm || q.termDurable() {
		t.Errorf("replaced entry: %d writes, the first is %+v", len(q.waiting), q.waiting[0])
	}
}
