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
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"
	"github.com/rs/zerolog"
	"go.etcd.io/raft/v3/raftpb"

	"clusd/clusdb/archive"
	"clusd/clusdb/internal/disk"
	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/regf"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// BackupInfo is what the program adds to every archive.
type BackupInfo struct {
	Program string // version of the program
	Writer  []byte // the writer metadata document; nil: none
}

// BackupOptions select the form of one backup.
type BackupOptions struct {
	// Local takes what this replica has applied. It needs no quorum, but may lack changes.
	Local bool
	// Node is a tar file of the node's configuration, or nil. It is encrypted to the recovery
	// recipients. If there are none, the backup fails with ErrNoRecipient.
	Node []byte
}

// Backup is a verified archive in memory. archive.WriteFile stores it.
type Backup struct {
	Manifest *archive.Manifest
	Data     []byte
}

// backups is the state of a replica's backups.
type backups struct {
	once sync.Once     // creates turn
	turn chan struct{} // holds a token while an archive is made
	info atomic.Pointer[BackupInfo]
}

// SetBackupInfo sets what later archives say about the program.
func (db *DB) SetBackupInfo(info BackupInfo) { db.snapshotter.backups.info.Store(&info) }

// Backup makes an archive of the database at one index. Unless it is local, the archive has every
// change that was complete before the call. It delays no write, and writes no file. A node makes
// one archive at a time, so the call may wait. Errors: ErrNotReady, ErrDamaged, ErrNoKey,
// ErrNoRecipient, archive.ErrTooLarge.
func (db *DB) Backup(ctx context.Context, o BackupOptions) (*Backup, error) {
	state := &db.snapshotter.backups
	state.once.Do(func() { state.turn = make(chan struct{}, 1) })
	select {
	case state.turn <- struct{}{}:
		defer func() { <-state.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var c *backupContent
	read := func(tx *registry.Tx) (err error) {
		c, err = readBackupContent(ctx, tx, db.id, db.Now())
		return err
	}
	var err error
	if o.Local {
		err = db.Local(read)
	} else {
		var end func()
		if end, err = db.AnnounceBackup(ctx, "archive"); err != nil {
			return nil, err
		}
		defer end()
		err = db.View(ctx, read)
	}
	if err != nil {
		return nil, err
	}
	var info BackupInfo
	if set := state.info.Load(); set != nil {
		info = *set
	}
	return c.encode(info, o)
}

// BackupStopped makes a local archive of the database in dir, which must not be open. Errors:
// ErrInUse and those of DB.Backup.
func BackupStopped(ctx context.Context, dir string, info BackupInfo, o BackupOptions, log zerolog.Logger) (b *Backup, err error) {
	if ok, e := Exists(dir); e != nil || !ok {
		return nil, errors.Join(fmt.Errorf("no cluster database in %s", dir), e)
	}
	lock, pid, err := lockDir(dir)
	if err != nil {
		return nil, err
	}
	var c *backupContent
	err = readStopped(dir, log, func(tx *registry.Tx, id *pb.LogID) (readErr error) {
		c, readErr = readBackupContent(ctx, tx, id, time.Now())
		return readErr
	})
	if err = errors.Join(err, unlockDir(lock, pid)); err != nil {
		return nil, err
	}
	o.Local = true
	return c.encode(info, o)
}

// readStopped runs fn on a temporary copy of the database in dir, whose lock the caller holds. The
// copy has the whole log applied, because entries not known to be committed may have been
// acknowledged.
func readStopped(dir string, logger zerolog.Logger, fn func(tx *registry.Tx, id *pb.LogID) error) (err error) {
	marks, _, err := raftlog.Scan(filepath.Join(dir, logDir))
	if err != nil {
		return err
	}
	log, err := raftlog.Open(filepath.Join(dir, logDir), marks)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.WAL.Close()) }()
	if log.Last() == emptyIndex {
		return errNothingReceived
	}
	scratch := filepath.Join(disk.FreshDir(dir), "read") // Open removes it after a crash
	if err = errors.Join(os.RemoveAll(disk.FreshDir(dir)), os.MkdirAll(scratch, 0o700)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(disk.FreshDir(dir))) }()
	s, err := copyTree(dir, scratch, log, logger)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Shutdown()) }()
	a, err := applyWholeLog(s.Current.Load(), log)
	if err != nil {
		return err
	}
	tx := registry.NewTx(a.Revision, dir, nil)
	defer tx.Discard()
	return fn(tx, log.ID)
}

// applyWholeLog applies all entries after rev, without the changes of raft's membership.
func applyWholeLog(rev *store.Revision, log *raftlog.Log) (*registry.Applier, error) {
	a, err := registry.NewApplier(rev, func(string) {})
	if err != nil || log.Last() <= rev.Mark.Index {
		return a, err
	}
	rest, err := log.Entries(rev.Mark.Index+1, log.Last()+1, ^uint64(0))
	if err != nil {
		return nil, err
	}
	ents := make([]registry.Entry, len(rest))
	for i, e := range rest {
		if e.GetType() != raftpb.EntryType_EntryNormal {
			e = &raftpb.Entry{Index: e.Index, Term: e.Term}
		}
		ents[i].Entry = e
	}
	return a, a.Apply(ents, func(*registry.Batch) error { return nil })
}

var errNothingReceived = errors.New("this node has not received the database of the cluster yet")

// backupContent is what a backup takes from the database. The slow steps need no transaction.
type backupContent struct {
	manifest   archive.Manifest
	snapshot   []byte
	key        []byte
	recipients []string
}

func readBackupContent(ctx context.Context, tx *registry.Tx, id *pb.LogID, now time.Time) (*backupContent, error) {
	switch {
	case id.Node == quorum.WitnessNode:
		return nil, errors.New("this is the witness: make the backup on a node")
	case tx.Index() <= emptyIndex:
		return nil, errNothingReceived
	}
	c := &backupContent{manifest: archive.Manifest{
		ClusterID: id.Cluster, Epoch: logEpoch(id), Index: tx.Index(), Term: tx.Revision().Mark.Term,
		Time: now.UTC().Truncate(time.Millisecond), RecordFormat: store.RecordFormat,
	}}
	if err := describeCluster(tx, id.Node, &c.manifest); err != nil {
		return nil, err
	}
	// An archive that is authenticated with a wrong key could not be restored.
	_, err := tx.Sealed(registry.HiddenAuthority)
	if err != nil {
		return nil, err
	}
	if c.key, err = readSecretsKey(tx.Dir()); err != nil {
		return nil, err
	}
	if c.recipients, err = BackupRecipients(tx); err != nil {
		return nil, err
	}
	var snapshot bytes.Buffer
	err = store.WriteSnapshot(ctx, boundSnapshot(&snapshot, availableMemory()), tx.Revision())
	c.snapshot = snapshot.Bytes()
	return c, err
}

// describeCluster fills in the fields of a manifest that come from records.
func describeCluster(tx *registry.Tx, self uint32, m *archive.Manifest) error {
	members, err := tx.Members()
	if err != nil {
		return err
	}
	m.CommandVersion = min(members.Version, registry.CommandVersion)
	if m.Cluster, err = schema.ClusterName(tx); err != nil {
		return err
	}
	nodes, err := schema.Objects(tx, schema.ClassNode)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		m.Nodes = append(m.Nodes, n.Name)
		if n.ID == fmt.Sprint(self) {
			m.Node = n.Name
		}
	}
	if m.Groups, err = countSubKeys(tx, schema.KeyGroups); err != nil {
		return err
	}
	m.Resources, err = countSubKeys(tx, schema.KeyResources)
	return err
}

func countSubKeys(tx *registry.Tx, path string) (int, error) {
	id, err := tx.OpenKey(registry.Root, path)
	if errors.Is(err, registry.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	k, err := tx.Key(id)
	return int(k.SubKeys), err
}

// backupMemoryFactor is the memory that making an archive takes, as a multiple of its snapshot.
const backupMemoryFactor = 10

// availableMemory returns the bytes that the machine can provide without swapping, or the maximum
// if that is unknown.
func availableMemory() uint64 {
	if proc, err := procfs.NewDefaultFS(); err == nil {
		if m, readErr := proc.Meminfo(); readErr == nil && m.MemAvailableBytes != nil {
			return *m.MemAvailableBytes
		}
	}
	return math.MaxUint64
}

// boundSnapshot limits a snapshot to what fits into an archive, and into the available memory. A
// failed backup is better than a node that the kernel kills.
func boundSnapshot(w io.Writer, available uint64) io.Writer {
	if room := available / backupMemoryFactor; room < archive.MaxSize {
		return &boundedWriter{w, int(room), fmt.Errorf("not enough memory for a backup: it takes %d times the size of the database, and %d MiB are available", backupMemoryFactor, available>>20)}
	}
	return &boundedWriter{w, archive.MaxSize, archive.ErrTooLarge}
}

// boundedWriter fails with full when its room is used up.
type boundedWriter struct {
	w    io.Writer
	room int
	full error
}

func (b *boundedWriter) Write(p []byte) (int, error) {
	if b.room -= len(p); b.room < 0 {
		return 0, b.full
	}
	return b.w.Write(p)
}

// hiveOf returns the registry in a snapshot as a hive. That also reads the snapshot back.
func hiveOf(snapshot []byte) ([]byte, error) {
	root, err := registry.ReadHive(bytes.NewReader(snapshot))
	if err != nil {
		return nil, err
	}
	var hive bytes.Buffer
	err = regf.Write(&hive, root)
	return hive.Bytes(), err
}

// encode makes the archive and reads it back.
func (c *backupContent) encode(info BackupInfo, o BackupOptions) (*Backup, error) {
	if o.Node != nil && len(c.recipients) == 0 {
		return nil, fmt.Errorf("cannot encrypt the node's configuration: %w", ErrNoRecipient)
	}
	hive, err := hiveOf(c.snapshot)
	if err != nil {
		return nil, err
	}
	members := []archive.Member{{Name: archive.MemberSnapshot, Data: c.snapshot}, {Name: archive.MemberHive, Data: hive}}
	if info.Writer != nil {
		members = append(members, archive.Member{Name: archive.MemberWriter, Data: info.Writer})
	}
	for _, secret := range []archive.Member{{Name: archive.MemberKey, Data: c.key}, {Name: archive.MemberNode, Data: o.Node}} {
		if secret.Data == nil || len(c.recipients) == 0 {
			continue
		}
		if secret.Data, err = archive.Encrypt(secret.Data, c.recipients); err != nil {
			return nil, fmt.Errorf("%s: %w", secret.Name, err)
		}
		members = append(members, secret)
	}
	c.manifest.Program, c.manifest.Local = info.Program, o.Local
	data, err := archive.Encode(&c.manifest, c.key, members)
	if err != nil {
		return nil, err
	}
	m, err := archive.Verify(data)
	if err != nil {
		return nil, fmt.Errorf("read the new backup back: %w", err)
	}
	return &Backup{Manifest: m, Data: data}, nil
}
