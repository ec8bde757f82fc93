package clusdb

import (
	"context"
	"time"

	"clusd/clusdb/lease"
)

// A node that has served no request for dormantAfter is dormant. Writes do not wait for it, so a
// slow node delays only its own clients. Its next request costs one round of the leader. The proof
// is in lease/DESIGN.md, "Dormant nodes". A node that the leader finds slow stays dormant, and pays
// that round for each request.
const dormantAfter = time.Second

// ensureServing reports whether a request that has arrived may be answered from a snapshot taken
// after this call. It wakes a dormant node.
func (h *leaseHolder) ensureServing(ctx context.Context) bool {
	return h.canServeNow() || h.lease.Load() != nil && !h.db.alone.Load() && h.wake(ctx)
}

// canServeNow is ensureServing without waiting. It returns false if the node has to wake first.
func (h *leaseHolder) canServeNow() bool {
	if h.db == nil { // the database was never opened
		return false
	}
	if h.db.alone.Load() { // no other replica can have changed anything
		return h.db.incarnation.Load() != 0
	}
	l, now := h.recordRequest()
	return l != nil && l.MayServe(now, h.db.applied())
}

// recordRequest records the arrival of a client request. It returns the current lease (nil if none)
// and the current time.
func (h *leaseHolder) recordRequest() (l *lease.Lease, now lease.Instant) {
	if l = h.lease.Load(); l == nil {
		return nil, 0
	}
	now = h.db.o.Clock()
	if last := lease.Instant(h.lastRequest.Load()); now > last.Add(h.db.dormantAfter/8) { // written rarely: many readers share it
		h.lastRequest.Store(int64(now))
	}
	if l = h.lease.Load(); l != nil && l.Dormant { // check again: sendRequest uses the opposite order
		h.requestWake(now)
	}
	return l, now
}

// requestWake renews the lease to wake the node. It limits the rate, because a grant counts only
// for one of the most recent renewals.
func (h *leaseHolder) requestWake(now lease.Instant) {
	if last := h.wakeRequested.Load(); now >= lease.Instant(last).Add(h.wakeRetryInterval()) && h.wakeRequested.CompareAndSwap(last, int64(now)) {
		h.renew()
	}
}

// wakeRetryInterval returns how long to wait before a renewal is assumed lost.
func (h *leaseHolder) wakeRetryInterval() time.Duration {
	return max(h.db.tick(), h.db.pos.Load().State.Constants.Length/32)
}

// wake waits until a dormant node has applied all complete changes, for at most one lease length.
func (h *leaseHolder) wake(ctx context.Context) bool {
	h.waking.Add(1)
	defer h.waking.Add(-1)
	limit, cancel := context.WithTimeout(ctx, h.db.pos.Load().State.Constants.Length)
	defer cancel()
	readIndex := h.beginRead()
	for limit.Err() == nil && h.db.ctx.Err() == nil {
		wakes := h.wakes.load()
		if index, ok := readIndex(); ok {
			return h.db.appliedHere.wait(limit, h.db.done, index) == nil && h.isServing()
		}
		switch l, now := h.recordRequest(); {
		case l == nil || !l.Active(now, h.db.applied()):
			return false
		case l.Dormant:
			again, end := context.WithTimeout(limit, h.wakeRetryInterval())
			_ = h.wakes.wait(again, h.db.done, wakes+1)
			end()
		case !l.MayServe(now, h.db.applied()):
			_ = h.db.appliedHere.wait(limit, h.db.done, l.Missed)
		default:
			return true
		}
	}
	return false
}

// beginRead returns a function that reports lease.Holder.ReadIndex for a request that has arrived.
func (h *leaseHolder) beginRead() func() (index uint64, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	holder := h.holder
	if holder == nil {
		return func() (uint64, bool) { return 0, false }
	}
	made, _ := holder.Renewals()
	return func() (uint64, bool) {
		h.mu.Lock()
		defer h.mu.Unlock()
		return holder.ReadIndex(made)
	}
}

// noteSlow follows the leader's request after a grant. The requests of a slow node share one renewal
// at a time, so the grant for the last renewal allows the next. h.mu is held.
func (h *leaseHolder) noteSlow(g lease.Grant) {
	slow := h.holder.Slow()
	if h.slow.Swap(slow) != slow {
		h.renew()
	}
	if made, _ := h.holder.Renewals(); slow && g.Seq == made {
		h.wakeRequested.Store(0)
	}
}

// Current waits until Local sees every change that was complete at the time of the call. Errors:
// ErrNotReady, ErrClosed.
func (db *DB) Current(ctx context.Context) error {
	if !db.holding.ensureServing(ctx) {
		return db.notReady()
	}
	return nil
}

// mayGoDormant reports whether this node is slow, or has no recent request or waiting call. The
// leader never goes dormant: it has all complete changes anyway. Nor does any node with two votes
// or fewer: with one vote every node needs every change, and a node that takes over that vote must
// not have to wake first. The same holds for two nodes and a store.
func (h *leaseHolder) mayGoDormant() bool {
	conf := h.db.conf.Load()
	if len(conf.GetVoters()) <= 2 || oneDiskCommits(conf, h.db.members.Load()) || h.db.node.leader.Load() == h.db.copyID() {
		return false
	}
	return h.slow.Load() || h.db.o.Clock() >= lease.Instant(h.lastRequest.Load()).Add(h.db.dormantAfter) &&
		h.waking.Load() == 0 && h.db.stable.waiters.Load() == 0 && !h.db.calls.waiting()
}
