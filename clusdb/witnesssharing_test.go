package clusdb

import (
	"errors"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/testkit/witnesstest"
)

// sharingWindow is the longest time until a split is noticed, with a probe each second.
const sharingWindow = 5 * time.Second

// explained reports whether all nodes say that the store is not shared, and what to do.
func (w *storeWorld) explained() bool {
	for _, db := range w.all() {
		if s := db.WitnessStatus(); s.Healthy || !strings.Contains(s.Problem, "share the store") || !strings.Contains(s.Problem, "cache=none") {
			return false
		}
	}
	return true
}

// neverVotes lets d pass, and fails if the store has a vote meanwhile or a lease ends.
func (w *storeWorld) neverVotes(d time.Duration) {
	w.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); w.keepRunning(20 * time.Millisecond) {
		if s := w.node(1).WitnessStatus(); s.Votes {
			w.t.Fatalf("the store votes: %+v", s)
		}
	}
}

// A store that is not shared loses its vote in time, and gets it back after the repair.
func TestStoreMustBeShared(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		for _, c := range []struct {
			view  witnesstest.View
			hosts []uint64
		}{{witnesstest.Cached, []uint64{2}}, {witnesstest.Cached, []uint64{1, 2}}, {witnesstest.Forked, []uint64{1}}} {
			w.store.SetView(c.view, c.hosts...)
			w.keepRunning(sharingWindow)
			if w.neverVotes(4 * time.Second); !w.explained() || !strings.Contains(w.incident(w.node(1)), "do not share") {
				t.Errorf("%+v: %+v; incident %q", c, w.node(1).WitnessStatus(), w.incident(w.node(1)))
			}
			w.store.SetView(witnesstest.Shared, c.hosts...)
			w.allVote()
			w.until("the recovery is recorded", func() bool { return strings.HasSuffix(w.incident(w.node(1)), "works again") })
		}
	})
}

// A partition at the moment of the split gives two clusters. That is the limit in
// docs/reference/safety-limits.md, and shows that the fault of the other tests is a real one.
func TestStoreSplitWithinWindow(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		w.store.SetView(witnesstest.Cached, 1, 2)
		w.isolate(1, true)
		w.until("each node has the only vote", func() bool {
			return len(w.node(1).conf.Load().GetVoters()) == 1 && len(w.node(2).conf.Load().GetVoters()) == 1
		})
	})
}

// Without dynamic quorum the store keeps its vote. The nodes must then stop asking it.
func TestStoreUnsharedGivesNoAnswer(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		w.set(w.node(1), schema.ValDynamicQuorum, 0)
		w.store.SetView(witnesstest.Cached, 1, 2)
		if w.keepRunning(sharingWindow); !w.explained() || !w.node(1).WitnessStatus().Votes {
			t.Fatalf("%+v", w.node(1).WitnessStatus())
		}
		w.isolate(1, true)
		w.watchLeases(4 * time.Second)
		if w.mayRun(w.node(1)) || w.mayRun(w.node(2)) {
			t.Error("a node goes on with a store that it knows to be unshared")
		}
	})
}

// A node returns behind a cache that is right at its first read. The store never gets a vote.
func TestStoreReturnBehindCache(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		w.leave(2)
		w.vote("NODE1")
		w.store.SetView(witnesstest.Cached, 2)
		b := w.open(2)
		w.until("node 2 serves", func() bool {
			if w.node(1).WitnessStatus().Votes {
				t.Fatal("the store votes")
			}
			return b.holding.isServing()
		})
		if w.neverVotes(sharingWindow); !w.explained() {
			t.Errorf("%+v", b.WitnessStatus())
		}
	})
}

// A cache that hides a new format is explained too.
func TestStoreFormatBehindCache(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		id := w.node(1).WitnessStatus().ID
		w.store.SetView(witnesstest.Cached, 2)
		w.keepRunning(2 * time.Second)
		w.setStore(w.node(1), "first:new credentials")
		w.until("the new witness is explained", func() bool { return w.node(2).WitnessStatus().ID > id && w.explained() })
		w.neverVotes(2 * time.Second)
		w.store.SetView(witnesstest.Shared, 2)
		w.allVote()
	})
}

// The other nodes use the store again when the one with another view is down.
func TestStoreSharedByTheRest(t *testing.T) {
	t.Parallel()
	storeBubble(t, 4, func(w *storeWorld) {
		w.store.SetView(witnesstest.Forked, 4)
		w.keepRunning(sharingWindow)
		w.neverVotes(time.Second)
		w.leave(4)
		w.leave(3)
		w.allVote()
		w.crash(1)
		w.mustWrite(w.node(2))
	})
}

// The set-up refuses a store that the nodes do not share, and the present witness stays.
func TestSetWitnessProvesSharing(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		a := w.node(1)
		id := a.WitnessStatus().ID
		for _, c := range []struct {
			host uint64
			old  []byte // what the cache finds before the format; nil lets it fill later
			want string
		}{
			{1, nil, "NODE1: it does not see what NODE2 writes"},
			{2, nil, "NODE2: it does not see what NODE1 writes"},
			{2, make([]byte, 4096), "NODE2: the store has no witness header, although"},
		} {
			w.second.SetImage(c.old)
			w.second.SetView(witnesstest.Shared, 1, 2)
			w.second.SetView(witnesstest.Cached, c.host)
			_, err := a.SetWitness(w.t.Context(), registry.Who{}, WitnessStore{Name: "X", Location: []byte("second")}, nil)
			if !errors.Is(err, ErrWitnessTest) || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "cache=none") {
				t.Errorf("error %v, want %s", err, c.want)
			}
			if s := a.WitnessStatus(); s.ID != id || !s.Votes {
				t.Errorf("after the refusal: %+v", s)
			}
		}
	})
}
