package clusdb

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/store"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
)

// maxDraftBytes limits the commands of one Draft together.
const maxDraftBytes = 128 << 20

// Draft is a private copy of the database for a dry run. Its changes stay in memory, and reach
// neither the log nor a watcher. It holds no lock and needs no closing. Values of more than 2 KiB
// that it has not written are read from the database as it is then. A Draft is not safe for
// concurrent use.
type Draft struct {
	db       *DB
	revision *store.Revision
	base     uint64             // the index of the copied snapshot
	changes  []*registry.Change // one for each later index
	bytes    int
	listings registry.Listings
}

// NewDraft copies the snapshot of a read transaction. Its cost does not depend on the size.
func (db *DB) NewDraft(tx *registry.Tx) *Draft {
	return &Draft{db: db, base: tx.Index(), revision: tx.Revision().Begin().Fork(tx.Index(), db.readRecord)}
}

// readRecord returns the present value of a record of the store.
func (db *DB) readRecord(key []byte) (value []byte, err error) {
	found := false
	err = db.Local(func(tx *registry.Tx) (failed error) {
		txn := tx.Revision().Begin()
		defer txn.Discard()
		value, found, failed = txn.Get(key)
		return failed
	})
	if err == nil && !found {
		return nil, fmt.Errorf("%w: a value was deleted during the dry run", registry.ErrConflict)
	}
	return value, err
}

// Local runs fn on the present content of the draft.
func (d *Draft) Local(fn func(tx *registry.Tx) error) error {
	tx := registry.NewTx(d.revision, d.db.o.Dir, txHost{d.db, d})
	defer tx.Discard()
	err := fn(tx)
	return cmp.Or(tx.Err(), err)
}

// Update applies the changes of fn to the draft, all or none.
func (d *Draft) Update(fn func(tx *registry.Tx) error) error {
	return d.Local(func(tx *registry.Tx) error {
		tx.BeginUpdate(d.db.Now(), d.db.newID)
		if err := fn(tx); err != nil {
			return err
		}
		command := tx.Command(registry.Who{})
		if command == nil {
			return nil
		}
		if known := tx.Host().CommandVersion(); registry.RequiredVersion(command, known) > known {
			return ErrOldNodes
		}
		d.bytes += proto.Size(command)
		if d.bytes > maxDraftBytes {
			return fmt.Errorf("%w: a dry run changes at most %d MiB", registry.ErrTooLarge, maxDraftBytes>>20)
		}
		next, change, err := tx.Fork(d.db.readRecord)
		if err != nil {
			return err
		}
		d.revision = next
		d.changes = append(d.changes, change)
		return nil
	})
}

// Quorum returns the present votes with the members and the settings of the draft.
func (d *Draft) Quorum() (q quorum.Quorum, err error) {
	err = d.Local(func(tx *registry.Tx) error {
		members, failed := tx.Members()
		if failed != nil {
			return failed
		}
		q, failed = readQuorum(tx, members)
		q.Cuts = tx.Host().(txHost).db.cuts()
		return failed
	})
	return q, err
}

// between implements registry.Host.Changes.
func (d *Draft) between(from, to uint64) ([]*registry.Change, bool) {
	if from < d.base || from > to || to > d.base+uint64(len(d.changes)) {
		return nil, false
	}
	return d.changes[from-d.base : to-d.base : to-d.base], true
}

// ErrReadOnly is the error of a change whose context comes from ReadOnly.
var ErrReadOnly = errors.New("a dry run cannot include this operation")

type readOnlyKey struct{}

// ReadOnly returns a context with which Update and Commit fail. A dry run uses it, so that an
// operation that bypasses the Draft changes nothing.
func ReadOnly(ctx context.Context) context.Context {
	return context.WithValue(ctx, readOnlyKey{}, true)
}

// Writable undoes ReadOnly.
func Writable(ctx context.Context) context.Context { return context.WithValue(ctx, readOnlyKey{}, nil) }
