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

// leaseHolder is the node's side of its leases: Joining until its incarnation is Up, then renewing.
//
//	         applied: Up with our boot               Close
//	Joining ---------------------------> holding -----------> leaving
//	   ^       barred or refused: new boot   |
//	   +-------------------------------------+
type leaseHolder struct {
	db *DB

	mu            sync.Mutex    // protects the following
	holder        *lease.Holder // nil: Joining
	inc           lease.Incarnation
	boot          uint64
	leave         bool
	awaitsSucceed bool // for Succeed
	evicted       bool // evicted: the run lease ends by time, for something may run
	readySignaled bool // ready is closed

	stopReported bool              // the guardian has reported ...
	reported     lease.Incarnation // ... that nothing of this incarnation or of earlier ones runs
	lastRevoked  lease.Incarnation // the last one that this run gave up
	onLease      func(uint64, lease.Instant)

	mayJoin   bool              // the node may join although some resources are not proved stopped ...
	joinAfter lease.Incarnation // ... once this incarnation is Down

	lease         atomic.Pointer[lease.Lease] // nil: holds nothing
	lastRequest   atomic.Int64                // when somebody asked this node last, by Options.Clock
	wakes         progress                    // counts how often it ceased to be dormant
	wakeRequested atomic.Int64                // when it was told to
	waking        atomic.Int32                // calls that wait for that
	poke          chan struct{}               // renew now
	next          *time.Timer                 // renew at the latest when it fires
	due           atomic.Int64                // that is, by Options.Clock
}

// bootClock reads CLOCK_BOOTTIME, which goes on in suspend.
func bootClock() lease.Instant {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic("read CLOCK_BOOTTIME: " + err.Error()) // every kernel that Go supports has it
	}
	return lease.Instant(ts.Nano())
}

// isServing says whether this node answers calls, or does as soon as it wakes.
func (h *leaseHolder) isServing() bool {
	if h.db.alone.Load() { // no other copy exists, so nobody else has changed anything
		return h.db.incarnation.Load() != 0
	}
	l := h.lease.Load()
	return l != nil && l.Active(h.db.o.Clock(), h.db.applied())
}

// NodeUp says whether a node is active, as this copy knows it.
func (db *DB) NodeUp(id uint32) bool {
	pos := db.pos.Load()
	return pos != nil && pos.State != nil && pos.State.Nodes[lease.NodeID(id)].Up
}

// RunLease is when, by CLOCK_BOOTTIME, the right of this incarnation to run resources ends; 0: it may not run any. The
// incarnation is the one that Nodes tells of.
func (db *DB) RunLease() (incarnation uint64, until lease.Instant) {
	if l := db.holding.lease.Load(); l != nil {
		until = l.RunUntil
	}
	return db.incarnation.Load(), until
}

// OnRunLease has f called with each new end of the run lease, and at once with the present one, in order. until 0: the incarnation
// is over, and what runs under it has to stop at once. f must not block, and must not call the database.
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

// notifyGuardian tells the guardian; h.mu is held.
func (h *leaseHolder) notifyGuardian(inc lease.Incarnation, until lease.Instant) {
	if h.onLease != nil {
		h.onLease(uint64(inc), until)
	}
}

// ReportStopped is the guardian's word that nothing of this incarnation of the node, or of earlier ones, runs and that nothing will
// start ("Down" (b)). If the incarnation is the present one it goes Down, and the node joins anew. With Options.Guarded a
// starting run waits for this word, with any incarnation, before it joins.
func (db *DB) ReportStopped(incarnation uint64) {
	h := &db.holding
	h.mu.Lock()
	h.stopReported, h.reported = true, max(h.reported, lease.Incarnation(incarnation))
	h.mu.Unlock()
	db.holding.renew()
}

// ReportUnstopped lets the node join although resources of this incarnation, or of earlier ones,
// are not proved stopped. Unlike ReportStopped it tells the leader nothing, so a former incarnation
// goes Down only when its lease expires. The caller must report those resources once the node is Up.
func (db *DB) ReportUnstopped(incarnation uint64) {
	h := &db.holding
	h.mu.Lock()
	h.mayJoin, h.joinAfter = true, max(h.joinAfter, lease.Incarnation(incarnation))
	h.mu.Unlock()
	db.holding.renew()
}

// ReportLeft is ReportStopped for the end of the process: this node answers no more calls from here on, and goes Down as one that left.
// Close follows.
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

// isStopped says whether nothing of an incarnation, or of earlier ones, runs; h.mu is held.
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

// renew asks for a renewal or, while Joining, for an incarnation, soon.
func (h *leaseHolder) renew() {
	select {
	case h.poke <- struct{}{}:
	default:
	}
}

// renewSoon renews if that is due before the next heartbeat: then the leader gets it with the answer to this one, and can serve all nodes
// by one round.
func (h *leaseHolder) renewSoon() {
	if lease.Instant(h.due.Load()) < h.db.o.Clock().Add(heartbeatTicks*h.db.tick()) {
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

// renewalInterval is when a node renews again: as often as the constants say, and in time before the end
// of a lease that was granted under others. A node whose guardian is about to act, or has acted,
// renews more often, so that its resources resume soon after an outage. The holder remembers 64
// renewals, so at 32 per lease a slow grant still counts.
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

// sendRequest sends the leader what the node wants of it now.
func (h *leaseHolder) sendRequest() {
	wait, dormant := h.renewalInterval(), h.mayGoDormant()
	h.due.Store(int64(h.db.o.Clock().Add(wait)))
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
			h.wakeRequested.Store(0)
			h.lease.Store(&l) // before the leader hears of it
		}
		h.mu.Unlock()
		if ok {
			h.toLeader(r)
		}
		if r.Dormant != 0 && !h.mayGoDormant() { // somebody has come meanwhile, who may not have seen it
			h.renew()
		}
		return
	}
	h.mu.Unlock()
	n, known := h.db.pos.Load().State.Nodes[self]
	replaced := h.db.members.Load().ReplicaOf(self) != h.db.copyID() // as of that state, or later: then it is about another machine
	switch {
	case leave:
		switch {
		case inc != 0 && idle && !out:
			h.toLeader(lease.Left{Node: self, Incarnation: inc})
		case inc != 0:
			h.toLeader(lease.ServerDead{Node: self, Incarnation: inc})
		}
	case known && !replaced && n.Role != lease.Witness:
		// The server of an earlier incarnation is dead: the lock of the directory is ours, or we gave it up ourselves.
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

// leaseMessage is a lease.Input that travels.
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
		if l := h.holder.Grant(g); l.RunUntil != 0 { // else it is late, and was for another process or a holder that is closed
			if was := h.lease.Swap(&l); was != nil && was.Dormant && !l.Dormant {
				h.wakes.advance(h.wakes.load() + 1)
			}
			h.notifyGuardian(h.inc, l.RunUntil)
		}
	}
	h.mu.Unlock()
	h.db.advanceStable(g.Stable)
	h.signalReady()
}

// signalReady opens the gate of WaitReady the first time that the node may serve.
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

// revoke gives up a barred incarnation and joins anew.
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
		h.db.log.Warn().Msg("this incarnation of the node is barred, joining anew")
	}
	h.renew()
}

// onStateChange takes a new lease state, on the apply goroutine.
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
	case mine != 0 && mine != inc && !idle: // who waits takes it up in Succeed, or never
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

// onEviction gives up what this node may do, for its copy is to leave the cluster. Its run lease ends by time, because resources may
// run under it; raft goes on until the copy is out.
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

// leaveCleanly waits, for a clean Close, until nobody waits for this node: its incarnation is Down, another one leads, and the others
// have a quorum without it, if there are any. It gives up when the lease would be over, but while the others need its vote only when nobody has led
// for longer than an election takes, on slow disks too, or after settleTimeout.
func (h *leaseHolder) leaveCleanly() {
	if h.db.alone.Load() || h.db.incarnation.Load() == 0 && !h.isLeaving() && !h.voteNeeded() {
		return
	}
	h.mu.Lock()
	inc, out := h.close(), h.evicted
	h.mu.Unlock()
	if lead := h.db.node.leader.Load(); out && !h.voteNeeded() && lead != 0 && lead != h.db.copyID() {
		return // the others know
	}
	last := time.NewTimer(settleTimeout)
	defer last.Stop()
	leaderless := 0 // leases in a row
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
				h.db.log.Warn().Msg("left without the others' word: they wait until the lease is over")
				return
			}
		case <-last.C:
			h.db.log.Warn().Msg("left while the others need this node's vote: they have no quorum until it is back")
			return
		case <-step.C:
			h.renew()
		}
	}
}

// voteNeeded says whether the others have no majority without this node, and can get one while it is there.
func (h *leaseHolder) voteNeeded() bool {
	q, err := h.db.Quorum()
	return err == nil && q.Dynamic && q.HasOtherCandidate(h.db.NodeID()) && !q.SurvivesDown(h.db.NodeID())
}

// canExit says whether this node's process can end without anybody having to wait for it.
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
	lead := h.db.node.leader.Load() // while there is none, this copy may know what the next one needs (vouch.go)
	return lead != 0 && lead != h.db.copyID() && (err != nil || q.SurvivesDown(h.db.NodeID()))
}
