package clusdb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/archive"
	"clusd/clusdb/internal/disk"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
	"clusd/clusdb/regf"
	"clusd/clusdb/registry"
	"clusd/clusdb/sd"
)

// readBackup returns the archive of a backup and its hive. It authenticates it with the key of dir.
func readBackup(t *testing.T, dir string, b *Backup) (*archive.Archive, *regf.Key) {
	t.Helper()
	key, err := os.ReadFile(registry.SecretsFile(dir))
	if err != nil {
		t.Fatal(err)
	}
	a, err := archive.Read(bytes.NewReader(b.Data))
	if err != nil {
		t.Fatal(err)
	}
	root, err := regf.Read(a.Member(archive.MemberHive))
	if err = errors.Join(err, a.Authenticate(key)); err != nil {
		t.Fatal(err)
	}
	return a, root
}

// threeWithKeys is three with the key that a real join gives each node.
func (w *world) threeWithKeys() (a, b, c *DB) {
	a, b, c = w.three()
	key, err := readSecretsKey(a.o.Dir)
	if err = errors.Join(err, os.WriteFile(registry.SecretsFile(b.o.Dir), key, 0o600), os.WriteFile(registry.SecretsFile(c.o.Dir), key, 0o600)); err != nil {
		w.t.Fatal(err)
	}
	return a, b, c
}

func dwordIn(root *regf.Key, name string) uint32 {
	v, _ := root.Value(name)
	var n uint32
	for _, b := range slices.Backward(v.Data) {
		n = n<<8 | uint32(b)
	}
	return n
}

// compareHive returns the first difference between a hive's key and a key of the registry.
func compareHive(tx *registry.Tx, id registry.KeyID, k *regf.Key) error {
	info, err := tx.Key(id)
	if err != nil {
		return err
	}
	security, _, err := tx.Security(id)
	if err != nil {
		return err
	}
	if k == nil || len(k.Values) != int(info.Values) || len(k.SubKeys) != int(info.SubKeys) || !bytes.Equal(k.Security, security) ||
		!k.Modified.Equal(info.LastWrite.Truncate(100*time.Nanosecond)) || id != registry.Root && k.Name != info.Name {
		return fmt.Errorf("key %q differs", info.Name)
	}
	i := 0
	for v, verr := range tx.Values(id) {
		if h := k.Values[i]; verr != nil || h.Name != v.Name || h.Type != uint32(v.Type) || !bytes.Equal(h.Data, v.Data) {
			return errors.Join(verr, fmt.Errorf("value %q of key %q differs", v.Name, info.Name))
		}
		i++
	}
	for sub, serr := range tx.SubKeys(id) {
		if serr == nil {
			serr = compareHive(tx, sub.ID, k.Find(sub.Name))
		}
		if serr != nil {
			return serr
		}
	}
	return nil
}

// While clients write through all nodes, each node's archive has every acknowledged write, and its
// snapshot and hive both equal the database at its index.
func TestBackupUnderWrites(t *testing.T) {
	bubble(t, 1, func(w *world) {
		a, b, c := w.threeWithKeys()
		nodes := []*DB{a, b, c}
		w.mu.Lock()
		w.delay = 5 * time.Millisecond
		w.mu.Unlock()
		var acknowledged [3]atomic.Uint32
		var stop atomic.Bool
		var wg sync.WaitGroup
		defer wg.Wait()
		defer stop.Store(true)
		for i, db := range nodes {
			wg.Go(func() {
				for n := uint32(1); !stop.Load(); n++ {
					err := db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error {
						return errors.Join(tx.SetDWord(registry.Root, fmt.Sprint("First", i), n), tx.SetDWord(registry.Root, fmt.Sprint("Second", i), n))
					})
					if err != nil {
						w.t.Errorf("a write failed during the backups: %v", err)
						return
					}
					acknowledged[i].Store(n)
					<-time.After(time.Millisecond)
				}
			})
		}
		for round := range 9 {
			<-time.After(40 * time.Millisecond)
			db := nodes[round%len(nodes)]
			before := [3]uint32{acknowledged[0].Load(), acknowledged[1].Load(), acknowledged[2].Load()}
			_, reader, err := db.reader() // keeps the versions of the archive's index
			if err != nil {
				w.t.Fatal(err)
			}
			backup, err := db.Backup(context.Background(), BackupOptions{})
			if err == nil {
				err = compareWithStore(db, backup)
			}
			if reader.End(); err != nil {
				w.t.Fatal(err)
			}
			_, hive := readBackup(t, db.o.Dir, backup)
			for i, n := range before {
				if first, second := dwordIn(hive, fmt.Sprint("First", i)), dwordIn(hive, fmt.Sprint("Second", i)); first < n || first != second {
					w.t.Errorf("round %d: writer %d was at %d, and the archive has %d and %d", round, i, n, first, second)
				}
			}
			if round == 8 && slices.Contains(before[:], 0) {
				w.t.Errorf("a writer made no progress: %v", before)
			}
		}
	})
}

// compareWithStore compares an archive with the versions that the store still has of its index.
func compareWithStore(db *DB, b *Backup) error {
	a, err := archive.Read(bytes.NewReader(b.Data))
	if err != nil {
		return err
	}
	bdb := db.tree.Load().Badger
	txn := bdb.NewTransactionAt(b.Manifest.Index, false)
	defer txn.Discard()
	mark := &pb.Mark{}
	item, err := txn.Get([]byte{store.MarkKey})
	if err == nil {
		err = item.Value(func(val []byte) error { return proto.Unmarshal(val, mark) })
	}
	if err != nil {
		return err
	}
	then, err := store.NewStore(bdb, mark, 0)
	if err != nil {
		return err
	}
	var snapshot bytes.Buffer
	if err = store.WriteSnapshot(context.Background(), &snapshot, then.Current.Load()); err != nil {
		return err
	}
	if mark.Index != b.Manifest.Index || mark.Term != b.Manifest.Term || !bytes.Equal(snapshot.Bytes(), a.Member(archive.MemberSnapshot)) {
		return fmt.Errorf("the snapshot differs from the database at index %d", b.Manifest.Index)
	}
	hive, err := regf.Read(a.Member(archive.MemberHive))
	if err != nil {
		return err
	}
	tx := registry.NewTx(then.Current.Load(), "", nil)
	defer tx.Discard()
	return compareHive(tx, registry.Root, hive)
}

// The hive can hold whatever clients can store, so that no client can make backups fail.
func TestBackupOfExtremeRegistry(t *testing.T) {
	db := opened(t, formed(t))
	own, _ := sd.DefaultCluster().Marshal()
	update(t, db, func(tx *registry.Tx) error {
		_, _, deepErr := tx.CreateKey(registry.Root, strings.Repeat(`d\`, registry.MaxDepth-1)+"d", nil)
		k, _, err := tx.CreateKey(registry.Root, "ÿ\xed\xa0\x80😀"+strings.Repeat("k", registry.MaxKeyName-4), own)
		_, _, subErr := tx.CreateKey(k, "inherits", nil)
		return errors.Join(deepErr, err, subErr,
			tx.SetValue(k, strings.Repeat("v", registry.MaxValueName), registry.TypeBinary, bytes.Repeat([]byte("long"), registry.MaxValueSize/4)),
			tx.SetValue(k, "", registry.TypeNone, []byte{}), tx.SetDWord(k, `a\b`, 1), tx.SetDWord(k, "\xed\xb0\x80", 2))
	})
	_, reader, err := db.reader()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.End()
	b, err := db.Backup(t.Context(), BackupOptions{})
	if err == nil {
		err = compareWithStore(db, b)
	}
	if err != nil {
		t.Fatal(err)
	}
	a, hive := readBackup(t, db.o.Dir, b)
	if err = ViewArchive(a, db.o.Dir, func(tx *registry.Tx) error { return compareHive(tx, registry.Root, hive) }); err != nil {
		t.Error(err)
	}
	if err = ViewArchive(a, formed(t), nil); !errors.Is(err, archive.ErrForeign) {
		t.Errorf("view with the key of another cluster: %v", err)
	}
}

// Without quorum only a local backup succeeds, and it says that it is local.
func TestBackupWithoutQuorum(t *testing.T) {
	bubble(t, 2, func(w *world) {
		a, _, _ := w.threeWithKeys()
		w.set(a, "Before", 7)
		w.crash(2)
		w.crash(3)
		w.until("the node stops serving", func() bool { return !a.holding.canServeNow() })
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if _, err := a.Backup(ctx, BackupOptions{}); !errors.Is(err, ErrNotReady) {
			w.t.Errorf("backup without quorum: %v", err)
		}
		b, err := a.Backup(ctx, BackupOptions{Local: true})
		if err != nil {
			w.t.Fatal(err)
		}
		if got, hive := readBackup(t, a.o.Dir, b); !got.Manifest.Local || got.Manifest.Node != "NODE1" || dwordIn(hive, "Before") != 7 {
			w.t.Errorf("local backup: %+v", got.Manifest)
		}
	})
}

// A stopped node's backup has the acknowledged writes, even if its store is lost. It leaves the
// database usable.
func TestBackupStopped(t *testing.T) {
	dir := formed(t)
	db := opened(t, dir)
	update(t, db, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "Last", 9) })
	info := BackupInfo{Program: "1.2.3", Writer: []byte("<writer/>")}
	if _, err := BackupStopped(t.Context(), dir, info, BackupOptions{}, testLog(t)); !errors.Is(err, ErrInUse) {
		t.Errorf("backup of an open directory: %v", err)
	}
	if err := db.halt(); err != nil {
		t.Fatal(err)
	}
	for _, state := range []string{"with its store", "from snapshot and log"} {
		b, err := BackupStopped(t.Context(), dir, info, BackupOptions{}, testLog(t))
		if err != nil {
			t.Fatal(state, err)
		}
		a, hive := readBackup(t, dir, b)
		if m := a.Manifest; !m.Local || m.Program != "1.2.3" || string(a.Member(archive.MemberWriter)) != "<writer/>" || dwordIn(hive, "Last") != 9 {
			t.Errorf("%s: %+v", state, m)
		}
		if _, err = os.Stat(disk.FreshDir(dir)); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the temporary copy remains: %v", err)
		}
		if err = os.RemoveAll(filepath.Join(dir, treeDir)); err != nil {
			t.Fatal(err)
		}
	}
	opened(t, dir)
}

// A backup that could not be restored fails: with a wrong key, or from a damaged store.
func TestBackupRefusesBadSource(t *testing.T) {
	dir := formed(t)
	db := opened(t, dir)
	key, _ := os.ReadFile(registry.SecretsFile(dir))
	os.WriteFile(registry.SecretsFile(dir), make([]byte, len(key)), 0o600)
	if _, err := db.Backup(t.Context(), BackupOptions{}); err == nil || !strings.Contains(err.Error(), "cannot be decrypted") {
		t.Errorf("backup with a wrong key: %v", err)
	}
	os.WriteFile(registry.SecretsFile(dir), key, 0o600)

	s := db.tree.Load()
	txn := s.Badger.NewTransactionAt(s.Applied(), true)
	if err := errors.Join(txn.Set([]byte("ystray"), []byte("not from the log")), txn.CommitAt(s.Applied(), nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := db.Backup(t.Context(), BackupOptions{Local: true}); !errors.Is(err, ErrDamaged) {
		t.Errorf("backup of a damaged store: %v", err)
	}
}

func TestBackupIsBounded(t *testing.T) {
	if n := availableMemory(); n == 0 || n == math.MaxUint64 {
		t.Errorf("%d bytes of memory are available", n)
	}
	part := make([]byte, 1<<20)
	for available, want := range map[uint64]string{100 << 20: "10: not enough memory", 1 << 40: "1024: a backup is limited to 1 GiB"} {
		w, parts := boundSnapshot(io.Discard, available), 0
		_, err := w.Write(part)
		for ; err == nil; _, err = w.Write(part) {
			parts++
		}
		if got := fmt.Sprintf("%d: %v", parts, err); !strings.HasPrefix(got, want) {
			t.Errorf("with %d bytes available: %s", available, got)
		}
	}
}

// The key and the node's configuration are in an archive only for the recipients.
func TestBackupRecipients(t *testing.T) {
	dir := formed(t)
	db := opened(t, dir)
	o := BackupOptions{Node: []byte("the configuration")}
	if _, err := db.Backup(t.Context(), o); !errors.Is(err, ErrNoRecipient) {
		t.Errorf("configuration without a recipient: %v", err)
	}
	first, _ := age.GenerateX25519Identity()
	second, _ := age.GenerateX25519Identity()
	update(t, db, func(tx *registry.Tx) error {
		return SetBackupRecipients(tx, []string{first.Recipient().String(), second.Recipient().String()})
	})
	b, err := db.Backup(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	a, _ := readBackup(t, dir, b)
	for _, id := range []archive.Identity{first, second} {
		_, keyErr := a.Key(id)
		node, nodeErr := a.Decrypt(archive.MemberNode, id)
		if keyErr != nil || !bytes.Equal(node, o.Node) {
			t.Errorf("key: %v; configuration: %q, %v", keyErr, node, nodeErr)
		}
	}
}

// All nodes see an announcement until it is withdrawn or its node is Down.
func TestBackupsInProgress(t *testing.T) {
	bubble(t, 3, func(w *world) {
		a, b, _ := w.threeWithKeys()
		await := func(what string, want ...BackupActivity) {
			w.until(what, func() (ok bool) {
				err := a.Local(func(tx *registry.Tx) error {
					list, err := BackupsInProgress(tx)
					ok = slices.Equal(list, want)
					return err
				})
				return ok && err == nil
			})
		}
		backup, err := b.Backup(context.Background(), BackupOptions{})
		if err != nil {
			w.t.Fatal(err)
		}
		if got, _ := readBackup(t, b.o.Dir, backup); !bytes.Contains(got.Member(archive.MemberSnapshot), []byte(`backup\2\archive`)) {
			w.t.Error("the backup was not announced while it was made")
		}
		await("no backup")
		if _, err = b.AnnounceBackup(context.Background(), "frozen"); err != nil {
			w.t.Fatal(err)
		}
		await("a frozen node", BackupActivity{2, "frozen"})
		w.crash(2)
		await("the end of the crashed node's backup")
		w.ready(w.open(2))
		w.equal()
		await("no backup after the restart")
	})
}

// Every release reads the records and secrets in the archive that the first one wrote.
func TestArchiveOfFormat1(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "db")
	key, keyErr := archive.ReadKey("archive/testdata/format1.key")
	a, err := archive.ReadFile("archive/testdata/format1.clusbak")
	if err = errors.Join(err, keyErr, os.WriteFile(registry.SecretsFile(dir), key, 0o600)); err != nil {
		t.Fatal(err)
	}
	hive, err := regf.Read(a.Member(archive.MemberHive))
	if err != nil {
		t.Fatal(err)
	}
	err = ViewArchive(a, dir, func(tx *registry.Tx) error {
		for name, want := range map[string]string{registry.HiddenAuthority: "PRIVATE KEY", "accounts": "operator", hiddenRecipients: "age1"} {
			if plain, openErr := tx.Sealed(name); !bytes.Contains(plain, []byte(want)) {
				t.Errorf("the record %q lacks %q: %v", name, want, openErr)
			}
		}
		return compareHive(tx, registry.Root, hive)
	})
	if err != nil {
		t.Error(err)
	}
}

// Package archive cannot import the versions that it checks.
func TestArchiveKnowsVersions(t *testing.T) {
	if archive.CommandVersion != registry.CommandVersion || archive.RecordFormat != store.RecordFormat {
		t.Error("update the versions in package archive")
	}
}
