package clusdb

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
)

// guardianLog records the notifications to a guardian.
type guardianLog struct {
	mu   sync.Mutex // protects the following
	incs []uint64   // in order, without repetitions
	ends map[uint64]lease.Instant
}

func (g *guardianLog) tell(inc uint64, until lease.Instant) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.incs) == 0 || g.incs[len(g.incs)-1] != inc {
		g.incs = append(g.incs, inc)
	}
	if g.ends == nil {
		g.ends = map[uint64]lease.Instant{}
	}
	g.ends[inc] = until
}

func (g *guardianLog) end(inc uint64) lease.Instant {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.ends[inc]
}

func stateOf(db *DB, node uint32) lease.Node { return db.pos.Load().State.Nodes[lease.NodeID(node)] }

// A node whose previous process may have left resources running joins only after its guardian
// reports them stopped. It is not Down before its lease expires. A report for the running
// incarnation takes it Down at once.
func TestGuarded(t *testing.T) {
	t.Parallel()
	bubble(t, 10, func(w *world) {
		a, _, _ := w.three()
		w.guarded = true
		former := stateOf(a, 3)
		w.crash(3)
		c := w.open(3)
		w.until("node 3 is out of the serving set", func() bool { return stateOf(a, 3).Since == 0 })
		if n := stateOf(a, 3); !n.Up || n.Incarnation != former.Incarnation {
			t.Errorf("the previous incarnation is %+v while its resources may run", n)
		}
		w.until("node 3 is Down", func() bool { return !stateOf(a, 3).Up })
		if n := stateOf(a, 3); n.Reason != lease.LeaseOver {
			t.Errorf("node 3 is Down: %v", n.Reason)
		}
		<-time.After(10 * time.Second)
		if c.State() != StateReadOnly {
			t.Error("the node joined without its guardian's report")
		}
		g := &guardianLog{}
		c.OnRunLease(g.tell)
		c.ReportStopped(0)
		w.ready(c)
		inc := c.incarnation.Load()
		w.until("a run lease", func() bool { return g.end(inc) > w.clock(3) })
		c.ReportStopped(inc)
		w.until("node 3 is Down", func() bool { n := stateOf(a, 3); return uint64(n.Incarnation) != inc || !n.Up })
		if end := g.end(inc); end != 0 {
			t.Errorf("the guardian has an expired lease until %d", end)
		}
		w.until("node 3 is Up again", func() bool { n := stateOf(a, 3); return n.Up && uint64(n.Incarnation) != inc })
		w.ready(c)
		w.until("a run lease", func() bool { return g.end(c.incarnation.Load()) > w.clock(3) })
		if g.mu.Lock(); len(g.incs) != 2 || !slices.IsSorted(g.incs) {
			t.Errorf("the guardian was notified of incarnations %v", g.incs)
		}
		g.mu.Unlock()
		w.leave(3) // not a clean leave, because resources may run
		if n := stateOf(a, 3); !n.Up {
			t.Errorf("node 3 is Down before its lease has expired: %v", n.Reason)
		}
		w.until("node 3 is Down", func() bool { return !stateOf(a, 3).Up })
	})
}

// A node whose guardian reports a final stop goes Down at once, like a node that left, and does not
// come Up again.
func TestReportLeft(t *testing.T) {
	t.Parallel()
	bubble(t, 12, func(w *world) {
		w.guarded = true
		a := w.formWith(func(db *DB) { db.ReportStopped(0) })
		b := w.join(a, "NODE2", false)
		b.ReportStopped(0)
		c := w.join(a, "NODE3", false)
		c.ReportStopped(0)
		w.ready(b, c)
		<-time.After(5 * time.Second)
		inc := a.incarnation.Load() // a is the leader
		a.ReportLeft(inc)
		w.until("node 1 is Down", func() bool { return !stateOf(b, 1).Up })
		if n := stateOf(b, 1); n.Reason != lease.LeftCleanly || uint64(n.Incarnation) != inc {
			t.Errorf("node 1: %+v", n)
		}
		<-time.After(5 * time.Second)
		w.leave(1)
		if n := stateOf(b, 1); n.Up || uint64(n.Incarnation) != inc {
			t.Errorf("node 1 came Up again: %+v", n)
		}
		if b.node.leader.Load() == 0 || b.node.leader.Load() == 1 {
			t.Errorf("replica %d leads", b.node.leader.Load())
		}
	})
}

// The guardian of a dead clusd unblocks writes at once, and takes the node Down when all resources
// have stopped.
func TestReporter(t *testing.T) {
	t.Parallel()
	dbs, _ := realThree(t)
	c := dbs[2]
	info, _ := c.GuardianInfo()
	inc := c.incarnation.Load()
	if len(info.Others) != 2 || info.Node != 3 {
		t.Fatalf("the guardian received %+v", info)
	}
	r, err := NewReporter(info)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.halt(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := r.ServerDead(ctx, inc); err != nil {
		t.Fatalf("clusd is dead: %v", err)
	}
	if err := r.Stopped(ctx, inc); err != nil {
		t.Fatalf("all is stopped: %v", err)
	}
	for _, db := range dbs[:2] {
		update(t, db, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "n", 1) }) // ensures that the node has applied the report
		if n := stateOf(db, 3); n.Up || n.Since != 0 || uint64(n.Incarnation) != inc {
			t.Errorf("node 3: %+v", n)
		}
	}
	short, stop := context.WithTimeout(context.Background(), 300*time.Millisecond)
	defer stop()
	other := *r
	other.info.Node = 2
	if err := other.Stopped(short, dbs[1].incarnation.Load()); err == nil {
		t.Error("a guardian reported another node")
	}
	if n := stateOf(dbs[0], 2); !n.Up {
		t.Error("node 2 is Down by the report of node 3")
	}
}

// The code that updates a guardian is notified at once when a node is added.
func TestGuardianLearnsOfMembers(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a := w.form()
		_, changed := a.GuardianInfo()
		select {
		case <-changed:
			t.Fatal("nothing has changed yet")
		default:
		}
		w.ready(w.join(a, "NODE2", false))
		select {
		case <-changed:
		default:
			t.Error("NODE2 was added without a notification")
		}
	})
}
