package lease

import (
	"maps"
	"slices"
	"time"
)

// Input is what a Leader is told: Renewal, Ack, Join, Stopped, ServerDead, Left, Confirmed, Progress or Tick.
type Input interface{ input() }

// Output is what a Leader asks for: StartRound, Grant, Refusal, Propose or Stable.
type Output interface{ output() }

// Confirmed says that a quorum has answered a round: that the node still led Term at some moment after StartRound asked for it
// (raft's ReadIndex with ReadOnlySafe, which the caller tags with both numbers). Later rounds confirm earlier ones.
type Confirmed struct {
	Term  uint64
	Round uint64
}

// Progress says how far this node's log and database have come. State is what the database says at exactly Applied.
type Progress struct {
	Committed   uint64
	Applied     uint64
	AppliedTerm uint64 // of the entry at Applied
	Single      bool   // a single vote decides: what is committed may be on one disk only
	State       *State
}

// Tick lets time pass, at least once in each Renew.
type Tick struct{}

// StartRound asks for a quorum round, begun now or later.
type StartRound struct {
	Term  uint64
	Round uint64
}

// Propose asks for a command to be proposed on this node, without forwarding. It may get lost: the leader asks again.
type Propose struct{ Command Command }

// Stable says that every node that may serve, now or ever after, has applied all up to Index: writes up to it are complete, and
// reads from snapshots up to it may be answered. It stays true whatever becomes of this leader, so a node keeps the largest it
// heard of any in its epoch.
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

// Leader grants and judges in one term. The caller makes it when it learns that its node leads and drops it, before it looks at
// anything else, when it learns that it does not.
//
//	         applied an entry of its term           longest D (1 + rho) after election
//	elected -----------------------------> granting ---------------------------------> granting, judging by time
//
// A renewal's way: queued -> in the first round begun after it -> granted or refused when that round is confirmed.
type Leader struct {
	term    uint64
	elected Instant
	state   *State
	changed Instant // when state.Changed was seen
	applied uint64  // state is exactly this old
	single  bool    // Progress.Single as of applied, or later
	ready   bool    // has applied an entry of its own term: state misses nothing committed before the term
	since   Instant // when it became so
	peers   map[NodeID]*peer
	order   []NodeID // of peers
	serving []*peer  // those in the serving set
	forget  Instant  // when to propose CommandForget again

	queue  map[NodeID]Renewal // arrived since the open round began; the last of each node
	flight map[NodeID]Renewal // what the open round will settle
	round  uint64
	begun  Instant
	open   bool
	wanted bool    // a verdict waits for a round
	sure   Instant // when the last confirmed round began

	lost     bool    // a round went unanswered for a quarter of a lease
	regained Instant // when the first round after that was confirmed

	recent []mark  // commits that are not due yet
	due    uint64  // a node that keeps up has applied this
	soon   uint64  // what will be due in half of Lag
	soonAt Instant // when that was committed
	now    Instant // as of the last input
	stable uint64
	out    []Output
}

// peer is what the leader remembers of one node; all but the Join belongs to its incarnation inc.
type peer struct {
	inc       Incarnation
	since     uint64 // Node.Since and Node.Serving as last seen
	serving   uint64
	applied   uint64
	heard     Instant // last renewal
	seq       uint64  // of the newest renewal
	dormant   bool    // it answers nobody before it renews without saying that
	slow      Instant // when it fell behind while it was
	runOver   Instant // its run lease is not over before this
	serveOver Instant
	noRun     bool // barred: Down is proposed
	noServe   bool // barred: Leave is proposed
	stopped   bool // (b)
	dead      bool // its clusd has exited
	left      bool // (c)

	boot   uint64  // asks to come Up
	asked  Instant // when
	repeat [CommandForget]Instant
}

// mark is a commit index as of a moment; those of a short time share one.
type mark struct {
	begun, at Instant
	index     uint64
}

// NewLeader returns the leader of term. now must be read after raft made the node the leader. Its first input is the Progress of
// the moment.
func NewLeader(term uint64, now Instant) *Leader {
	return &Leader{
		term: term, elected: now, state: &State{}, peers: make(map[NodeID]*peer),
		queue: make(map[NodeID]Renewal), flight: make(map[NodeID]Renewal),
	}
}

// Stable returns the stable index.
func (l *Leader) Stable() uint64 { return l.stable }

// KeepsUp reports whether the leader's own database keeps up with the log. If not it holds up all writes, for the serving set is
// only known as far as it has applied: the caller should transfer leadership.
func (l *Leader) KeepsUp() bool { return l.applied >= l.due }

// Ending reports whether the run lease of an incarnation is so near its end that the guardian has begun to stop everything. It proves
// nothing: only that what is started there now is stopped at once, unless a renewal comes after all.
func (l *Leader) Ending(now Instant, id NodeID, inc Incarnation) bool {
	p, c := l.peers[id], l.state.Constants
	return l.ready && p != nil && p.inc == inc && now.Add(c.Stop) >= max(p.runOver, l.elected.Add(c.Stretch(l.state.longest())))
}

// Dormant reports whether a node answers nobody, so that it need not hear of a stable index before its next grant.
func (l *Leader) Dormant(id NodeID) bool { p := l.peers[id]; return p != nil && p.dormant }

// Behind reports whether a node is Up and is not known to have applied index.
func (l *Leader) Behind(id NodeID, index uint64) bool {
	return l.ready && l.state.Nodes[id].Up && l.peers[id].applied < index
}

// Provided reports whether all who are Up, but for one node, were granted a run lease since a moment.
func (l *Leader) Provided(since Instant, but NodeID) bool {
	c := l.state.Constants
	for id, n := range l.state.Nodes {
		if n.Up && id != but && l.peers[id].runOver < since.Add(c.Stretch(c.Length)) {
			return false
		}
	}
	return true
}

// Step takes one input. now must be read after the input arrived (for Progress: after State was applied); an older reading that
// still satisfies this is as safe, if slower. The outputs, in order, are valid until the next Step.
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

// renewal queues a renewal. One of a barred incarnation is refused at once: if the entry that made it Up is among those that the
// state has, and it is not Up, then it never will be again, whoever leads.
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

// rounds begins a round when renewals or a verdict wait and none is open, or the open one seems lost: when it takes a quarter of a lease. A round
// that is slow has to count, or nobody would get a lease as long as all are.
func (l *Leader) rounds(now Instant) {
	if !l.ready || len(l.queue)+len(l.flight) == 0 && !l.wanted || l.open && !l.overdue(now) {
		return
	}
	if n := len(l.order); !l.wanted && now < l.begun.Add(l.state.Constants.Renew/65536*time.Duration(n*n)) {
		return // a round is a message to every node: of many nodes, several share one
	}
	l.wanted, l.lost = false, l.open
	maps.Copy(l.flight, l.queue)
	clear(l.queue)
	l.round++
	l.begun, l.open = now, true
	l.out = append(l.out, StartRound{Term: l.term, Round: l.round})
}

// overdue reports whether the last round began a quarter of a lease ago.
func (l *Leader) overdue(now Instant) bool { return now >= l.begun.Add(l.state.Constants.Length/4) }

// confirmed grants what waited for the round. Only the open round counts: an older one may have begun before some of it arrived.
func (l *Leader) confirmed(now Instant, c Confirmed) {
	if c.Term != l.term || c.Round != l.round || !l.open {
		return
	}
	if l.lost || l.overdue(now) {
		l.regained = now
	}
	l.open, l.sure = false, l.begun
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
	}
	over := now.Add(l.state.Constants.Stretch(g.Length))
	p.runOver = max(p.runOver, over)
	if n.Since != 0 && !p.noServe && p.applied >= min(l.due, l.applied) { // a node that is as far as the leader holds up no write
		g.Serve, g.Since = true, n.Since
		p.serveOver = max(p.serveOver, over)
	}
	l.out = append(l.out, g)
}

// progress takes a newer state. Incarnations and members of the serving set that this leader let in have a lease's length to renew;
// for those that it found the election wait does the same.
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
