package registry

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
)

// Entry is a committed entry that waits to be applied.
type Entry struct {
	*raftpb.Entry
	Conf    *raftpb.ConfState        // the new membership, if the entry changes it
	Install *raftpb.SnapshotMetadata // if set, a snapshot to install instead of an entry
}

// RequestID identifies a command for its proposer. Incarnation 0 means that no caller waits for it.
type RequestID struct{ Incarnation, Number uint64 }

// Outcome is the result of an applied command.
type Outcome struct {
	ID     RequestID
	Index  uint64
	Result *pb.Result
}

// Applier applies committed entries to a store. One goroutine owns it.
//
// A batch of entries is one transaction, committed at the index of its last entry. A reader at
// index i therefore sees exactly the entries up to i.
type Applier struct {
	*store.Revision // the newest
	counters        *pb.Counters
	Sessions        map[uint64]*Session
	LeaseState      *lease.State
	paths           paths
	hook            func(point string)

	// Deprecated: RecentStale has no effect.
	RecentStale bool
}

// Session holds the outcomes of one incarnation's requests.
type Session struct {
	*pb.Session
	Outcomes map[uint64]*pb.Session_Done // by number, none below Floor
}

// NewApplier returns an Applier that continues from a revision. It calls hook at each crash point.
func NewApplier(rev *store.Revision, hook func(string)) (*Applier, error) {
	a := &Applier{Revision: rev, Sessions: map[uint64]*Session{}, hook: hook}
	t := tree{txn: rev.Begin()}
	defer t.txn.Discard()
	var err error
	if a.counters, err = t.counters(); err != nil {
		return nil, err
	}
	if a.LeaseState, err = t.leaseState(); err != nil {
		return nil, err
	}
	err = t.txn.Scan([]byte{spaceSession}, nil, math.MaxInt, true, func(_, b []byte) error {
		s := &Session{Session: &pb.Session{}, Outcomes: map[uint64]*pb.Session_Done{}}
		if decodeErr := proto.Unmarshal(b, s.Session); decodeErr != nil {
			return fmt.Errorf("%w: session: %w", dberr.ErrDamaged, decodeErr)
		}
		for _, d := range s.Done {
			s.Outcomes[d.Number] = d
		}
		a.Sessions[s.Incarnation] = s
		return nil
	})
	return a, err
}

// Position returns how far the Applier has applied the log.
func (a *Applier) Position() *Position {
	return &Position{a.Mark.Index, a.Mark.Term, a.LeaseState, time.Duration(a.counters.Time)}
}

// Apply applies committed entries in as few transactions as possible, and calls done after each
// one. After an error, the Applier is in the state of the last call of done.
func (a *Applier) Apply(ents []Entry, done func(*Batch) error) error {
	for len(ents) > 0 && ents[0].GetIndex() <= a.Mark.Index {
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

// try applies as many entries as fit in one transaction.
func (a *Applier) try(ents []Entry) (int, *Batch, error) {
	b := a.newBatch()
	defer func() { b.w.txn.Discard() }()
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
		// A command failed after it had written. Discarding the transaction undoes its writes.
		if n > 0 {
			return a.try(ents[:n]) // apply the earlier entries again without it
		}
		b.w.txn.Discard()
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

// Batch is one transaction of an Applier. The Applier changes only when the batch commits.
type Batch struct {
	Applier       *Applier
	w             writer
	Index         uint64
	term          uint64
	conf          []byte
	LeaseState    *lease.State
	counters      *pb.Counters
	touched       map[uint64]*Session // nil: removed
	Outcomes      []Outcome
	Changes       []*Change
	HiddenChanged bool     // a hidden record changed
	Members       *Members // after the batch, if HiddenChanged is set
}

func (a *Applier) newBatch() *Batch {
	n := a.counters
	count := &pb.Counters{Ordinal: n.Ordinal, History: n.History, Time: n.Time, Volatiles: n.Volatiles}
	return &Batch{
		Applier: a,
		w: writer{
			tree:  tree{txn: a.Begin()},
			paths: &a.paths, count: count,
		},
		Index:      a.Mark.Index,
		conf:       a.Mark.ConfState,
		LeaseState: a.LeaseState,
		counters:   count,
		touched:    map[uint64]*Session{},
	}
}

// A batch takes no further entry beyond these limits, which bound its memory.
const (
	batchWrites = 2048
	batchBytes  = 256 << 10
)

// hasRoom reports whether the batch takes another entry. A batch ends at a comparison point, so
// that all replicas have a revision at that index.
func (b *Batch) hasRoom(e Entry) bool {
	return b.Index == b.Applier.Mark.Index ||
		b.w.writes < batchWrites && b.w.bytes+b.w.old+len(e.Data) < batchBytes &&
			!ComparisonPoint(time.Duration(b.Applier.counters.Time), time.Duration(b.counters.Time))
}

// entry applies one entry. If the command failed after writing, it returns the result, and the
// batch must be discarded. If known is set, it only records that result.
func (b *Batch) entry(e Entry, known *pb.Result) (*pb.Result, error) {
	if e.GetIndex() != b.Index+1 {
		return nil, fmt.Errorf("%w: entry %d follows entry %d", dberr.ErrDamaged, e.GetIndex(), b.Index)
	}
	b.Index, b.term = e.GetIndex(), e.GetTerm()
	if e.Conf != nil {
		var err error
		b.conf, err = proto.Marshal(e.Conf)
		return nil, err
	}
	if len(e.Data) == 0 {
		return nil, nil // the empty entry of a new leader
	}
	c, err := DecodeCommand(e.Data)
	if err != nil {
		return nil, err
	}
	s, again := b.dedupe(c)
	if again {
		return nil, nil
	}
	before := b.w.writes
	change := &Change{Index: b.Index, Time: time.Unix(0, c.Time), Who: DecodeWho(c.Who)}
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
	b.Changes = append(b.Changes, change)
	if c.Version >= NamedVersion && change.Who.IsAnonymous() {
		return nil, nil
	}
	return nil, b.history(change)
}

// dedupe returns the session of a command. again is true if the command must be skipped.
func (b *Batch) dedupe(c *pb.Command) (s *Session, again bool) {
	if c.Incarnation == 0 {
		return nil, false
	}
	id := RequestID{c.Incarnation, c.Number}
	if s = b.session(c.Incarnation); s == nil {
		b.Outcomes = append(b.Outcomes, Outcome{id, b.Index, &pb.Result{Code: pb.Code_CODE_BARRED}})
		return nil, true
	}
	if d := s.Outcomes[c.Number]; d != nil {
		b.Outcomes = append(b.Outcomes, Outcome{id, d.Index, d.Result})
		return s, true
	}
	return s, c.Number < s.Floor // below the floor: already answered
}

// session returns the batch's own copy of a session.
func (b *Batch) session(inc uint64) *Session {
	if s, ok := b.touched[inc]; ok {
		return s
	}
	s := b.Applier.Sessions[inc]
	if s == nil {
		return nil
	}
	s = &Session{
		Session:  &pb.Session{Incarnation: s.Incarnation, Node: s.Node, Ordinal: s.Ordinal, Floor: s.Floor},
		Outcomes: maps.Clone(s.Outcomes),
	}
	b.touched[inc] = s
	return s
}

// finish records a result.
func (b *Batch) finish(c *pb.Command, s *Session, r *pb.Result) {
	id := RequestID{c.Incarnation, c.Number}
	b.Outcomes = append(b.Outcomes, Outcome{id, b.Index, r})
	if s == nil {
		return
	}
	s.Outcomes[c.Number] = &pb.Session_Done{Number: c.Number, Index: b.Index, Result: r}
	if c.Floor > s.Floor {
		s.Floor = c.Floor
		maps.DeleteFunc(s.Outcomes, func(n uint64, _ *pb.Session_Done) bool { return n < s.Floor })
	}
}

// command checks the preconditions and carries out the operations.
func (b *Batch) command(c *pb.Command, change *Change) (*pb.Result, error) {
	w := &b.w
	w.index, w.version, w.time, w.change = b.Index, c.Version, c.Time, change
	if code, err := b.guards(c.Guards); err != nil || code != pb.Code_CODE_OK {
		return &pb.Result{Code: code}, err
	}
	writes, bytes := w.writes, w.bytes
	w.writes, w.bytes = 0, 0
	defer func() { w.writes += writes; w.bytes += bytes }()
	was, time := b.LeaseState, b.counters.Time
	for i, o := range c.Ops {
		var code pb.Code
		var err error
		switch o.Kind { //nolint:exhaustive // the rest is the writer's
		case pb.OpKind_OP_LEASE:
			code, err = b.leaseOp(o)
		case pb.OpKind_OP_CLUSTER_TIME:
			b.counters.Time = max(b.counters.Time, o.Time)
		case pb.OpKind_OP_SET_HIDDEN:
			b.HiddenChanged = true
			code, err = w.op(o)
		default:
			code, err = w.op(o)
		}
		if err != nil {
			return nil, fmt.Errorf("operation %d: %w", i, err)
		}
		if code != pb.Code_CODE_OK {
			b.LeaseState, b.counters.Time = was, time
			return &pb.Result{Code: code, Op: uint32(i)}, nil
		}
	}
	if b.LeaseState == was {
		return &pb.Result{}, nil
	}
	if err := w.set([]byte{spaceLease}, encodeState(b.LeaseState)); err != nil {
		return nil, err
	}
	return &pb.Result{}, b.incarnations(was)
}

// guards checks the preconditions of a command.
func (b *Batch) guards(list []*pb.Guard) (pb.Code, error) {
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
func (b *Batch) leaseOp(o *pb.Op) (pb.Code, error) {
	c, err := DecodeLeaseCommand(o)
	if err != nil {
		return 0, err
	}
	if held, failed := b.w.heldDown(b.LeaseState, c); held || failed != nil {
		return pb.Code_CODE_REFUSED, failed
	}
	s, err := b.LeaseState.Apply(b.Index, b.term, c)
	if err != nil {
		return pb.Code_CODE_REFUSED, nil //nolint:nilerr // all replicas refuse it
	}
	b.LeaseState = s
	return pb.Code_CODE_OK, nil
}

// incarnations creates the session of a new incarnation and removes those of revoked ones. If no
// node was Up before, it starts a new boot session of the cluster.
func (b *Batch) incarnations(was *lease.State) error {
	up := false
	for id, n := range was.Nodes {
		up = up || n.Up
		if now := b.LeaseState.Nodes[id]; n.Up && (!now.Up || now.Incarnation != n.Incarnation) {
			b.touched[uint64(n.Incarnation)] = nil
			if err := b.w.note(ChangeOp{Kind: NodeDown, Node: uint32(id), Incarnation: uint64(n.Incarnation)}); err != nil {
				return err
			}
		}
	}
	for id, n := range b.LeaseState.Nodes { // one at most is new
		if !n.Up || was.Nodes[id].Up && was.Nodes[id].Incarnation == n.Incarnation {
			continue
		}
		b.counters.Ordinal++
		b.touched[uint64(n.Incarnation)] = &Session{
			Session:  &pb.Session{Incarnation: uint64(n.Incarnation), Node: uint64(id), Ordinal: b.counters.Ordinal},
			Outcomes: map[uint64]*pb.Session_Done{},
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

// commit writes the sessions, the counters and the mark, and advances the Applier.
func (b *Batch) commit(last Entry) error {
	for inc, s := range b.touched {
		key := recordKey(spaceSession, inc, 0)
		if s == nil {
			b.w.txn.Delete(key)
		} else {
			b.w.txn.Set(key, s.encode())
		}
	}
	counters, err := proto.Marshal(b.counters)
	if err != nil {
		return err
	}
	b.w.txn.Set([]byte{spaceCounters}, counters)
	if b.HiddenChanged { // before the commit: no read may fail between the commit and its publication
		if b.Members, err = b.w.members(); err != nil {
			return err
		}
	}
	b.Applier.hook("before badger commit")
	rev, err := b.w.txn.Commit(&pb.Mark{Index: last.GetIndex(), Term: last.GetTerm(), Prev: b.Applier.Mark.Index, ConfState: b.conf})
	if err != nil {
		return err
	}
	b.Applier.hook("after badger commit")
	b.Applier.Revision, b.Applier.counters, b.Applier.LeaseState = rev, b.counters, b.LeaseState
	for inc, s := range b.touched {
		if s == nil {
			delete(b.Applier.Sessions, inc)
		} else {
			b.Applier.Sessions[inc] = s
		}
	}
	return nil
}

// encode is deterministic, so that the databases of all nodes are equal.
func (s *Session) encode() []byte {
	s.Done = s.Done[:0]
	for _, n := range slices.Sorted(maps.Keys(s.Outcomes)) {
		s.Done = append(s.Done, s.Outcomes[n])
	}
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(s.Session)
	if err != nil {
		panic(fmt.Sprintf("encode session %d: %v", s.Incarnation, err)) // has no strings: cannot fail
	}
	return b
}

// HistorySlots is the size of the history. The newest record overwrites the oldest.
const HistorySlots = 8192

// history writes one record of who changed what.
func (b *Batch) history(c *Change) error {
	e := eventOf(c)
	if len(e.Ops) == 0 {
		return nil
	}
	rec, err := proto.Marshal(e)
	if err != nil {
		return err
	}
	key := binary.BigEndian.AppendUint64([]byte{spaceHistory}, b.counters.History%HistorySlots)
	b.counters.History++
	b.w.bytes += len(rec) // counts towards the batch limit
	b.w.txn.Set(key, rec)
	return nil
}

// CreateRoot writes the root key into an empty store as entry 1 and returns the new revision.
// conf is the encoded raft membership.
func CreateRoot(empty *store.Revision, security []byte, now time.Time, conf []byte) (*store.Revision, error) {
	root := info{nextSeq: 1, mod: 1, secMod: 1, security: security, lastWrite: now.UnixNano()}
	txn := empty.Begin()
	txn.Set(recordKey(spaceInfo, uint64(Root), 0), root.encode())
	return txn.Commit(&pb.Mark{Index: 1, Term: 1, ConfState: conf})
}

// Position describes how far a replica has applied the log. It is immutable.
type Position struct {
	Index, Term uint64
	State       *lease.State
	Time        time.Duration // cluster time
}
