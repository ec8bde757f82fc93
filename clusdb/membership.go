package clusdb

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"strconv"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/tick"
)

// Thresholds for the leader's changes of raft's membership.

const (
	promoteLag = 512                // entries that a learner may lack to become a voter
	fullTicks  = 20 * electionTicks // minimum tenure of a leader whose disk is full or whose node is not Up
	heardTicks = 3 * electionTicks  // a replica that was heard this recently may be starting
	liveTicks  = 3 * heartbeatTicks
)

// voteSettings are the registry values that decide who votes.
type voteSettings struct {
	dynamic  bool
	noWeight map[uint32]bool // nodes without NodeWeight
	names    map[uint32]string
}

// changesVoteSettings reports whether an operation can change what readVoteSettings returns.
func changesVoteSettings(o *registry.ChangeOp) bool { return o.Within("", schema.KeyNodes) }

func readVoteSettings(tx *registry.Tx) (*voteSettings, error) {
	f := &voteSettings{noWeight: map[uint32]bool{}, names: map[uint32]string{}}
	dynamic, err := tx.DWord(registry.Root, schema.ValDynamicQuorum, 1)
	if err != nil {
		return nil, err
	}
	f.dynamic = dynamic != 0
	nodes, err := schema.Nodes(tx)
	for _, n := range nodes {
		f.names[n.ID] = n.Name
		if n.Weight == 0 {
			f.noWeight[n.ID] = true
		}
	}
	return f, err
}

// decidingVoters returns the voters that decide on a majority. A joint change only adds voters, so
// the old set decides until it ends.
func decidingVoters(conf *raftpb.ConfState) []uint64 {
	if old := conf.GetVotersOutgoing(); len(old) > 0 {
		return old
	}
	return conf.GetVoters()
}

// votes builds the Quorum from the members and the lease state. up and ready supply raft's view of
// a replica.
func (f *voteSettings) votes(m *registry.Members, state *lease.State, conf *raftpb.ConfState, up, ready func(copyID uint64) bool) quorum.Quorum {
	q := quorum.Quorum{Dynamic: f.dynamic}
	for _, p := range m.WithStores() {
		v := quorum.Vote{
			Copy: p.Copy, Node: p.Node, Name: f.names[p.Node], Witness: p.Witness, Store: p.Store != nil, Leaving: p.Leaving,
			Weight: !f.noWeight[p.Node], Votes: slices.Contains(decidingVoters(conf), p.Copy),
		}
		if p.Witness {
			v.Name = p.Name
		}
		s := state.Nodes[lease.NodeID(p.Node)]
		v.Up = up(p.Copy) || s.Up && m.ReplicaOf(lease.NodeID(p.Node)) == p.Copy
		v.Live = v.Up
		v.Ready = v.Votes || ready(p.Copy)
		q.Votes = append(q.Votes, v)
	}
	slices.SortFunc(q.Votes, func(a, b quorum.Vote) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Copy, b.Copy)) })
	return q
}

// Quorum returns the votes as this node knows them. Only the leader knows whether a witness machine
// is reachable. Other nodes assume that it is up while it has a vote.
func (db *DB) Quorum() (q quorum.Quorum, err error) {
	err = db.Local(func(tx *registry.Tx) error { q, err = readQuorum(tx, db.members.Load()); return err })
	return q, err
}

func readQuorum(tx *registry.Tx, m *registry.Members) (quorum.Quorum, error) {
	f, err := readVoteSettings(tx)
	if err != nil {
		return quorum.Quorum{}, err
	}
	db := tx.Host().(txHost).db
	conf := db.conf.Load()
	q := f.votes(m, db.pos.Load().State, conf, func(id uint64) bool {
		p := m.Find(id)
		return p != nil && p.Witness && slices.Contains(conf.GetVoters(), id)
	}, func(uint64) bool { return false })
	for i := range q.Votes {
		q.Votes[i].Leads = q.Votes[i].Copy == db.node.leader.Load()
	}
	db.witness.judgeStores(q, false)
	return q, nil
}

// quorum is DB.Quorum for the leader, which also knows which replicas respond.
func (n *raftNode) quorum(m *registry.Members, pos *registry.Position) (q quorum.Quorum, ok bool) {
	f := n.db.membership.settings.Load()
	if f == nil {
		return quorum.Quorum{}, false
	}
	ready := n.noteActivity()
	q = f.votes(m, pos.State, n.conf, func(id uint64) bool { return n.ticks-n.heard[id] < heardTicks }, func(id uint64) bool { return ready[id] })
	for i := range q.Votes {
		v := &q.Votes[i]
		v.Leads = v.Copy == n.log.ID.Copy
		v.Live = n.ticks-n.heard[v.Copy] < liveTicks
	}
	n.db.witness.judgeStores(q, n.proxy.Needed())
	for i := range q.Votes {
		v := &q.Votes[i]
		if v.Store {
			continue
		}
		s := pos.State.Nodes[lease.NodeID(v.Node)]
		// A stopping node loses its vote while it can still agree to that, if the others would have
		// no majority without it. A returning node gets a vote only when it is Up, because it may
		// fail again at once.
		if v.Up && (v.Leads && (n.db.holding.isLeaving() || n.stuckDown(pos.State)) || !s.Up && (!v.Votes && !v.Witness || s.Reason == lease.LeftCleanly && s.Role == lease.Member)) {
			v.Up = v.Votes && v.Live && q.SurvivesDown(v.Node)
		}
	}
	return q, true
}

// stuckDown reports whether this leader's node stays Down while another node is Up, for example
// because a resource cannot be stopped. Such a leader cannot commit failover plans.
func (n *raftNode) stuckDown(state *lease.State) bool {
	self := lease.NodeID(n.db.NodeID())
	if state.Nodes[self].Up || n.ticks-n.since < fullTicks {
		return false
	}
	for _, s := range state.Nodes {
		if s.Up {
			return true
		}
	}
	return false
}

// noteActivity records which replicas have responded, and returns the learners that have caught up.
func (n *raftNode) noteActivity() (ready map[uint64]bool) {
	ready = map[uint64]bool{}
	commit := n.rn.BasicStatus().GetCommit()
	n.rn.WithProgress(func(id uint64, typ raft.ProgressType, p tracker.Progress) {
		if _, known := n.heard[id]; !known || p.RecentActive || id == n.log.ID.Copy {
			n.heard[id] = n.ticks
		}
		ready[id] = typ == raft.ProgressTypeLearner && p.State == tracker.StateReplicate && p.RecentActive && p.Match+promoteLag >= commit
	})
	return ready
}

// reconcileMembers moves raft's membership one step towards the member records. It reports whether
// it proposed a change.
func (n *raftNode) reconcileMembers(pos *registry.Position) bool {
	m := n.db.members.Load()
	q, ok := n.quorum(m, pos)
	if !ok || n.db.integrity.storeFailed() {
		return false
	}
	n.preferBusierNode(q)
	for _, v := range q.Votes {
		s, known := pos.State.Nodes[lease.NodeID(v.Node)]
		switch {
		case v.Leaving && !n.inRaft(v.Copy) && m.CanRemove(v.Copy, pos.State):
			n.removeMember(m, v, known)
		case !v.Leaving && !v.Witness && known && s.Role == lease.Learner && !s.Up && v.Ready:
			n.append(registry.LeaseOp(lease.Command{Kind: lease.CommandRole, Node: lease.NodeID(v.Node), Role: lease.Member}))
		}
	}
	cc := n.nextConfChange(m, pos.State, q)
	if cc == nil {
		return false
	}
	n.db.alone.Store(false) // before another replica can exist
	if err := n.rn.ProposeConfChange(cc); err != nil {
		n.db.log.Debug().Err(err).Msg("failed to propose a membership change")
	}
	return true
}

// nextConfChange returns the next change of raft's membership, or nil if none is due or one is in
// progress.
func (n *raftNode) nextConfChange(m *registry.Members, state *lease.State, q quorum.Quorum) *raftpb.ConfChangeV2 {
	switch {
	case n.changing > n.db.pos.Load().Index:
		return nil
	case len(n.conf.GetVotersOutgoing()) > 0: // raft's own closing entry is empty, which the log scan rejects
		return &raftpb.ConfChangeV2{Context: []byte("joined")}
	}
	for _, id := range n.conf.GetLearners() {
		if p := m.Find(id); p == nil || p.Leaving && m.CanRemove(id, state) {
			return confChange(raftpb.ConfChangeType_ConfChangeRemoveNode, id)
		}
	}
	for _, p := range m.WithStores() {
		if !p.Leaving && !n.inRaft(p.Copy) {
			return confChange(raftpb.ConfChangeType_ConfChangeAddLearnerNode, p.Copy)
		}
	}
	switch copies, votes := q.NextVotes(); {
	case copies == nil:
		return nil
	case votes:
		return confChange(raftpb.ConfChangeType_ConfChangeAddNode, copies...)
	default:
		return confChange(raftpb.ConfChangeType_ConfChangeAddLearnerNode, copies...)
	}
}

// inRaft reports whether a replica is a voter or a learner.
func (n *raftNode) inRaft(copyID uint64) bool {
	return slices.Contains(n.conf.GetVoters(), copyID) || slices.Contains(n.conf.GetLearners(), copyID)
}

// removeMember deletes the record of a replica that has left raft, which revokes its certificate.
func (n *raftNode) removeMember(m *registry.Members, v quorum.Vote, known bool) {
	ops := []*pb.Op{{Kind: pb.OpKind_OP_SET_HIDDEN, Name: []byte(registry.MemberName(v.Copy))}}
	if known && m.ReplicaOf(lease.NodeID(v.Node)) == 0 {
		ops = append(ops, registry.LeaseOp(lease.Command{Kind: lease.CommandRemove, Node: lease.NodeID(v.Node)}))
	}
	n.append(ops...)
}

// confChange returns a simple change for one replica, or a joint change for several. A joint change
// needs both the old and the new majority until the next change ends it.
func confChange(typ raftpb.ConfChangeType, copies ...uint64) *raftpb.ConfChangeV2 {
	c := &raftpb.ConfChangeV2{}
	if len(copies) > 1 {
		c.Transition = raftpb.ConfChangeTransition_ConfChangeTransitionJointExplicit.Enum()
	}
	for _, id := range copies {
		c.Changes = append(c.Changes, &raftpb.ConfChangeSingle{Type: typ.Enum(), NodeId: new(id)})
	}
	return c
}

// handOver transfers leadership if this node is unfit to lead: its store has failed, it is leaving
// or not Up, it is a witness, it has no weight, or its disk is full and the successor's is not. It
// also hands over to the node that should have the only vote.
func (n *raftNode) handOver(pos *registry.Position) {
	m := n.db.members.Load()
	self := m.Find(n.log.ID.Copy)
	unfit, mute := self != nil && (self.Witness || self.Leaving), n.hasNoWeight(self)
	// A new leader waits before it hands over for a full disk: its predecessor may be about to
	// stop.
	full := n.db.space.full.Load() && n.ticks-n.since > fullTicks
	must := unfit || n.db.integrity.storeFailed() || n.db.holding.isLeaving() || n.stuckDown(pos.State)
	if !must && !full && !mute && !n.voteMove.begun || n.rn.BasicStatus().LeadTransferee != 0 {
		return
	}
	to := n.successor(m, pos)
	if !must && n.hasNoWeight(m.Find(to)) {
		return // the successor would have to hand over too
	}
	switch {
	case to == 0:
	case must:
		n.db.log.Info().Uint64("to", to).Msg("leadership handed over")
		n.rn.TransferLeader(to)
	case mute:
		n.handOverAfterProbe(to, "this node has no vote weight")
	case n.movesVoteTo(to):
		n.handOverAfterProbe(to, "the other node runs more, so it gets the only vote")
	case full && !n.db.space.peerFull(to):
		n.handOverAfterProbe(to, "the database disk of this node is full")
	}
}

// hasNoWeight reports whether a replica's node has NodeWeight 0.
func (n *raftNode) hasNoWeight(p *pb.Member) bool {
	f := n.db.membership.settings.Load()
	return f != nil && p != nil && f.noWeight[p.Node]
}

// successor returns the best voter to lead next, or 0. It prefers, in this order, nodes with a
// weight, serving nodes, nodes with free space, and the longest log. It never picks the witness.
func (n *raftNode) successor(m *registry.Members, pos *registry.Position) (to uint64) {
	if len(n.conf.GetVotersOutgoing()) > 0 {
		return 0 // the joint change ends first
	}
	var best uint64
	n.rn.WithProgress(func(id uint64, typ raft.ProgressType, p tracker.Progress) {
		o := m.Find(id)
		if typ == raft.ProgressTypeLearner || id == n.log.ID.Copy || !p.RecentActive || o == nil || o.Witness || o.Leaving || n.db.integrity.rebuilding(id) {
			return
		}
		rank := p.Match << 1
		if !n.db.space.peerFull(id) {
			rank |= 1 << 61
		}
		if pos.State.Nodes[lease.NodeID(o.Node)].Since != 0 {
			rank |= 1 << 62
		}
		if !n.hasNoWeight(o) {
			rank |= 1 << 63
		}
		if self := n.log.ID.Copy; rank > best || rank == best && id-self < to-self { // ties rotate
			to, best = id, rank
		}
	})
	return to
}

// quorumLoop is the goroutine that reads the vote settings and, on the leader, records who votes
// and updates the lease constants. It also checks the free space.
func (ms *membership) quorumLoop() error {
	next := tick.New(ms.db.pos.Load().State.Constants.Renew)
	defer next.Stop()
	type view struct {
		index uint64
		leads bool
		conf  *raftpb.ConfState
	}
	var done view // the last view that needed no work
	var looked, settingsAt uint64
	for n := 0; ; n++ {
		if applied := ms.db.applied(); applied != looked || n%4 == 0 { // check less often while nothing is written
			ms.db.space.low(ms.db)
			looked = applied
		}
		// This fails on a replica that has not received the database yet.
		_ = ms.db.Local(func(tx *registry.Tx) error {
			now := view{tx.Index(), ms.db.node.leader.Load() == ms.db.copyID(), ms.db.conf.Load()}
			if now == done {
				return nil
			}
			if tx.Touched(settingsAt, changesVoteSettings) {
				f, err := readVoteSettings(tx)
				if err != nil {
					return err
				}
				ms.settings.Store(f)
			}
			if settingsAt = now.index; !now.leads {
				done = now
				return nil
			}
			ops, err := voteValues(tx, ms.db.members.Load(), now.conf)
			if err == nil && len(ops) > 0 {
				ms.db.node.post(func() { ms.db.node.append(ops...) })
			}
			constants, cerr := schema.NewConstants(tx)
			if constants != nil {
				ms.db.node.post(func() { ms.db.node.append(constants) })
			}
			if err = errors.Join(err, cerr); err == nil && constants == nil && len(ops) == 0 {
				done = now
			}
			return err
		})
		select {
		case <-ms.db.done:
			return nil
		case <-next.C:
		}
	}
}

// voteValues returns the operations that bring DynamicWeight and WitnessDynamicWeight up to date.
func voteValues(tx *registry.Tx, m *registry.Members, conf *raftpb.ConfState) (ops []*pb.Op, err error) {
	set := func(key registry.KeyID, name string, def uint32, votes bool) error {
		truth := uint32(0)
		if votes {
			truth = 1
		}
		now, err := tx.DWord(key, name, def)
		if err == nil && now != truth {
			ops = append(ops, &pb.Op{
				Kind: pb.OpKind_OP_SET_VALUE, Key: uint64(key), Name: []byte(name), Type: uint32(registry.TypeDWord), Data: binary.LittleEndian.AppendUint32(nil, truth),
			})
		}
		return err
	}
	witness := false
	for _, p := range m.WithStores() {
		votes := slices.Contains(decidingVoters(conf), p.Copy)
		switch {
		case p.Witness:
			witness = witness || votes
		case !p.Leaving:
			key, err := tx.OpenKey(registry.Root, schema.KeyNodes+`\`+strconv.FormatUint(uint64(p.Node), 10))
			if err == nil {
				err = set(key, schema.ValDynamicWeight, 1, votes)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return ops, set(registry.Root, schema.ValWitnessDynamicWeight, 0, witness)
}
