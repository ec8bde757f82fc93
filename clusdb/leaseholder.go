package clusdb

import (
	"crypto/rand"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
)

// leaseHolder is this node's side of the lease protocol. It is Joining until its incarnation is Up,
// and then renews.
//
//	         applied: Up with our boot               Close
//	Joining ---------------------------> holding -----------> leaving
//	   ^      revoked or refused: new boot   v
//	   +-------------------------------------+
type leaseHolder struct {
	db *DB

	mu            sync.Mutex    // protects the following
	holder        *lease.Holder // nil: Joining
	inc           lease.Incarnation
	boot          uint64
	leave         bool
	awaitsSucceed bool // a successor that waits for Succeed
	evicted       bool // the run lease must expire, because resources may still run
	readySignaled bool // ready is closed

	stopReported bool              // the guardian has reported ...
	reported     lease.Incarnation // ... that nothing of this incarnation or of earlier ones runs
	lastRevoked  lease.Incarnation // the last incarnation that this process gave up
	onLease      func(uint64, lease.Instant)

	mayJoin   bool              // the node may join although some resources are not proved stopped ...
	joinAfter lease.Incarnation // ... once this incarnation is Down

	lease         atomic.Pointer[lease.Lease] // nil: no lease
	lastRequest   atomic.Int64                // time of the last client request, by Options.Clock
	lastGrant     atomic.Int64                // likewise for the last grant
	wakes         progress                    // counts the grants to a dormant node
	slow          atomic.Bool                 // the leader has asked this node to stay dormant
	wakeRequested atomic.Int64                // time of the last requestWake
	waking        atomic.Int32                // number of calls that wait in wake
	poke          chan struct{}               // renew now
	next          *time.Timer                 // fires when the next renewal is due
	earliest      atomic.Int64                // the lease.Instant after which a heartbeat causes the next renewal
}

// bootClock reads CLOCK_BOOTTIME, which keeps running during suspend.
func bootClock() lease.Instant {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic("read CLOCK_BOOTTIME: " + err.Error()) // every kernel that Go supports has it
	}
	return lease.Instant(ts.Nano())
}

// isServing reports whether this node answers calls, or will as soon as it wakes.
func (h *leaseHolder) isServing() bool {
	if h.db == nil { // the database was never opened
		return false
	}
	if h.db.alone.Load() { // no other replica can have changed anything
		return h.db.incarnation.Load() != 0
	}
	l := h.lease.Load()
	return l != nil && l.Active(h.db.o.Clock(), h.db.applied())
}

// NodeUp reports whether a node is Up, as far as this replica knows.
func (db *DB) NodeUp(id uint32) bool {
	pos := db.pos.Load()
	return pos != nil && pos.State != nil && pos.State.Nodes[lease.NodeID(id)].Up
}

// RunLease returns this node's incarnation and the time, by CLOCK_BOOTTIME, at which its right to
// run resources ends. until is 0 if it may run none.
func (db *DB) RunLease() (incarnation uint64, until lease.Instant) {
	if l := db.holding.lease.Load(); l != nil {
		until = l.RunUntil
	}
	return db.incarnation.Load(), until
}

// RunLeaseLeft returns this node's incarnation and how long it may still run resources, by
// Options.Clock. The time is 0 if it may run none.
func (db *DB) RunLeaseLeft() (incarnation uint64, left time.Duration) {
	incarnation, until := db.RunLease()
	return incarnation, max(0, time.Duration(until-db.o.Clock()))
}

// OnRunLease registers f, which is called with the current end of the run lease and then with each
// new one, in order. until 0 means that the incarnation is revoked and its resources must stop at
// once. f must not block or call the database.
func (db *DB) OnRunLease(f func(incarnation uint64, until lease.Instant)) {
	h := &db.holding
	h.mu.Lock()
	defer h.mu.Unlock()
	h.onLease = f
	switch l := h.lease.Load(); {
	case l != nil:
		h.notifyGuardian(h.inc, l.RunUntil)
	case h.inc == 0 && h.lastRevoked != 0:
		h.notifyGuardian(h.lastRevoked, 0)
	}
}

// notifyGuardian calls the function registered with OnRunLease. h.mu is held.
func (h *leaseHolder) notifyGuardian(inc lease.Incarnation, until lease.Instant) {
	if h.onLease != nil {
		h.onLease(uint64(inc), until)
	}
}

// ReportStopped passes on the guardian's report that no resource of this or an earlier incarnation
// runs or will start (rule (b) in lease/DESIGN.md). If it is the current incarnation, the node goes
// Down and joins again. With Options.Guarded, a starting node joins only after such a report, for
// any incarnation.
func (db *DB) ReportStopped(incarnation uint64) {
	h := &db.holding
	h.mu.Lock()
	h.stopReported, h.reported = true, max(h.reported, lease.Incarnation(incarnation))
	h.mu.Unlock()
	db.holding.renew()
}

// ReportUnstopped lets the node join although resources of this incarnation, or of earlier ones,
// are not proved stopped. Unlike ReportStopped it tells the leader nothing, so a former incarnation
// goes Down only when its lease expires. The caller must report those resources once the node is
// Up.
func (db *DB) ReportUnstopped(incarnation uint64) {
	h := &db.holding
	h.mu.Lock()
	h.mayJoin, h.joinAfter = true, max(h.joinAfter, lease.Incarnation(incarnation))
	h.mu.Unlock()
	db.holding.renew()
}

// ReportLeft is ReportStopped for a process that is exiting. The node stops answering calls and
// goes Down as having left cleanly. Close must follow.
func (db *DB) ReportLeft(incarnation uint64) {
	h := &db.holding
	h.mu.Lock()
	h.stopReported, h.reported = true, max(h.reported, lease.Incarnation(incarnation))
	h.close()
	h.mu.Unlock()
	db.holding.renew()
}

// close begins the clean leave; h.mu is held.
func (h *leaseHolder) close() (inc lease.Incarnation) {
	if h.leave = true; h.holder != nil {
		h.holder.Leave()
	}
	h.lease.Store(nil)
	return h.inc
}

// isStopped reports whether nothing of this or an earlier incarnation runs. h.mu is held.
func (h *leaseHolder) isStopped(inc lease.Incarnation) bool {
	return !h.db.o.Guarded || h.stopReported && h.reported >= inc
}

func (h *leaseHolder) isLeaving() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.leave
}

func newBoot() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:]) | 1
}

// renew makes the lease goroutine send a renewal, or a join request while Joining.
func (h *leaseHolder) renew() {
	select {
	case h.poke <- struct{}{}:
	default:
	}
}

// renewSoon renews now if a renewal is due before the next heartbeat. The leader then gets it with
// the reply to this heartbeat, and can grant all leases in one round.
func (h *leaseHolder) renewSoon() {
	if lease.Instant(h.earliest.Load()) < h.db.o.Clock() {
		h.sendRequest()
	}
}

// renewLoop is the lease goroutine. It renews in time when nothing else has done it.
func (h *leaseHolder) renewLoop() error {
	defer h.next.Stop()
	for {
		select {
		case <-h.db.done:
			return nil
		case c := <-h.db.leading.rounds:
			h.db.leading.stepLeader(c)
			continue
		case <-h.next.C:
		case <-h.poke:
		}
		h.sendRequest()
	}
}

// renewalInterval returns the time until the next renewal. It follows the constants, and is shorter
// near the end of a lease. A node whose guardian is about to act, or has acted, renews more often,
// so that its resources resume soon after an outage. The holder remembers 64 renewals, so at 32 per
// lease a slow grant still counts.
func (h *leaseHolder) renewalInterval() time.Duration {
	const shortest = 50 * time.Millisecond
	c := h.db.pos.Load().State.Constants
	l := h.lease.Load()
	if l == nil {
		return c.Renew
	}
	left := time.Duration(l.RunUntil - h.db.o.Clock())
	if left <= c.Stop+c.Renew {
		return min(c.Renew, max(c.Length/32, shortest), max(left.Abs()/2, shortest))
	}
	return c.Renew
}

// sendRequest sends the leader the message that the node's state calls for: a renewal, a join
// request, or a report that an incarnation has ended.
func (h *leaseHolder) sendRequest() {
	wait, dormant := h.renewalInterval(), h.mayGoDormant()
	// Each renewal causes a heartbeat. If that one could cause the next renewal, they would never stop.
	// It comes late under overload, so renewals stay most of a heartbeat interval apart.
	beat := heartbeatTicks * h.db.tick()
	h.earliest.Store(int64(h.db.o.Clock().Add(max(wait-beat, min(wait, beat)*3/4))))
	h.next.Reset(wait)
	self := lease.NodeID(h.db.NodeID())
	h.mu.Lock()
	if h.awaitsSucceed {
		h.mu.Unlock()
		return
	}
	holder, inc, boot, leave, out := h.holder, h.inc, h.boot, h.leave, h.evicted
	idle := h.isStopped(max(inc, h.lastRevoked))
	joins := idle || h.mayJoin && h.joinAfter >= max(inc, h.lastRevoked)
	if h.db.o.Guarded && idle && inc != 0 && !leave {
		h.mu.Unlock()
		h.toLeader(lease.Stopped{Node: self, Incarnation: inc})
		return
	}
	if holder != nil && !leave {
		r, ok := holder.Renew(h.db.o.Clock(), h.db.applied(), dormant)
		if r.Dormant != 0 {
			l := holder.Lease()
			if !h.slow.Load() {
				h.wakeRequested.Store(0)
			}
			h.lease.Store(&l) // before the leader learns of it
		}
		h.mu.Unlock()
		if ok {
			h.toLeader(r)
		}
		if r.Dormant != 0 && !h.mayGoDormant() { // a request arrived meanwhile and may have seen the old lease
			h.renew()
		}
		return
	}
	h.mu.Unlock()
	n, known := h.db.pos.Load().State.Nodes[self]
	replaced := h.db.members.Load().ReplicaOf(self) != h.db.copyID() // read after the state, which may describe a replacement machine
	switch {
	case leave:
		switch {
		case inc != 0 && idle && !out:
			h.toLeader(lease.Left{Node: self, Incarnation: inc})
		case inc != 0:
			h.toLeader(lease.ServerDead{Node: self, Incarnation: inc})
		}
	case known && !replaced && n.Role != lease.Witness:
		// The earlier incarnation answers no calls: this process holds the directory lock, or has
		// itself given that incarnation up.
		former := n.Boot != boot && (n.Up || n.Since != 0)
		switch {
		case former && idle:
			h.toLeader(lease.Stopped{Node: self, Incarnation: n.Incarnation, ServerDead: true})
		case former:
			h.toLeader(lease.ServerDead{Node: self, Incarnation: n.Incarnation})
		}
		if joins {
			h.toLeader(lease.Join{Node: self, Boot: boot})
		}
	}
}

// leaseMessage is a lease.Input that can be sent to another node.
type leaseMessage interface{ lease.Input }

func (h *leaseHolder) toLeader(m leaseMessage) {
	switch to := h.db.node.leader.Load(); to {
	case 0:
	case h.db.copyID():
		h.db.leading.stepLeader(m)
	default:
		h.db.sendFrame(to, true, leaseFrame(m))
	}
}

func (h *leaseHolder) onGrant(g lease.Grant) {
	h.mu.Lock()
	if h.holder != nil {
		if l := h.holder.Grant(g); l.RunUntil != 0 { // 0: a late grant for another process or a closed holder
			h.noteSlow(g)
			h.lastGrant.Store(int64(h.db.o.Clock()))
			if was := h.lease.Swap(&l); was != nil && was.Dormant {
				h.wakes.advance(h.wakes.load() + 1)
			}
			h.notifyGuardian(h.inc, l.RunUntil)
		}
	}
	h.mu.Unlock()
	h.db.advanceStable(g.Stable)
	h.signalReady()
}

// signalReady releases WaitReady the first time that the node may serve.
func (h *leaseHolder) signalReady() {
	if !h.isServing() {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.readySignaled {
		h.readySignaled = true
		h.db.log.Info().Uint64("incarnation", h.db.incarnation.Load()).Msg("cluster database is read-write")
		close(h.db.ready)
	}
}

func (h *leaseHolder) onRefusal(r lease.Refusal) {
	h.mu.Lock()
	barred := h.holder != nil && h.holder.Refused(r)
	h.mu.Unlock()
	if barred {
		h.revoke()
	}
}

// revoke returns up a revoked incarnation and joins again.
func (h *leaseHolder) revoke() {
	h.mu.Lock()
	if h.inc != 0 {
		h.lastRevoked = h.inc
		h.notifyGuardian(h.inc, 0)
	}
	h.holder, h.inc, h.boot = nil, 0, newBoot()
	h.lease.Store(nil)
	leave := h.leave
	h.mu.Unlock()
	h.db.incarnation.Store(0)
	if !leave {
		h.db.log.Warn().Msg("this incarnation of the node is revoked; joining again")
	}
	h.renew()
}

// onStateChange handles a new lease state. It runs on the apply goroutine.
func (h *leaseHolder) onStateChange(was, now *lease.State, sessions map[uint64]*registry.Session) {
	self := lease.NodeID(h.db.NodeID())
	before, after := was.Nodes[self], now.Nodes[self]
	if was.Constants != now.Constants {
		h.db.log.Info().Dur("lease", now.Constants.Length).Msg("lease constants")
	}
	if before == after {
		return
	}
	h.mu.Lock()
	boot, inc, idle := h.boot, h.inc, h.leave || h.awaitsSucceed
	h.mu.Unlock()
	mine, barred := now.Mine(self, boot)
	switch {
	case mine != 0 && mine != inc && !idle: // a waiting successor adopts it only in Succeed
		s := sessions[uint64(mine)]
		h.db.ordinal.Store(s.Ordinal)
		h.mu.Lock()
		h.holder, h.inc = lease.NewHolder(self, mine), mine
		h.mu.Unlock()
		h.db.incarnation.Store(uint64(mine))
		h.db.log.Info().Uint64("incarnation", uint64(mine)).Msg("node is up")
		h.signalReady()
	case barred, inc != 0 && mine != inc:
		h.revoke()
	}
	if before.Incarnation != 0 && (!after.Up || after.Incarnation != before.Incarnation) {
		h.db.calls.failIncarnation(uint64(before.Incarnation), registry.ErrRevoked)
	}
	h.renew()
}

// onEviction stops serving and renewing, because this replica is leaving the cluster. The run lease
// is left to expire, because resources may still run. Raft continues until the replica is removed.
func (h *leaseHolder) onEviction() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.leave {
		return
	}
	h.leave, h.evicted = true, true
	if h.holder != nil {
		h.holder.Leave()
	}
	h.lease.Store(nil)
	h.db.log.Warn().Msg("this node is evicted from the cluster")
}

const settleTimeout = 10 * time.Second

// leaveCleanly waits until no other node depends on this one: its incarnation is Down, another node
// leads, and the others have quorum without it. It gives up after one lease length. While the
// others need its vote it waits up to settleTimeout, unless there has been no leader for three
// lease lengths.
func (h *leaseHolder) leaveCleanly() {
	if h.db.alone.Load() || h.db.incarnation.Load() == 0 && !h.isLeaving() && !h.voteNeeded() {
		return
	}
	h.mu.Lock()
	inc, out := h.close(), h.evicted
	h.mu.Unlock()
	if lead := h.db.node.leader.Load(); out && !h.voteNeeded() && lead != 0 && lead != h.db.copyID() {
		return // the others already know of the eviction
	}
	last := time.NewTimer(settleTimeout)
	defer last.Stop()
	leaderless := 0 // consecutive lease lengths without a leader
	over := time.NewTicker(min(h.db.pos.Load().State.Constants.Length, settleTimeout))
	defer over.Stop()
	step := time.NewTicker(h.db.tick())
	defer step.Stop()
	for !h.canExit(inc) {
		select {
		case <-h.db.done:
			return
		case <-over.C:
			if leaderless++; h.db.node.leader.Load() != 0 {
				leaderless = 0
			}
			if !h.voteNeeded() || leaderless > 2 {
				h.db.log.Warn().Msg("stopped without confirmation from the other nodes: they wait until its lease expires")
				return
			}
		case <-last.C:
			h.db.log.Warn().Msg("stopped while the other nodes need this node's vote: they have no quorum until it is back")
			return
		case <-step.C:
			h.renew()
		}
	}
}

// voteNeeded reports whether the others lack a majority without this node, and can get one while it
// still runs.
func (h *leaseHolder) voteNeeded() bool {
	q, err := h.db.Quorum()
	return err == nil && q.Dynamic && q.HasOtherCandidate(h.db.NodeID()) && !q.SurvivesDown(h.db.NodeID())
}

// canExit reports whether this process can exit without making another node wait.
func (h *leaseHolder) canExit(inc lease.Incarnation) bool {
	if len(h.db.conf.Load().GetVotersOutgoing()) > 0 {
		return false // the votes are being changed
	}
	self := lease.NodeID(h.db.NodeID())
	state := h.db.pos.Load().State
	if n := state.Nodes[self]; n.Up && n.Incarnation == inc || n.Since != 0 {
		return false
	}
	others := false
	for id, n := range state.Nodes {
		others = others || id != self && n.Up
	}
	if !others {
		return true
	}
	q, err := h.db.Quorum()
	lead := h.db.node.leader.Load() // without a leader, an election may need this replica's commit-index hint
	return lead != 0 && lead != h.db.copyID() && (err != nil || q.SurvivesDown(h.db.NodeID()))
}
