package clusdb

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
)

// entry is a committed entry on its way to Badger.
type entry struct {
	*raftpb.Entry
	conf    *raftpb.ConfState        // after the entry, when it changes the membership
	install *raftpb.SnapshotMetadata // no entry: the tree is to be replaced by this snapshot
}

// requestID names a command for its proposer; incarnation 0: nobody waits for it.
type requestID struct{ incarnation, number uint64 }

// outcome is what a command did.
type outcome struct {
	id     requestID
	index  uint64
	result *pb.Result
}

// applier brings Badger forward, entry by entry. One goroutine owns it.
//
// A batch of entries is one transaction, committed at the index of the
// last one: a Badger version is a raft index, so a reader at index i sees
// exactly the entries up to i. The transaction also holds the mark.
type applier struct {
	*revision   // the newest
	counters    *pb.Counters
	sessions    map[uint64]*session
	leaseState  *lease.State
	paths       paths
	recent      map[string][]byte // see remember
	recentStale bool              // recent may have what was never committed
	hook        func(point string)
}

// session is what one incarnation has asked for.
type session struct {
	*pb.Session
	outcomes map[uint64]*pb.Session_Done // by number, none below Floor
}

// newApplier reads the state at a revision.
func newApplier(rev *revision, hook func(string)) (*applier, error) {
	a := &applier{revision: rev, sessions: map[uint64]*session{}, recent: map[string][]byte{}, hook: hook}
	t := tree{txn: rev.begin()}
	defer t.txn.discard()
	var err error
	if a.counters, err = t.counters(); err != nil {
		return nil, err
	}
	if a.leaseState, err = t.leaseState(); err != nil {
		return nil, err
	}
	err = t.txn.scan([]byte{spaceSession}, nil, math.MaxInt, true, func(_, b []byte) error {
		s := &session{Session: &pb.Session{}, outcomes: map[uint64]*pb.Session_Done{}}
		if decodeErr := proto.Unmarshal(b, s.Session); decodeErr != nil {
			return fmt.Errorf("%w: session: %w", ErrDamaged, decodeErr)
		}
		for _, d := range s.Done {
			s.outcomes[d.Number] = d
		}
		a.sessions[s.Incarnation] = s
		return nil
	})
	return a, err
}

func (a *applier) position() *position {
	return &position{a.mark.Index, a.mark.Term, a.leaseState, time.Duration(a.counters.Time)}
}

// apply applies committed entries, in as few transactions as they fit in, and
// calls done after each. After an error the applier is as the last call of done saw it.
func (a *applier) apply(ents []entry, done func(*batch) error) error {
	for len(ents) > 0 && ents[0].GetIndex() <= a.mark.Index {
		ents = ents[1:]
	}
	for len(ents) > 0 {
		n, b, err := a.try(ents)
		if err != nil {
			return err
		}
		if err := done(b); err != nil {
			return err
		}
		ents = ents[n:]
	}
	return nil
}

// try applies as many entries as one transaction takes.
func (a *applier) try(ents []entry) (int, *batch, error) {
	b := a.newBatch()
	defer func() { b.w.txn.discard() }()
	n := 0
	for n < len(ents) && b.hasRoom(ents[n]) {
		failed, err := b.entry(ents[n], nil)
		if err != nil {
			return 0, nil, fmt.Errorf("apply entry %d: %w", ents[n].GetIndex(), err)
		}
		if failed == nil {
			n++
			continue
		}
		// A command failed after it had written. Its writes go away with the transaction.
		if n > 0 {
			return a.try(ents[:n]) // the same again, without it
		}
		b.w.txn.discard()
		b = a.newBatch()
		if _, err := b.entry(ents[0], failed); err != nil {
			return 0, nil, fmt.Errorf("apply entry %d: %w", ents[0].GetIndex(), err)
		}
		n = 1
		break
	}
	if err := b.commit(ents[n-1]); err != nil {
		return 0, nil, fmt.Errorf("apply entries to %d: %w", ents[n-1].GetIndex(), err)
	}
	return n, b, nil
}

// batch is one transaction in the making. The applier changes only when it commits.
type batch struct {
	a             *applier
	w             writer
	index         uint64
	term          uint64
	conf          []byte
	leaseState    *lease.State
	counters      *pb.Counters
	touched       map[uint64]*session // nil: removed
	outcomes      []outcome
	changes       []*Change
	hiddenChanged bool     // a hidden record changed
	members       *members // after the batch, if hidden is set
}

func (a *applier) newBatch() *batch {
	if a.recentStale {
		clear(a.recent)
	}
	a.recentStale = true
	n := a.counters
	count := &pb.Counters{Ordinal: n.Ordinal, History: n.History, Time: n.Time, Volatiles: n.Volatiles}
	return &batch{
		a: a,
		w: writer{
			tree:  tree{txn: a.begin(), recent: a.recent},
			paths: &a.paths, count: count,
		},
		index:      a.mark.Index,
		conf:       a.mark.ConfState,
		leaseState: a.leaseState,
		counters:   count,
		touched:    map[uint64]*session{},
	}
}

// Limits of a batch, beyond which it takes no further entry. They bound the memory that it holds.
const (
	batchWrites = 2048
	batchBytes  = 256 << 10
)

// hasRoom reports whether the batch takes another entry. A batch ends at a comparison point, so that
// all replicas have a revision at that index.
func (b *batch) hasRoom(e entry) bool {
	return b.index == b.a.mark.Index ||
		b.w.writes < batchWrites && b.w.bytes+b.w.old+len(e.Data) < batchBytes &&
			!comparisonPoint(time.Duration(b.a.counters.Time), time.Duration(b.counters.Time))
}

// entry applies one entry. It returns a result other than nil when the command failed but left writes behind;
// then the batch is spoilt. A known result is only recorded.
func (b *batch) entry(e entry, known *pb.Result) (*pb.Result, error) {
	if e.GetIndex() != b.index+1 {
		return nil, fmt.Errorf("%w: entry %d follows entry %d", ErrDamaged, e.GetIndex(), b.index)
	}
	b.index, b.term = e.GetIndex(), e.GetTerm()
	if e.conf != nil {
		var err error
		b.conf, err = proto.Marshal(e.conf)
		return nil, err
	}
	if len(e.Data) == 0 {
		return nil, nil // of a new leader
	}
	c, err := decodeCommand(e.Data)
	if err != nil {
		return nil, err
	}
	s, again := b.dedupe(c)
	if again {
		return nil, nil
	}
	before := b.w.writes
	change := &Change{Index: b.index, Time: time.Unix(0, c.Time), Who: decodeWho(c.Who)}
	r := known
	if r == nil {
		if r, err = b.command(c, change); err != nil {
			return nil, err
		}
		if r.Code != pb.Code_CODE_OK && b.w.writes != before {
			return r, nil
		}
	}
	b.finish(c, s, r)
	if r.Code != pb.Code_CODE_OK || len(change.Ops) == 0 {
		return nil, nil
	}
	b.changes = append(b.changes, change)
	if c.Version >= namedVersion && change.Who.isAnonymous() {
		return nil, nil
	}
	return nil, b.history(change)
}

// dedupe finds the session of a command; again is true when the command must not be applied (again).
func (b *batch) dedupe(c *pb.Command) (s *session, again bool) {
	if c.Incarnation == 0 {
		return nil, false
	}
	id := requestID{c.Incarnation, c.Number}
	if s = b.session(c.Incarnation); s == nil {
		b.outcomes = append(b.outcomes, outcome{id, b.index, &pb.Result{Code: pb.Code_CODE_BARRED}})
		return nil, true
	}
	if d := s.outcomes[c.Number]; d != nil {
		b.outcomes = append(b.outcomes, outcome{id, d.Index, d.Result})
		return s, true
	}
	return s, c.Number < s.Floor // below it: answered long ago, nobody waits
}

// session gives a session that the batch may change.
func (b *batch) session(inc uint64) *session {
	if s, ok := b.touched[inc]; ok {
		return s
	}
	s := b.a.sessions[inc]
	if s == nil {
		return nil
	}
	s = &session{
		Session:  &pb.Session{Incarnation: s.Incarnation, Node: s.Node, Ordinal: s.Ordinal, Floor: s.Floor},
		outcomes: maps.Clone(s.outcomes),
	}
	b.touched[inc] = s
	return s
}

// finish records a result.
func (b *batch) finish(c *pb.Command, s *session, r *pb.Result) {
	id := requestID{c.Incarnation, c.Number}
	b.outcomes = append(b.outcomes, outcome{id, b.index, r})
	if s == nil {
		return
	}
	s.outcomes[c.Number] = &pb.Session_Done{Number: c.Number, Index: b.index, Result: r}
	if c.Floor > s.Floor {
		s.Floor = c.Floor
		maps.DeleteFunc(s.outcomes, func(n uint64, _ *pb.Session_Done) bool { return n < s.Floor })
	}
}

// command checks the guards and carries out the operations.
func (b *batch) command(c *pb.Command, change *Change) (*pb.Result, error) {
	w := &b.w
	w.index, w.time, w.change = b.index, c.Time, change
	if code, err := b.guards(c.Guards); err != nil || code != pb.Code_CODE_OK {
		return &pb.Result{Code: code}, err
	}
	writes, bytes := w.writes, w.bytes
	w.writes, w.bytes = 0, 0
	defer func() { w.writes += writes; w.bytes += bytes }()
	was, time := b.leaseState, b.counters.Time
	for i, o := range c.Ops {
		var code pb.Code
		var err error
		switch o.Kind { //nolint:exhaustive // the rest is the writer's
		case pb.OpKind_OP_LEASE:
			code, err = b.leaseOp(o)
		case pb.OpKind_OP_CLUSTER_TIME:
			b.counters.Time = max(b.counters.Time, o.Time)
		case pb.OpKind_OP_SET_HIDDEN:
			b.hiddenChanged = true
			code, err = w.op(o)
		default:
			code, err = w.op(o)
		}
		if err != nil {
			return nil, fmt.Errorf("operation %d: %w", i, err)
		}
		if code != pb.Code_CODE_OK {
			b.leaseState, b.counters.Time = was, time
			return &pb.Result{Code: code, Op: uint32(i)}, nil
		}
	}
	if b.leaseState == was {
		return &pb.Result{}, nil
	}
	if err := w.set([]byte{spaceLease}, encodeState(b.leaseState)); err != nil {
		return nil, err
	}
	return &pb.Result{}, b.incarnations(was)
}

// guards says whether what the proposer relied on is still so.
func (b *batch) guards(list []*pb.Guard) (pb.Code, error) {
	for _, g := range list {
		if g.Kind == pb.GuardKind_GUARD_TERM {
			if g.Want != b.term {
				return pb.Code_CODE_NOT_LEADER, nil
			}
			continue
		}
		ok, err := b.w.check(g)
		if err != nil {
			return 0, err
		}
		if !ok {
			return pb.Code_CODE_CONFLICT, nil
		}
	}
	return pb.Code_CODE_OK, nil
}

// leaseOp applies a lease command.
func (b *batch) leaseOp(o *pb.Op) (pb.Code, error) {
	c, err := decodeLeaseCommand(o)
	if err != nil {
		return 0, err
	}
	s, err := b.leaseState.Apply(b.index, b.term, c)
	if err != nil {
		return pb.Code_CODE_REFUSED, nil //nolint:nilerr // all copies refuse it
	}
	b.leaseState = s
	return pb.Code_CODE_OK, nil
}

// incarnations gives each new incarnation its session, and takes those of barred ones away. When nobody was Up before, a
// new boot session of the cluster begins.
func (b *batch) incarnations(was *lease.State) error {
	up := false
	for id, n := range was.Nodes {
		up = up || n.Up
		if now := b.leaseState.Nodes[id]; n.Up && (!now.Up || now.Incarnation != n.Incarnation) {
			b.touched[uint64(n.Incarnation)] = nil
			if err := b.w.note(ChangeOp{Kind: NodeDown, Node: uint32(id), Incarnation: uint64(n.Incarnation)}); err != nil {
				return err
			}
		}
	}
	for id, n := range b.leaseState.Nodes { // one at most is new
		if !n.Up || was.Nodes[id].Up && was.Nodes[id].Incarnation == n.Incarnation {
			continue
		}
		b.counters.Ordinal++
		b.touched[uint64(n.Incarnation)] = &session{
			Session:  &pb.Session{Incarnation: uint64(n.Incarnation), Node: uint64(id), Ordinal: b.counters.Ordinal},
			outcomes: map[uint64]*pb.Session_Done{},
		}
		if !up {
			if err := b.w.clearVolatile(); err != nil {
				return err
			}
		}
		return b.w.note(ChangeOp{Kind: NodeUp, Node: uint32(id), Incarnation: uint64(n.Incarnation)})
	}
	return nil
}

// commit writes the mark and what the batch remembers, and makes it visible.
func (b *batch) commit(last entry) error {
	for inc, s := range b.touched {
		key := recordKey(spaceSession, inc, 0)
		if s == nil {
			b.w.txn.delete(key)
		} else {
			b.w.txn.set(key, s.encode())
		}
	}
	counters, err := proto.Marshal(b.counters)
	if err != nil {
		return err
	}
	b.w.txn.set([]byte{spaceCounters}, counters)
	if b.hiddenChanged { // before the commit: no read may fail between the commit and its publication
		if b.members, err = b.w.members(); err != nil {
			return err
		}
	}
	b.a.hook("before badger commit")
	rev, err := b.w.txn.commit(&pb.Mark{Index: last.GetIndex(), Term: last.GetTerm(), Prev: b.a.mark.Index, ConfState: b.conf})
	if err != nil {
		return err
	}
	b.a.hook("after badger commit")
	b.a.revision, b.a.counters, b.a.leaseState, b.a.recentStale = rev, b.counters, b.leaseState, false
	for inc, s := range b.touched {
		if s == nil {
			delete(b.a.sessions, inc)
		} else {
			b.a.sessions[inc] = s
		}
	}
	return nil
}

// encode is deterministic, so that the databases of all nodes are equal.
func (s *session) encode() []byte {
	s.Done = s.Done[:0]
	for _, n := range slices.Sorted(maps.Keys(s.outcomes)) {
		s.Done = append(s.Done, s.outcomes[n])
	}
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(s.Session)
	if err != nil {
		panic(fmt.Sprintf("encode session %d: %v", s.Incarnation, err)) // has no strings: cannot fail
	}
	return b
}

// historySlots bounds the history: the oldest record gives its slot to the newest.
const historySlots = 8192

// history writes one record of who changed what.
func (b *batch) history(c *Change) error {
	e := eventOf(c)
	if len(e.Ops) == 0 {
		return nil
	}
	rec, err := proto.Marshal(e)
	if err != nil {
		return err
	}
	key := binary.BigEndian.AppendUint64([]byte{spaceHistory}, b.counters.History%historySlots)
	b.counters.History++
	b.w.bytes += len(rec) // it takes room too
	b.w.txn.set(key, rec)
	return nil
}
