package clusdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
)

// node runs raft. Its one goroutine (run) owns the RawNode and the log: it
// takes proposals, messages and ticks, saves what raft wants saved, sends what
// raft wants sent, and queues committed entries for the apply goroutine. While
// it waits for a sync, proposals gather, and the next sync serves them all.
type node struct {
	db   *DB
	rn   *raft.RawNode
	log  *raftLog
	prop chan *call
	recv chan *raftpb.Message
	ctl  chan func() error // work for the goroutine that owns rn

	leader      atomic.Uint64 // raft id, 0: none known; other goroutines read it
	leading     bool
	elected     bool // a leader is known that calls under way have not been submitted to
	prevented   bool // takes no part in an election yet
	term        uint64
	conf        *raftpb.ConfState // of the committed entries
	changing    uint64            // index of the last change of it
	reshaping   bool              // another may be due: the leader looks at the next tick
	unreachable []uint64
	ticked      time.Time      // when the last tick was due
	ticks       int            // so many
	since       int            // ticks when it began to lead
	led         int            // ticks when the leader was heard last
	timed       time.Duration  // cluster time that was proposed last
	campaign    int            // ticks until this node campaigns; 0: as raft decides
	hastened    int            // ticks until it may do so again because its leader seems dead
	heard       map[uint64]int // tick at which a copy was last heard of, as leader
	vouched     *pb.EntryID    // committed, as another copy says; see vouch.go
	vouchedAt   int            // tick
	ends        [4]uint64      // of the log, when forget looked last; the earliest first
	queue       applyQueue
	gathering   gathering
	gathers     atomic.Bool // has to hear when the last round is complete

	mu     sync.Mutex    // protects the following
	posted []func()      // work that nobody waits for
	wake   chan struct{} // holds a token when posted may not be empty
}

const (
	heartbeatTicks = 4
	electionTicks  = 10
	maxBatch       = 1024    // proposals that share one sync
	maxBatchBytes  = 4 << 20 // octets of them
)

func newNode(db *DB, log *raftLog, applied uint64) (*node, error) {
	rn, err := raft.NewRawNode(&raft.Config{
		ID:                        log.id.Copy,
		ElectionTick:              electionTicks,
		HeartbeatTick:             heartbeatTicks,
		Storage:                   log,
		Applied:                   applied,
		MaxSizePerMsg:             1 << 20,
		MaxCommittedSizePerReady:  16 << 20,
		MaxInflightMsgs:           256,
		MaxInflightBytes:          64 << 20,
		CheckQuorum:               true,
		PreVote:                   true,
		DisableProposalForwarding: true,
		StepDownOnRemoval:         true,
		Logger:                    raftLogger{db.log},
	})
	if err != nil {
		return nil, fmt.Errorf("start raft: %w", err)
	}
	n := &node{
		db: db, rn: rn, log: log,
		prop: make(chan *call, maxBatch), recv: make(chan *raftpb.Message, 1024), ctl: make(chan func() error),
		conf: log.conf, term: log.hard.GetTerm(), wake: make(chan struct{}, 1), prevented: db.o.PreventQuorum,
	}
	n.queue.wake = make(chan struct{}, 1)
	log.want = func() { db.wantSnapshot() }
	if voters := log.conf.GetVoters(); len(voters) == 1 && voters[0] == log.id.Copy && !n.prevented && (db.alone.Load() || db.o.Former != nil) {
		err = rn.Campaign() // nobody else can win: no need to wait for a timeout, unless this copy is an old one and another node leads
	}
	return n, err
}

// run is the raft goroutine.
func (n *node) run() error {
	n.ticked = time.Now()
	next, round := time.NewTimer(0), time.NewTimer(0)
	defer next.Stop()
	defer round.Stop()
	for {
		for n.rn.HasReady() {
			if err := n.ready(); err != nil {
				return err
			}
		}
		var err error
		if len(n.gathering.calls) > 0 {
			wait := n.hold()
			if wait <= 0 {
				n.propose(n.gathering.begin(time.Now()))
				continue
			}
			round.Reset(wait)
		}
		next.Reset(time.Until(n.ticked.Add(time.Duration(n.idleTicks()) * n.db.tick())))
		select {
		case <-n.db.done:
			return nil
		case <-next.C:
			select {
			case m := <-n.recv: // what has come already is not late
				n.step(m)
			default:
			}
			if err = n.pass(); err == nil && n.leading {
				n.govern()
				n.runPosted() // a round of the leases goes with raft's heartbeats
			}
		case c := <-n.prop:
			n.gather(c)
		case <-round.C:
		case m := <-n.recv:
			if !n.leading { // the messages of a leader hold its followers back, so those must know how late it is
				err = n.pass()
			}
			n.step(m)
		case <-n.wake:
			n.runPosted()
		case f := <-n.ctl:
			err = f()
		}
		if err != nil {
			return err
		}
	}
}

// idleTicks is after how many ticks there is something to do, if nothing else happens: most of what an idle node costs is to wake up.
func (n *node) idleTicks() int {
	switch {
	case n.campaign > 0 || n.leader.Load() == 0 || n.leading && n.reshaping || n.db.calls.waiting():
		return 1
	case n.leading:
		return heartbeatTicks - (n.ticks-n.since)%heartbeatTicks
	}
	return max(1, electionTicks/2-(n.ticks-n.led))
}

// pass lets the ticks happen whose time has come. When this process was stopped for longer than it may be idle, the rest of them never
// happened: the messages of that time are still to be read.
func (n *node) pass() error {
	tick := n.db.tick()
	for most := electionTicks / 2; most > 0 && time.Since(n.ticked) >= tick; most-- {
		n.ticked = n.ticked.Add(tick)
		n.ticks++
		n.tick()
		n.learn()
		n.hastenTick()
		n.retry(false)
		if err := n.forget(); err != nil {
			return err
		}
	}
	if time.Since(n.ticked) >= tick {
		n.ticked = time.Now()
	}
	return nil
}

// post has f run on the raft goroutine and does not block.
func (n *node) post(f func()) {
	n.mu.Lock()
	n.posted = append(n.posted, f)
	n.mu.Unlock()
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

func (n *node) runPosted() {
	n.mu.Lock()
	work := n.posted
	n.posted = nil
	n.mu.Unlock()
	for _, f := range work {
		f()
	}
}

// do runs f on the raft goroutine.
func (n *node) do(f func() error) error {
	result := make(chan error, 1)
	select {
	case n.ctl <- func() error { result <- f(); return nil }:
	case <-n.db.done:
		return ErrClosed
	}
	select {
	case err := <-result:
		return err
	case <-n.db.done:
		return ErrClosed
	}
}

func (n *node) step(m *raftpb.Message) {
	for range maxBatch {
		if n.abstains(m) {
			return
		}
		if m.GetFrom() == n.leader.Load() {
			n.led = n.ticks
		}
		if m.GetType() == raftpb.MessageType_MsgHeartbeat && m.GetCommit() > n.log.last() { // it tells no more than this copy has acknowledged
			n.db.stop(ErrSetBack)
			return
		}
		n.vouch(m)
		if err := n.rn.Step(m); err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) {
			n.db.log.Warn().Err(err).Stringer("type", m.GetType()).Uint64("from", m.GetFrom()).Msg("raft message dropped")
		}
		if m.GetType() == raftpb.MessageType_MsgHeartbeat {
			n.db.renewSoon()
		}
		select {
		case m = <-n.recv:
		default:
			return
		}
	}
}

// gather takes c and all that wait behind it, as many as one round takes.
func (n *node) gather(c *call) {
	runtime.Gosched() // who was answered together asks together: they share a frame to the leader
	g, now := &n.gathering, time.Now()
	for g.add(c, now); !g.full(); g.add(c, now) {
		select {
		case c = <-n.prop:
			continue
		default:
		}
		return
	}
}

// hold says how much longer to wait with the next round. Only a leader waits.
func (n *node) hold() time.Duration {
	if !n.leading {
		n.gathers.Store(false)
		return 0
	}
	n.gathers.Store(true) // before it looks
	wait := time.Until(n.gathering.due(time.Now(), n.log.last(), n.db.stable.load()))
	n.gathers.Store(wait > 0)
	return wait
}

// complete is called when the log is complete up to a later index than before.
func (n *node) complete() {
	if n.gathers.Load() {
		n.post(func() {})
	}
}

// propose hands calls to raft. Only what was never submitted can be refused for lack of space: the rest may be
// in a log. So the node that a client asks does that, also for its leader.
func (n *node) propose(calls []*call) {
	full := sync.OnceValue(func() bool { return n.db.space.low(n.db) || n.db.space.lacks(n.leader.Load()) })
	n.submit(slices.DeleteFunc(calls, func(c *call) bool {
		if c.forwarded || c.vital || c.sent || !full() {
			return false
		}
		n.db.calls.finish(outcome{id: c.id}, ErrNoSpace)
		return true
	}))
}

// submit appends proposals to the log when this node leads, or hands them to the forwarder. Those that get lost come
// back with retry.
func (n *node) submit(batch []*call) {
	if len(batch) == 0 {
		return
	}
	for _, c := range batch {
		c.sent = true
	}
	if !n.leading {
		n.forward(batch)
		return
	}
	m := &raftpb.Message{Type: raftpb.MessageType_MsgProp.Enum(), From: new(n.log.id.Copy)}
	for _, c := range batch {
		m.Entries = append(m.Entries, &raftpb.Entry{Data: c.data})
	}
	err := n.rn.Step(m)
	for _, c := range batch {
		c.age = 0
		if c.term = n.term; err != nil {
			c.term = 0
		}
	}
}

// retry submits again what may have got lost: the request id keeps it from happening twice.
func (n *node) retry(now bool) {
	n.submit(n.db.calls.stale(n.leading, n.term, now))
}

// ready does what raft asks for, in the order that its safety needs.
func (n *node) ready() error {
	rd := n.rn.Ready()
	if rd.SoftState != nil || n.leading && rd.HardState != nil {
		n.soft(n.rn.BasicStatus())
	}
	for _, r := range rd.ReadStates {
		if c := r.RequestCtx; len(c) == 16 {
			n.db.stepLeases(lease.Confirmed{Term: binary.BigEndian.Uint64(c), Round: binary.BigEndian.Uint64(c[8:])})
		}
	}
	// A leader may send entries before its own copy is durable, but not in a term that is not durable.
	early := n.leading && (rd.HardState == nil || rd.GetTerm() == n.term)
	if early {
		n.send(rd.Messages)
	}
	if rd.HardState != nil {
		n.term = rd.GetTerm()
	}
	if !raft.IsEmptySnap(rd.Snapshot) {
		if err := n.install(&rd); err != nil {
			return err
		}
	}
	// What is committed and on the disk already is applied while the rest is synced.
	synced := durable(&rd)
	if err := n.commit(rd.CommittedEntries[:synced]); err != nil {
		return err
	}
	if rd.MustSync {
		n.db.hook("before log append")
	}
	if err := n.log.save(&rd); err != nil {
		return err
	}
	if rd.MustSync {
		n.db.hook("after log append")
	}
	if !early {
		n.send(rd.Messages)
	}
	if err := n.commit(rd.CommittedEntries[synced:]); err != nil {
		return err
	}
	n.rn.Advance(rd)
	for _, id := range n.unreachable {
		n.rn.ReportUnreachable(id)
	}
	n.unreachable = n.unreachable[:0]
	if n.elected {
		n.elected = false
		n.retry(true)
	}
	return n.log.shrink(n.spare, n.db.logMemory)
}

// durable counts the committed entries that an earlier save has made durable here.
func durable(rd *raft.Ready) int {
	committed := len(rd.CommittedEntries)
	switch {
	case !raft.IsEmptySnap(rd.Snapshot):
		return 0 // the log begins anew
	case len(rd.Entries) == 0:
		return committed
	}
	first := rd.Entries[0].GetIndex()
	return sort.Search(committed, func(i int) bool { return rd.CommittedEntries[i].GetIndex() >= first })
}

// commit hands entries to the apply goroutine.
func (n *node) commit(es []*raftpb.Entry) error {
	ents, err := n.committed(es)
	if err == nil && len(ents) > 0 {
		n.queue.push(ents)
	}
	return err
}

// soft takes a change of leader, of role or of the leader's term.
func (n *node) soft(s raft.BasicStatus) {
	leading := s.RaftState == raft.StateLeader
	n.db.leads(leading, s.GetTerm())
	if s.Lead == n.leader.Load() && leading == n.leading {
		return
	}
	n.db.log.Info().Uint64("leader", s.Lead).Stringer("role", s.RaftState).Msg("raft leader")
	if leading && !n.leading {
		n.heard, n.since = map[uint64]int{}, n.ticks // all count as heard of now
		n.db.versions.Clear()                        // they may have been restarted
		n.gathering.restart()
	}
	n.leader.Store(s.Lead)
	n.leading, n.elected = leading, s.Lead != 0
	n.prevented = n.prevented && s.Lead == 0
	n.db.renew()
}

// committed prepares entries for the apply goroutine; changes of the membership take effect here.
func (n *node) committed(es []*raftpb.Entry) ([]entry, error) {
	out := make([]entry, len(es))
	for i, e := range es {
		out[i].Entry = e
		took := n.takesPart(n.log.id.Copy)
		var cc raftpb.ConfChangeI
		switch e.GetType() {
		case raftpb.EntryType_EntryNormal:
			continue
		case raftpb.EntryType_EntryConfChange:
			c := &raftpb.ConfChange{}
			if err := proto.Unmarshal(e.Data, c); err != nil {
				return nil, fmt.Errorf("apply entry %d: %w", e.GetIndex(), err)
			}
			cc = c
		case raftpb.EntryType_EntryConfChangeV2:
			c := &raftpb.ConfChangeV2{}
			if err := proto.Unmarshal(e.Data, c); err != nil {
				return nil, fmt.Errorf("apply entry %d: %w", e.GetIndex(), err)
			}
			cc = c
		default:
			return nil, fmt.Errorf("apply entry %d: %w: type %d", e.GetIndex(), errUnknown, e.GetType())
		}
		n.member(n.rn.ApplyConfChange(cc), e.GetIndex())
		out[i].conf = n.conf
		if !n.takesPart(n.log.id.Copy) && took {
			return nil, ErrEvicted
		}
	}
	return out, nil
}

// member takes the membership as of an index.
func (n *node) member(conf *raftpb.ConfState, index uint64) {
	n.conf, n.changing = conf, index
	n.log.member(conf)
	n.db.setConf(conf, n.rn.BasicStatus().GetCommit())
}

// install takes a snapshot whose file ReceiveSnapshot has made durable: it becomes the beginning of the log, and the
// apply goroutine rebuilds the tree from it. After a crash in between, Open does.
func (n *node) install(rd *raft.Ready) error {
	m := rd.Snapshot.GetMetadata()
	if s := rd.HardState; s != nil { // the entries behind the snapshot are saved later, and that they are committed with them
		n.log.hard = &raftpb.HardState{Term: s.Term, Vote: s.Vote, Commit: new(m.GetIndex())}
	}
	if err := n.log.mark(m); err != nil {
		return err
	}
	n.db.hook("after received mark")
	if err := n.log.ApplySnapshot(rd.Snapshot); err != nil {
		return err
	}
	n.member(m.GetConfState(), m.GetIndex())
	n.queue.push([]entry{{install: m}})
	return nil
}

// applyQueue carries committed entries from the raft goroutine to the apply goroutine. It is unbounded, so that a slow
// disk under Badger does not stop heartbeats; its entries are held by the log in memory anyway.
type applyQueue struct {
	mu   sync.Mutex // protects the following
	ents []entry
	wake chan struct{} // holds a token when ents may not be empty
}

func (q *applyQueue) push(ents []entry) {
	q.mu.Lock()
	q.ents = append(q.ents, ents...)
	q.mu.Unlock()
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *applyQueue) take() []entry {
	q.mu.Lock()
	defer q.mu.Unlock()
	ents := q.ents
	q.ents = nil
	return ents
}
