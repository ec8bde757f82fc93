package clusdb

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"testing"

	"clusd/clusdb/archive"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
)

// With a new identity, nothing authenticates the records. One record that is changed under correct
// checksums causes at most an error.
func FuzzRestoreRecords(f *testing.F) {
	dir := filepath.Join(tempDir(f), "db")
	if err := Form(dir, FormOptions{Cluster: "CLUS1", Node: "NODE1", Interfaces: loopback()}); err != nil {
		f.Fatal(err)
	}
	b, err := BackupStopped(context.Background(), dir, BackupInfo{}, BackupOptions{}, testLog(f))
	if err != nil {
		f.Fatal(err)
	}
	good, err := archive.Read(bytes.NewReader(b.Data))
	if err != nil {
		f.Fatal(err)
	}
	var keys [][]byte
	if _, err = store.ReadSnapshot(bytes.NewReader(good.Member(archive.MemberSnapshot)), func(_ *pb.SnapshotHeader, key, _ []byte) error {
		if len(keys) == 0 || keys[len(keys)-1][0] != key[0] { // the first record of each kind
			f.Add(uint16(len(keys)), []byte{0, 0, 0, 0, 0, 0, 0, 1}) // as a sub-key, this is the root
			f.Add(uint16(len(keys)), []byte{1})
		}
		keys = append(keys, key)
		return nil
	}); err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, record uint16, value []byte) {
		a, err := withRecord(good, keys[int(record)%len(keys)], value)
		if err != nil {
			t.Fatal(err)
		}
		bare := filepath.Join(t.TempDir(), "db")
		if r, prepareErr := PrepareRestore(bare, a, RestoreOptions{Node: "NODE1", NewIdentity: true}); prepareErr == nil {
			r.Close()
		}
		if !Vacant(filepath.Dir(bare)) {
			t.Error("the machine was changed")
		}
	})
}

// withRecord returns an archive in which one record has another value.
func withRecord(a *archive.Archive, key, value []byte) (*archive.Archive, error) {
	m := a.Manifest
	rev, err := loadRecords(a, m.Index)
	if err != nil {
		return nil, err
	}
	defer rev.Store.Shutdown()
	txn := rev.Begin()
	defer txn.Discard()
	txn.Set(key, value)
	m.Index++
	if rev, err = txn.Commit(&pb.Mark{Index: m.Index, Term: m.Term}); err != nil {
		return nil, err
	}
	var snapshot bytes.Buffer
	err = store.WriteSnapshot(context.Background(), &snapshot, rev)
	data, encodeErr := archive.Encode(&m, make([]byte, 32), []archive.Member{{Name: archive.MemberSnapshot, Data: snapshot.Bytes()}})
	if err = errors.Join(err, encodeErr); err != nil {
		return nil, err
	}
	return archive.Read(bytes.NewReader(data))
}
