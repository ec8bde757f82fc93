package clusdb

import (
	"cmp"
	"context"
	"errors"
	"time"

	"clusd/clusdb/internal/store"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// maxAttempts limits how often Update runs its function. Each conflict means that another change
// succeeded.
const maxAttempts = 256

// begin starts a transaction at the applied index, and returns the function that ends it. It does
// not check the lease.
func (db *DB) begin() (*registry.Tx, func(), error) {
	s, g, err := db.reader()
	if err != nil {
		return nil, nil, err
	}
	tx, end := db.beginOf(s, g)
	return tx, end, nil
}

func (db *DB) beginOf(s *store.Store, g *store.Generation) (*registry.Tx, func()) {
	tx := registry.NewTx(s.Current.Load(), db.o.Dir, txHost{db: db})
	return tx, func() { tx.Discard(); g.End() }
}

// txHost implements registry.Host.
type txHost struct {
	db    *DB
	draft *Draft // nil for a transaction on the database itself
}

func (h txHost) CommandVersion() uint32 { return h.db.members.Load().Version }

func (h txHost) Listings() *registry.Listings {
	if h.draft != nil {
		return &h.draft.listings
	}
	return &h.db.listings
}

func (h txHost) Changes(from, to uint64) ([]*registry.Change, bool) {
	if h.draft != nil {
		return h.draft.between(from, to)
	}
	return h.db.feed.between(from, to)
}

// reader registers a reader of the store, which must call End. It returns ErrNotReady while the
// store is damaged or being replaced.
func (db *DB) reader() (*store.Store, *store.Generation, error) {
	for {
		select {
		case <-db.done:
			return nil, nil, ErrClosed
		default:
		}
		s := db.tree.Load()
		if s == nil {
			return nil, nil, ErrNotReady
		}
		if err := s.Failure(); err != nil {
			return nil, nil, err
		}
		g := s.Begin()
		if db.tree.Load() == s {
			return s, g, nil
		}
		g.End() // replaced
	}
}

// Complete starts a read transaction like View's, without blocking. It returns nil if View would
// wait or fail. The caller must call end soon.
func (db *DB) Complete() (tx *registry.Tx, end func()) {
	if db.stable.load() < db.applied() || !db.holding.canServeNow() {
		return nil, nil
	}
	s, g, err := db.reader()
	if err != nil {
		return nil, nil
	}
	if tx, end = db.beginOf(s, g); db.stable.load() < tx.Index() {
		end()
		return nil, nil
	}
	return tx, end
}

// View runs fn on a consistent snapshot. It returns once that snapshot is complete, which means
// that no node answers from an older one. It returns fn's error unchanged, or ErrNotReady or
// ErrClosed.
func (db *DB) View(ctx context.Context, fn func(tx *registry.Tx) error) error {
	if !db.holding.ensureServing(ctx) {
		return db.notReady()
	}
	seen := uint64(0)
	err := db.Local(func(tx *registry.Tx) error { seen = tx.Index(); return fn(tx) })
	if werr := db.awaitStable(ctx, seen); werr != nil {
		return werr
	}
	return err
}

// awaitStable waits until the index of a read is stable. It returns ErrNotReady after three lease
// lengths, as on a partitioned node.
func (db *DB) awaitStable(ctx context.Context, index uint64) error {
	if db.stable.load() >= index {
		return nil
	}
	limit, cancel := context.WithTimeout(ctx, 3*db.pos.Load().State.Constants.Length)
	defer cancel()
	err := db.stable.wait(limit, db.done, index)
	if err != nil && limit.Err() != nil && ctx.Err() == nil {
		return ErrNotReady
	}
	return err
}

// Local runs fn on this replica without checking the lease. The data may be stale.
func (db *DB) Local(fn func(tx *registry.Tx) error) error {
	tx, end, err := db.begin()
	if err != nil {
		return err
	}
	defer end()
	err = fn(tx)
	return cmp.Or(tx.Err(), err) // fn may have misread a store failure
}

func (db *DB) notReady() error {
	select {
	case <-db.done:
		return ErrClosed
	default:
		return ErrNotReady
	}
}

// Update runs fn on a snapshot and commits its changes atomically. If anything that fn read has
// changed meanwhile, fn runs again, so it must have no other effects. Update returns when the
// change is complete: every node that answers has it, and no client sees it earlier. Changes by ID
// alone (SetValue, SetSecurity) never conflict, and their failure is an OpError.
//
// If ctx ends after the change was proposed, the error is ErrOutcomeUnknown: the change may have
// happened or may still happen. Other errors: ErrNotReady, ErrNoSpace, ErrTooLarge, ErrConflict.
func (db *DB) Update(ctx context.Context, who registry.Who, fn func(tx *registry.Tx) error) error {
	seen, wrote, err := db.commit(ctx, who, false, fn)
	if werr := db.awaitStable(ctx, seen); werr != nil {
		return werr
	}
	if werr := db.stable.wait(ctx, db.done, wrote); werr != nil {
		return errors.Join(ErrOutcomeUnknown, werr)
	}
	return err
}

// leaseWaitTimeout is how long a local command waits for a lease. A node that has stalled gets one
// again within seconds.
const leaseWaitTimeout = 10 * time.Second

// Patiently calls fn again while it returns ErrNotReady, for up to 10 s. fn must have no effect in
// that case. It is for local commands, which cannot turn to another node.
func (db *DB) Patiently(ctx context.Context, fn func() error) error {
	limit := time.NewTimer(leaseWaitTimeout)
	defer limit.Stop()
	step := time.NewTicker(db.tick())
	defer step.Stop()
	for {
		err := fn()
		if !errors.Is(err, ErrNotReady) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-db.done:
			return err
		case <-limit.C:
			return err
		case <-step.C:
		}
	}
}

func (db *DB) patientUpdate(ctx context.Context, who registry.Who, fn func(tx *registry.Tx) error) error {
	return db.Patiently(ctx, func() error { return db.Update(ctx, who, fn) })
}

// Commit is Update for changes that are not reported to a client. It returns when the change is
// durable and applied here, although other nodes may not have it yet. Failover uses it: it may use
// the space reserve and never gets ErrNoSpace.
func (db *DB) Commit(ctx context.Context, who registry.Who, fn func(tx *registry.Tx) error) error {
	_, _, err := db.commit(ctx, who, true, fn)
	return err
}

// Settled waits until everything that this node has applied is complete, so that a client may be
// told of it. Error: ErrOutcomeUnknown.
func (db *DB) Settled(ctx context.Context) error {
	db.holding.recordRequest()
	if err := db.stable.wait(ctx, db.done, db.appliedHere.load()); err != nil {
		return errors.Join(ErrOutcomeUnknown, err)
	}
	return nil
}

// commit repeats attempt until there is no conflict.
func (db *DB) commit(ctx context.Context, who registry.Who, vital bool, fn func(tx *registry.Tx) error) (seen, wrote uint64, err error) {
	if ctx.Value(readOnlyKey{}) != nil {
		return 0, 0, ErrReadOnly
	}
	for range maxAttempts {
		if seen, wrote, err = db.attempt(ctx, who, vital, fn); !errors.Is(err, errRetry) {
			return seen, wrote, err
		}
	}
	return 0, 0, registry.ErrConflict
}

var errRetry = errors.New("conflict")

// attempt runs fn once. The indexes seen and wrote must be stable before a client gets the result.
func (db *DB) attempt(ctx context.Context, who registry.Who, vital bool, fn func(tx *registry.Tx) error) (seen, wrote uint64, err error) {
	inc := db.incarnation.Load() // read first, so that the lease is of this or a later incarnation
	if inc == 0 || !db.holding.ensureServing(ctx) {
		return 0, 0, db.notReady()
	}
	var k *call
	// Wait for the outcome outside the transaction. The apply goroutine, which delivers it, waits
	// for all readers when it installs a snapshot.
	err = db.Local(func(tx *registry.Tx) (err error) {
		tx.BeginUpdate(db.Now(), db.newID)
		err = fn(tx)
		c := tx.Command(who)
		if err != nil || c == nil {
			seen = tx.Index()
			return err
		}
		if err = cmp.Or(tx.Err(), ctx.Err()); err == nil {
			c.Incarnation = inc
			k, err = db.prepare(c)
		}
		return err
	})
	if k == nil {
		return seen, 0, err
	}
	k.useReserve = vital
	o, err := db.propose(ctx, k)
	if errors.Is(err, registry.ErrRevoked) {
		return 0, 0, ErrNotReady // had no effect
	}
	if err != nil {
		return 0, 0, err
	}
	switch o.Result.Code { //nolint:exhaustive // the rest is an error of an operation
	case pb.Code_CODE_OK:
		return 0, o.Index, nil
	case pb.Code_CODE_CONFLICT, pb.Code_CODE_EXISTS:
		return 0, 0, errRetry
	case pb.Code_CODE_BARRED:
		return 0, 0, ErrNotReady
	case pb.Code_CODE_NOT_LEADER:
		return 0, o.Index, registry.ErrNotLeader
	}
	return 0, o.Index, &registry.OpError{Op: int(o.Result.Op), Err: registry.CodeError(o.Result.Code)}
}

// writeIdlePeriod is how long writes must pause before compactions and snapshots start. All nodes
// apply the same entries, so that work loads all of them at once.
const writeIdlePeriod = 250 * time.Millisecond

// applyLoop is the apply goroutine: it owns Badger's writes.
func (db *DB) applyLoop(a *registry.Applier) error {
	batches := 0
	rest := time.NewTimer(writeIdlePeriod)
	defer rest.Stop()
	for {
		idle := false
		select {
		case <-db.done:
			return nil
		case <-rest.C:
			idle = true
		case <-db.node.queue.wake:
		}
		db.awaitThaw()
		var err error
		if a, err = db.applyAll(a, db.node.queue.take()); err != nil {
			return err
		}
		a.Store.AllocateLog()
		if batches++; batches%64 == 0 {
			a.Store.Retire()
		}
		more := a.Store.MaybeCompact(idle && !db.Frozen()) // a compaction cannot wait for the thaw
		if db.snapshotter.maybeSnapshot(idle) || more {
			rest.Reset(writeIdlePeriod)
		}
	}
}

// applyAll applies entries and installs the snapshots among them. It rebuilds the store whenever
// that has failed. It returns the applier to continue with.
func (db *DB) applyAll(a *registry.Applier, ents []registry.Entry) (_ *registry.Applier, err error) {
	for len(ents) > 0 || a.Store.Failure() != nil {
		n := 0
		for n < len(ents) && ents[n].Install == nil {
			n++
		}
		switch {
		case a.Store.Failure() != nil:
			a, ents, err = db.integrity.rebuildStore(a, ents)
		case n == 0:
			a, err = db.reinstall(ents[0].Install)
			ents = ents[1:]
		default:
			if err = a.Apply(ents[:n], db.publishBatch); a.Store.Failure() != nil {
				continue // the entries are applied again after the rebuild
			}
			ents = ents[n:]
		}
		if err != nil {
			return nil, err
		}
	}
	return a, nil
}

// publishBatch shows a committed batch to readers, callers, watchers and the lease leader.
func (db *DB) publishBatch(b *registry.Batch) error {
	if b.HiddenChanged {
		db.membership.setMembers(b.Members)
	}
	db.feed.add(b.Changes, b.Index, db.stable.load()) // first: once the index is visible it can become stable and wake watchers
	b.Applier.Store.Current.Store(b.Applier.Revision)
	was := db.pos.Load()
	now := b.Applier.Position()
	db.pos.Store(now)
	db.appliedHere.advance(b.Index)
	if db.alone.Load() {
		db.advanceStable(b.Index)
	} else {
		db.advanceStable(0)
	}
	db.holding.acknowledge(now)
	db.calls.applied(b.Outcomes, &db.stable)
	if registry.ComparisonPoint(was.Time, now.Time) {
		db.integrity.reachedComparisonPoint(b.Applier.Mark)
	}
	if was.State != b.LeaseState {
		db.holding.onStateChange(was.State, b.LeaseState, b.Applier.Sessions)
	}
	if b.HiddenChanged {
		db.node.post(func() { db.node.reconcileDue = true }) // votes may have to change
	}
	return nil
}

// advanceStable records a reported stable index, or takes 0 after this node has applied more. The
// local stable index never exceeds the applied index, which a dormant node's reports can.
func (db *DB) advanceStable(told uint64) {
	db.reportedStable.advance(told)
	if index := min(db.reportedStable.load(), db.appliedHere.load()); db.stable.advance(index) {
		db.calls.complete(index)
	}
}

// acknowledge tells the lease leader what this node has applied.
func (h *leaseHolder) acknowledge(p *registry.Position) {
	if h.db.node.leader.Load() != h.db.copyID() {
		if inc := h.db.incarnation.Load(); inc != 0 {
			h.toLeader(lease.Ack{Node: lease.NodeID(h.db.NodeID()), Incarnation: lease.Incarnation(inc), Applied: p.Index})
		}
		return
	}
	ack := lease.Ack{Node: lease.NodeID(h.db.NodeID()), Incarnation: lease.Incarnation(h.db.incarnation.Load()), Applied: p.Index}
	h.db.leading.stepLeader(ack, h.db.leading.progress(p, 0))
}

// History returns up to limit matching records, newest first. The history holds the last 8,192
// changes that clients requested.
func (db *DB) History(ctx context.Context, f registry.HistoryFilter, limit int) ([]registry.Event, error) {
	var out []registry.Event
	err := db.View(ctx, func(tx *registry.Tx) (err error) {
		out, err = tx.History(f, limit)
		return err
	})
	return out, err
}
