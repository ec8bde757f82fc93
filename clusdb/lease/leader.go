package lease

import (
	"maps"
	"slices"
	"time"
)

// Input is an event for a Leader: Renewal, Ack, Join, Stopped, ServerDead, Left, Confirmed,
// Progress or Tick.
type Input interface{ input() }

// Output is an action that a Leader requests: StartRound, Grant, Refusal, Propose or Stable.
type Output interface{ output() }

// Confirmed means that a quorum has answered a round, so the node still led in Term at some moment
// after the StartRound. The caller uses raft's ReadIndex with ReadOnlySafe, tagged with both
// numbers. A later round confirms earlier ones.
type Confirmed struct {
	Term  uint64
	Round uint64
}

// Progress reports the node's commit and applied indexes. State is the state at exactly Applied.
type Progress struct {
	Committed   uint64
	Applied     uint64
	AppliedTerm uint64 // of the entry at Applied
	Single      bool   // one vote decides, so a committed entry may be on one disk only
	State       *State
}

// Tick advances time. It is due at least once per Constants.Renew.
type Tick struct{}

// StartRound asks for a quorum round, begun now or later.
type StartRound struct {
	Term  uint64
	Round uint64
}

// Propose asks for a command to be proposed on this node, without forwarding. If it is lost, the
// leader asks again.
type Propose struct{ Command Command }

// Stable means that every node that may serve, now or later, has applied the log up to Index.
// Writes up to it are complete, and reads from snapshots up to it may be answered. It stays true
// after this leader's term, so a node keeps the largest value that it has received in its epoch.
type Stable struct{ Index uint64 }

func (Renewal) input()    {}
func (Ack) input()        {}
func (Join) input()       {}
func (Stopped) input()    {}
func (ServerDead) input() {}
func (Left) input()       {}
func (Confirmed) input()  {}
func (Progress) input()   {}
func (Tick) input()       {}

func (StartRound) output() {}
func (Grant) output()      {}
func (Refusal) output()    {}
func (Propose) output()    {}
func (Stable) output()     {}

// Leader grants leases and issues verdicts in one term. The caller creates it when its node becomes
// leader, and drops it first of all when the node stops leading.
//
// It grants once it has applied an entry of its term. It declares leases expired only after the
// longest D(1 + rho) has passed since its election.
//
// A renewal is queued, joins the first round that begins after it, and is granted or refused when
// that round is confirmed.
type Leader struct {
	term    uint64
	elected Instant
	state   *State
	changed Instant // when state.Changed was seen
	applied uint64  // index of state
	single  bool    // Progress.Single as of applied, or later
	ready   bool    // has applied an entry of its own term, and so all earlier terms
	since   Instant // when it became ready
	peers   map[NodeID]*peer
	order   []NodeID // keys of peers
	serving []*peer  // those in the serving set
	forget  Instant  // when to propose CommandForget again

	queue  map[NodeID]Renewal // each node's last renewal since the open round began
	flight map[NodeID]Renewal // renewals in the open round
	round  uint64
	begun  Instant
	open   bool
	wanted bool          // a verdict waits for a round
	sure   Instant       // when the last confirmed round began
	took   time.Duration // how long it took

	lost     bool    // a round went unanswered for a quarter of a lease
	regained Instant // when the first round after that was confirmed
	admitted Instant // when it last proposed that a node is Up

	recent []mark  // commits that are not due yet
	due    uint64  // a node that keeps up has applied this
	now    Instant // as of the last input
	stable uint64
	out    []Output
}

// peer is the leader's record of one node. Except for the join request, it belongs to the
// incarnation inc.
type peer struct {
	inc       Incarnation
	since     uint64 // Node.Since and Node.Serving as last seen
	serving   uint64
	applied   uint64
	heard     Instant // last renewal
	seq       uint64  // of the newest renewal
	dormant   bool    // answers no client until it renews as awake
	lag       lag
	runOver   Instant // its run lease may be valid until then
	serveOver Instant
	noRun     bool // Down is proposed: grant nothing
	noServe   bool // Leave is proposed: grant no serve lease
	stopped   bool // rule (b) applies
	dead      bool // its clusd has exited
	left      bool // rule (c) applies

	boot   uint64  // boot number of its join request
	asked  Instant // time of that request
	repeat [CommandForget]Instant
}

// mark is a commit index at a point in time. Commits close together share one.
type mark struct {
	begun, at Instant
	index     uint64
}

// NewLeader returns the leader of term. now must be read after raft made the node the leader. The
// first input must be the current Progress.
func NewLeader(term uint64, now Instant) *Leader {
	return &Leader{
		term: term, elected: now, state: &State{}, peers: make(map[NodeID]*peer),
		queue: make(map[NodeID]Renewal), flight: make(map[NodeID]Renewal),
	}
}

// Stable returns the stable index.
func (l *Leader) Stable() uint64 { return l.stable }

// KeepsUp reports whether the leader's own database keeps up with the log. If not, it delays all
// writes, because it knows the serving set only as far as it has applied. The caller should then
// transfer leadership.
func (l *Leader) KeepsUp() bool { return l.applied >= l.due }

// Ending reports whether an incarnation's run lease is so close to its end that the guardian has
// begun to stop resources. It is only a hint that a resource started there would be stopped at
// once.
func (l *Leader) Ending(now Instant, id NodeID, inc Incarnation) bool {
	p, c := l.peers[id], l.state.Constants
	return l.ready && p != nil && p.inc == inc && now.Add(c.Stop) >= max(p.runOver, l.elected.Add(c.Stretch(l.state.longest())))
}

// ServerDied reports whether this leader was told that the clusd of an incarnation has exited.
func (l *Leader) ServerDied(id NodeID, inc Incarnation) bool {
	p := l.peers[id]
	return p != nil && p.inc == inc && p.dead
}

// Heard returns the time of an incarnation's last renewal in this term, or 0.
func (l *Leader) Heard(id NodeID, inc Incarnation) Instant {
	if p := l.peers[id]; p != nil && p.inc == inc {
		return p.heard
	}
	return 0
}

// Dormant reports whether a node is dormant for lack of requests, and so needs no stable index
// before its next grant.
func (l *Leader) Dormant(id NodeID) bool {
	p := l.peers[id]
	return p != nil && p.dormant && !l.isSlow(p)
}

// Behind reports whether a node is Up and is not known to have applied index.
func (l *Leader) Behind(id NodeID, index uint64) bool {
	return l.ready && l.state.Nodes[id].Up && l.peers[id].applied < index
}

// Provided reports whether every Up node except one was granted a run lease since the given time.
func (l *Leader) Provided(since Instant, but NodeID) bool {
	c := l.state.Constants
	for id, n := range l.state.Nodes {
		if n.Up && id != but && l.peers[id].runOver < since.Add(c.Stretch(c.Length)) {
			return false
		}
	}
	return true
}

// Step handles one input. now must be read after the input arrived, or for Progress after State was
// applied. An older reading within that rule is safe, but slower. The outputs are ordered, and
// valid until the next Step.
func (l *Leader) Step(now Instant, in Input) []Output {
	clear(l.out)
	l.out, l.now = l.out[:0], now
	switch in := in.(type) {
	case Renewal:
		l.renewal(now, in)
	case Ack:
		l.ack(in)
	case Confirmed:
		l.confirmed(now, in)
	case Progress:
		l.progress(now, in)
		l.judge(now)
	case Join:
		if p := l.peers[in.Node]; p != nil {
			p.boot, p.asked = in.Boot, now
		}
		l.judge(now)
	case Stopped:
		if p := l.peers[in.Node]; p != nil && p.inc == in.Incarnation {
			p.stopped, p.noRun = true, true
			p.dead = p.dead || in.ServerDead
			p.noServe = p.noServe || p.dead
		}
		l.judge(now)
	case ServerDead:
		if p := l.peers[in.Node]; p != nil && p.inc == in.Incarnation {
			p.dead, p.noServe = true, true
		}
		l.judge(now)
	case Left:
		if p := l.peers[in.Node]; p != nil && p.inc == in.Incarnation {
			p.left, p.noRun, p.noServe = true, true, true
		}
		l.judge(now)
	case Tick:
		l.commits(now, 0)
		l.judge(now)
	}
	l.rounds(now)
	return l.out
}

// renewal queues a renewal. That of a revoked incarnation is refused at once: if its Up entry is
// applied and it is not Up, it never will be again, whoever leads.
func (l *Leader) renewal(now Instant, r Renewal) {
	if n := l.state.Nodes[r.Node]; uint64(r.Incarnation) <= l.applied && (!n.Up || n.Incarnation != r.Incarnation) {
		l.out = append(l.out, Refusal{Node: r.Node, Incarnation: r.Incarnation})
		return
	}
	if p := l.peers[r.Node]; p != nil && p.inc == r.Incarnation {
		p.heard = now
		if r.Seq > p.seq {
			p.seq, p.dormant = r.Seq, r.Dormant == l.term
			l.advance()
		}
	}
	l.ack(Ack{Node: r.Node, Incarnation: r.Incarnation, Applied: r.Applied})
	l.queue[r.Node] = r
}

// rounds starts a round if renewals or a verdict are waiting, and no round is open or the open one
// is a quarter of a lease old. Slow rounds must count, or no lease would be granted while all
// rounds are slow.
func (l *Leader) rounds(now Instant) {
	if !l.ready || len(l.queue)+len(l.flight) == 0 && !l.wanted || l.open && !l.overdue(now) {
		return
	}
	if !l.wanted && now < l.begun.Add(l.roundInterval()) {
		return
	}
	l.wanted, l.lost = false, l.open
	maps.Copy(l.flight, l.queue)
	clear(l.queue)
	l.round++
	l.begun, l.open = now, true
	l.out = append(l.out, StartRound{Term: l.term, Round: l.round})
}

// roundInterval returns the least time from one round to the next. A round messages every node, so
// large clusters batch renewals, and the more so the slower their rounds are.
func (l *Leader) roundInterval() time.Duration {
	const slowRound = 10 * time.Millisecond
	n, c := len(l.order), l.state.Constants
	interval := c.Renew / 65536 * time.Duration(n*n)
	if n >= manyNodes && l.took > slowRound { // quick rounds must not make a waking node wait
		interval = max(interval, min(4*l.took, c.Length/16))
	}
	return interval
}

// overdue reports whether the last round began a quarter of a lease ago.
func (l *Leader) overdue(now Instant) bool { return now >= l.begun.Add(l.state.Constants.Length/4) }

// confirmed grants the renewals of a confirmed round. Only the open round counts, because an older
// one may have begun before they arrived.
func (l *Leader) confirmed(now Instant, c Confirmed) {
	if c.Term != l.term || c.Round != l.round || !l.open {
		return
	}
	if l.lost || l.overdue(now) {
		l.regained = now
	}
	l.open, l.sure, l.took = false, l.begun, time.Duration(now-l.begun)
	for _, id := range l.order {
		if r, ok := l.flight[id]; ok {
			l.grant(now, r)
		}
	}
	clear(l.flight)
	l.judge(now)
}

func (l *Leader) grant(now Instant, r Renewal) {
	n, p := l.state.Nodes[r.Node], l.peers[r.Node]
	if !n.Up || n.Incarnation != r.Incarnation || p.noRun {
		return
	}
	g := Grant{
		Node: r.Node, Incarnation: r.Incarnation, Seq: r.Seq, Length: l.state.Constants.Length, Stable: l.stable, Term: l.term, Applied: l.applied,
		Slow: l.isSlow(p),
	}
	over := now.Add(l.state.Constants.Stretch(g.Length))
	p.runOver = max(p.runOver, over)
	if n.Since != 0 && !p.noServe && p.applied >= min(l.due, l.applied) { // a node that is as far as the leader holds up no write
		g.Serve, g.Since = true, n.Since
		p.serveOver = max(p.serveOver, over)
	}
	l.out = append(l.out, g)
}

// progress handles a newer state. A node that comes Up or enters the serving set in this term has
// one lease length to renew. For the others, the wait after the election has the same effect.
func (l *Leader) progress(now Instant, g Progress) {
	if g.Applied >= l.applied {
		l.applied, l.single = g.Applied, g.Single
		if g.State != l.state {
			l.adopt(now, g.State)
		}
		if !l.ready && g.AppliedTerm == l.term {
			l.ready, l.since = true, now
		}
	}
	l.commits(now, g.Committed)
	l.advance()
}

func (l *Leader) adopt(now Instant, s *State) {
	if s.Changed != l.state.Changed {
		l.changed = now
	}
	l.state = s
	maps.DeleteFunc(l.peers, func(id NodeID, _ *peer) bool { _, ok := s.Nodes[id]; return !ok })
	var grace Instant
	if l.ready {
		grace = now.Add(s.Constants.Stretch(s.Constants.Length))
	}
	for id, n := range s.Nodes {
		p := l.peers[id]
		if p == nil {
			p = &peer{}
			l.peers[id] = p
		}
		if p.inc != n.Incarnation {
			*p = peer{inc: n.Incarnation, runOver: grace, boot: p.boot, asked: p.asked}
		}
		if p.serving != n.Serving {
			p.serving, p.serveOver, p.noServe = n.Serving, max(p.serveOver, grace), p.left || p.dead
			p.repeat[CommandEnter], p.repeat[CommandLeave] = 0, 0
		}
	}
	l.order = slices.Sorted(maps.Keys(l.peers))
	l.serving = l.serving[:0]
	for _, id := range l.order {
		p := l.peers[id]
		if p.since = s.Nodes[id].Since; p.since != 0 {
			l.serving = append(l.serving, p)
		}
	}
}
