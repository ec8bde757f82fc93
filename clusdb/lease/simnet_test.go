package lease_test

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"time"

	"clusd/clusdb/lease"
)

const (
	ms          = int64(time.Millisecond)
	faultyTime  = 10_000 * ms // faults happen in this time of a run ...
	settledTime = 5_000 * ms  // ... and none in this time after it
)

// event happens to one clusd process (proc), to a machine, or to the world if it has no machine. An
// event with a machine but no proc is a message for whichever process runs there when it arrives.
type event struct {
	at      int64
	seq     uint64
	machine *machine
	proc    *process
	do      func(*process)
}

type events []event

func (e events) Len() int { return len(e) }
func (e events) Less(i, j int) bool {
	return e[i].at < e[j].at || e[i].at == e[j].at && e[i].seq < e[j].seq
}
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)   { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	old := *e
	x := old[len(old)-1]
	old[len(old)-1] = event{}
	*e = old[:len(old)-1]
	return x
}

// sim is one world: the machines, the network, and the state that an omniscient observer sees.
type sim struct {
	rng      *rand.Rand
	now      int64 // true time
	seq      uint64
	queue    events
	machines []*machine
	groups   []*group
	cut      [][]bool
	loss     float64
	fast     bool // only LAN delays
	drift    uint32
	calm     bool
	witness  bool // the last machine is a witness
	sluggish bool // proposals often wait long
	dormant  bool // nodes without requests become dormant
	without  mutation

	log    []entry        // the committed entries
	states []*lease.State // after each entry; states[0] is before the first
	floor  uint64         // the largest index of a completed write or an answered read
	stable uint64         // the largest stable index that any node published
	ids    uint64
	failed error
	count  counts
}

// counts holds the statistics of a run.
type counts struct {
	leaders, up, enter, leave, writes, reads, refused, pausedGrants, dormant int
	resumed, takeovers                                                       int
	down                                                                     [8]int // by reason
}

func (c *counts) add(d counts) {
	c.leaders += d.leaders
	c.up += d.up
	c.enter += d.enter
	c.leave += d.leave
	c.writes += d.writes
	c.reads += d.reads
	c.refused += d.refused
	c.pausedGrants += d.pausedGrants
	c.dormant += d.dormant
	c.resumed += d.resumed
	c.takeovers += d.takeovers
	for i := range c.down {
		c.down[i] += d.down[i]
	}
}

func constants(d time.Duration, drift uint32) lease.Constants {
	return lease.Constants{
		Renew: d / 4, Length: d, Stop: d / 8, Lag: d / 2, Handover: d / 20, Election: 100 * time.Millisecond, Drift: drift,
	}
}

func newSim(seed uint64, without mutation) *sim {
	s := &sim{rng: rand.New(rand.NewPCG(seed, 0x5eed)), without: without, groups: newGroups(seed)}
	n := 3 + 2*s.rng.IntN(2)
	s.fast = s.rng.IntN(2) == 0
	s.sluggish = s.rng.IntN(3) == 0
	s.dormant = seed%2 == 0
	s.drift = 10_000
	if s.rng.IntN(2) == 0 {
		s.drift = 50_000
	}
	told := s.drift
	if without.drift {
		told = 0
	}
	s.states = []*lease.State{{Constants: constants(time.Second, told)}}
	s.cut = make([][]bool, n)
	for i := range n {
		s.cut[i] = make([]bool, n)
		m := &machine{
			s: s, id: lease.NodeID(i + 1), ppm: int64(s.rng.Uint32N(s.drift + 1)), offset: s.rng.Int64N(1 << 40),
			runs: make(map[lease.Incarnation]lease.Instant),
		}
		if s.rng.IntN(2) == 0 { // the extremes matter
			m.ppm = int64(s.drift) * int64(i%2)
		}
		s.machines = append(s.machines, m)
	}
	// The log begins with the members; the last machine may be a witness, which leads but runs and
	// serves nothing.
	s.witness = s.rng.IntN(2) == 0
	for i := range n {
		m := lease.Command{Kind: lease.CommandRole, Node: lease.NodeID(i + 1), Role: lease.Member}
		if i == n-1 && s.witness {
			m.Role = lease.Witness
		}
		s.commit(entry{cmd: &m})
	}
	for _, m := range s.machines {
		m.log = s.log[:n:n]
		m.start()
	}
	s.world()
	return s
}

func (s *sim) fail(format string, args ...any) {
	if s.failed == nil {
		s.failed = fmt.Errorf("at %d ms: "+format, append([]any{s.now / ms}, args...)...)
	}
}

// after schedules do after a delay d, for process p of machine m; see event.
func (s *sim) after(d int64, m *machine, p *process, do func(*process)) {
	s.seq++
	heap.Push(&s.queue, event{at: s.now + max(d, 0), seq: s.seq, machine: m, proc: p, do: do})
}

// between returns a random time from lo to hi milliseconds.
func (s *sim) between(lo, hi int64) int64 { return lo*ms + s.rng.Int64N((hi-lo)*ms) }

// send delivers do to the current process of machine to, or drops it.
func (s *sim) send(from, to *machine, do func(*process)) {
	if from == to {
		s.after(s.between(0, 1)/10, to, nil, do)
		return
	}
	if s.cut[from.id-1][to.id-1] || s.rng.Float64() < s.loss {
		return
	}
	d := s.between(0, 1)
	if !s.fast && !s.calm {
		switch r := s.rng.IntN(100); {
		case r < 1:
			d = s.between(100, 2500)
		case r < 12:
			d = s.between(1, 60)
		}
	}
	s.after(d, to, nil, do)
	if !s.calm && s.rng.IntN(64) == 0 {
		s.after(d+s.between(0, 200), to, nil, do)
	}
}

// run runs the world to its end and returns the first violation.
func (s *sim) run() error {
	for len(s.queue) > 0 && s.failed == nil && s.now < faultyTime+settledTime {
		e := heap.Pop(&s.queue).(event)
		s.now = e.at
		switch {
		case e.machine == nil:
			e.do(nil)
		case e.machine.proc == nil || e.proc != nil && e.proc != e.machine.proc:
		case e.machine.paused:
			e.machine.missed = append(e.machine.missed, e)
		default:
			e.do(e.machine.proc)
		}
		s.check()
	}
	if s.failed == nil && !s.without.onlyClients {
		s.checkSettled()
	}
	return s.failed
}

// world schedules faults, clients and the end of the faults.
func (s *sim) world() {
	s.loop(100, 1200, s.fault)
	s.loop(20, 200, s.write)
	s.loop(5, 60, s.read)
	if s.rng.IntN(3) == 0 {
		s.loop(200, 1500, s.admin)
	} else {
		s.loop(500, 9000, s.admin)
	}
	s.after(faultyTime, nil, nil, func(*process) {
		s.calm, s.loss = true, 0
		s.heal()
		for _, m := range s.machines {
			m.resume()
			m.slow = false
			m.start()
		}
	})
}

// loop calls do repeatedly, with random pauses of lo to hi milliseconds.
func (s *sim) loop(lo, hi int64, do func()) {
	s.after(s.between(lo, hi), nil, nil, func(*process) {
		do()
		s.loop(lo, hi, do)
	})
}

func (s *sim) heal() {
	for _, row := range s.cut {
		clear(row)
	}
}

// fault injects one fault.
func (s *sim) fault() {
	if s.calm {
		return
	}
	m := s.machines[s.rng.IntN(len(s.machines))]
	if s.rng.IntN(2) == 0 { // the leader is the interesting one
		for _, l := range s.machines {
			if l.proc != nil && l.proc.leads {
				m = l
			}
		}
	}
	switch s.rng.IntN(20) {
	case 14: // all at once
		for _, all := range s.machines {
			all.kill(s.rng.IntN(4) == 0)
		}
	case 0: // one or both ways between m and some others
		for i := range s.cut {
			if s.rng.IntN(2) == 0 {
				s.cut[m.id-1][i] = true
			}
			if s.rng.IntN(2) == 0 {
				s.cut[i][m.id-1] = true
			}
		}
		s.after(s.between(300, 4000), nil, nil, func(*process) { s.heal() })
	case 1:
		s.loss = s.rng.Float64() * 0.3
		s.after(s.between(300, 3000), nil, nil, func(*process) { s.loss = 0 })
	case 2, 3:
		m.pause(s.between(50, 3000))
	case 4: // clusd dies; its guardian stops everything and reports that
		m.kill(true)
	case 5: // the machine dies without a report
		m.kill(false)
	case 6: // a clean leave
		if m.proc != nil && !m.paused {
			m.proc.leave()
		}
	case 7: // a guardian stops everything though its clusd lives
		if m.proc != nil {
			m.proc.stopResources()
		}
	case 8, 13, 15, 16:
		m.slow = true
		s.after(s.between(300, 6000), nil, nil, func(*process) { m.slow = false })
	case 9, 10, 17: // m, and perhaps one more, are partitioned
		other := s.machines[s.rng.IntN(len(s.machines))]
		for i, a := range s.machines {
			for j, b := range s.machines {
				s.cut[i][j] = (a == m || a == other) != (b == m || b == other)
			}
		}
		s.after(s.between(1000, 5000), nil, nil, func(*process) { s.heal() })
	case 11, 12, 18, 19: // a leadership transfer, or a premature election
		if m.proc != nil && !m.paused {
			m.proc.campaign()
		}
	}
}

// admin changes the constants.
func (s *sim) admin() {
	if s.calm {
		return
	}
	drift := s.states[0].Constants.Drift
	d := []time.Duration{600 * time.Millisecond, time.Second, 1600 * time.Millisecond}[s.rng.IntN(3)]
	for _, m := range s.machines {
		if m.proc != nil && m.proc.leads && !m.paused {
			m.proc.propose(entry{cmd: &lease.Command{Kind: lease.CommandSetConstants, Constants: constants(d, drift)}})
			return
		}
	}
}

// write proposes a write at some node, by way of the leader that the node knows.
func (s *sim) write() {
	m := s.machines[s.rng.IntN(len(s.machines))]
	if m.proc == nil || m.paused {
		return
	}
	s.ids++
	e := entry{id: s.ids}
	m.proc.writes[e.id] = 0
	s.send(m, s.machines[m.proc.hint-1], func(p *process) {
		if p.leads {
			p.propose(e)
		}
	})
}

// read reads from a random node. Time may pass between the call's arrival, the lease check and the
// snapshot. The last two happen in either order.
func (s *sim) read() {
	m := s.machines[s.rng.IntN(len(s.machines))]
	p := m.proc
	if p == nil || m.paused {
		return
	}
	p.park()
	p.ask()
	r := read{floor: s.floor, snapshot: p.applied}
	may := func() bool { return p.holder != nil && p.holder.Lease().MayServe(m.clock(), r.snapshot) }
	ask := func() {
		p.reads = append(p.reads, r)
		p.answer()
	}
	switch s.rng.IntN(4) {
	case 0: // snapshot, delay, lease check
		s.after(s.between(0, 300), m, p, func(*process) {
			if may() {
				ask()
			}
		})
	case 1: // lease check, delay, snapshot
		if may() {
			s.after(s.between(0, 300), m, p, func(*process) {
				r.snapshot = p.applied
				ask()
			})
		}
	default:
		if may() {
			ask()
		}
	}
}
