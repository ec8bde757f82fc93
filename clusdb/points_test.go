package clusdb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// Flipped bits in a node's log are detected, and the node rejoins as a new replica.
func TestDamagedNodeRejoins(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(w *world) {
		a, b, _ := w.three()
		for i := range uint32(20) {
			w.set(b, "n", i)
		}
		w.crash(3)
		logs, err := filepath.Glob(filepath.Join(w.home(3), logDir, "*.wal"))
		if err != nil || len(logs) == 0 {
			t.Fatal(logs, err)
		}
		data, err := os.ReadFile(logs[0])
		if err != nil {
			t.Fatal(err)
		}
		data[600] ^= 4
		if err := os.WriteFile(logs[0], data, 0o600); err != nil {
			t.Fatal(err)
		}
		if db, err := open(Options{Dir: w.home(3), Reserve: 1, Logger: w.log}, defaultInternals()); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), logDir) {
			t.Fatalf("the damage was not detected: %v, %v", db, err)
		}
		w.until("node 3 is down", func() bool { n := a.pos.Load().State.Nodes[3]; return !n.Up && n.Since == 0 })
		c := w.join(a, "node3", true)
		w.ready(c)
		if c.NodeID() != 3 || c.node.log.ID.Copy != 4 {
			t.Errorf("node %d came back as replica %d", c.NodeID(), c.node.log.ID.Copy)
		}
		if v := w.get(c, "n"); v != 19 {
			t.Errorf("n is %d", v)
		}
		w.equal()
		w.until("the new copy votes, the old one is out", func() bool {
			s, err := a.Status()
			return err == nil && len(s.Copies) == 3 && s.Copies[2].Voter && a.members.Load().Revoked(3)
		})
	})
}

// A node is partitioned during a write that has no timeout, and receives a snapshot when it
// returns.
func TestCallMeetsSnapshot(t *testing.T) {
	t.Parallel()
	bubble(t, 5, func(w *world) {
		a, _, c := w.three()
		w.isolate(3, true)
		said := make(chan error, 1)
		go func() {
			said <- c.Commit(context.Background(), registry.Who{}, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "late", 1) })
		}()
		w.until("the others serve without it", func() bool { return a.pos.Load().State.Nodes[3].Since == 0 })
		for range 20 { // more than the log keeps in memory
			update(t, a, func(tx *registry.Tx) error {
				return tx.SetValue(registry.Root, "blob", registry.TypeBinary, make([]byte, 50_000))
			})
		}
		before := c.applied()
		w.isolate(3, false)
		w.until("the node is back", c.holding.isServing)
		if c.node.log.SnapshotIndex() <= before {
			t.Error("the node received no snapshot")
		}
		if err := <-said; !errors.Is(err, ErrOutcomeUnknown) && !errors.Is(err, ErrNotReady) {
			t.Errorf("the pending write: %v", err)
		}
		w.equal()
	})
}

// After an election, only commands that were already sent are resent. The caller of an unsent
// command may still report that it had no effect.
func TestCallNotProposed(t *testing.T) {
	t.Parallel()
	var cs calls
	cs.init()
	k, err := cs.start(&pb.Command{Incarnation: 1})
	if err != nil {
		t.Fatal(err)
	}
	for _, sent := range []bool{false, true} {
		k.sent = sent
		if again := cs.stale(true, 2, true); (len(again) == 1) != sent {
			t.Errorf("sent %t: %d commands are resent", sent, len(again))
		}
	}
}

// A node that meets a command of a newer version stops, and reports the version that it needs. No
// such command is proposed until all nodes support it.
func TestNewerCommand(t *testing.T) {
	t.Parallel()
	bubble(t, 4, func(w *world) {
		a, b, c := w.three()
		newer := &pb.Command{Version: registry.CommandVersion + 1, Ops: []*pb.Op{{Kind: 99}}}
		if _, err := b.prepare(newer); !errors.Is(err, ErrOldNodes) {
			t.Errorf("proposed: %v", err)
		}
		data, err := proto.Marshal(newer)
		if err != nil {
			t.Fatal(err)
		}
		err = a.node.do(func() error { return a.node.rn.Propose(data) })
		if err != nil {
			t.Fatal(err)
		}
		// Two nodes must apply it. The third may never learn that it is committed, because the
		// others have stopped.
		stopped := func() (n int) {
			for _, db := range []*DB{a, b, c} {
				if db.Err() != nil {
					n++
				}
			}
			return n
		}
		w.until("two nodes have stopped", func() bool { return stopped() >= 2 })
		want := fmt.Sprintf("has command version %d, this node knows %d", registry.CommandVersion+1, registry.CommandVersion)
		for _, db := range []*DB{a, b, c} {
			w.mu.Lock()
			delete(w.nodes, db.node.log.ID.Copy)
			w.mu.Unlock()
			if err := db.halt(); err != nil && (!errors.Is(err, registry.ErrUnknown) || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "apply entry ")) {
				t.Errorf("stopped: %v", err)
			}
		}
	})
}

// The cluster's command version is that of its oldest node. Each node announces its version after
// an upgrade.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	bubble(t, 6, func(w *world) {
		const old, next = registry.CommandVersion, registry.CommandVersion + 1
		w.three()
		start := func(id uint64, version uint32) *DB {
			w.leave(id)
			w.version = version
			return w.open(id)
		}
		install := func(id uint64, version uint32) {
			w.ready(start(id, version))
			w.until("all have recorded the version", func() bool {
				for _, db := range w.all() {
					if db.members.Load().Find(id).Version != version || len(db.conf.Load().GetVoters()) != 3 {
						return false
					}
				}
				return true
			})
		}
		install(3, next)
		install(3, old) // a node can go back until the last one is upgraded
		for id := range uint64(3) {
			install(id+1, next)
		}
		downgraded := start(3, old)
		time.Sleep(time.Minute)
		if a := w.node(1); !a.AllKnow(next) || a.NodeUp(3) || downgraded.State() == StateReadWrite {
			t.Error("a downgraded node takes part")
		}
		install(3, next)
		w.equal()
	})
}

// A witness proposes no changes, but once upgraded it does not hold back the command version.
func TestUpgradedWitness(t *testing.T) {
	t.Parallel()
	bubble(t, 6, func(w *world) {
		w.version = registry.CommandVersion + 1
		a, _, _ := w.pair()
		w.until("all are known to know it", func() bool { return a.members.Load().Version == registry.CommandVersion+1 })
	})
}

// The history records requests for an object, once all nodes support such records.
func TestAsked(t *testing.T) {
	t.Parallel()
	bubble(t, 7, func(w *world) {
		w.version = registry.AskedVersion - 1
		a := w.form()
		w.ready(a)
		ask := func() []registry.Event {
			t.Helper()
			err := a.Commit(context.Background(), registry.Who{User: "alice"}, func(tx *registry.Tx) error {
				key, err := tx.OpenKey(registry.Root, `Nodes\1`)
				return errors.Join(err, tx.Asked(key), tx.SetVolatile("request", []byte{1}))
			})
			if err != nil {
				t.Fatal(err)
			}
			events, err := a.History(context.Background(), registry.HistoryFilter{Who: "alice", Path: schema.KeyNodes}, 2)
			if err != nil {
				t.Fatal(err)
			}
			return events
		}
		w.until("it says what it knows", func() bool { return a.members.Load().Version == registry.AskedVersion-1 })
		if events := ask(); len(events) != 0 {
			t.Errorf("with an old node: %+v", events)
		}
		w.leave(1)
		w.version = registry.AskedVersion
		a = w.open(1)
		w.ready(a)
		w.until("it says what it knows now", func() bool { return a.members.Load().Version == registry.AskedVersion })
		if events := ask(); len(events) != 1 || len(events[0].Ops) != 1 || events[0].Ops[0] != (registry.EventOp{Kind: registry.Asked, Path: `Nodes\1`}) {
			t.Errorf("%+v", events)
		}
	})
}

// The cluster's own changes are in the history until all nodes are able to omit them.
func TestOwnChanges(t *testing.T) {
	t.Parallel()
	bubble(t, 8, func(w *world) {
		w.version = registry.NamedVersion - 1
		a := w.form()
		told := func() int {
			t.Helper()
			w.until("it says what it knows", func() bool { return a.members.Load().Version == w.version })
			begun := time.Now()
			w.set(a, "own", w.version)
			events, err := a.History(context.Background(), registry.HistoryFilter{Since: begun}, 2)
			if err != nil {
				t.Fatal(err)
			}
			return len(events)
		}
		if n := told(); n != 1 {
			t.Errorf("with an old node: %d events", n)
		}
		w.leave(1)
		w.version = registry.NamedVersion
		a = w.open(1)
		w.ready(a)
		if n := told(); n != 0 {
			t.Errorf("%d events", n)
		}
		begun := time.Now()
		w.ready(w.join(a, "NODE2", false))
		w.vote("NODE1") // the leader records the voters
		events, err := a.History(context.Background(), registry.HistoryFilter{Since: begun}, registry.HistorySlots)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range events {
			if e.Who.IsAnonymous() {
				t.Errorf("%+v", e)
			}
		}
	})
}

// A command requires the version that omits it from the history only if it would otherwise be
// recorded. A node that is downgraded therefore meets as few unknown commands as possible.
func TestRequiredVersion(t *testing.T) {
	t.Parallel()
	value, alice := &pb.Op{Kind: pb.OpKind_OP_SET_VALUE, Key: 1}, registry.Who{User: "alice"}.Encode()
	for _, c := range []struct {
		name        string
		who         *pb.Who
		op          *pb.Op
		known, want uint32
	}{
		{"the cluster's own change of the registry", nil, value, registry.CommandVersion, registry.NamedVersion},
		{"while an old node is there", nil, value, registry.NamedVersion - 1, 1},
		{"a client's change", alice, value, registry.CommandVersion, 1},
		{"a version announcement", nil, &pb.Op{Kind: pb.OpKind_OP_SET_HIDDEN}, registry.CommandVersion, 1},
		{"a lease command", nil, &pb.Op{Kind: pb.OpKind_OP_LEASE}, registry.CommandVersion, 1},
		{"a plan", nil, &pb.Op{Kind: pb.OpKind_OP_SET_VOLATILE}, registry.CommandVersion, 2},
	} {
		if got := registry.RequiredVersion(&pb.Command{Who: c.who, Ops: []*pb.Op{c.op}}, c.known); got != c.want {
			t.Errorf("%s: version %d, want %d", c.name, got, c.want)
		}
	}
}

// A command that reaches the log twice is applied once. Duplicates occur at random, so the test
// writes until there is one.
func TestRetry(t *testing.T) {
	t.Parallel()
	bubble(t, 5, func(w *world) {
		a, b, _ := w.three()
		lose := func(part float64) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.loss = part
		}
		rounds, twice := 0, 0
		for ; twice == 0 && rounds < 20; rounds++ {
			lose(0.3)
			var wg sync.WaitGroup
			for _, db := range []*DB{a, b} {
				wg.Go(func() { increments(t, db, 20) })
			}
			wg.Wait()
			lose(0)
			w.until("copies 1 and 2 serve", func() bool { return a.holding.isServing() && b.holding.isServing() })
			twice = repetitions(t, a) + repetitions(t, b)
		}
		if v := w.get(b, "n"); v != uint32(40*rounds) {
			t.Errorf("n is %d after %d increments", v, 40*rounds)
		}
		if twice == 0 {
			t.Error("no command was in the log twice, so the test proves nothing")
		}
	})
}

// increments increments a value the given number of times. It resolves the outcome of each attempt
// before the next.
func increments(t *testing.T, db *DB, times int) {
	t.Helper()
	for range times {
		for range 100 {
			err := db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error {
				n, err := tx.DWord(registry.Root, "n", 0)
				if err != nil {
					return err
				}
				return tx.SetDWord(registry.Root, "n", n+1)
			})
			if err == nil {
				break
			}
			if !errors.Is(err, ErrNotReady) {
				t.Error(err)
			}
			<-time.After(100 * time.Millisecond)
		}
	}
}

// repetitions counts the log entries whose command also occurs in an earlier entry.
func repetitions(t *testing.T, db *DB) int {
	t.Helper()
	twice, seen := 0, map[registry.RequestID]bool{}
	err := db.node.do(func() error {
		first, err := db.node.log.FirstIndex()
		if err != nil {
			return err
		}
		ents, err := db.node.log.Entries(first, db.node.log.Last()+1, ^uint64(0))
		for _, e := range ents {
			c := &pb.Command{}
			if e.GetType() != raftpb.EntryType_EntryNormal || proto.Unmarshal(e.Data, c) != nil || c.Incarnation == 0 {
				continue
			}
			id := registry.RequestID{Incarnation: c.Incarnation, Number: c.Number}
			if seen[id] {
				twice++
			}
			seen[id] = true
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
	return twice
}
