package clusdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/internal/witness/proxy"
)

// raftNode runs raft. Its goroutine (run) owns the RawNode. It handles proposals, messages and
// ticks, sends raft's messages, and queues writes for the log goroutine and committed entries for
// the apply goroutine. It never waits for the disk.
type raftNode struct {
	db   *DB
	rn   *raft.RawNode
	log  *raftlog.Log
	prop chan *call
	recv chan *raftpb.Message
	ctl  chan func() error // work for the goroutine that owns rn

	leader            atomic.Uint64 // raft ID, 0: none known; other goroutines read it
	leading           bool
	elected           bool // open calls have not been submitted to the new leader yet
	prevented         bool // does not take part in elections yet
	term              uint64
	conf              *raftpb.ConfState // committed membership
	changing          uint64            // index of the last membership change
	reconcileDue      bool              // another change may be due at the next tick
	unreachable       []uint64
	ticked            time.Time      // when the last tick was due
	ticks             int            // ticks since Open
	since             int            // tick at which this node became leader
	leaderHeardAt     int            // tick of the last message from the leader
	leaderKnownAt     int            // last tick at which a leader was known
	timed             time.Duration  // cluster time that was proposed last
	rivalAsked        time.Time      // when a voter with a lower ID last asked for a pre-vote
	hadLeader         bool           // a leader was known at some time in this run
	heard             map[uint64]int // on the leader: tick of each replica's last response
	commitHint        *pb.EntryID    // an entry that another replica reports as committed
	commitHintAt      int            // tick at which the hint arrived
	recentLastIndexes [4]uint64      // end of the log at recent trims, oldest first
	queue             applyQueue
	writes            logQueue
	early             earlyElection
	probe             diskProbe
	poll              transferPoll
	unanswered        unansweredAppends
	snapshotTurns     snapshotTurns
	voteMove          voteMove
	proxy             *proxy.Proxy // answers for witnesses on storage

	mu     sync.Mutex    // protects the following
	posted []func()      // work queued by post
	wake   chan struct{} // holds a token when posted may not be empty
}

const (
	heartbeatTicks = 4
	electionTicks  = 10
	maxBatch       = 1024    // proposals that share one sync
	maxBatchBytes  = 4 << 20 // bytes that share one sync
)

func newNode(db *DB, log *raftlog.Log, applied uint64) (*raftNode, error) {
	rn, err := raft.NewRawNode(&raft.Config{
		ID:                        log.ID.Copy,
		ElectionTick:              electionTicks,
		HeartbeatTick:             heartbeatTicks,
		Storage:                   log,
		Applied:                   applied,
		MaxSizePerMsg:             1 << 20,
		MaxCommittedSizePerReady:  16 << 20,
		MaxInflightMsgs:           256,
		MaxInflightBytes:          64 << 20,
		AsyncStorageWrites:        true,
		CheckQuorum:               true,
		PreVote:                   true,
		DisableProposalForwarding: true,
		StepDownOnRemoval:         true,
		Logger:                    raftLogger{db.log},
	})
	if err != nil {
		return nil, fmt.Errorf("start raft: %w", err)
	}
	n := &raftNode{
		db: db, rn: rn, log: log,
		prop: make(chan *call, maxBatch), recv: make(chan *raftpb.Message, 1024), ctl: make(chan func() error),
		conf: log.Conf, term: log.Hard.GetTerm(), wake: make(chan struct{}, 1), prevented: db.o.PreventQuorum,
		writes: newLogQueue(log.Hard), unanswered: unansweredAppends{}, snapshotTurns: make(snapshotTurns, maxSnapshotSends),
	}
	n.proxy = proxy.New(proxyHost{n}, rn, log, heartbeatTicks)
	n.queue.wake = make(chan struct{}, 1)
	log.RequestSnapshot = func() { db.snapshotter.wantSnapshot() }
	if voters := log.Conf.GetVoters(); len(voters) == 1 && voters[0] == log.ID.Copy && !n.prevented && (db.alone.Load() || db.o.Former != nil) {
		err = rn.Campaign() // the only voter need not wait, unless it may be stale and another node leads
	}
	return n, err
}

// run is the raft goroutine.
func (n *raftNode) run() error {
	n.ticked = time.Now()
	next := time.NewTimer(0)
	defer next.Stop()
	n.early.timer = time.NewTimer(time.Hour)
	n.early.timer.Stop()
	defer n.early.timer.Stop()
	for {
		err := n.advance()
		if err != nil {
			return err
		}
		proposals := n.prop
		if n.leading && n.writes.current != nil {
			proposals = nil // group commit: they wait, and share the next sync
		}
		next.Reset(time.Until(n.ticked.Add(time.Duration(n.idleTicks()) * n.db.tick())))
		select {
		case <-n.db.done:
			return nil
		case <-next.C:
			select {
			case m := <-n.recv: // handle waiting messages before timeouts
				n.step(m)
			default:
			}
			if err = n.runDueTicks(); err == nil && n.leading {
				n.leaderTick()
				n.runPosted() // send lease rounds together with the heartbeats
			}
		case c := <-proposals:
			n.propose(n.batch(c))
		case <-n.writes.done:
			err = n.finishWrite()
		case <-n.early.timer.C:
			n.campaignEarly()
		case m := <-n.recv:
			if !n.leading { // catch up first: a message from the leader resets the election timer
				err = n.runDueTicks()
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

// advance does all of raft's pending work that does not block.
func (n *raftNode) advance() (err error) {
	for err == nil {
		switch {
		case n.rn.HasReady():
			err = n.ready()
		case n.writes.current == nil && len(n.writes.waiting) > 0:
			err = n.startWrite()
		default:
			n.proxy.Poll()
			return nil
		}
	}
	return err
}

// idleTicks returns how many ticks the goroutine may sleep. Wake-ups are most of the cost of an
// idle node.
func (n *raftNode) idleTicks() int {
	switch {
	case n.leader.Load() == 0 || n.leading && (n.reconcileDue || n.probing()) || n.db.calls.waiting():
		return 1
	case n.leading:
		return heartbeatTicks - (n.ticks-n.since)%heartbeatTicks
	}
	return max(1, electionTicks/2-(n.ticks-n.leaderHeardAt))
}

// runDueTicks runs the ticks that are due, up to half an election timeout. If the process was
// paused for longer, the other ticks are dropped, because the messages of that time are still
// unread.
func (n *raftNode) runDueTicks() error {
	tick := n.db.tick()
	for most := electionTicks / 2; most > 0 && time.Since(n.ticked) >= tick; most-- {
		n.ticked = n.ticked.Add(tick)
		if n.ticks++; n.leader.Load() != 0 {
			n.leaderKnownAt = n.ticks
		}
		n.proxy.Tick()
		if n.writes.termDurable() { // an election does not time out while this node's own vote is being written
			n.tick()
		}
		n.applyCommitHint()
		n.retry(false)
		if err := n.trimMemory(); err != nil {
			return err
		}
	}
	if time.Since(n.ticked) >= tick {
		n.ticked = time.Now()
	}
	return nil
}

// post queues f for the raft goroutine without blocking.
func (n *raftNode) post(f func()) {
	n.mu.Lock()
	n.posted = append(n.posted, f)
	n.mu.Unlock()
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

func (n *raftNode) runPosted() {
	n.mu.Lock()
	work := n.posted
	n.posted = nil
	n.mu.Unlock()
	for _, f := range work {
		f()
	}
}

// do runs f on the raft goroutine.
func (n *raftNode) do(f func() error) error {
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

func (n *raftNode) step(m *raftpb.Message) {
	for range maxBatch {
		if n.abstains(m) || m.GetType() == raftpb.MessageType_MsgApp && n.writes.backlogged() {
			return
		}
		n.unanswered.received(m)
		n.proxy.Heard(m.GetFrom())
		if m.GetFrom() == n.leader.Load() {
			n.leaderHeardAt = n.ticks
		}
		if m.GetType() == raftpb.MessageType_MsgHeartbeat && m.GetCommit() > n.log.Last() { // a heartbeat commits only entries that this replica has acknowledged
			n.db.stop(ErrSetBack)
			return
		}
		if n.isTermNotice(m) {
			return
		}
		n.sendCommitHint(m)
		n.forgetResignedLeader(m)
		if err := n.stepRaft(m); err != nil {
			n.db.log.Warn().Err(err).Stringer("type", m.GetType()).Uint64("from", m.GetFrom()).Msg("raft message dropped")
		}
		if m.GetType() == raftpb.MessageType_MsgHeartbeat {
			n.db.holding.renewSoon()
		}
		select {
		case m = <-n.recv:
		default:
			return
		}
	}
}

// stepLocal gives raft a response from this node's own storage, or from a witness store.
func (n *raftNode) stepLocal(m *raftpb.Message) {
	if err := n.stepRaft(m); err != nil {
		n.db.log.Warn().Err(err).Stringer("type", m.GetType()).Msg("raft refused a local message")
	}
}

// stepRaft passes a message to raft, unless it belongs to the poll before a transfer, or to a
// campaign that gives way.
func (n *raftNode) stepRaft(m *raftpb.Message) error {
	if m = n.awaitPoll(m); m == nil || n.givesWay(m) {
		return nil
	}
	if err := n.rn.Step(m); !errors.Is(err, raft.ErrStepPeerNotFound) {
		return err
	}
	return nil
}

// batch returns c and the calls that wait behind it, as many as share one sync.
func (n *raftNode) batch(c *call) []*call {
	calls := []*call{c}
	for size := len(c.data); len(calls) < maxBatch && size < maxBatchBytes; size += len(c.data) {
		select {
		case c = <-n.prop:
			calls = append(calls, c)
		default:
			return calls
		}
	}
	return calls
}

// propose submits calls to raft, or refuses them if this node's or the leader's disk is full. Only
// a call that was never submitted can be refused, because any other may be in a log.
func (n *raftNode) propose(calls []*call) {
	full := sync.OnceValue(func() bool { return n.db.space.low(n.db) || n.db.space.peerFull(n.leader.Load()) })
	n.submit(slices.DeleteFunc(calls, func(c *call) bool {
		if c.forwarded || c.useReserve || c.sent || !full() {
			return false
		}
		n.db.calls.finish(registry.Outcome{ID: c.id}, ErrNoSpace)
		return true
	}))
}

// submit appends calls to the log on the leader, and forwards them on a follower. retry repeats
// those that are lost.
func (n *raftNode) submit(batch []*call) {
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
	m := &raftpb.Message{Type: raftpb.MessageType_MsgProp.Enum(), From: new(n.log.ID.Copy)}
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

// retry submits calls again that may have been lost. Request IDs keep them from being applied
// twice.
func (n *raftNode) retry(now bool) {
	n.submit(n.db.calls.stale(n.leading, n.term, now))
}

// ready processes one Ready. The order of the steps matters for safety.
func (n *raftNode) ready() error {
	rd := n.rn.Ready()
	if rd.SoftState != nil || n.leading && rd.HardState != nil {
		n.onRoleChange(n.rn.BasicStatus())
	}
	for _, r := range rd.ReadStates {
		if c := r.RequestCtx; len(c) == 16 {
			n.db.leading.stepLeader(lease.Confirmed{Term: binary.BigEndian.Uint64(c), Round: binary.BigEndian.Uint64(c[8:])})
		}
	}
	if rd.HardState != nil {
		n.term = rd.GetTerm()
	}
	if len(rd.Entries) > 0 {
		last := rd.Entries[len(rd.Entries)-1].GetIndex()
		n.probe.noteIndex(last)
		n.proxy.Appended(last)
	}
	var out []*raftpb.Message
	var apply *raftpb.Message
	for _, m := range rd.Messages {
		switch m.GetTo() {
		case raft.LocalAppendThread:
			n.writes.add(m)
		case raft.LocalApplyThread:
			apply = m
		default:
			out = append(out, m)
		}
	}
	n.send(n.writes.hold(out))
	if err := n.commit(apply); err != nil {
		return err
	}
	for _, id := range n.unreachable {
		n.rn.ReportUnreachable(id)
	}
	n.unreachable = n.unreachable[:0]
	if n.elected {
		n.elected = false
		n.retry(true)
	}
	return n.log.Shrink(n.trimmableIndex, n.db.logMemory)
}

// commit hands the entries of a MsgStorageApply, if there is one, to the apply goroutine. They are
// committed, and durable in this replica's log.
func (n *raftNode) commit(m *raftpb.Message) error {
	if m == nil {
		return nil
	}
	ents, err := n.committed(m.GetEntries())
	if err != nil {
		return err
	}
	n.queue.push(ents)
	for _, r := range m.GetResponses() {
		n.stepLocal(r)
	}
	return nil
}

// onRoleChange handles a change of leader, role or term.
func (n *raftNode) onRoleChange(s raft.BasicStatus) {
	leading := s.RaftState == raft.StateLeader
	n.db.leading.setLeading(leading, s.GetTerm())
	n.db.noteElection(s)
	if s.Lead == n.leader.Load() && leading == n.leading {
		return
	}
	n.db.log.Info().Uint64("leader", s.Lead).Stringer("role", s.RaftState).Msg("raft leader")
	if leading && !n.leading {
		n.heard, n.since = map[uint64]int{}, n.ticks // all replicas count as just heard
		n.db.membership.versions.Clear()             // they may have been restarted
	}
	n.leader.Store(s.Lead)
	n.leading, n.elected = leading, s.Lead != 0
	n.hadLeader = n.hadLeader || s.Lead != 0
	n.prevented = n.prevented && s.Lead == 0
	n.db.holding.renew()
}

// committed prepares entries for the apply goroutine; changes of the membership take effect here.
func (n *raftNode) committed(es []*raftpb.Entry) ([]registry.Entry, error) {
	out := make([]registry.Entry, len(es))
	for i, e := range es {
		out[i].Entry = e
		took := n.inRaft(n.log.ID.Copy)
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
			return nil, fmt.Errorf("apply entry %d: %w: type %d", e.GetIndex(), registry.ErrUnknown, e.GetType())
		}
		n.setMembership(n.rn.ApplyConfChange(cc), e.GetIndex())
		out[i].Conf = n.conf
		if !n.inRaft(n.log.ID.Copy) && took {
			return nil, ErrEvicted
		}
	}
	return out, nil
}

// setMembership publishes the raft membership that holds from index on.
func (n *raftNode) setMembership(conf *raftpb.ConfState, index uint64) {
	n.conf, n.changing = conf, index
	n.log.SetMembership(conf)
	n.db.setConf(conf, n.rn.BasicStatus().GetCommit())
}

// applyQueue carries committed entries from the raft goroutine to the apply goroutine. It is
// unbounded, so that a slow disk under Badger does not stop heartbeats; its entries are held by the
// log in memory anyway.
type applyQueue struct {
	mu   sync.Mutex // protects the following
	ents []registry.Entry
	wake chan struct{} // holds a token when ents may not be empty
}

func (q *applyQueue) push(ents []registry.Entry) {
	q.mu.Lock()
	q.ents = append(q.ents, ents...)
	q.mu.Unlock()
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *applyQueue) take() []registry.Entry {
	q.mu.Lock()
	defer q.mu.Unlock()
	ents := q.ents
	q.ents = nil
	return ents
}

// tick returns raft's tick interval, which follows the lease constants.
func (db *DB) tick() time.Duration {
	if db.o.Tick != 0 {
		return db.o.Tick
	}
	return db.sizedConstants().Election / electionTicks
}

// sizedConstants returns the lease constants with the election timeout that applies. Nodes of earlier
// releases have the short one, and would miss the rarer heartbeats.
func (db *DB) sizedConstants() lease.Constants {
	s := db.pos.Load().State
	if m := db.members.Load(); m == nil || m.Version < registry.MachineVersion {
		return s.Constants
	}
	return s.Constants.ForNodes(len(s.Nodes))
}
