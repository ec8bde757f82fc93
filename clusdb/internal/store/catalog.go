package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/dgraph-io/badger/v4"
	"github.com/google/btree"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/internal/disk"
	"clusd/clusdb/pb"
)

// Badger hides read errors: it treats a bad block as an empty one. So Badger is never asked which
// records exist. The catalog, which is in memory, has the key and the checksum of every record,
// and the value of every small one. Badger only supplies large values. Each value is checked against
// its checksum. DESIGN.md, "Damage", has the argument.

// MaxResidentValue is the size in bytes up to which the catalog holds a value. That covers the
// properties and states of objects, and leaves checkpoints and other bulk data on disk.
const MaxResidentValue = 2 << 10

// catalogEntry describes one replicated record.
type catalogEntry struct {
	key   string
	value string // empty if Badger has to supply it
	sum   uint64
}

func newEntry(key, val []byte, sum uint64) catalogEntry {
	if len(val) > MaxResidentValue {
		val = nil
	}
	both := string(key) + string(val) // one allocation
	return catalogEntry{both[:len(key)], both[len(key):], sum}
}

// catalogDegree is the degree of the B-tree. A write copies one node on each level.
const catalogDegree = 16

func newCatalog() *btree.BTreeG[catalogEntry] {
	return btree.NewG(catalogDegree, func(a, b catalogEntry) bool { return a.key < b.key })
}

// Checksum returns the checksum of a record. Digests are stored and compared between nodes, so
// this function must never change.
func Checksum(key, val []byte) uint64 {
	var d xxhash.Digest
	d.Reset()
	var length [4]byte
	binary.BigEndian.PutUint32(length[:], uint32(len(key)))
	_, _ = d.Write(length[:]) // never fails
	_, _ = d.Write(key)
	_, _ = d.Write(val)
	return d.Sum64()
}

// Revision is the content of a store at one raft index. It is immutable.
type Revision struct {
	Store   *Store
	Mark    *pb.Mark // its Digest is the sum of the checksums in the catalog
	Catalog *btree.BTreeG[catalogEntry]
	cloning sync.Mutex // Clone may run beside readers of the catalog, but not beside another Clone

	readLarge func(key []byte) ([]byte, error) // nil unless it is a fork
}

// loadRevision reads all records at a mark and builds their catalog. It returns ErrDamaged if they
// do not add up to the digest in the mark.
func loadRevision(s *Store, mark *pb.Mark) (*Revision, error) {
	catalog := newCatalog()
	digest, err := scanRecords(s.Badger, mark.Index, func(key, val []byte, sum uint64) error {
		catalog.ReplaceOrInsert(newEntry(key, val, sum))
		return nil
	})
	if err != nil {
		return nil, err
	}
	if mark.Digest != 0 && mark.Digest != digest {
		return nil, fmt.Errorf("%w: %w", dberr.ErrDamaged, ErrDigest(mark, digest))
	}
	mark.Digest = digest
	return &Revision{Store: s, Mark: mark, Catalog: catalog}, nil
}

// ErrDigest returns the error for records that do not add up to the digest in mark.
func ErrDigest(mark *pb.Mark, have uint64) error {
	return fmt.Errorf("the records at index %d have digest %016x, not %016x", mark.Index, have, mark.Digest)
}

// scanRecords visits the replicated records that Badger returns for an index, and returns their
// digest. They are unverified until the caller has checked the digest.
func scanRecords(bdb *badger.DB, index uint64, visit func(key, val []byte, sum uint64) error) (digest uint64, err error) {
	err = disk.CatchFaults(func() error {
		txn := bdb.NewTransactionAt(index, false)
		defer txn.Discard()
		it := txn.NewIterator(badger.IteratorOptions{}) // no prefetching: it reads on other goroutines
		defer it.Close()
		for it.Rewind(); it.Valid(); it.Next() {
			key := it.Item().Key()
			if key[0] == MarkKey {
				continue
			}
			visitErr := it.Item().Value(func(val []byte) error {
				sum := Checksum(key, val)
				digest += sum
				return visit(key, val, sum)
			})
			if visitErr != nil {
				return visitErr
			}
		}
		return nil
	})
	return digest, err
}

// Each visits all replicated records in order. The caller must not act on them until Each has
// returned nil.
func (r *Revision) Each(visit func(key, val []byte) error) error {
	if r.readLarge != nil {
		return errors.New("a fork has no stored records")
	}
	digest, err := scanRecords(r.Store.Badger, r.Mark.Index, func(key, val []byte, _ uint64) error { return visit(key, val) })
	switch {
	case errors.Is(err, disk.ErrUnreadable):
		return r.Store.Fail(err)
	case err != nil:
		return err
	case digest != r.Mark.Digest:
		return r.Store.Fail(ErrDigest(r.Mark, digest))
	}
	return r.Store.Failure()
}

// Txn reads the records of a revision and buffers changes to them. It belongs to one
// goroutine. Once the store has failed, all of its reads and commits fail.
type Txn struct {
	base    *Revision
	reader  *badger.Txn // nil until the first read of a large value
	catalog *btree.BTreeG[catalogEntry]
	digest  uint64
	pending map[string][]byte // nil until the first write; a key that is not in catalog is deleted
}

// Begin starts a transaction on the revision.
func (r *Revision) Begin() *Txn {
	return &Txn{base: r, catalog: r.Catalog, digest: r.Mark.Digest}
}

// Discard releases the transaction.
func (t *Txn) Discard() {
	if t.reader != nil {
		t.reader.Discard()
	}
}

// Get returns the value of a record, which the caller must not change. ok is false if the record
// does not exist.
func (t *Txn) Get(key []byte) (val []byte, ok bool, err error) {
	if err = t.base.Store.Failure(); err != nil {
		return nil, false, err
	}
	e, ok := t.catalog.Get(catalogEntry{key: string(key)})
	if !ok {
		return nil, false, nil
	}
	val, err = t.value(key, e)
	return val, err == nil, err
}

// value returns the value of a record that the catalog lists.
func (t *Txn) value(key []byte, e catalogEntry) (val []byte, err error) {
	if pending, ok := t.pending[e.key]; ok {
		return pending, nil
	}
	if e.value == "" && t.base.readLarge != nil {
		return t.base.forkedValue(key, e)
	}
	if e.value != "" {
		val = []byte(e.value)
	} else if val, err = t.readBadger([]byte(e.key)); err != nil {
		return nil, err
	}
	if Checksum(key, val) != e.sum {
		return nil, t.base.Store.Fail(fmt.Errorf("record %x does not match its checksum", e.key))
	}
	return val, nil
}

// readBadger returns the unverified value of a record that must exist.
func (t *Txn) readBadger(key []byte) (val []byte, err error) {
	s := t.base.Store
	if t.reader == nil {
		t.reader = s.Badger.NewTransactionAt(t.base.Mark.Index, false)
	}
	err = disk.CatchFaults(func() error {
		item, getErr := t.reader.Get(key)
		if getErr != nil {
			return getErr
		}
		val, getErr = item.ValueCopy(nil)
		return getErr
	})
	switch {
	case errors.Is(err, badger.ErrKeyNotFound):
		return nil, s.Fail(fmt.Errorf("record %x is missing", key))
	case errors.Is(err, badger.ErrDBClosed):
		return nil, dberr.ErrClosed
	case err != nil:
		return nil, s.Fail(fmt.Errorf("record %x: %w", key, err))
	}
	return val, nil
}

// Scan visits, in order, up to n records that have a prefix and whose key after the prefix is
// greater than after (nil: from the start). yield may keep its arguments, but must not
// change them.
func (t *Txn) Scan(prefix, after []byte, n int, withValues bool, yield func(suffix, val []byte) error) error {
	if err := t.base.Store.Failure(); err != nil {
		return err
	}
	from := string(prefix)
	if after != nil {
		from += string(after) + "\x00" // the first key that is greater
	}
	var found []catalogEntry
	t.catalog.AscendGreaterOrEqual(catalogEntry{key: from}, func(e catalogEntry) bool {
		if len(found) >= n || !strings.HasPrefix(e.key, from[:len(prefix)]) {
			return false
		}
		found = append(found, e)
		return true
	})
	for _, e := range found {
		var val []byte
		var err error
		key := []byte(e.key)
		if withValues {
			val, err = t.value(key, e)
		}
		if err == nil {
			err = yield(key[len(prefix):], val)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Set writes a record. val must not change afterwards.
func (t *Txn) Set(key, val []byte) {
	t.prepareWrite()
	e := newEntry(key, val, Checksum(key, val))
	old, _ := t.catalog.ReplaceOrInsert(e)
	t.digest += e.sum - old.sum
	t.pending[e.key] = val
}

// Delete removes a record, if it exists.
func (t *Txn) Delete(key []byte) {
	t.prepareWrite()
	if old, ok := t.catalog.Delete(catalogEntry{key: string(key)}); ok {
		t.digest -= old.sum
		t.pending[old.key] = nil
	}
}

// prepareWrite returns the transaction a replica-on-write catalog of its own.
func (t *Txn) prepareWrite() {
	if t.pending != nil {
		return
	}
	t.base.cloning.Lock()
	defer t.base.cloning.Unlock()
	t.catalog, t.pending = t.base.Catalog.Clone(), map[string][]byte{}
}

// Commit writes the changes and then the mark, whose digest it sets, and returns the new revision.
//
// Large changes take several Badger transactions. A crash between them leaves records above the
// newest mark. They are harmless: each is what the log makes of that record at that index.
func (t *Txn) Commit(mark *pb.Mark) (*Revision, error) {
	s := t.base.Store
	if err := s.Failure(); err != nil {
		return nil, err
	}
	mark.Digest = t.digest
	encoded, err := proto.Marshal(mark)
	if err != nil {
		return nil, err
	}
	txn := s.Badger.NewTransactionAt(mark.Index, true)
	defer func() { txn.Discard() }()
	put := func(key, val []byte, deleted bool) error {
		write := func() error {
			if deleted {
				return txn.Delete(key)
			}
			return txn.Set(key, val)
		}
		if writeErr := write(); !errors.Is(writeErr, badger.ErrTxnTooBig) {
			return writeErr
		}
		if writeErr := txn.CommitAt(mark.Index, nil); writeErr != nil {
			return writeErr
		}
		txn = s.Badger.NewTransactionAt(mark.Index, true)
		return write()
	}
	for key, val := range t.pending {
		if err = put([]byte(key), val, val == nil && !t.catalog.Has(catalogEntry{key: key})); err != nil {
			return nil, err
		}
	}
	if err = put([]byte{MarkKey}, encoded, false); err != nil {
		return nil, err
	}
	if err = txn.CommitAt(mark.Index, nil); err != nil {
		return nil, err
	}
	return &Revision{Store: s, Mark: mark, Catalog: t.catalog}, nil
}

// Parts of the record format that the store depends on.
const (
	MarkKey       = 'm'     // key of the applied-index record
	RecordFormat  = 1       // first byte of key and value records; also stored in snapshot headers
	maxRecordSize = 1 << 20 // largest value that Badger keeps out of its value log
)
