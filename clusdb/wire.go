package clusdb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
)

// maxFrame limits the size of a frame with several messages. A single message may be larger.
const maxFrame = 1 << 20

// sendFrame sends a frame to another replica. It returns false if the frame was dropped.
func (db *DB) sendFrame(to uint64, urgent bool, f *pb.Frame) bool {
	if db.o.Wire == nil || to == 0 || to == db.copyID() {
		return true
	}
	f.Full, f.Version = db.space.full.Load(), db.version
	f.Stalled, f.Low = db.disks.stalled.Load(), db.space.scarce.Load()
	db.stampClock(f)
	b, err := proto.Marshal(f)
	if err != nil {
		db.log.Error().Err(err).Msg("failed to encode a frame")
		return false
	}
	return db.o.Wire.Send(to, urgent, b)
}

// urgent reports whether a raft message uses the urgent lane. These messages are small, and
// leadership and leases depend on them.
func urgent(t raftpb.MessageType) bool {
	switch t { //nolint:exhaustive // the rest is not
	case raftpb.MessageType_MsgHeartbeat, raftpb.MessageType_MsgHeartbeatResp, raftpb.MessageType_MsgVote, raftpb.MessageType_MsgVoteResp,
		raftpb.MessageType_MsgPreVote, raftpb.MessageType_MsgPreVoteResp, raftpb.MessageType_MsgTimeoutNow, raftpb.MessageType_MsgAppResp:
		return true
	}
	return false
}

// frameKey identifies a frame that is being filled.
type frameKey struct {
	to     uint64
	urgent bool
}

// send sends raft's messages in as few frames as possible.
func (n *raftNode) send(ms []*raftpb.Message) {
	if n.db.o.Wire == nil || len(ms) == 0 { // without a network there is one node, and no store votes
		return
	}
	open := make(map[frameKey]*pb.Frame)
	size := make(map[frameKey]int)
	flush := func(p frameKey) {
		if f := open[p]; f != nil && !n.db.sendFrame(p.to, p.urgent, f) {
			n.unreachable = append(n.unreachable, p.to)
		}
		delete(open, p)
		delete(size, p)
	}
	members := n.db.members.Load()
	for _, m := range ms {
		if members.IsStore(m.GetTo()) {
			n.proxy.Send(m)
			continue
		}
		if m.GetType() == raftpb.MessageType_MsgSnap {
			n.sendSnapshot(m)
			continue
		}
		b, err := proto.Marshal(n.unanswered.trim(m))
		if err != nil {
			n.db.log.Error().Err(err).Msg("failed to encode a raft message")
			continue
		}
		p := frameKey{m.GetTo(), urgent(m.GetType())}
		if open[p] != nil && (size[p]+len(b) > maxFrame || p.urgent && size[p]+len(b) > maxFrame/32) {
			flush(p)
		}
		if open[p] == nil {
			open[p] = &pb.Frame{}
		}
		open[p].Raft = append(open[p].Raft, b)
		size[p] += len(b)
	}
	for p := range open {
		flush(p)
	}
}

// forward hands commands to the leader.
func (n *raftNode) forward(batch []*call) {
	f, size := &pb.Frame{}, 0
	for _, c := range batch {
		c.term, c.age = 0, 0
		if c.forwarded {
			continue // the originating node resends it
		}
		if size > 0 && size+len(c.data) > maxFrame {
			n.db.sendFrame(n.leader.Load(), false, f)
			f, size = &pb.Frame{}, 0
		}
		f.Forward = append(f.Forward, c.data)
		size += len(c.data)
	}
	if size > 0 && n.leader.Load() != 0 {
		n.db.sendFrame(n.leader.Load(), false, f)
	}
}

// sendSnapshot streams the snapshot file that m stands for.
func (n *raftNode) sendSnapshot(m *raftpb.Message) {
	db := n.db
	db.wg.Go(func() {
		status := raft.SnapshotFinish
		if err := db.snapshotter.streamSnapshot(m); err != nil {
			status = raft.SnapshotFailure
			index := m.GetSnapshot().GetMetadata().GetIndex()
			if bad := db.snapshotter.checkSnapshot(index); bad != nil {
				err = bad
				n.log.MarkSnapshotDamaged(index)
			}
			db.log.Warn().Err(err).Uint64("to", m.GetTo()).Msg("failed to send a snapshot")
			if errors.Is(err, peer.ErrInternal) { // the receiver cannot store it, and raft would resend it at once
				select {
				case <-db.done:
				case <-time.After(snapshotPause):
				}
			}
		}
		n.post(func() { n.rn.ReportSnapshot(m.GetTo(), status) })
	})
}

func (sn *snapshotter) streamSnapshot(m *raftpb.Message) error {
	b, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	r, err := sn.openSnapshot(m.GetSnapshot().GetMetadata().GetIndex())
	if err != nil {
		return err
	}
	defer r.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stop := context.AfterFunc(sn.db.ctx, cancel)
	defer stop()
	return sn.db.node.snapshotTurns.run(ctx, func() error { return sn.db.o.Wire.SendSnapshot(ctx, m.GetTo(), b, r) })
}

// Receive handles a frame from the replica from. It may block while raft is busy. It does not
// retain frame.
func (db *DB) Receive(from uint64, frame []byte) {
	f := &pb.Frame{}
	if err := proto.Unmarshal(frame, f); err != nil {
		db.log.Warn().Err(err).Uint64("from", from).Msg("failed to decode a frame")
		return
	}
	db.receiveClock(from, f.WallClock, f.SteadyClock)
	if db.refusesVersion(from, f.Version) { // the hello of an earlier release has no version
		return
	}
	db.peerRuns.note(from, f)
	db.space.setPeerFull(from, f.Full)
	db.disks.receive(from, f)
	db.reported.receive(from, f.Conditions)
	if known, _ := db.membership.versions.Load(from); known != f.Version {
		db.membership.versions.Store(from, f.Version)
	}
	if f.Stable != 0 {
		db.advanceStable(f.Stable)
	}
	if p := db.members.Load().Find(from); p != nil {
		if p.Leaving { // a leaving replica may report, but not renew or join
			f.Renewal, f.Join = nil, nil
		}
		db.leading.stepLeader(leaseInputs(f, lease.NodeID(p.Node))...)
	}
	self := db.NodeID()
	if g := f.Grant; g != nil && g.Node == self {
		db.holding.onGrant(lease.Grant{
			Node: lease.NodeID(g.Node), Incarnation: lease.Incarnation(g.Incarnation), Seq: g.Seq, Length: durationOf(g.Length),
			Serve: g.Serve, Since: g.Since, Stable: g.Stable, Term: g.Term, Applied: g.Applied, Slow: g.Slow,
		})
	}
	if r := f.Refusal; r != nil && r.Node == self {
		db.holding.onRefusal(lease.Refusal{Node: lease.NodeID(r.Node), Incarnation: lease.Incarnation(r.Incarnation)})
	}
	for _, b := range f.Raft {
		if err := db.receiveRaft(from, b); err != nil && !errors.Is(err, ErrClosed) {
			db.log.Warn().Err(err).Uint64("from", from).Msg("rejected a raft message")
		}
	}
	if c := f.Committed; c != nil {
		db.node.post(func() { db.node.commitHint, db.node.commitHintAt = c, db.node.ticks })
	}
	for _, c := range f.Forward {
		db.onForwarded(c)
	}
	if f.Store != nil {
		db.integrity.receiveStoreReport(from, f.Store)
	}
	if p := db.members.Load().Find(from); p != nil && len(f.Told) > 0 {
		db.deliverTold(p.Node, f.Told)
	}
	if f.Witness != nil {
		db.witness.receiveReport(from, f.Witness)
	}
	db.receiveExchange(from, f)
}

// Tell sends data to the OnTold function of the leader. It may be lost. False means that it
// certainly was.
func (db *DB) Tell(data []byte) bool {
	switch lead := db.node.leader.Load(); lead {
	case 0:
		return false
	case db.copyID():
		db.deliverTold(db.NodeID(), data)
		return true
	default:
		return db.sendFrame(lead, false, &pb.Frame{Told: data})
	}
}

// OnTold registers f to receive the data that nodes send with Tell. Calls for one node are
// sequential and in order. f must not block.
func (db *DB) OnTold(f func(node uint32, data []byte)) { db.listener.Store(&f) }

func (db *DB) deliverTold(node uint32, data []byte) {
	if f := db.listener.Load(); f != nil {
		(*f)(node, data)
	}
}

func (db *DB) receiveRaft(from uint64, b []byte) error {
	m := &raftpb.Message{}
	if err := proto.Unmarshal(b, m); err != nil {
		return err
	}
	switch t := m.GetType(); {
	case m.GetFrom() != from:
		return fmt.Errorf("message claims to be from replica %d", m.GetFrom())
	case raft.IsLocalMsg(t), t == raftpb.MessageType_MsgProp, t == raftpb.MessageType_MsgReadIndex, t == raftpb.MessageType_MsgSnap:
		return fmt.Errorf("message of type %v", t)
	case t == raftpb.MessageType_MsgVote && string(m.GetContext()) != transferContext:
		db.elections.contested.Store(m.GetTerm())
	}
	return db.step(m)
}

// step hands a message to raft.
func (db *DB) step(m *raftpb.Message) error {
	select {
	case db.node.recv <- m:
		return nil
	case <-db.done:
		return ErrClosed
	}
}

// ReceiveSnapshot stores the stream that SendSnapshot sent, and then passes the message to raft.
func (db *DB) ReceiveSnapshot(from uint64, message []byte, r io.Reader) error {
	m := &raftpb.Message{}
	if err := proto.Unmarshal(message, m); err != nil {
		return err
	}
	if m.GetType() != raftpb.MessageType_MsgSnap || m.GetFrom() != from {
		return fmt.Errorf("got a message of type %v from replica %d, expected a snapshot from replica %d", m.GetType(), m.GetFrom(), from)
	}
	return db.snapshotter.receiveSnapshot(m, r)
}

// Unreachable tells raft that messages to a replica may have been lost.
func (db *DB) Unreachable(id uint64) { db.node.post(func() { db.node.rn.ReportUnreachable(id) }) }

// Silent is Unreachable by node ID, for the failure detector. It makes raft and the transport probe
// that node sooner.
func (db *DB) Silent(node uint32) {
	id := db.members.Load().ReplicaOf(lease.NodeID(node))
	if id == 0 {
		return
	}
	db.Unreachable(id)
	if db.link != nil {
		db.link.t.Probe(peer.ID(id))
	}
}

// Reachable handles a restored connection. It renews the lease if the replica leads, and campaigns
// soon if there is no leader. A leader renews too: the replica learns from that round who leads.
func (db *DB) Reachable(id uint64) {
	switch db.node.leader.Load() {
	case id, db.copyID():
		db.holding.renew()
	case 0:
		db.node.post(db.node.reconnected)
	}
}

func durationOf(ns int64) time.Duration { return time.Duration(ns) }

// leaseFrame returns the frame for one lease message.
func leaseFrame(m any) *pb.Frame {
	f := &pb.Frame{}
	switch m := m.(type) {
	case lease.Renewal:
		f.Renewal = &pb.LeaseMessage{Node: uint32(m.Node), Incarnation: uint64(m.Incarnation), Seq: m.Seq, Applied: m.Applied, Term: m.Dormant}
	case lease.Grant:
		f.Grant = &pb.LeaseMessage{
			Node: uint32(m.Node), Incarnation: uint64(m.Incarnation), Seq: m.Seq, Length: int64(m.Length), Serve: m.Serve,
			Since: m.Since, Stable: m.Stable, Term: m.Term, Applied: m.Applied, Slow: m.Slow,
		}
	case lease.Refusal:
		f.Refusal = &pb.LeaseMessage{Node: uint32(m.Node), Incarnation: uint64(m.Incarnation)}
	case lease.Ack:
		f.Ack = &pb.LeaseMessage{Node: uint32(m.Node), Incarnation: uint64(m.Incarnation), Applied: m.Applied}
	case lease.Join:
		f.Join = &pb.LeaseMessage{Node: uint32(m.Node), Boot: m.Boot}
	case lease.Stopped:
		f.Stopped = &pb.LeaseMessage{Node: uint32(m.Node), Incarnation: uint64(m.Incarnation), ServerDead: m.ServerDead}
	case lease.ServerDead:
		f.ServerDead = &pb.LeaseMessage{Node: uint32(m.Node), Incarnation: uint64(m.Incarnation)}
	case lease.Left:
		f.Left = &pb.LeaseMessage{Node: uint32(m.Node), Incarnation: uint64(m.Incarnation)}
	case lease.Stable:
		f.Stable = m.Index
	default:
		panic(fmt.Sprintf("no lease message: %T", m))
	}
	return f
}

// leaseInputs returns the lease leader's inputs in a frame from a node. It ignores messages about
// other nodes.
func leaseInputs(f *pb.Frame, from lease.NodeID) []lease.Input {
	var in []lease.Input
	mine := func(m *pb.LeaseMessage) bool { return m != nil && lease.NodeID(m.Node) == from }
	if m := f.Renewal; mine(m) {
		in = append(in, lease.Renewal{Node: from, Incarnation: lease.Incarnation(m.Incarnation), Seq: m.Seq, Applied: m.Applied, Dormant: m.Term})
	}
	if m := f.Ack; mine(m) {
		in = append(in, lease.Ack{Node: from, Incarnation: lease.Incarnation(m.Incarnation), Applied: m.Applied})
	}
	if m := f.Stopped; mine(m) {
		in = append(in, lease.Stopped{Node: from, Incarnation: lease.Incarnation(m.Incarnation), ServerDead: m.ServerDead})
	}
	if m := f.ServerDead; mine(m) {
		in = append(in, lease.ServerDead{Node: from, Incarnation: lease.Incarnation(m.Incarnation)})
	}
	if m := f.Left; mine(m) {
		in = append(in, lease.Left{Node: from, Incarnation: lease.Incarnation(m.Incarnation)})
	}
	if m := f.Join; mine(m) {
		in = append(in, lease.Join{Node: from, Boot: m.Boot})
	}
	return in
}
