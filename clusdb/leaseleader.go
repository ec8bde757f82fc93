package clusdb

import (
	"encoding/binary"
	"math"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// leaseLeader drives the lease.Leader while this node leads. The raft goroutine creates and drops
// the Leader. The raft, apply and transport goroutines all step it, so that acknowledgements do not
// wait for a log sync. That is safe because its outputs stay true after its term (DESIGN.md, "Lease
// driving").
type leaseLeader struct {
	db *DB

	mu     sync.Mutex // protects the following
	leader *lease.Leader
	term   uint64
	ready  bool                 // the database has all that was committed before term
	moved  chan struct{}        // closed when leader or ready changes; nil without waiters
	rounds chan lease.Confirmed // rounds that a sole voter has confirmed, for the lease goroutine

	// Starting point of the cluster time in this term. See ClusterNow.
	timed    bool
	from     lease.Instant
	fromTime time.Duration

	elected, grantBefore lease.Instant // see TermStart
	stepped, stallEnded  lease.Instant // see LeaderStalled
}

func (l *leaseLeader) changed() {
	if l.moved != nil {
		close(l.moved)
		l.moved = nil
	}
}

// Leads reports whether this node believes that it leads, and in which term. ok is true only once
// it has applied everything committed before that term. Only RequireTerm guarantees that a change
// is made under this leader.
func (db *DB) Leads() (term uint64, ok bool) {
	l := &db.leading
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.term, l.leader != nil && l.ready && db.ctx.Err() == nil
}

// LeadsChanged returns a channel that is closed when the result of Leads next changes. Call it
// before Leads.
func (db *DB) LeadsChanged() <-chan struct{} {
	l := &db.leading
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.moved == nil {
		l.moved = make(chan struct{})
	}
	return l.moved
}

// LeaseEnding reports whether the guardian of an incarnation is probably stopping its resources
// because its lease was not renewed. It is a hint that starting anything there is pointless. It is
// false on followers.
func (db *DB) LeaseEnding(node uint32, incarnation uint64) bool {
	l := &db.leading
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader != nil && l.leader.Ending(db.o.Clock(), lease.NodeID(node), lease.Incarnation(incarnation))
}

// ServerDied reports whether this node leads, and was told that the clusd of an incarnation has
// exited. It is only a hint that the machine has outlived that process.
func (db *DB) ServerDied(node uint32, incarnation uint64) bool {
	l := &db.leading
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader != nil && l.leader.ServerDied(lease.NodeID(node), lease.Incarnation(incarnation))
}

// setConf publishes the raft membership that holds from the commit index on. It records which
// entries may have been committed by a single replica, and so be on one disk only.
func (db *DB) setConf(conf *raftpb.ConfState, committed uint64) {
	switch {
	case oneDiskCommits(conf, db.members.Load()):
		db.single.Store(math.MaxUint64)
	case db.single.Load() == math.MaxUint64:
		db.single.Store(committed)
	}
	db.conf.Store(conf)
}

// progress returns the lease leader's input for a position.
func (l *leaseLeader) progress(p *registry.Position, commit uint64) lease.Progress {
	single := p.Index <= l.db.single.Load()
	if m := l.db.members.Load(); m != nil && len(m.Stores) > 0 { // setConf may have run before the store's record was applied
		single = single || oneDiskCommits(l.db.conf.Load(), m)
	}
	return lease.Progress{Committed: max(commit, p.Index), Applied: p.Index, AppliedTerm: p.Term, State: p.State, Single: single}
}

// setLeading creates or drops the lease leader. The raft goroutine calls it first on any change of
// role or term.
func (l *leaseLeader) setLeading(leading bool, term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !leading:
		if l.leader != nil {
			l.changed()
		}
		l.leader = nil
	case l.leader == nil || l.term != term:
		now := l.db.o.Clock()
		l.leader, l.term, l.ready, l.timed = lease.NewLeader(term, now), term, false, false
		l.elected, l.grantBefore = now, lease.Instant(l.db.holding.lastGrant.Load())
		l.stepped, l.stallEnded = now, 0
		l.changed()
		l.output(l.leader.Step(now, l.progress(l.db.pos.Load(), 0)))
	}
}

// stepLeader passes inputs to the lease leader, if this node leads.
func (l *leaseLeader) stepLeader(in ...lease.Input) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, i := range in {
		if l.leader == nil {
			return
		}
		now := l.db.o.Clock()
		l.noteStep(now)
		l.output(l.leader.Step(now, i))
	}
	if l.leader != nil && !l.ready && l.db.pos.Load().Term == l.term {
		l.ready = true
		l.changed()
	}
}

// output carries out the lease leader's outputs without blocking.
func (l *leaseLeader) output(out []lease.Output) {
	m := l.db.members.Load()
	self := lease.NodeID(l.db.NodeID())
	for _, o := range out {
		switch o := o.(type) {
		case lease.StartRound:
			l.startRound(o)
		case lease.Propose:
			l.db.node.post(func() {
				l.db.node.append(registry.LeaseOp(o.Command))
				l.db.node.proxy.ProposedVerdict()
			})
		case lease.Stable:
			for _, p := range m.List { // notify the other nodes before waking local callers
				if !l.leader.Dormant(lease.NodeID(p.Node)) {
					l.db.sendFrame(p.Copy, true, leaseFrame(o))
				}
			}
			l.db.advanceStable(o.Index)
		case lease.Grant:
			if o.Node == self {
				l.db.holding.onGrant(o)
			} else {
				l.db.sendFrame(m.ReplicaOf(o.Node), true, leaseFrame(o))
			}
		case lease.Refusal:
			if o.Node == self {
				l.db.holding.onRefusal(o)
			} else {
				l.db.sendFrame(m.ReplicaOf(o.Node), true, leaseFrame(o))
			}
		}
	}
}

// startRound asks a quorum to confirm that this node still leads. A sole voter confirms without the
// raft goroutine: no other leader can be elected without its vote, and that vote is sent only after
// the lease leader was dropped (DESIGN.md, "The only voter").
func (l *leaseLeader) startRound(r lease.StartRound) {
	if v := l.db.conf.Load().GetVoters(); len(v) == 1 && v[0] == l.db.copyID() {
		select {
		case l.rounds <- lease.Confirmed(r):
			return
		default:
		}
	}
	l.db.node.post(func() {
		l.db.node.rn.ReadIndex(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, r.Term), r.Round))
	})
}

// append proposes operations of the leader itself. They may be lost, so callers check their
// condition again later.
func (n *raftNode) append(ops ...*pb.Op) {
	if !n.leading {
		return
	}
	c := &pb.Command{Time: n.db.Now().UnixNano(), Ops: ops}
	c.Version = registry.RequiredVersion(c, n.db.members.Load().Version)
	data, err := proto.Marshal(c)
	if err == nil {
		err = n.rn.Propose(data)
	}
	if err != nil {
		n.db.log.Debug().Err(err).Msg("failed to propose a command of the leader")
	}
}

// leaderTick is the leader's periodic work. It advances lease time, moves raft's membership one
// step towards the member records, and hands over leadership if necessary.
func (n *raftNode) leaderTick() {
	if !n.leading {
		return
	}
	pos := n.db.pos.Load()
	// The leader renews its own lease here, so that a delay of this goroutine delays expiry as much
	// as renewal.
	n.db.holding.renewSoon()
	n.db.leading.stepLeader(n.db.leading.progress(pos, n.rn.BasicStatus().GetCommit()), lease.Tick{})
	n.handOverIfSlow(pos)
	if pos.Term != n.term { // has not applied all entries of earlier terms yet
		n.handOver(pos) // which may take long
		return
	}
	n.proposeClusterTime(pos)
	begun := n.reconcileMembers(pos)
	n.reconcileDue = begun || n.changing > pos.Index
	if !begun {
		n.handOver(pos)
	}
}
