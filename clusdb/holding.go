package clusdb

import (
	"crypto/rand"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"clusd/clusdb/lease"
)

// holding is the node's side of its leases: Joining until its incarnation is Up, then renewing.
//
//	         applied: Up with our boot               Close
//	Joining ---------------------------> holding -----------> leaving
//	   ^       barred or refused: new boot   |
//	   +-------------------------------------+
type holding struct {
	mu     sync.Mutex    // protects the following
	holder *lease.Holder // nil: Joining
	inc    lease.Incarnation
	boot   uint64
	leave  bool
	waits  bool // for Succeed
	out    bool // evicted: the run lease ends by time, for something may run
	began  bool // ready is closed

	told     bool              // the guardian has reported ...
	reported lease.Incarnation // ... that nothing of this incarnation or of earlier ones runs
	over     lease.Incarnation // the last one that this run gave up
	onLease  func(uint64, lease.Instant)

	mayJoin   bool              // the node may join although some resources are not proved stopped ...
	joinAfter lease.Incarnation // ... once this incarnation is Down

	lease  atomic.Pointer[lease.Lease] // nil: holds nothing
	asked  atomic.Int64                // when somebody asked this node last, by Options.Clock
	wakes  progress                    // counts how often it ceased to be dormant
	roused atomic.Int64                // when it was told to
	waking atomic.Int32                // calls that wait for that
	poke   chan struct{}               // renew now
	next   *time.Timer                 // renew at the latest when it fires
	due    atomic.Int64                // that is, by Options.Clock
}

// bootClock reads CLOCK_BOOTTIME, which goes on in suspend.
func bootClock() lease.Instant {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic("read CLOCK_BOOTTIME: " + err.Error()) // every kernel that Go supports has it
	}
	return lease.Instant(ts.Nano())
}

// serves says whether this node answers calls, or does as soon as it wakes.
func (db *DB) serves() bool {
	if db.alone.Load() { // no other copy exists, so nobody else has changed anything
		return db.incarnation.Load() != 0
	}
	l := db.holding.lease.Load()
	return l != nil && l.Active(db.o.Clock(), db.applied())
}

// NodeUp says whether a node is active, as this copy knows it.
func (db *DB) NodeUp(id uint32) bool {
	pos := db.pos.Load()
	return pos != nil && pos.state != nil && pos.state.Nodes[lease.NodeID(id)].Up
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
		h.tell(h.inc, l.RunUntil)
	case h.inc == 0 && h.over != 0:
		h.tell(h.over, 0)
	}
}

// tell tells the guardian; h.mu is held.
func (h *holding) tell(inc lease.Incarnation, until lease.Instant) {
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
	h.told, h.reported = true, max(h.reported, lease.Incarnation(incarnation))
	h.mu.Unlock()
	db.renew()
}

// ReportUnstopped lets the node join although resources of this incarnation, or of earlier ones,
// are not proved stopped. Unlike ReportStopped it tells the leader nothing, so a former incarnation
// goes Down only when its lease expires. The caller must report those resources once the node is Up.
func (db *DB) ReportUnstopped(incarnation uint64) {
	h := &db.holding
	h.mu.Lock()
	h.mayJoin, h.joinAfter = true, max(h.joinAfter, lease.Incarnation(incarnation))
	h.mu.Unlock()
	db.renew()
}

// ReportLeft is ReportStopped for the end of the process: this node answers no more calls from here on, and goes Down as one that left.
// Close follows.
func (db *DB) ReportLeft(incarnation uint64) {
	h := &db.holding
	h.mu.Lock()
	h.told, h.reported = true, max(h.reported, lease.Incarnation(incarnation))
	h.close()
	h.mu.Unlock()
	db.renew()
}

// close begins the clean leave; h.mu is held.
func (h *holding) close() (inc lease.Incarnation) {
	if h.leave = true; h.holder != nil {
		h.holder.Leave()
	}
	h.lease.Store(nil)
	return h.inc
}

// stopped says whether nothing of an incarnation, or of earlier ones, runs; h.mu is held.
func (db *DB) stopped(inc lease.Incarnation) bool {
	h := &db.holding
	return !db.o.Guarded || h.told && h.reported >= inc
}

func (db *DB) leaves() bool {
	db.holding.mu.Lock()
	defer db.holding.mu.Unlock()
	return db.holding.leave
}

func newBoot() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:]) | 1
}

// renew asks for a renewal or, while Joining, for an incarnation, soon.
func (db *DB) renew() {
	select {
	case db.holding.poke <- struct{}{}:
	default:
	}
}

// renewSoon renews if that is due before the next heartbeat: then the leader gets it with the answer to this one, and can serve all nodes
// by one round.
func (db *DB) renewSoon() {
	if lease.Instant(db.holding.due.Load()) < db.o.Clock().Add(heartbeatTicks*db.tick()) {
		db.ask()
	}
}

// renewLoop is the lease goroutine. It renews in time when nothing else has done it.
func (db *DB) renewLoop() error {
	defer db.holding.next.Stop()
	for {
		select {
		case <-db.done:
			return nil
		case c := <-db.leading.rounds:
			db.stepLeases(c)
			continue
		case <-db.holding.next.C:
		case <-db.holding.poke:
		}
		db.ask()
	}
}

// nextAsk is when a node renews again: as often as the constants say, and in time before the end
// of a lease that was granted under others. A node whose guardian is about to act, or has acted,
// renews more often, so that its resources resume soon after an outage. The holder remembers 64
// renewals, so at 32 per lease a slow grant still counts.
func (db *DB) nextAsk() time.Duration {
	const shortest = 50 * time.Millisecond
	c := db.pos.Load().state.Constants
	l := db.holding.lease.Load()
	if l == nil {
		return c.Renew
	}
	left := time.Duration(l.RunUntil - db.o.Clock())
	if left <= c.Stop+c.Renew {
		return min(c.Renew, max(c.Length/32, shortest), max(left.Abs()/2, shortest))
	}
	return c.Renew
}

// ask sends the leader what the node wants of it now.
func (db *DB) ask() {
	h := &db.holding
	wait, dormant := db.nextAsk(), db.mayDoze()
	h.due.Store(int64(db.o.Clock().Add(wait)))
	h.next.Reset(wait)
	self := lease.NodeID(db.NodeID())
	h.mu.Lock()
	if h.waits {
		h.mu.Unlock()
		return
	}
	holder, inc, boot, leave, out := h.holder, h.inc, h.boot, h.leave, h.out
	idle := db.stopped(max(inc, h.over))
	joins := idle || h.mayJoin && h.joinAfter >= max(inc, h.over)
	if db.o.Guarded && idle && inc != 0 && !leave {
		h.mu.Unlock()
		db.toLeader(lease.Stopped{Node: self, Incarnation: inc})
		return
	}
	if holder != nil && !leave {
		r, ok := holder.Renew(db.o.Clock(), db.applied(), dormant)
		if r.Dormant != 0 {
			l := holder.Lease()
			h.roused.Store(0)
			h.lease.Store(&l) // before the leader hears of it
		}
		h.mu.Unlock()
		if ok {
			db.toLeader(r)
		}
		if r.Dormant != 0 && !db.mayDoze() { // somebody has come meanwhile, who may not have seen it
			db.renew()
		}
		return
	}
	h.mu.Unlock()
	n, known := db.pos.Load().state.Nodes[self]
	replaced := db.members.Load().copyOf(self) != db.copyID() // as of that state, or later: then it is about another machine
	switch {
	case leave:
		switch {
		case inc != 0 && idle && !out:
			db.toLeader(lease.Left{Node: self, Incarnation: inc})
		case inc != 0:
			db.toLeader(lease.ServerDead{Node: self, Incarnation: inc})
		}
	case known && !replaced && n.Role != lease.Witness:
		// The server of an earlier incarnation is dead: the lock of the directory is ours, or we gave it up ourselves.
		former := n.Boot != boot && (n.Up || n.Since != 0)
		switch {
		case former && idle:
			db.toLeader(lease.Stopped{Node: self, Incarnation: n.Incarnation, ServerDead: true})
		case former:
			db.toLeader(lease.ServerDead{Node: self, Incarnation: n.Incarnation})
		}
		if joins {
			db.toLeader(lease.Join{Node: self, Boot: boot})
		}
	}
}

// leaseMessage is a lease.Input that travels.
type leaseMessage interface{ lease.Input }

func (db *DB) toLeader(m leaseMessage) {
	switch to := db.node.leader.Load(); to {
	case 0:
	case db.copyID():
		db.stepLeases(m)
	default:
		db.sendFrame(to, true, frameOf(m))
	}
}

func (db *DB) granted(g lease.Grant) {
	h := &db.holding
	h.mu.Lock()
	if h.holder != nil {
		if l := h.holder.Grant(g); l.RunUntil != 0 { // else it is late, and was for another process or a holder that is closed
			if was := h.lease.Swap(&l); was != nil && was.Dormant && !l.Dormant {
				h.wakes.advance(h.wakes.load() + 1)
			}
			h.tell(h.inc, l.RunUntil)
		}
	}
	h.mu.Unlock()
	db.complete(g.Stable)
	db.openGate()
}

// openGate opens the gate of WaitReady the first time that the node may serve.
func (db *DB) openGate() {
	if !db.serves() {
		return
	}
	db.holding.mu.Lock()
	defer db.holding.mu.Unlock()
	if !db.holding.began {
		db.holding.began = true
		db.log.Info().Uint64("incarnation", db.incarnation.Load()).Msg("cluster database is read-write")
		close(db.ready)
	}
}

func (db *DB) refused(r lease.Refusal) {
	h := &db.holding
	h.mu.Lock()
	barred := h.holder != nil && h.holder.Refused(r)
	h.mu.Unlock()
	if barred {
		db.bar()
	}
}

// bar gives up a barred incarnation and joins anew.
func (db *DB) bar() {
	h := &db.holding
	h.mu.Lock()
	if h.inc != 0 {
		h.over = h.inc
		h.tell(h.inc, 0)
	}
	h.holder, h.inc, h.boot = nil, 0, newBoot()
	h.lease.Store(nil)
	leave := h.leave
	h.mu.Unlock()
	db.incarnation.Store(0)
	if !leave {
		db.log.Warn().Msg("this incarnation of the node is barred, joining anew")
	}
	db.renew()
}

// changed takes a new lease state, on the apply goroutine.
func (db *DB) changed(was, now *lease.State, sessions map[uint64]*session) {
	self := lease.NodeID(db.NodeID())
	before, after := was.Nodes[self], now.Nodes[self]
	if was.Constants != now.Constants {
		db.log.Info().Dur("lease", now.Constants.Length).Msg("lease constants")
	}
	if before == after {
		return
	}
	h := &db.holding
	h.mu.Lock()
	boot, inc, idle := h.boot, h.inc, h.leave || h.waits
	h.mu.Unlock()
	mine, barred := now.Mine(self, boot)
	switch {
	case mine != 0 && mine != inc && !idle: // who waits takes it up in Succeed, or never
		s := sessions[uint64(mine)]
		db.ordinal.Store(s.Ordinal)
		h.mu.Lock()
		h.holder, h.inc = lease.NewHolder(self, mine), mine
		h.mu.Unlock()
		db.incarnation.Store(uint64(mine))
		db.log.Info().Uint64("incarnation", uint64(mine)).Msg("node is up")
		db.openGate()
	case barred, inc != 0 && mine != inc:
		db.bar()
	}
	if before.Incarnation != 0 && (!after.Up || after.Incarnation != before.Incarnation) {
		db.calls.barred(uint64(before.Incarnation), errBarred)
	}
	db.renew()
}

// expelled gives up what this node may do, for its copy is to leave the cluster. Its run lease ends by time, because resources may
// run under it; raft goes on until the copy is out.
func (db *DB) expelled() {
	h := &db.holding
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.leave {
		return
	}
	h.leave, h.out = true, true
	if h.holder != nil {
		h.holder.Leave()
	}
	h.lease.Store(nil)
	db.log.Warn().Msg("this node is evicted from the cluster")
}

const settleTimeout = 10 * time.Second

// settle waits, for a clean Close, until nobody waits for this node: its incarnation is Down, another one leads, and the others
// have a quorum without it, if there are any. It gives up when the lease would be over, but while the others need its vote only when nobody has led
// for longer than an election takes, on slow disks too, or after settleTimeout.
func (db *DB) settle() {
	if db.alone.Load() || db.incarnation.Load() == 0 && !db.leaves() && !db.needed() {
		return
	}
	h := &db.holding
	h.mu.Lock()
	inc, out := h.close(), h.out
	h.mu.Unlock()
	if lead := db.node.leader.Load(); out && !db.needed() && lead != 0 && lead != db.copyID() {
		return // the others know
	}
	last := time.NewTimer(settleTimeout)
	defer last.Stop()
	leaderless := 0 // leases in a row
	over := time.NewTicker(min(db.pos.Load().state.Constants.Length, settleTimeout))
	defer over.Stop()
	step := time.NewTicker(db.tick())
	defer step.Stop()
	for !db.dispensable(inc) {
		select {
		case <-db.done:
			return
		case <-over.C:
			if leaderless++; db.node.leader.Load() != 0 {
				leaderless = 0
			}
			if !db.needed() || leaderless > 2 {
				db.log.Warn().Msg("left without the others' word: they wait until the lease is over")
				return
			}
		case <-last.C:
			db.log.Warn().Msg("left while the others need this node's vote: they have no quorum until it is back")
			return
		case <-step.C:
			db.renew()
		}
	}
}

// needed says whether the others have no majority without this node, and can get one while it is there.
func (db *DB) needed() bool {
	q, err := db.Quorum()
	return err == nil && q.Dynamic && q.hasHeir(db.NodeID()) && !q.SurvivesDown(db.NodeID())
}

// dispensable says whether this node's process can end without anybody having to wait for it.
func (db *DB) dispensable(inc lease.Incarnation) bool {
	if len(db.conf.Load().GetVotersOutgoing()) > 0 {
		return false // the votes are being changed
	}
	self := lease.NodeID(db.NodeID())
	state := db.pos.Load().state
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
	q, err := db.Quorum()
	lead := db.node.leader.Load() // while there is none, this copy may know what the next one needs (vouch.go)
	return lead != 0 && lead != db.copyID() && (err != nil || q.SurvivesDown(db.NodeID()))
}
