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

// leaseLeader is this node's lease leader, while raft says that it leads. The raft goroutine makes and drops it; the raft,
// apply and transport goroutines step it, so that acknowledgements do not wait for a sync of the log. That is safe: what a
// leader says is true also after its term (DESIGN.md, "Lease driving").
type leaseLeader struct {
	db *DB

	mu     sync.Mutex // protects the following
	leader *lease.Leader
	term   uint64
	ready  bool                 // the database has all that was committed before term
	moved  chan struct{}        // closed when leader or ready changes; nil when nobody waits
	rounds chan lease.Confirmed // of the only voter, for the lease goroutine

	// of the cluster time, see ClusterNow
	timed    bool
	from     lease.Instant
	fromTime time.Duration
}

func (l *leaseLeader) changed() {
	if l.moved != nil {
		close(l.moved)
		l.moved = nil
	}
}

// Leads says whether this node leads the cluster, as far as it knows, and in which term, once its database has everything that
// was committed before that term. Only RequireTerm makes sure that a change happens under this leader.
func (db *DB) Leads() (term uint64, ok bool) {
	l := &db.leading
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.term, l.leader != nil && l.ready && db.ctx.Err() == nil
}

// LeadsChanged is closed when what Leads says changes the next time; get it before asking Leads.
func (db *DB) LeadsChanged() <-chan struct{} {
	l := &db.leading
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.moved == nil {
		l.moved = make(chan struct{})
	}
	return l.moved
}

// LeaseEnding says, where Leads does, whether the guardian of a node's incarnation stops everything by now for want of a renewal. It is a
// hint: whatever starts there would be in vain.
func (db *DB) LeaseEnding(node uint32, incarnation uint64) bool {
	l := &db.leading
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader != nil && l.leader.Ending(db.o.Clock(), lease.NodeID(node), lease.Incarnation(incarnation))
}

// setConf takes the membership as it is from the commit index on. With a single vote, what is committed may be on one disk only.
func (db *DB) setConf(conf *raftpb.ConfState, committed uint64) {
	switch {
	case len(conf.GetVoters()) < 2 && len(conf.GetVotersOutgoing()) < 2:
		db.single.Store(math.MaxUint64)
	case db.single.Load() == math.MaxUint64:
		db.single.Store(committed)
	}
	db.conf.Store(conf)
}

// progress tells a lease leader how far the database has come.
func (l *leaseLeader) progress(p *registry.Position, commit uint64) lease.Progress {
	return lease.Progress{
		Committed: max(commit, p.Index), Applied: p.Index, AppliedTerm: p.Term, State: p.State, Single: p.Index <= l.db.single.Load(),
	}
}

// setLeading makes or drops the lease leader. It is the first thing that the raft goroutine does about a change.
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
		l.changed()
		l.output(l.leader.Step(now, l.progress(l.db.pos.Load(), 0)))
	}
}

// stepLeader gives the lease leader its inputs, if this node leads.
func (l *leaseLeader) stepLeader(in ...lease.Input) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, i := range in {
		if l.leader == nil {
			return
		}
		l.output(l.leader.Step(l.db.o.Clock(), i))
	}
	if l.leader != nil && !l.ready && l.db.pos.Load().Term == l.term {
		l.ready = true
		l.changed()
	}
}

// output does what the lease leader asks for; none of it blocks.
func (l *leaseLeader) output(out []lease.Output) {
	m := l.db.members.Load()
	self := lease.NodeID(l.db.NodeID())
	for _, o := range out {
		switch o := o.(type) {
		case lease.StartRound:
			l.startRound(o)
		case lease.Propose:
			l.db.node.post(func() { l.db.node.append(registry.LeaseOp(o.Command)) })
		case lease.Stable:
			for _, p := range m.List { // before those who wait here are woken: there is as much to do elsewhere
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

// startRound asks a quorum whether this node still leads. The only voter need not ask the raft goroutine:
// nobody is elected without its vote, and that leaves only after the lease leader was dropped (DESIGN.md, "The only voter").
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

// append proposes operations of the leader itself. They may get lost: what they are for is looked at again.
func (n *raftNode) append(ops ...*pb.Op) {
	if !n.leading {
		return
	}
	c := &pb.Command{Time: n.db.o.Now().UnixNano(), Ops: ops}
	c.Version = registry.RequiredVersion(c, n.db.members.Load().Version)
	data, err := proto.Marshal(c)
	if err == nil {
		err = n.rn.Propose(data)
	}
	if err != nil {
		n.db.log.Debug().Err(err).Msg("verdict not proposed")
	}
}

// leaderTick is what the leader does at each tick: it lets time pass for the leases, brings raft's membership to what the
// database says, one step at a time, and hands leadership over when its own database cannot keep up.
func (n *raftNode) leaderTick() {
	if !n.leading {
		return
	}
	pos := n.db.pos.Load()
	// The leader renews for itself here too: when this goroutine gets no time, judging waits with renewing.
	n.db.holding.renewSoon()
	n.db.leading.stepLeader(n.db.leading.progress(pos, n.rn.BasicStatus().GetCommit()), lease.Tick{})
	n.handOverIfSlow(pos)
	if pos.Term != n.term { // does not know yet what was committed before its term
		n.handOver(pos) // and may not know it for long
		return
	}
	n.proposeClusterTime(pos)
	begun := n.reconcileMembers(pos)
	n.reconcileDue = begun || n.changing > pos.Index
	if !begun {
		n.handOver(pos)
	}
}
