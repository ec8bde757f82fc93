package clusdb

import (
	"context"
	"errors"
	"fmt"
	"time"

	"clusd/clusdb/lease"
)

// Succession is what the next process of a node needs to go on as the incarnation of this one: a new version of clusd takes over while
// resources run. It is a value, and holds for one process. DESIGN.md, "Succession", has the proof.
type Succession struct {
	Incarnation uint64
	Boot        uint64
	Renewals    uint64 // made, so that a grant for one of them is not taken for another's
	Term        uint64 // the newest of a leader that granted one
	Calls       uint64 // the next number of a command
	Ordinal     uint64 // of the incarnation
	Keys        uint64 // made
	Applied     uint64 // what others count on this copy to have
}

// ErrNotActive is why a node has nothing to hand to a successor.
var ErrNotActive = errors.New("this node is not active")

// Yield ends the database like Close, but the node stays Up for as long as its run lease lasts, for a successor. Leadership is handed
// over first, if somebody can take it. last is called when nothing more is to be waited for, under a lease that is as new as can be; if it fails the
// database goes on.
func (db *DB) Yield(ctx context.Context, last func() error) (*Succession, error) {
	if _, until := db.RunLease(); until == 0 || db.holding.isLeaving() {
		return nil, ErrNotActive
	}
	db.awaitCompaction(ctx) // there may be more of them since Shorten, and nobody writes now
	db.resign(ctx)
	db.leading.awaitGrants(ctx)
	db.holding.awaitFreshLease(ctx)
	if err := last(); err != nil {
		return nil, err
	}
	err := db.halt()
	h := &db.holding
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil && h.holder == nil {
		err = ErrNotActive
	}
	if err != nil {
		return nil, fmt.Errorf("end the database for a successor: %w", err)
	}
	renewals, term := h.holder.Renewals()
	return &Succession{
		Incarnation: uint64(h.inc), Boot: h.boot, Renewals: renewals, Term: term,
		Calls: db.calls.nextNumber(), Ordinal: db.ordinal.Load(), Keys: db.lastKey.Load(), Applied: db.pos.Load().Index,
	}, nil
}

// handoverWait bounds the waits of Yield, and shortenWait that of Shorten. What was waited for only shortens the time in which others miss this node.
const (
	handoverWait = 200 * time.Millisecond
	shortenWait  = 5 * time.Second
)

// resign hands leadership over and waits until another node leads.
func (db *DB) resign(ctx context.Context) {
	leads := func() bool { return db.node.leader.Load() == db.copyID() }
	if len(db.conf.Load().GetVoters()) == 1 || !leads() {
		return
	}
	db.node.post(func() {
		if to := db.node.successor(db.members.Load(), db.pos.Load()); to != 0 {
			db.node.rn.TransferLeader(to)
		}
	})
	db.await(ctx, handoverWait, func() bool { return !leads() && db.node.leader.Load() != 0 })
}

// awaitGrants waits, where nobody else can lead, until each other node has got a lease from now on: there is no further one before the next process
// grants it. Where the next renewal takes longer than this waits, leases are so long that enough is left of them.
func (l *leaseLeader) awaitGrants(ctx context.Context) {
	begun := l.db.o.Clock()
	l.db.await(ctx, 2*handoverWait, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.leader == nil || l.leader.Provided(begun, lease.NodeID(l.db.NodeID()))
	})
}

// Shorten is for who is about to Yield, while the node does all its work yet: it spares what would take long under the last lease. The next process
// reads the log since the last snapshot, and this one ends only when none is being written and no tables are being merged.
func (db *DB) Shorten(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, shortenWait)
	defer cancel()
	log := db.node.log
	long := log.EntriesSinceSnapshot() > db.logEntries || log.BytesSinceSnapshot() > db.logLimit/2
	for _, wanted := range []bool{long, false} { // the second is taken when the first is done
		select {
		case db.snapshotter.snapshots <- wanted:
		case <-ctx.Done():
			return
		case <-db.done:
			return
		}
	}
	db.awaitCompaction(ctx)
}

// awaitCompaction waits until no tables are to be merged, and nobody does.
func (db *DB) awaitCompaction(ctx context.Context) {
	db.await(ctx, shortenWait, func() bool {
		s, g, err := db.reader() // the store may have been replaced
		if err != nil {
			return false
		}
		defer g.End()
		return !s.MaybeCompact(true) && !s.IsCompacting()
	})
}

// awaitFreshLease waits for a lease that is asked for from now on. It asks once in a tick: a grant counts only for one of the last renewals.
func (h *leaseHolder) awaitFreshLease(ctx context.Context) {
	begun, asked := h.db.o.Clock(), lease.Instant(0)
	length := h.db.pos.Load().State.Constants.Length
	h.db.await(ctx, handoverWait, func() bool {
		if now := h.db.o.Clock(); now >= asked.Add(h.db.tick()) {
			asked = now
			h.renew()
		}
		_, until := h.db.RunLease()
		return until >= begun.Add(length)
	})
}

// await waits for something that may never come.
func (db *DB) await(ctx context.Context, most time.Duration, done func() bool) {
	limit := time.NewTimer(most)
	defer limit.Stop()
	step := time.NewTicker(time.Millisecond)
	defer step.Stop()
	for !done() {
		select {
		case <-ctx.Done():
			return
		case <-db.done:
			return
		case <-limit.C:
			return
		case <-step.C:
		}
	}
}

// Succeed makes this run of the node the successor that it was opened to be (Options.Former) and reports whether it is one: as the same
// incarnation, which goes on where the former process ended. kept says that all that ran under it runs on, or was stopped, under the same
// guardian; without it, or if the incarnation is barred by now, the node joins anew like any other start.
func (db *DB) Succeed(kept bool) bool {
	f := db.o.Former
	if f == nil {
		return false
	}
	h := &db.holding
	h.mu.Lock()
	h.awaitsSucceed = false
	if !kept || !db.holding.canSucceed(f) {
		if h.boot == f.Boot {
			h.boot = newBoot()
		}
		h.mu.Unlock()
		db.holding.renew()
		return false
	}
	db.calls.resume(f.Calls)
	db.lastKey.Store(f.Keys)
	db.ordinal.Store(f.Ordinal)
	h.inc = lease.Incarnation(f.Incarnation)
	h.holder = lease.Successor(lease.NodeID(db.NodeID()), h.inc, f.Renewals, f.Term)
	db.incarnation.Store(f.Incarnation)
	h.mu.Unlock()
	db.log.Info().Uint64("incarnation", f.Incarnation).Msg("node stays up with this process")
	db.holding.signalReady()
	db.holding.renew()
	return true
}

// canSucceed says whether this copy knows the incarnation as Up and has all that the former process had; h.mu is held.
func (h *leaseHolder) canSucceed(f *Succession) bool {
	pos := h.db.pos.Load()
	inc, _ := pos.State.Mine(lease.NodeID(h.db.NodeID()), f.Boot)
	return h.boot == f.Boot && inc != 0 && uint64(inc) == f.Incarnation && pos.Index >= f.Applied
}
