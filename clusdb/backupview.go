package clusdb

import (
	"bytes"
	"errors"
	"fmt"

	"clusd/clusdb/archive"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// ViewArchive runs fn on the database in an archive. It first authenticates the archive with the
// key of the database in dir, which also decrypts the secrets. It does not open that database.
// Errors: ErrNoKey, archive.ErrForeign, archive.ErrForged.
func ViewArchive(a *archive.Archive, dir string, fn func(tx *registry.Tx) error) error {
	key, err := readSecretsKey(dir)
	if err != nil {
		return err
	}
	if err = a.Authenticate(key); err != nil {
		return err
	}
	rev, err := loadRecords(a, a.Manifest.Index)
	if err != nil {
		return err
	}
	tx := registry.NewTx(rev, dir, nil)
	err = fn(tx)
	tx.Discard()
	return errors.Join(err, rev.Store.Shutdown())
}

// loadRecords loads an archive's records into a store in memory, as the revision at index. The
// caller shuts the store down.
func loadRecords(a *archive.Archive, index uint64) (*store.Revision, error) {
	s, err := store.OpenMemory(&pb.Mark{})
	if err != nil {
		return nil, err
	}
	txn := s.Current.Load().Begin()
	defer txn.Discard()
	h, err := store.ReadSnapshot(bytes.NewReader(a.Member(archive.MemberSnapshot)), func(_ *pb.SnapshotHeader, key, val []byte) error {
		if key[0] == store.MarkKey {
			return fmt.Errorf("%w: it contains a mark", store.ErrBadSnapshot)
		}
		txn.Set(key, val)
		return nil
	})
	if err == nil && h.Index != a.Manifest.Index {
		err = fmt.Errorf("%w: it has index %d, but the manifest says %d", store.ErrBadSnapshot, h.Index, a.Manifest.Index)
	}
	var rev *store.Revision
	if err == nil {
		rev, err = txn.Commit(&pb.Mark{Index: index, Term: a.Manifest.Term})
	}
	if err != nil {
		return nil, errors.Join(err, s.Shutdown())
	}
	return rev, nil
}
