package clusdb

import (
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"clusd/internal/testkit/witnesstest"
)

// Each test here fails without one rule of internal/witness/DESIGN.md.

// The reply that satisfies CheckQuorum confirms no round. If it did, a leader whose store hangs
// would renew its own lease after the other node was elected.
func TestStoreRoundNeedsRead(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		a := w.node(1)
		w.store.Fail(witnesstest.Fault{Hang: true}, 1)
		w.isolate(1, true)
		limit := w.clock(1).Add(a.Constants().Length)
		w.watchLeases(3 * time.Second)
		if _, until := a.RunLease(); until > limit {
			t.Errorf("the lease was extended by %v without a quorum", time.Duration(until-limit))
		}
		w.mustWrite(w.node(2))
	})
}

// A leader tags no entry that its own disk lacks. If it did, it could not satisfy its own tag after
// a crash.
func TestStoreTagIsDurable(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(world *world) {
		var stalled atomic.Bool
		world.hook = func(id uint64, point string) {
			if id == 1 && point == "before log append" && stalled.Load() {
				runtime.Goexit() // the write never happens
			}
		}
		w := withStores(world)
		w.build(2)
		stalled.Store(true)
		w.on(w.node(1), func(n *raftNode) { n.append() })
		<-time.After(50 * time.Millisecond) // node 2 acknowledges the entry
		w.crash(2)
		<-time.After(3 * time.Second)
		w.crash(1)
		stalled.Store(false)
		w.mustWrite(w.open(1))
	})
}

// A leader does not commit the loss of its own vote with the store. If it did, only it would satisfy
// the tag, and it may not campaign.
func TestStoreKeepsTagWriterVoting(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		a, b := w.node(1), w.node(2)
		w.store.Fail(witnesstest.Fault{Cut: true}, 1)
		w.cutLink(2, 1)
		w.on(a, func(n *raftNode) {
			if err := n.rn.ProposeConfChange(confChange(raftpb.ConfChangeType_ConfChangeAddLearnerNode, 2)); err != nil {
				t.Error(err)
			}
		})
		<-time.After(20 * time.Millisecond)
		w.cutLink(1, 2)
		w.until("node 2 is elected", func() bool { return b.node.leader.Load() == 2 })
		<-time.After(2 * time.Second)
		w.store.Fail(witnesstest.Fault{})
		w.healLinks()
		w.mustWrite(a)
		w.allVote()
	})
}

// A replacement gets a slot of its own, because the machine that it replaces may still write.
func TestStoreSlotPerReplica(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		w.crash(2)
		w.vote("NODE1")
		b := w.join(w.node(1), "NODE2", true)
		w.allVote()
		w.crash(1)
		w.mustWrite(b)
		old, now := w.slotsWritten(2), w.slotsWritten(b.copyID())
		if len(old) != 1 || len(now) != 1 || slices.Equal(old, now) {
			t.Errorf("the old machine has written slots %v, and its replacement %v", old, now)
		}
	})
}

// A forced quorum formats the store. If it did not, a node of the old epoch that reaches only the
// store would form a second cluster.
func TestStoreForcedQuorum(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		w.end()
		if _, err := ForceQuorum(w.home(1), w.log); err != nil {
			t.Fatal(err)
		}
		w.cutLink(1, 2)
		w.cutLink(2, 1)
		a := w.open(1)
		w.mustWrite(a)
		<-time.After(200 * time.Millisecond)
		if w.writes(w.open(2), 5*time.Second) == nil {
			t.Fatal("the old epoch runs beside the new one")
		}
		w.crash(2)
		w.healLinks()
		w.follow(a, 2)
		w.allVote()
	})
}
