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

// yield stops a node for a reload, and returns the handover state.
func (w *world) yield(id uint64) *Succession {
	w.t.Helper()
	db := w.node(id)
	s, err := db.Yield(context.Background(), func() error { return nil })
	if err != nil {
		w.t.Fatalf("replica %d: %v", id, err)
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

// guard creates a cluster whose nodes have guardians.
func (w *world) guard(size int) []*DB {
	w.guarded = true
	a := w.formWith(func(db *DB) { db.ReportStopped(0) })
	all := []*DB{a}
	for i := 2; i <= size; i++ {
		db := w.join(a, fmt.Sprint("NODE", i), false)
		db.ReportStopped(0)
		w.ready(db)
		all = append(all, db)
	}
	return all
}

// Each node in turn, including the leader, hands over to a new process and stays Up. It keeps its
// incarnation, its run lease and its place in the serving set, and reuses no ID.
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
						err = fmt.Errorf("key ID %d was used twice", key)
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
			<-time.After(300 * time.Millisecond) // the start-up time of a process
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
					t.Errorf("node %d was %+v, and is now %+v", id, before, now)
				}
			}
		}
		w.equal()
	})
}

// No leases are granted while the only voter reloads. The other node must get a fresh lease just
// before that, because its guardian starts to stop resources T_stop before the lease ends.
func TestOnlyVoterYields(t *testing.T) {
	t.Parallel()
	bubble(t, 25, func(w *world) {
		other := w.guard(2)[1]
		w.vote("NODE1")
		stop, end := other.pos.Load().State.Constants.Stop, lease.Instant(0)
		other.OnRunLease(func(_ uint64, until lease.Instant) {
			if late := w.clock(2).Add(stop) - end; end != 0 && late > 0 {
				t.Errorf("the other node's guardian stopped everything for %s", time.Duration(late))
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

// Two nodes reload at the same time, and one of them has the only vote. Neither waits long for the
// other.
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
					t.Errorf("replica %d: %v", id, err)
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
				t.Errorf("replica %d: not the successor", id)
			}
		}
		w.ready(w.node(1))
		w.ready(w.node(2))
	})
}

// Even if grants are slow, a node hands over only with a lease that it requested after the reload
// began.
func TestFreshLease(t *testing.T) {
	t.Parallel()
	bubble(t, 26, func(w *world) {
		db := w.guard(3)[2]
		w.until("three vote", func() bool { return w.votesConverged() && len(w.voters()) == 3 })
		w.mu.Lock()
		w.delay = 40 * time.Millisecond // a grant takes four messages
		w.mu.Unlock()
		for i := range 30 {
			<-time.After(time.Second + time.Duration(i)*17*time.Millisecond)
			begun := w.clock(3)
			_, err := db.Yield(context.Background(), func() error {
				_, until := db.RunLease()
				if old := begun.Add(db.pos.Load().State.Constants.Length) - until; old > 0 {
					t.Errorf("the lease was requested %s before the reload", time.Duration(old))
				}
				return errors.New("handover cancelled")
			})
			if err == nil {
				t.Fatal("yields")
			}
		}
	})
}

// An idle cluster builds a long log of small entries over months. The log is truncated before a
// reload, and otherwise once a day.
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
					t.Fatalf("the log has only %d entries, too few to truncate", n)
				}
				if c.shorten(w, db); db.node.log.EntriesSinceSnapshot() > 10 {
					t.Errorf("%d entries are left", db.node.log.EntriesSinceSnapshot())
				}
			})
		})
	}
}

// Pending compactions run before the handover starts, so that they do not use up the last lease.
func TestShortenMerges(t *testing.T) {
	t.Parallel()
	bubble(t, 28, func(w *world) {
		db := w.form()
		s := db.tree.Load()
		tables, wanted := func() int { return s.Badger.Levels()[0].NumTables }, store.IdleCompactTables
		if pile(t, db, 8); tables() <= wanted {
			w.t.Fatalf("only %d SSTables, too few to compact", tables())
		}
		db.Shorten(context.Background())
		if n := tables(); n > wanted || !s.Compacting.TryLock() {
			w.t.Fatalf("%d SSTables remain, or compaction is still running", n)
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

// A new process that starts too late, or without the previous process's guardian, joins as a new
// incarnation once the old resources have stopped.
func TestNoSuccession(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		late time.Duration
		kept bool
		left bool // it briefly leaves the serving set while the successor waits
	}{{"after the lease", time.Minute, true, false}, {"without its guardian", 0, false, false}, {"without its guardian, after a change", 0, false, true}} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, 21, func(w *world) {
				a := w.guard(3)[0]
				<-time.After(5 * time.Second)
				s := w.yield(3)
				<-time.After(c.late)
				db := w.succeed(3, s)
				if c.late > 0 { // it may learn of its revocation before or after this
					w.until("node 3 knows that it is Down", func() bool { return !stateOf(db, 3).Up })
				}
				if c.left {
					was := stateOf(a, 3)
					a.node.post(func() {
						a.node.append(registry.LeaseOp(lease.Command{Kind: lease.CommandLeave, Term: a.node.term, Node: 3, Incarnation: was.Incarnation, Version: was.Serving}))
					})
					w.until("node 3 learns of it", func() bool { return stateOf(db, 3).Serving > was.Serving })
				}
				if db.Succeed(c.kept) {
					t.Fatal("is the successor")
				}
				<-time.After(5 * time.Second)
				if n := stateOf(a, 3); n.Up && c.late > 0 || db.State() != StateReadOnly {
					t.Errorf("it continues before its resources were reported stopped: %+v", n)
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

// A successor that learns only later that its incarnation has ended notifies the guardian, and
// joins as a new incarnation.
func TestRevokedSuccessor(t *testing.T) {
	t.Parallel()
	bubble(t, 22, func(w *world) {
		w.guard(3)
		<-time.After(5 * time.Second)
		s := w.yield(3)
		<-time.After(time.Minute)
		db := w.succeed(3, s)
		g := &guardianLog{}
		if !db.Succeed(true) { // it has received no message yet
			t.Fatal("it is not the successor, although it cannot know of the revocation")
		}
		w.until("node 3 knows that it is Down", func() bool { return db.incarnation.Load() == 0 })
		db.OnRunLease(g.tell)
		if len(g.incs) != 1 || g.end(s.Incarnation) != 0 {
			t.Errorf("the guardian received %v", g.ends)
		}
		db.ReportStopped(s.Incarnation)
		w.ready(db)
	})
}

// An inactive node cannot hand over. A node whose resources cannot be handed over keeps running.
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

// A late grant for the previous process does not end the incarnation, which would make the guardian
// stop everything.
func TestLateGrantForPreviousProcess(t *testing.T) {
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
			t.Errorf("the guardian received %v", told)
		}
		h.onLease = nil
	})
}

// When leases become longer, a node still renews its current short lease in time, whenever it
// learns of the change.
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
