package lease

// Holder is a node's side of the leases of one incarnation. It is created when the node applies the
// incarnation's Up entry, and is never reused. Refused and Leave close it. A closed Holder has no
// lease, does not renew and ignores grants.
type Holder struct {
	node    NodeID
	inc     Incarnation
	seq     uint64
	first   uint64      // renewals up to this number were made by the previous process
	sent    [64]Instant // when renewal seq was made, at seq % 64
	lease   Lease
	term    uint64 // newest term in which a grant was received
	dormant uint64 // the last renewal that declared this node dormant
	newest  Grant  // for the latest renewal that was granted

	closed bool
}

// NewHolder returns the holder for an incarnation that is Up.
func NewHolder(node NodeID, inc Incarnation) *Holder { return &Holder{node: node, inc: inc} }

// Successor returns the holder for an incarnation that a previous process has held. renewals and
// term are the results of that holder's Renewals. The new holder starts without a lease, and
// assumes that its predecessor was dormant.
func Successor(node NodeID, inc Incarnation, renewals, term uint64) *Holder {
	return &Holder{node: node, inc: inc, seq: renewals, first: renewals, term: term, dormant: renewals, lease: Lease{Dormant: true}}
}

// Renewals returns the number of renewals made, and the newest term in which one was granted.
func (h *Holder) Renewals() (made, term uint64) { return h.seq, h.term }

// Renew returns the next renewal, which is due every Constants.Renew. now must be read before the
// message is sent. With dormant, the lease allows no answer until a later renewal without it is
// granted. It returns false once the holder is closed.
func (h *Holder) Renew(now Instant, applied uint64, dormant bool) (Renewal, bool) {
	if h.closed {
		return Renewal{}, false
	}
	h.seq++
	h.sent[h.seq%uint64(len(h.sent))] = now
	r := Renewal{Node: h.node, Incarnation: h.inc, Seq: h.seq, Applied: applied}
	if dormant && h.lease.ServeUntil != 0 {
		r.Dormant, h.dormant, h.lease.Dormant = h.term, h.seq, true
	}
	return r, true
}

// Grant accepts a grant, however late, and returns the resulting lease. It ignores grants for
// another incarnation or for a renewal that it no longer remembers.
func (h *Holder) Grant(g Grant) Lease {
	if h.closed || g.Node != h.node || g.Incarnation != h.inc || g.Seq <= h.first || g.Seq > h.seq || h.seq-g.Seq >= uint64(len(h.sent)) {
		return h.lease
	}
	end := h.sent[g.Seq%uint64(len(h.sent))].Add(g.Length)
	h.lease.RunUntil = max(h.lease.RunUntil, end)
	if g.Serve {
		h.lease.ServeUntil = max(h.lease.ServeUntil, end)
		h.lease.Since = max(h.lease.Since, g.Since)
		if h.lease.Dormant && g.Seq > h.dormant && g.Term >= h.term { // this leader and all later ones wait for the node again
			h.lease.Dormant, h.lease.Missed = false, g.Applied
		}
	}
	if g.Seq > h.newest.Seq {
		h.newest = g
	}
	h.term = max(h.term, g.Term)
	return h.lease
}

// Slow reports whether the leader has asked this node to stay dormant.
func (h *Holder) Slow() bool { return h.newest.Slow }

// ReadIndex lets a dormant node answer one call. made is the result of Renewals after the call
// arrived. Once a later renewal is granted, ok is true, and a snapshot at index or later has every
// write that was complete at that arrival.
func (h *Holder) ReadIndex(made uint64) (index uint64, ok bool) {
	return h.newest.Applied, !h.closed && h.newest.Seq > made
}

// Lease returns the lease that holds now.
func (h *Holder) Lease() Lease { return h.lease }

// Refused handles a refusal and reports whether it closed the holder. The incarnation is then
// revoked, and the node must join again. Its guardian keeps to the last lease end that it received.
func (h *Holder) Refused(r Refusal) bool {
	if h.closed || r.Node != h.node || r.Incarnation != h.inc {
		return false
	}
	h.close()
	return true
}

// Leave closes the holder for a clean leave and returns the message for the leader, to be repeated
// until the node is Down. The caller has stopped all resources and answers no more calls.
func (h *Holder) Leave() Left {
	h.close()
	return Left{Node: h.node, Incarnation: h.inc}
}

func (h *Holder) close() { h.closed, h.lease = true, Lease{} }
