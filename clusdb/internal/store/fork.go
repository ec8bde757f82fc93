package store

import (
	"clusd/clusdb/pb"
)

// Fork returns a revision that has the changes of the transaction, and exists only in memory. It
// does not hold up the store: it gets the large values that it has not changed from readLarge. The
// transaction must not be used afterwards.
func (t *Txn) Fork(index uint64, readLarge func(key []byte) ([]byte, error)) *Revision {
	t.prepareWrite()
	for key, val := range t.pending {
		if len(val) > MaxResidentValue {
			t.catalog.ReplaceOrInsert(catalogEntry{key, string(val), Checksum([]byte(key), val)})
		}
	}
	mark := &pb.Mark{Index: index, Term: t.base.Mark.Term, Digest: t.digest}
	return &Revision{Store: t.base.Store, Mark: mark, Catalog: t.catalog, readLarge: readLarge}
}

// forkedValue returns a value that the catalog of a fork does not hold.
func (r *Revision) forkedValue(key []byte, e catalogEntry) ([]byte, error) {
	if e.sum == Checksum(key, nil) {
		return nil, nil
	}
	return r.readLarge(key)
}
