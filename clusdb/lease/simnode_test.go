package lease_test

import (
	"maps"
	"slices"
	"time"

	"clusd/clusdb/lease"
)

// entry is a log entry: a client's write (id), a lease command, or the empty first entry of a term.
type entry struct {
	term uint64
	id   uint64
	cmd  *lease.Command
}

// machine is the state that outlives clusd: clock, disk and guardian.
type machine struct {
	s      *sim
	id     lease.NodeID
	ppm    int64 // how fast its clock runs, in parts per million
	offset int64
	proc   *process
	paused bool // clusd is stopped by SIGSTOP; the guardian keeps running
	missed []event
	slow   bool // applies slowly

	// Disk: raft's hard state and log. logTerm is the term of the leader that the log is from.
	term, logTerm uint64
	voted         lease.NodeID
	log           []entry

	runs      map[lease.Incarnation]lease.Instant // the run leases that the guardian enforces
	instances []*instance
}

// process is one run of clusd.
type process struct {
	m    *machine
	s    *sim
	boot uint64

	// raft
	leads  bool
	hint   lease.NodeID // the leader, as far as this process knows
	heard  int64
	votes  map[lease.NodeID]bool
	match  map[lease.NodeID]int
	acks   map[lease.NodeID]uint64 // newest round that each voter answered
	acked  map[lease.NodeID]int64  // when each voter last answered anything
	round  uint64
	commit int

	// database
	applied  uint64
	applying bool
	state    *lease.State

	leader *lease.Leader
	holder *lease.Holder
	inc    lease.Incarnation // of holder
	wanted int64             // time of the last client request
	stable uint64
	writes map[uint64]uint64 // id of each pending write to its index, once known
	reads  []read
	parked []parkedRead
}

type read struct{ floor, snapshot uint64 }

// parkedRead is a read on a dormant node that waits for its read index.
type parkedRead struct {
	holder      *lease.Holder
	floor, made uint64
}

// park makes a read wait if the node is dormant.
func (p *process) park() {
	if p.holder == nil || !p.holder.Lease().Dormant {
		return
	}
	made, _ := p.holder.Renewals()
	if p.s.without.readAfter {
		made--
	}
	p.parked = append(p.parked, parkedRead{p.holder, p.s.floor, made})
}

// unpark takes the snapshots of the parked reads whose index is applied.
func (p *process) unpark() {
	p.parked = slices.DeleteFunc(p.parked, func(r parkedRead) bool {
		index, ok := r.holder.ReadIndex(r.made)
		if !ok || p.applied < index && !p.s.without.readIndex {
			return r.holder != p.holder
		}
		p.reads = append(p.reads, read{floor: r.floor, snapshot: p.applied})
		return true
	})
}

func (m *machine) clock() lease.Instant {
	return lease.Instant(m.offset + m.s.now + m.s.now*m.ppm/1_000_000)
}

// start starts clusd unless it runs.
func (m *machine) start() {
	if m.proc != nil {
		return
	}
	p := &process{
		m: m, s: m.s, boot: m.s.rng.Uint64() | 1, hint: m.id, heard: m.s.now, state: m.s.states[0], writes: make(map[uint64]uint64),
	}
	m.proc = p
	p.electionTimer()
	p.every(int64(250*time.Millisecond), p.renew)
	p.every(100*ms, func() {
		if p.leads {
			p.broadcast()
		}
	})
	p.every(20*ms, func() { p.step(lease.Tick{}) })
}

// every calls do periodically while this process lives.
func (p *process) every(period int64, do func()) {
	p.s.after(period/2+p.s.rng.Int64N(period/2), p.m, p, func(*process) {
		do()
		p.every(period, do)
	})
}

func (m *machine) pause(d int64) {
	if m.proc == nil || m.paused {
		return
	}
	m.paused = true
	m.s.after(d, nil, nil, func(*process) { m.resume() })
}

func (m *machine) resume() {
	if !m.paused {
		return
	}
	m.paused = false
	for _, e := range m.missed {
		m.s.after(0, m, e.proc, e.do)
	}
	m.missed = m.missed[:0]
}

// kill kills clusd, and also the machine unless onlyProcess is set.
func (m *machine) kill(onlyProcess bool) {
	p := m.proc
	if p == nil {
		return
	}
	m.proc, m.paused, m.missed = nil, false, nil
	if onlyProcess {
		for _, inc := range slices.Sorted(maps.Keys(m.runs)) {
			if m.s.rng.IntN(2) == 0 {
				m.report(inc, lease.ServerDead{Node: m.id, Incarnation: inc}, serverKnownDead)
			}
			m.s.after(m.s.between(1, 600), nil, nil, func(*process) {
				delete(m.runs, inc)
				m.killInstances(inc)
				m.report(inc, lease.Stopped{Node: m.id, Incarnation: inc, ServerDead: true}, func(n lease.Node) bool { return !n.Up && n.Since == 0 })
			})
		}
	} else {
		clear(m.runs)
		m.instances = nil
	}
	down := m.s.between(20, 4000)
	if m.s.calm {
		down = 20 * ms
	}
	m.s.after(down, nil, nil, func(*process) { m.start() })
}

func serverKnownDead(n lease.Node) bool { return n.Since == 0 }

// report sends a guardian's report to every node until the cluster has recorded it.
func (m *machine) report(inc lease.Incarnation, w lease.Input, heard func(lease.Node) bool) {
	if n := m.s.states[len(m.s.states)-1].Nodes[m.id]; n.Incarnation != inc || heard(n) {
		return
	}
	for _, to := range m.s.machines {
		m.s.send(m, to, func(q *process) { q.step(w) })
	}
	m.s.after(100*ms, nil, nil, func(*process) { m.report(inc, w, heard) })
}

// stopResources simulates a guardian that stops everything while its clusd is alive.
func (p *process) stopResources() {
	if p.holder == nil {
		return
	}
	if _, ok := p.m.runs[p.inc]; !ok {
		return
	}
	p.m.runs[p.inc] = 0 // later messages from clusd do not undo this
	p.m.killInstances(p.inc)
	if p.s.without.honestGuardian {
		p.m.report(p.inc, lease.ServerDead{Node: p.m.id, Incarnation: p.inc}, serverKnownDead)
	}
	p.m.report(p.inc, lease.Stopped{Node: p.m.id, Incarnation: p.inc}, func(n lease.Node) bool { return !n.Up })
}

// leave leaves cleanly: it stops all resources, stops serving, reports that and exits.
func (p *process) leave() {
	if p.holder == nil {
		return
	}
	m, w := p.m, p.holder.Leave()
	p.reads = nil
	delete(m.runs, w.Incarnation)
	m.killInstances(w.Incarnation)
	for _, to := range m.s.machines {
		m.s.send(m, to, func(q *process) { q.step(w) })
	}
	m.s.after(m.s.between(5, 200), nil, nil, func(*process) {
		if m.proc == p {
			m.kill(false)
		}
	})
}

// renew sends a renewal, or asks to come Up.
func (p *process) renew() {
	to := p.s.machines[p.hint-1]
	if p.holder == nil {
		w := lease.Join{Node: p.m.id, Boot: p.boot}
		p.s.send(p.m, to, func(q *process) { q.step(w) })
		return
	}
	if w, ok := p.holder.Renew(p.m.clock(), p.applied, p.s.dormant && (p.holder.Slow() || p.s.now-p.wanted > 40*ms)); ok {
		if w.Dormant != 0 {
			p.s.count.dormant++
		}
		p.s.send(p.m, to, func(q *process) { q.step(w) })
	}
}

func (p *process) mayServe() bool {
	return p.holder != nil && p.holder.Lease().MayServe(p.m.clock(), p.applied)
}

// active reports whether the node serves, or would on a request.
func (p *process) active() bool {
	return p.holder != nil && p.holder.Lease().Active(p.m.clock(), p.applied)
}

// ask records a client request. A dormant node must notify the leader first.
func (p *process) ask() {
	p.wanted = p.s.now
	if p.holder != nil && p.holder.Lease().Dormant {
		p.renew()
	}
}

// granted applies a grant and notifies the guardian.
func (p *process) granted(g lease.Grant) {
	p.learnStable(g.Stable)
	if p.holder == nil {
		return
	}
	if p.s.without.since {
		g.Since = 0
	}
	if p.s.without.dormantUntil {
		g.Applied = 0
	}
	var l lease.Lease
	if p.s.without.sent {
		l = p.holder.GrantFromReceipt(p.m.clock(), g)
	} else {
		l = p.holder.Grant(g)
	}
	p.answer()
	if old, known := p.m.runs[p.inc]; l.RunUntil != 0 && (!known || old != 0) {
		p.m.runs[p.inc] = l.RunUntil
		p.m.extend(p.inc, l.RunUntil)
	}
}

func (p *process) refused(r lease.Refusal) {
	if p.holder != nil && p.holder.Refused(r) {
		p.s.count.refused++
		p.rejoin()
	}
}

func (p *process) rejoin() { p.holder, p.inc, p.boot, p.reads = nil, 0, p.s.rng.Uint64()|1, nil }

// apply applies the committed entries after a delay.
func (p *process) apply() {
	if p.applying || p.applied >= uint64(p.commit) {
		return
	}
	p.applying = true
	d := p.s.between(0, 2)
	if p.m.slow {
		d = p.s.between(100, 900)
	}
	p.s.after(d, p.m, p, func(*process) {
		p.applying = false
		to := uint64(p.commit)
		if p.m.slow && p.s.rng.IntN(2) == 0 {
			to = p.applied + 1
		}
		for i := p.applied; i < to; i++ {
			if id := p.s.log[i].id; id != 0 {
				if _, mine := p.writes[id]; mine {
					p.writes[id] = i + 1
				}
			}
		}
		p.applied, p.state = to, p.s.states[to]
		inc, barred := p.state.Mine(p.m.id, p.boot)
		if inc != 0 && p.holder == nil {
			p.holder, p.inc = lease.NewHolder(p.m.id, inc), inc
		}
		if barred {
			p.rejoin()
		}
		p.progress()
		if p.holder != nil {
			w := lease.Ack{Node: p.m.id, Incarnation: inc, Applied: p.applied}
			p.s.send(p.m, p.s.machines[p.hint-1], func(q *process) { q.step(w) })
		}
		p.answer()
		p.apply()
	})
}

func (p *process) learnStable(i uint64) {
	if i > p.stable {
		p.stable = i
		p.answer()
	}
}

// answer completes the writes and answers the reads that the stable index has reached.
func (p *process) answer() {
	p.unpark()
	for id, index := range p.writes {
		if index != 0 && index <= p.stable {
			delete(p.writes, id)
			p.s.floor = max(p.s.floor, index)
			p.s.count.writes++
		}
	}
	p.reads = slices.DeleteFunc(p.reads, func(r read) bool {
		if r.snapshot > p.stable {
			return false
		}
		if r.snapshot < r.floor {
			p.s.fail("node %d answered from %d what had reached %d before it was asked", p.m.id, r.snapshot, r.floor)
		}
		p.s.floor = max(p.s.floor, r.snapshot)
		p.s.count.reads++
		return true
	})
}

// progress reports the database's progress to the Leader, if this node leads.
func (p *process) progress() {
	w := lease.Progress{Committed: uint64(p.commit), Applied: p.applied, State: p.state}
	if p.applied > 0 {
		w.AppliedTerm = p.s.log[p.applied-1].term
	}
	if p.s.without.ready {
		w.AppliedTerm = p.m.term
	}
	if p.s.without.known {
		w.Applied = w.Committed
	}
	p.step(w)
}

// step passes an input to the Leader, if this node leads, and performs the resulting actions.
func (p *process) step(in lease.Input) {
	if p.leader == nil {
		return
	}
	now := p.m.clock()
	if _, ok := in.(lease.Confirmed); ok && !p.s.calm && p.s.rng.IntN(300) == 0 {
		p.pausedGrant(now, in)
		return
	}
	p.carryOut(p.stepAt(now, in))
}

func (p *process) stepAt(now lease.Instant, in lease.Input) []lease.Output {
	w := p.s.without
	if r, ok := in.(lease.Renewal); ok && w.dormantTerm && r.Dormant != 0 {
		r.Dormant = p.m.term
		in = r
	}
	if w.bar {
		p.leader.Unbar()
	}
	if w.leaveWait {
		p.leader.ForgetServeGrants()
	}
	if w.downWait {
		p.leader.ForgetRunGrants(now)
	}
	return p.leader.Step(now, in)
}

// pausedGrant pauses a leader during a grant: before or after it reads the clock, after it has
// decided, or after it has sent the grant.
func (p *process) pausedGrant(now lease.Instant, in lease.Input) {
	p.s.count.pausedGrants++
	l, d := p.leader, p.s.between(100, 2500)
	later := func(do func()) {
		p.m.pause(d)
		p.s.after(0, p.m, p, func(*process) {
			if p.leader == l {
				do()
			}
		})
	}
	switch p.s.rng.IntN(4) {
	case 0:
		later(func() { p.carryOut(p.stepAt(p.m.clock(), in)) })
	case 1:
		later(func() { p.carryOut(p.stepAt(now, in)) })
	case 2:
		out := slices.Clone(p.stepAt(now, in))
		later(func() { p.carryOut(out) })
	case 3:
		p.carryOut(p.stepAt(now, in))
		p.m.pause(d)
	}
}

func (p *process) carryOut(out []lease.Output) {
	var again []lease.Input
	for _, o := range slices.Clone(out) {
		switch o := o.(type) {
		case lease.StartRound:
			p.round = o.Round
			p.broadcast()
			if p.s.without.round || p.s.without.roundAfter && p.recentQuorum() {
				again = append(again, lease.Confirmed(o))
			}
		case lease.Grant:
			p.s.send(p.m, p.s.machines[o.Node-1], func(q *process) { q.granted(o) })
		case lease.Refusal:
			p.s.send(p.m, p.s.machines[o.Node-1], func(q *process) { q.refused(o) })
		case lease.Propose:
			// Proposals wait in a queue. Anything can happen meanwhile, even a new term of this
			// node.
			d := p.s.between(0, 3)
			if !p.s.calm && p.s.sluggish && p.s.rng.IntN(2) == 0 {
				d = p.s.between(3, 2500)
			}
			p.s.after(d, p.m, p, func(*process) {
				if p.leads {
					p.propose(entry{cmd: &o.Command})
				}
			})
		case lease.Stable:
			p.s.published(o.Index)
			for _, to := range p.s.machines {
				p.s.send(p.m, to, func(q *process) { q.learnStable(o.Index) })
			}
		}
	}
	for _, in := range again {
		p.step(in)
	}
}
