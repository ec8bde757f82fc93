// Package proxy answers raft's messages for a witness on shared storage. A Proxy decides when the
// store is asked, and runs on raft's goroutine. A Link performs the operations and watches the
// store's health. ../DESIGN.md has the rules.
package proxy

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"clusd/internal/witness"
	"clusd/internal/witness/mirror"
)

// Host is the replica that a Proxy works for. Except for Post, its methods are called on raft's
// goroutine.
type Host interface {
	// Conf returns raft's current membership.
	Conf() *raftpb.ConfState
	// IsStore reports whether a raft ID is that of a witness on storage.
	IsStore(id uint64) bool
	// Link returns the link to such a witness, or nil.
	Link(id uint64) *Link
	// Mirror returns the mirror of such a witness, or nil.
	Mirror(id uint64) *mirror.Mirror
	// Serving reports whether writes wait for a replica, because its node is in the serving set.
	Serving(id uint64) bool
	// MayCampaign reports whether this replica may ask a store for its vote now.
	MayCampaign() bool
	// LeaseTicks returns the length of a lease in ticks.
	LeaseTicks() int
	// Step passes a message to raft.
	Step(m *raftpb.Message)
	// Post runs f on raft's goroutine. It does not block.
	Post(f func())
}

// Proxy stands in for the witnesses of one replica. Only raft's goroutine may use it.
type Proxy struct {
	host    Host
	node    *raft.RawNode
	log     raft.Storage
	self    uint64
	silence int // ticks after which a voter is missing

	now    int
	heard  map[uint64]int    // tick of each replica's last message
	conf   *raftpb.ConfState // the membership from which stores was taken
	stores []uint64          // the witnesses that vote

	term, commit uint64         // as last seen
	waitingSince int            // tick since which an entry has waited and the commit index has not moved
	verdict      uint64         // index of the last lease verdict
	verdictDue   bool           // a verdict was proposed, and its index is not known yet
	nextTag      map[uint64]int // by witness: the first tick at which another tag may be written

	mirrorUntil int              // tick until which the log is copied to disks
	mirrors     []*mirror.Mirror // those that follow the log
}

// New returns the proxy of a raft node, whose heartbeats are heartbeatTicks apart.
func New(host Host, node *raft.RawNode, log raft.Storage, heartbeatTicks int) *Proxy {
	return &Proxy{
		host: host, node: node, log: log, self: node.BasicStatus().ID, silence: 2 * heartbeatTicks,
		heard: map[uint64]int{}, nextTag: map[uint64]int{},
	}
}

// Heard records a message from a replica.
func (p *Proxy) Heard(id uint64) { p.heard[id] = p.now }

// Refused records that a replica refuses connections. It is missing until it is heard again.
func (p *Proxy) Refused(id uint64) { delete(p.heard, id) }

// Needed reports whether a witness votes, and the replicas that answer are no majority without it.
func (p *Proxy) Needed() bool {
	if p.conf != p.host.Conf() {
		p.findStores()
	}
	return len(p.stores) > 0 && (!p.hasMajority(p.conf.GetVoters()) || !p.hasMajority(p.conf.GetVotersOutgoing()))
}

func (p *Proxy) findStores() {
	p.conf, p.stores = p.host.Conf(), p.stores[:0]
	for _, voters := range [][]uint64{p.conf.GetVoters(), p.conf.GetVotersOutgoing()} {
		for _, id := range voters {
			if p.host.IsStore(id) && !slices.Contains(p.stores, id) {
				p.stores = append(p.stores, id)
			}
		}
	}
}

func (p *Proxy) hasMajority(voters []uint64) bool {
	present := 0
	for _, id := range voters {
		if at, ok := p.heard[id]; id == p.self || ok && p.now-at < p.silence {
			present++
		}
	}
	return len(voters) == 0 || present > len(voters)/2
}

// CanElect reports whether a voter and a witness that answers are a majority.
func (p *Proxy) CanElect(voter uint64) bool {
	voters := p.host.Conf().GetVoters()
	return len(voters) <= 3 && slices.Contains(voters, voter) && slices.ContainsFunc(voters, func(id uint64) bool {
		l := p.host.Link(id)
		return l != nil && l.Answers()
	})
}

// Tick advances time. Call it before raft's own tick.
func (p *Proxy) Tick() {
	p.now++
	p.findStores() // the member records may arrive after the membership
	s, leads := p.leaderStatus()
	if !leads {
		p.waitingSince, p.mirrorUntil = p.now, 0
		p.feedMirrors(s)
		return
	}
	p.noteCommit(s)
	if p.feedMirrors(s); !p.Needed() {
		return
	}
	// This reply keeps CheckQuorum from deposing a leader that waits before it writes a tag. It is
	// backed by no read, so it must have no context: a context would confirm a lease round.
	for _, id := range p.stores {
		if l := p.host.Link(id); l != nil && l.Answers() {
			p.host.Step(&raftpb.Message{Type: raftpb.MessageType_MsgHeartbeatResp.Enum(), From: &id, To: &p.self, Term: new(s.GetTerm())})
		}
	}
}

// leaderStatus returns raft's status, and whether this replica leads while a witness votes.
func (p *Proxy) leaderStatus() (s raft.BasicStatus, leads bool) {
	if len(p.stores) == 0 {
		return s, false
	}
	s = p.node.BasicStatus()
	return s, s.RaftState == raft.StateLeader
}

// Send takes a message that raft has sent to a witness. Entries and snapshots are dropped.
func (p *Proxy) Send(m *raftpb.Message) {
	r := witness.Request{Term: m.GetTerm(), Last: witness.Tag{Term: m.GetLogTerm(), Index: m.GetIndex()}}
	switch t := m.GetType(); {
	case t == raftpb.MessageType_MsgPreVote && p.host.MayCampaign():
		r.Kind = witness.PreVote
	case t == raftpb.MessageType_MsgVote && p.host.MayCampaign():
		r.Kind = witness.Vote
	case t == raftpb.MessageType_MsgHeartbeat && len(m.GetContext()) > 0 && p.Needed():
		r.Kind = witness.Round
	default:
		return
	}
	p.ask(m.GetTo(), Question{Request: r, Context: string(m.GetContext())}, func(error) {})
}

// ask submits a question, and gives the answer to raft. Unless the link drops the question, done
// then runs on raft's goroutine. ask returns false if the witness has no link.
func (p *Proxy) ask(id uint64, q Question, done func(error)) bool {
	l := p.host.Link(id)
	if l == nil {
		return false
	}
	l.Submit(q, func(a witness.Answer, err error) {
		p.host.Post(func() {
			if err == nil {
				m := reply(q, a)
				m.From, m.To = &id, &p.self
				p.host.Step(m)
			}
			done(err)
		})
	})
	return true
}

// reply returns the message for an answer, without sender and receiver. A grant carries the term of
// its request. A refusal carries the store's term if that is higher than the asker's.
func reply(q Question, a witness.Answer) *raftpb.Message {
	m := &raftpb.Message{Term: new(q.Term)}
	switch {
	case q.Kind == witness.PreVote:
		m.Type, m.Reject = raftpb.MessageType_MsgPreVoteResp.Enum(), new(!a.Granted)
		if !a.Granted {
			m.Term = new(max(a.Term, q.Term-1)) // a pre-vote is about the asker's next term
		}
	case q.Kind == witness.Vote:
		m.Type, m.Reject, m.Term = raftpb.MessageType_MsgVoteResp.Enum(), new(!a.Granted), new(max(a.Term, q.Term))
	case !a.Granted:
		m.Type, m.Term = raftpb.MessageType_MsgHeartbeatResp.Enum(), new(a.Term)
	case q.Kind == witness.Round:
		m.Type, m.Context = raftpb.MessageType_MsgHeartbeatResp.Enum(), []byte(q.Context)
	default:
		m.Type, m.Index = raftpb.MessageType_MsgAppResp.Enum(), new(q.Last.Index)
	}
	return m
}
