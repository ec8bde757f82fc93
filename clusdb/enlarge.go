package clusdb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4"

	"clusd/clusdb/pb"
)

// table is the size of Badger's memory table.
func (db *DB) table() int64 {
	if db.large.Load() {
		return largeTable
	}
	return db.memTable
}

// sure is how long a command is that fits into a small memory table without a doubt, unless it deletes keys, whose values it does not name.
const sure = 64 << 10

// fits says whether the memory table takes what an update does.
func (tx *Tx) fits() bool {
	deletes := func(o *pb.Op) bool { return o.Kind == pb.OpKind_OP_DELETE_KEY }
	if !tx.tight && (tx.bytes > sure || slices.ContainsFunc(tx.ops, deletes)) {
		_, _ = tx.read() // it does all that; what else is wrong with it, the outcome tells
	}
	return !tx.tight
}

// loosen waits for large memory tables, so that a change can be tried again that did not fit: errAgain.
func (db *DB) loosen(ctx context.Context) error {
	again := time.NewTicker(10 * time.Millisecond)
	defer again.Stop()
	for !db.large.Load() {
		db.tight.Store(true)
		db.node.queue.push(nil)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-db.done:
			return ErrClosed
		case <-again.C:
		}
	}
	return errAgain
}

// apply applies entries and shows them. When one does not fit, it goes on from there with large memory tables.
func (db *DB) apply(a *applier, ents []entry) error {
	err := a.apply(ents, db.visible)
	if !errors.Is(err, badger.ErrTxnTooBig) || db.table() == largeTable {
		return err
	}
	if err = db.enlarge(a); err != nil {
		return err
	}
	return a.apply(ents, db.visible)
}

// moment is how long new readers wait at first to see whether the tree gets idle.
const moment = 16 * time.Millisecond

// tryEnlarge is enlarge for who can wait.
func (db *DB) tryEnlarge(a *applier) error {
	if db.large.Load() {
		db.tight.Store(false)
		return nil
	}
	return db.tryReopen(a, true)
}

// tryReopen opens the tree again, with large memory tables or small ones. Nothing happens while somebody reads for long.
func (db *DB) tryReopen(a *applier, large bool) error {
	old := db.tree.Load()
	if !old.idle(false) || !old.tidying.TryLock() {
		return nil
	}
	start := time.Now()
	if place := db.withhold(old, max(old.patience, moment)); place != nil {
		close(old.closing)
		return db.reopen(a, old, place, large, start)
	}
	if large { // or who reads for long again and again would keep back the change
		old.patience = min(2*max(old.patience, moment), time.Second)
	}
	old.tidying.Unlock()
	old.retire() // so that idle tells when those have ended who read now
	return nil
}

// enlarge opens the tree again, with large memory tables, for an entry that has to be applied. Readers wait for it, and nothing else that the node
// knows changes.
func (db *DB) enlarge(a *applier) error {
	start, old := time.Now(), db.tree.Load()
	old.leave()
	return db.reopen(a, old, db.shutOut(old), true, start)
}

// reopen closes a tree that has no readers and opens it again. place is what new ones find meanwhile.
func (db *DB) reopen(a *applier, old, place *store, large bool, start time.Time) error {
	shut := time.Now()
	if err := db.closeSlowly(old); err != nil {
		return err
	}
	db.hook("after tree closed")
	db.large.Store(large)
	db.tight.Store(false) // who still waits says so again
	s, mark, err := db.openStore(old.keep)
	if err == nil && mark.Index != a.mark.Index {
		err = errors.Join(fmt.Errorf("%w: it is at index %d, not %d", ErrDamaged, mark.Index, a.mark.Index), s.bdb.Close())
	}
	if err != nil {
		return fmt.Errorf("open the tree again: %w", err)
	}
	a.bdb = s.bdb
	db.tree.Store(s)
	close(place.opening)
	db.hook("after tree opened")
	db.log.Info().Dur("waited", shut.Sub(start)).Dur("took", time.Since(shut)).Int64("memory table", db.table()).Msg("tree opened again")
	return nil
}

// closeSlowly closes a tree, however slow the disk is. Only Close of the database does not wait for ever.
func (db *DB) closeSlowly(s *store) error {
	closed := make(chan error, 1)
	go func() { closed <- s.bdb.Close() }()
	select {
	case err := <-closed:
		return err
	case <-db.done:
	}
	select {
	case err := <-closed:
		return err
	case <-time.After(db.closeWait):
		return ErrClosed
	}
}

// shutOut lets the readers of a tree end, and gives what the next ones find and wait for. Those that read already may take long, as a
// snapshot does, and one may need another one: new ones wait for moments only until the tree is idle in such a moment.
func (db *DB) shutOut(old *store) *store {
	for patience := moment; ; patience *= 2 {
		for old.retire(); !old.idle(false); {
			time.Sleep(time.Millisecond)
		}
		if place := db.withhold(old, patience); place != nil {
			return place
		}
	}
}

// withhold keeps new readers from a tree until it is idle; nil: it was not in that time, and they go on.
func (db *DB) withhold(old *store, patience time.Duration) *store {
	place := &store{opening: make(chan struct{})}
	place.applied.Store(old.applied.Load())
	db.tree.Store(place)
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if old.idle(true) {
			return place
		}
	}
	db.tree.Store(old)
	close(place.opening)
	return nil
}
