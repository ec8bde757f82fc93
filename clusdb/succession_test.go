package clusdb

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"clusd/clusdb/internal/store"
	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// yield ends a node for a successor.
func (w *world) yield(id uint64) *Succession {
	w.t.Helper()
	db := w.node(id)
	s, err := db.Yield(context.Background(), func() error { return nil })
	if err != nil {
		w.t.Fatalf("copy %d: %v", id, err)
	}
	w.crash(id)
	return s
}

// succeed opens the successor.
func (w *world) succeed(id uint64, s *Succession) *DB {
	w.former = s
	defer func() { w.former = nil }()
	return w.open(id)
}

// guard makes a cluster of nodes that have guardians.
func (w *world) guard(size int) []*DB {
	w.guarded = true
	a := w.form0(func(db *DB) { db.ReportStopped(0) })
	all := []*DB{a}
	for i := 2; i <= size; i++ {
		db := w.join(a, fmt.Sprint("NODE", i), false)
		db.ReportStopped(0)
		w.ready(db)
		all = append(all, db)
	}
	return all
}

// TestSuccession: each node in turn, the leader too, is replaced by another process while it stays
// Up: its incarnation, its run lease and its place among those that serve go on, and nothing that
// it numbers comes twice.
func TestSuccession(t *testing.T) {
	t.Parallel()
	bubble(t, 20, func(w *world) {
		all := w.guard(3)
		<-time.After(5 * time.Second)
		keys := make(map[registry.KeyID]bool)
		for round := range 6 {
			i := round % 3
			id := uint64(i + 1)
			create := func() {
				t.Helper()
				err := all[i].Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error {
					key, created, err := tx.CreateKey(registry.Root, fmt.Sprint("K", len(keys)), nil)
					if err == nil && (!created || keys[key]) {
						err = fmt.Errorf("key %d comes twice", key)
					}
					keys[key] = true
					return err
				})
				if err != nil {
					t.Fatal(err)
				}
			}
			create()
			before := stateOf(all[i], uint32(id))
			g := &guardianLog{}
			all[i].OnRunLease(g.tell)
			s := w.yield(id)
			end := g.end(s.Incarnation)
			<-time.After(300 * time.Millisecond) // as long as a program takes to start
			all[i] = w.succeed(id, s)
			if !all[i].Succeed(true) {
				t.Fatalf("node %d: not the successor", id)
			}
			<-time.After(time.Duration(round) * 200 * time.Microsecond) // also before it has a lease
			all[i].OnRunLease(func(inc uint64, until lease.Instant) {
				if g.tell(inc, until); until == 0 {
					t.Errorf("node %d: its guardian has to stop everything", id)
				}
			})
			w.ready(all[i])
			create()
			if now := g.end(s.Incarnation); now <= end || now < w.clock(id) || len(g.incs) != 1 {
				t.Errorf("node %d: the run lease was until %d, is until %d, of incarnations %v", id, end, now, g.incs)
			}
			for _, db := range all {
				if now := stateOf(db, uint32(id)); !now.Up || now.Incarnation != before.Incarnation || now.Since != before.Since {
					t.Errorf("node %d was %+v, is %+v", id, before, now)
				}
			}
		}
		w.equal()
	})
}

// TestOnlyVoterYields: while the node with the only vote gets another process nobody grants leases.
// The other one has a new lease then, too, so its guardian, which begins to stop everything T_stop
// before the end, notices nothing.
func TestOnlyVoterYields(t *testing.T) {
	t.Parallel()
	bubble(t, 25, func(w *world) {
		other := w.guard(2)[1]
		w.vote("NODE1")
		stop, end := other.pos.Load().State.Constants.Stop, lease.Instant(0)
		other.OnRunLease(func(_ uint64, until lease.Instant) {
			if late := w.clock(2).Add(stop) - end; end != 0 && late > 0 {
				t.Errorf("the guardian of the other one has stopped everything for %s", time.Duration(late))
			}
			end = until
		})
		for i := range 10 {
			<-time.After(time.Second + time.Duration(i)*27*time.Millisecond)
			begun := time.Now()
			s := w.yield(1)
			if took := time.Since(begun); took > 2*handoverWait {
				t.Errorf("it took %s", took)
			}
			<-time.After(550 * time.Millisecond)
			db := w.succeed(1, s)
			if !db.Succeed(true) {
				t.Fatal("not the successor")
			}
			w.ready(db)
		}
		other.OnRunLease(nil)
	})
}

// TestBothYield: two nodes of which one has the only vote get another process at the same time.
// Neither waits long for the other.
func TestBothYield(t *testing.T) {
	t.Parallel()
	bubble(t, 27, func(w *world) {
		w.guard(2)
		w.vote("NODE1")
		begun := time.Now()
		next := make([]*Succession, 3)
		var both sync.WaitGroup
		for _, id := range []uint64{1, 2} {
			db := w.node(id)
			both.Go(func() {
				db.Shorten(context.Background())
				s, err := db.Yield(context.Background(), func() error { return nil })
				if err != nil {
					t.Errorf("copy %d: %v", id, err)
				}
				next[id] = s
			})
		}
		both.Wait()
		if took := time.Since(begun); took > 3*handoverWait {
			t.Errorf("it took %s", took)
		}
		for _, id := range []uint64{1, 2} {
			w.crash(id)
			if !w.succeed(id, next[id]).Succeed(true) {
				t.Errorf("copy %d: not the successor", id)
			}
		}
		w.ready(w.node(1))
		w.ready(w.node(2))
	})
}

// TestFreshLease: where it takes long until a lease is there, a node that yields has one all the
// same that it has asked for since.
func TestFreshLease(t *testing.T) {
	t.Parallel()
	bubble(t, 26, func(w *world) {
		db := w.guard(3)[2]
		w.until("three vote", func() bool { return w.mature() && len(w.voters()) == 3 })
		w.mu.Lock()
		w.delay = 40 * time.Millisecond // of four messages
		w.mu.Unlock()
		for i := range 30 {
			<-time.After(time.Second + time.Duration(i)*17*time.Millisecond)
			begun := w.clock(3)
			_, err := db.Yield(context.Background(), func() error {
				_, until := db.RunLease()
				if old := begun.Add(db.pos.Load().State.Constants.Length) - until; old > 0 {
					t.Errorf("the lease was asked for %s before", time.Duration(old))
				}
				return errors.New("goes on")
			})
			if err == nil {
				t.Fatal("yields")
			}
		}
	})
}

// TestShortLog: the next process does not find a long log of small entries, as an idle cluster
// makes it in months. Without a successor it is shortened once a day.
func TestShortLog(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		shorten func(w *world, db *DB)
	}{
		{"before a successor", func(_ *world, db *DB) { db.Shorten(context.Background()) }},
		{"once a day", func(w *world, db *DB) {
			db.node.post(func() {
				db.node.ticks = dayTicks
				if err := db.node.trimMemory(); err != nil {
					t.Error(err)
				}
			})
			w.until("a snapshot is made", func() bool { return db.node.log.EntriesSinceSnapshot() < db.logEntries })
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, 24, func(w *world) {
				db := w.form()
				for i := range db.logEntries + 1 {
					w.set(db, "n", uint32(i))
				}
				if n := db.node.log.EntriesSinceSnapshot(); n <= db.logEntries {
					t.Fatalf("the log has %d entries: nothing to shorten", n)
				}
				if c.shorten(w, db); db.node.log.EntriesSinceSnapshot() > 10 {
					t.Errorf("%d entries are left", db.node.log.EntriesSinceSnapshot())
				}
			})
		})
	}
}

// TestShortenMerges: tables that wait for a lull are merged before a successor, not under the last
// lease.
func TestShortenMerges(t *testing.T) {
	t.Parallel()
	bubble(t, 28, func(w *world) {
		db := w.form()
		s := db.tree.Load()
		tables, wanted := func() int { return s.Badger.Levels()[0].NumTables }, store.IdleCompactTables
		if pile(t, db, 8); tables() <= wanted {
			w.t.Fatalf("%d tables: nothing to merge", tables())
		}
		db.Shorten(context.Background())
		if n := tables(); n > wanted || !s.Compacting.TryLock() {
			w.t.Fatalf("%d tables are left, or still merged", n)
		}
		s.Compacting.Unlock()
		pile(t, db, 8)
		if _, err := db.Yield(context.Background(), func() error {
			if n := tables(); n > wanted {
				w.t.Errorf("%d tables when nothing more is to be waited for", n)
			}
			return nil
		}); err != nil {
			w.t.Error(err)
		}
	})
}

// TestNoSuccession: who comes too late, or without the guardian of the former process, joins anew,
// once nothing of that runs any more.
func TestNoSuccession(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		late time.Duration
		kept bool
		left bool // the serving set, for a moment, while the successor waits
	}{{"after the lease", time.Minute, true, false}, {"without its guardian", 0, false, false}, {"without its guardian, after a change", 0, false, true}} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, 21, func(w *world) {
				a := w.guard(3)[0]
				<-time.After(5 * time.Second)
				s := w.yield(3)
				<-time.After(c.late)
				db := w.succeed(3, s)
				if c.late > 0 { // it may hear that it is barred before or after this
					w.until("node 3 knows that it is Down", func() bool { return !stateOf(db, 3).Up })
				}
				if c.left {
					was := stateOf(a, 3)
					a.node.post(func() {
						a.node.append(registry.LeaseOp(lease.Command{Kind: lease.CommandLeave, Term: a.node.term, Node: 3, Incarnation: was.Incarnation, Version: was.Serving}))
					})
					w.until("node 3 hears of it", func() bool { return stateOf(db, 3).Serving > was.Serving })
				}
				if db.Succeed(c.kept) {
					t.Fatal("is the successor")
				}
				<-time.After(5 * time.Second)
				if n := stateOf(a, 3); n.Up && c.late > 0 || db.State() != StateReadOnly {
					t.Errorf("goes on before anybody has said that nothing runs: %+v", n)
				}
				db.ReportStopped(0)
				w.ready(db)
				if now := stateOf(db, 3).Incarnation; now <= lease.Incarnation(s.Incarnation) {
					t.Errorf("incarnation %d follows %d", now, s.Incarnation)
				}
			})
		})
	}
}

// TestBarredSuccessor: a successor that hears of its end only later tells the guardian, and joins
// anew.
func TestBarredSuccessor(t *testing.T) {
	t.Parallel()
	bubble(t, 22, func(w *world) {
		w.guard(3)
		<-time.After(5 * time.Second)
		s := w.yield(3)
		<-time.After(time.Minute)
		db := w.succeed(3, s)
		g := &guardianLog{}
		if !db.Succeed(true) { // nothing has reached it yet
			t.Fatal("not the successor, as far as it can know")
		}
		w.until("node 3 knows that it is Down", func() bool { return db.incarnation.Load() == 0 })
		db.OnRunLease(g.tell)
		if len(g.incs) != 1 || g.end(s.Incarnation) != 0 {
			t.Errorf("the guardian was told %v", g.ends)
		}
		db.ReportStopped(s.Incarnation)
		w.ready(db)
	})
}

// TestYieldRefused: a node that is not active has no successor, and one whose resources cannot be
// left goes on.
func TestYieldRefused(t *testing.T) {
	t.Parallel()
	bubble(t, 23, func(w *world) {
		all := w.guard(3)
		no := errors.New("no")
		if _, err := all[2].Yield(context.Background(), func() error { return no }); !errors.Is(err, no) {
			t.Errorf("%v", err)
		}
		w.set(all[2], "V", 1)
		w.crash(3)
		if _, err := w.open(3).Yield(context.Background(), func() error { return nil }); !errors.Is(err, ErrNotActive) {
			t.Errorf("%v", err)
		}
	})
}

// A grant that the former process asked for is no end of the incarnation, for which the guardian
// would stop everything.
func TestLateGrantOfTheFormer(t *testing.T) {
	t.Parallel()
	bubble(t, 5, func(w *world) {
		_, b, _ := w.three()
		h := &b.holding
		h.mu.Lock()
		own, inc := h.holder, h.inc
		h.holder = lease.NewHolder(lease.NodeID(b.NodeID()), inc)
		var told []lease.Instant
		h.onLease = func(_ uint64, until lease.Instant) { told = append(told, until) }
		h.mu.Unlock()
		seq, _ := own.Renewals()
		b.holding.onGrant(lease.Grant{Node: lease.NodeID(b.NodeID()), Incarnation: inc, Seq: seq, Length: time.Second})
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.holder = own; len(told) > 0 {
			t.Errorf("the guardian is told %v", told)
		}
		h.onLease = nil
	})
}

// When leases become longer, a node renews the short one that it has in time, at whatever moment it
// hears of that.
func TestLongerLeases(t *testing.T) {
	t.Parallel()
	bubble(t, 6, func(w *world) {
		a := w.form()
		b := w.join(a, "NODE2", false)
		w.ready(b)
		for _, db := range []*DB{a, b} {
			end := lease.Instant(0)
			db.OnRunLease(func(_ uint64, until lease.Instant) {
				if now := db.o.Clock(); end != 0 && now > end {
					t.Errorf("node %d had no lease for %s", db.NodeID(), time.Duration(now-end))
				}
				end = until
			})
		}
		for i := range 15 {
			<-time.After(time.Duration(i) * 20 * time.Millisecond)
			w.set(b, schema.ValSameSubnetDelay, 2000)
			<-time.After(time.Minute)
			w.set(b, schema.ValSameSubnetDelay, 250)
			<-time.After(time.Minute)
		}
	})
}
