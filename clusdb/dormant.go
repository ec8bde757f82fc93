package clusdb

import (
	"context"
	"time"

	"clusd/clusdb/lease"
)

// A node that nobody asks is dormant: changes are complete without it, so nobody waits for the slowest of 64 nodes but who uses it. The first call
// after that costs a round of the leader. lease/DESIGN.md, "Dormant nodes", has the proof.
const dormantAfter = time.Second

// ensureServing says whether a call that has arrived may be answered from a snapshot taken after this. It wakes this node.
func (h *leaseHolder) ensureServing(ctx context.Context) bool {
	return h.canServeNow() || !h.db.alone.Load() && h.lease.Load() != nil && h.wake(ctx)
}

// canServeNow is attend for who must not wait: false also when this node has to wake first.
func (h *leaseHolder) canServeNow() bool {
	if h.db.alone.Load() { // no other copy exists, so nobody else has changed anything
		return h.db.incarnation.Load() != 0
	}
	l, now := h.recordRequest()
	return l != nil && l.MayServe(now, h.db.applied())
}

// recordRequest notes that somebody asks this node, and returns its lease, nil if it has none, and the time.
func (h *leaseHolder) recordRequest() (l *lease.Lease, now lease.Instant) {
	if l = h.lease.Load(); l == nil {
		return nil, 0
	}
	now = h.db.o.Clock()
	if last := lease.Instant(h.lastRequest.Load()); now > last.Add(h.db.dormantAfter/8) { // seldom: many readers share it
		h.lastRequest.Store(int64(now))
	}
	if l = h.lease.Load(); l != nil && l.Dormant { // looked at again after that: ask does it the other way round
		h.requestWake(now)
	}
	return l, now
}

// requestWake renews the lease, once in a while for all who wait for that: a grant counts only for one of the last renewals.
func (h *leaseHolder) requestWake(now lease.Instant) {
	if last := h.wakeRequested.Load(); now >= lease.Instant(last).Add(h.wakeRetryInterval()) && h.wakeRequested.CompareAndSwap(last, int64(now)) {
		h.renew()
	}
}

// wakeRetryInterval is how long a renewal is given that may have got lost.
func (h *leaseHolder) wakeRetryInterval() time.Duration {
	return max(h.db.tick(), h.db.pos.Load().State.Constants.Length/32)
}

// wake waits until this node, which is dormant or was, has what was complete, for as long as a lease lasts.
func (h *leaseHolder) wake(ctx context.Context) bool {
	h.waking.Add(1)
	defer h.waking.Add(-1)
	limit, cancel := context.WithTimeout(ctx, h.db.pos.Load().State.Constants.Length)
	defer cancel()
	for limit.Err() == nil && h.db.ctx.Err() == nil {
		wakes := h.wakes.load()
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

// Current waits until Local reads all that was complete when it was called: ErrNotReady, ErrClosed.
func (db *DB) Current(ctx context.Context) error {
	if !db.holding.ensureServing(ctx) {
		return db.notReady()
	}
	return nil
}

// mayGoDormant says whether nobody has asked this node for a while, nor waits for something here. The leader has all that is complete anyway. With a single
// vote all have to, and a node that gets that vote, by way of two, must not have to wake first.
func (h *leaseHolder) mayGoDormant() bool {
	return len(h.db.conf.Load().GetVoters()) > 2 && h.db.node.leader.Load() != h.db.copyID() && h.db.o.Clock() >= lease.Instant(h.lastRequest.Load()).Add(h.db.dormantAfter) &&
		h.waking.Load() == 0 && h.db.stable.waiters.Load() == 0 && !h.db.calls.waiting()
}
