package clusdb

import (
	"context"
	"errors"
	"fmt"
	"time"

	"clusd/clusdb/lease"
)

// Succession is the state that lets the next process continue this one's incarnation, so that a new
// clusd takes over while resources run. It is valid for one successor. The proof is in DESIGN.md,
// "Succession".
type Succession struct {
	Incarnation uint64
	Boot        uint64
	Renewals    uint64 // number of renewals sent, so that old grants are recognized
	Term        uint64 // newest term in which a lease was granted
	Calls       uint64 // next request number
	Ordinal     uint64 // ordinal of the incarnation
	Keys        uint64 // number of key IDs assigned
	Applied     uint64 // applied index that other nodes rely on
}

// ErrNotActive means that the node has no incarnation to hand to a successor.
var ErrNotActive = errors.New("this node is not active")

// Yield stops the database like Close, but leaves the node Up for a successor until its run lease
// ends. It first hands over leadership if it can, and renews the lease. It then calls last. If last
// fails, the database keeps running.
func (db *DB) Yield(ctx context.Context, last func() error) (*Succession, error) {
	if _, until := db.RunLease(); until == 0 || db.holding.isLeaving() {
		return nil, ErrNotActive
	}
	db.awaitCompaction(ctx) // new tables may exist since Shorten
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
		return nil, fmt.Errorf("close the database for a successor: %w", err)
	}
	renewals, term := h.holder.Renewals()
	return &Succession{
		Incarnation: uint64(h.inc), Boot: h.boot, Renewals: renewals, Term: term,
		Calls: db.calls.nextNumber(), Ordinal: db.ordinal.Load(), Keys: db.lastKey.Load(), Applied: db.pos.Load().Index,
	}, nil
}

// handoverWait limits the waits of Yield, and shortenWait that of Shorten. The waits only shorten
// the interruption, and safety does not depend on them.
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

// awaitGrants waits, if this node still leads, until every other node has received a new lease. No
// further lease is granted until the next process runs. If the wait times out, leases are long
// enough anyway.
func (l *leaseLeader) awaitGrants(ctx context.Context) {
	begun := l.db.o.Clock()
	l.db.await(ctx, 2*handoverWait, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.leader == nil || l.leader.Provided(begun, lease.NodeID(l.db.NodeID()))
	})
}

// Shorten prepares for Yield while the node still serves. It takes a snapshot of a long log and
// finishes compactions. Both would otherwise use up the last lease: the next process reads the log,
// and this one cannot exit during a snapshot or compaction.
func (db *DB) Shorten(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, shortenWait)
	defer cancel()
	log := db.node.log
	long := log.EntriesSinceSnapshot() > db.logEntries || log.BytesSinceSnapshot() > db.logLimit/2
	for _, wanted := range []bool{long, false} { // the second send completes when the first request is done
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

// awaitCompaction waits until no compaction is due or running.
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

// awaitFreshLease waits for a lease that was requested after this call. It renews at most once per
// tick, because a grant counts only for one of the most recent renewals.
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

// await polls done until it returns true, the time limit passes, ctx ends or the database stops.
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

// Succeed continues the incarnation in Options.Former and reports whether that worked. kept means
// that the same guardian has supervised its resources throughout. If kept is false or the
// incarnation is revoked, the node joins again as after any other start.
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

// canSucceed reports whether the incarnation is still Up and this replica has applied as much as
// the previous process. h.mu is held.
func (h *leaseHolder) canSucceed(f *Succession) bool {
	pos := h.db.pos.Load()
	inc, _ := pos.State.Mine(lease.NodeID(h.db.NodeID()), f.Boot)
	return h.boot == f.Boot && inc != 0 && uint64(inc) == f.Incarnation && pos.Index >= f.Applied
}
