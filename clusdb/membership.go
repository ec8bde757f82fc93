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

// What the leader does about raft's membership: who is in it, and who of them votes.

const (
	promoteLag = 512                // entries that a learner may lack to become a voter
	fullTicks  = 20 * electionTicks // a leader whose disk is full, or whose node is not Up, leads for so many ticks at least
	heardTicks = 3 * electionTicks  // a copy that was heard of in so many ticks may just be starting
	liveTicks  = 3 * heartbeatTicks
)

// voteSettings are what the registry says about votes.
type voteSettings struct {
	dynamic  bool
	noWeight map[uint32]bool // nodes without NodeWeight
	names    map[uint32]string
}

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

// decidingVoters are the voters without whom there is no majority. A joint change only adds some, so until it ends those of before decide.
func decidingVoters(conf *raftpb.ConfState) []uint64 {
	if old := conf.GetVotersOutgoing(); len(old) > 0 {
		return old
	}
	return conf.GetVoters()
}

// votes puts together what is known of each copy. up and ready say what raft knows of one.
func (f *voteSettings) votes(m *registry.Members, state *lease.State, conf *raftpb.ConfState, up, ready func(copyID uint64) bool) quorum.Quorum {
	q := quorum.Quorum{Dynamic: f.dynamic}
	for _, p := range m.List {
		v := quorum.Vote{
			Copy: p.Copy, Node: p.Node, Name: f.names[p.Node], Witness: p.Witness, Leaving: p.Leaving,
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

// Quorum tells who votes, as this node knows it: of a witness only the leader knows whether it is there, so that to others it is
// up while it has a vote.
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
	return q, nil
}

// quorum is Quorum for the leader, which knows more.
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
		s := pos.State.Nodes[lease.NodeID(v.Node)]
		// Who stops loses its vote while it can still agree to that, if the others could not do it without it. A node that returns gets one when
		// it is Up: it may fail again at once.
		if v.Up && (v.Leads && (n.db.holding.isLeaving() || n.stuckDown(pos.State)) || !s.Up && (!v.Votes && !v.Witness || s.Reason == lease.LeftCleanly && s.Role == lease.Member)) {
			v.Up = v.Votes && v.Live && q.SurvivesDown(v.Node)
		}
	}
	return q, true
}

// stuckDown says of a leader that its own node does not become Up, as when something there cannot be stopped, though another one is. Such a leader can commit no
// plan of failover.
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

// noteActivity notes who was heard of, and gives the learners that have caught up.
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

// reconcileMembers brings raft's membership to what the database says, one step at a time; true: a change has been proposed.
func (n *raftNode) reconcileMembers(pos *registry.Position) bool {
	m := n.db.members.Load()
	q, ok := n.quorum(m, pos)
	if !ok || n.db.integrity.storeFailed() {
		return false
	}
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
	n.db.alone.Store(false) // before anybody else can have a copy
	if err := n.rn.ProposeConfChange(cc); err != nil {
		n.db.log.Debug().Err(err).Msg("change of copies not proposed")
	}
	return true
}

// nextConfChange gives the next change of raft's membership, if one is due and none is under way.
func (n *raftNode) nextConfChange(m *registry.Members, state *lease.State, q quorum.Quorum) *raftpb.ConfChangeV2 {
	switch {
	case n.changing > n.db.pos.Load().Index:
		return nil
	case len(n.conf.GetVotersOutgoing()) > 0: // raft would end it by an empty entry, which the log takes for a state
		return &raftpb.ConfChangeV2{Context: []byte("joined")}
	}
	for _, id := range n.conf.GetLearners() {
		if p := m.Find(id); p == nil || p.Leaving && m.CanRemove(id, state) {
			return confChange(raftpb.ConfChangeType_ConfChangeRemoveNode, id)
		}
	}
	for _, p := range m.List {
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

// inRaft says whether a copy is in raft's membership.
func (n *raftNode) inRaft(copyID uint64) bool {
	return slices.Contains(n.conf.GetVoters(), copyID) || slices.Contains(n.conf.GetLearners(), copyID)
}

// removeMember removes the last of a copy that has left raft: from then on its certificate is refused.
func (n *raftNode) removeMember(m *registry.Members, v quorum.Vote, known bool) {
	ops := []*pb.Op{{Kind: pb.OpKind_OP_SET_HIDDEN, Name: []byte(registry.MemberName(v.Copy))}}
	if known && m.ReplicaOf(lease.NodeID(v.Node)) == 0 {
		ops = append(ops, registry.LeaseOp(lease.Command{Kind: lease.CommandRemove, Node: lease.NodeID(v.Node)}))
	}
	n.append(ops...)
}

// confChange is a change of one copy, or a joint one of several: until the next change ends that, the majorities of before and after decide.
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

// handOver moves leadership to a voter that can do more: when this node's database is damaged, when the node leaves or is not Up,
// when it is a witness, when it is to lose its vote, or when its disk is full and the other's is not.
func (n *raftNode) handOver(pos *registry.Position) {
	m := n.db.members.Load()
	self := m.Find(n.log.ID.Copy)
	unfit, mute := self != nil && (self.Witness || self.Leaving), n.hasNoWeight(self)
	// Not to one that has just given it away, for it may be about to stop.
	full := n.db.space.full.Load() && n.ticks-n.since > fullTicks
	must := unfit || n.db.integrity.storeFailed() || n.db.holding.isLeaving() || n.stuckDown(pos.State)
	if !must && !full && !mute || n.rn.BasicStatus().LeadTransferee != 0 {
		return
	}
	to := n.successor(m, pos)
	if !must && n.hasNoWeight(m.Find(to)) {
		return // that one would have to hand it over itself
	}
	if to != 0 && (must || mute || !n.db.space.peerFull(to)) {
		n.db.log.Info().Uint64("to", to).Msg("leadership handed over")
		n.rn.TransferLeader(to)
	}
}

// hasNoWeight says whether the node of a copy is to have no vote.
func (n *raftNode) hasNoWeight(p *pb.Member) bool {
	f := n.db.membership.settings.Load()
	return f != nil && p != nil && f.noWeight[p.Node]
}

// successor is the other voter whose log has come furthest, those that are to have a vote, serving nodes and those with space first. A witness is none.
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
		if self := n.log.ID.Copy; rank > best || rank == best && id-self < to-self { // among equals it goes round
			to, best = id, rank
		}
	})
	return to
}

// quorumLoop is a goroutine that reads what the registry says about votes, and has the leader write there who votes. It also looks at the
// free space, for the other nodes to know.
func (ms *membership) quorumLoop() error {
	next := tick.New(ms.db.pos.Load().State.Constants.Renew)
	defer next.Stop()
	type view struct {
		index uint64
		leads bool
		conf  *raftpb.ConfState
	}
	var done view // nothing is left to do about it
	var looked uint64
	for n := 0; ; n++ {
		if applied := ms.db.applied(); applied != looked || n%4 == 0 { // what fills a disk that is not written to can wait
			ms.db.space.low(ms.db)
			looked = applied
		}
		// A copy that has not received the database knows nothing yet.
		_ = ms.db.Local(func(tx *registry.Tx) error {
			now := view{tx.Index(), ms.db.node.leader.Load() == ms.db.copyID(), ms.db.conf.Load()}
			if now == done {
				return nil
			}
			f, err := readVoteSettings(tx)
			if err != nil {
				return err
			}
			ms.settings.Store(f)
			if !now.leads {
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

// voteValues gives what has to be written so that DynamicWeight and WitnessDynamicWeight tell the truth.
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
	for _, p := range m.List {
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
