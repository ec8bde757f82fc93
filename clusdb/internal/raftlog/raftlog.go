// Package raftlog is the write-ahead log of the cluster database. It implements raft.Storage on top
// of etcd's wal package, and tells an interrupted write from damage after a crash.
package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/internal/disk"
	"clusd/clusdb/pb"
	"clusd/internal/host/atomicfile"
)

// Log is the durable log, with the newest entries in memory.
//
// Every synced write consists of entries and then the whole HardState. The only other records are
// snapshot records. Scan relies on that.
type Log struct {
	*raft.MemoryStorage
	Dir  string
	ID   *pb.LogID
	WAL  *wal.WAL
	Hard *raftpb.HardState
	Conf *raftpb.ConfState // at the applied index, for InitialState

	mu              sync.Mutex               // protects the following
	latestConf      *raftpb.ConfState        // newest membership
	Snap            *raftpb.SnapshotMetadata // the snapshot at which the log begins
	bad             uint64                   // index of a snapshot file that is damaged
	RequestSnapshot func()                   // asks for a newer snapshot
	since           int                      // bytes of entries since the snapshot
	InMem           int                      // bytes of entries in memory, about
	old             uint64                   // last index at the previous call of Expire
}

// SegmentBytes is the allocated size of a log segment.
const SegmentBytes = 4 << 20

var segmentSize sync.Once // the wal package has its segment size in a variable

func setSegmentSize() { segmentSize.Do(func() { wal.SegmentSizeBytes = SegmentBytes }) }

// Create atomically creates the log of a new replica, which begins at the snapshot m.
func Create(dir string, id *pb.LogID, hs *raftpb.HardState, m *raftpb.SnapshotMetadata) error {
	setSegmentSize()
	b, err := proto.Marshal(id)
	if err != nil {
		return err
	}
	fresh := disk.FreshDir(dir)
	if err = os.RemoveAll(fresh); err != nil {
		return err
	}
	w, err := wal.Create(zap.NewNop(), fresh, b)
	if err != nil {
		return fmt.Errorf("create log: %w", err)
	}
	err = w.Save(hs, nil)
	if err == nil {
		err = w.SaveSnapshot(markOf(m))
	}
	if err = errors.Join(err, w.Close()); err == nil {
		err = os.Rename(fresh, dir)
	}
	if err != nil {
		return fmt.Errorf("create log: %w", err)
	}
	return atomicfile.SyncDir(filepath.Dir(dir))
}

func markOf(m *raftpb.SnapshotMetadata) *walpb.Snapshot {
	return &walpb.Snapshot{Index: m.Index, Term: m.Term, ConfState: m.ConfState}
}

// Open reads the log from the newest of the snapshot records that Scan has found.
func Open(dir string, marks []*walpb.Snapshot) (*Log, error) {
	setSegmentSize()
	if len(marks) == 0 {
		return nil, fmt.Errorf("%w: log %s has no snapshot mark: the database was not completely created; remove it and create it again", dberr.ErrDamaged, dir)
	}
	mark := marks[len(marks)-1]
	w, err := disk.RetryLocked(func() (*wal.WAL, error) { return wal.Open(zap.NewNop(), dir, mark) })
	if err != nil {
		return nil, Damaged(dir, err)
	}
	meta, hs, ents, err := w.ReadAll()
	if err != nil {
		return nil, errors.Join(Damaged(dir, err), w.Close())
	}
	id := &pb.LogID{}
	if err := proto.Unmarshal(meta, id); err != nil || id.Copy == 0 {
		return nil, errors.Join(Damaged(dir, errors.New("no identity")), w.Close())
	}
	l := &Log{
		MemoryStorage: raft.NewMemoryStorage(), Dir: dir, ID: id, WAL: w, Hard: hs,
		Snap: &raftpb.SnapshotMetadata{Index: mark.Index, Term: mark.Term, ConfState: mark.ConfState},
	}
	if err := l.ApplySnapshot(&raftpb.Snapshot{Metadata: l.Snap}); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	if err := l.Append(ents); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	l.since = entriesSize(ents...)
	l.InMem = l.since
	return l, nil
}

// entriesSize estimates the bytes that entries take in the log and in memory.
func entriesSize(ents ...*raftpb.Entry) (n int) {
	for _, e := range ents {
		n += len(e.Data) + 32
	}
	return n
}

// Damaged wraps an error from reading a log. The result is ErrDamaged unless the error may be
// transient.
func Damaged(dir string, err error) error {
	switch {
	case errors.Is(err, syscall.EIO):
		return fmt.Errorf("log %s cannot be read now: %w; if it stays so, the disk is at fault: repair or replace it", dir, err)
	case disk.IsTransient(err):
		return fmt.Errorf("log %s cannot be read now: %w", dir, err)
	}
	return fmt.Errorf("%w: log %s: %w; acknowledged changes may be lost", dberr.ErrDamaged, dir, err)
}

// Start sets raft's initial state from the store's mark. That can be ahead of the commit index in
// the log, which is written only with the next entry.
func (l *Log) Start(m *pb.Mark, conf *raftpb.ConfState) error {
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	if last < m.Index {
		return Damaged(l.Dir, fmt.Errorf("ends at entry %d, but the database has applied entry %d", last, m.Index))
	}
	if l.Hard.GetCommit() < m.Index {
		l.Hard = &raftpb.HardState{Term: new(max(l.Hard.GetTerm(), m.Term)), Vote: l.Hard.Vote, Commit: new(m.Index)}
	}
	l.Conf, l.latestConf = conf, conf
	return l.SetHardState(l.Hard)
}

// InitialState implements raft.Storage: the membership at the applied index.
func (l *Log) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	hs, _, err := l.MemoryStorage.InitialState()
	return hs, l.Conf, err
}

// Snapshot implements raft.Storage. The data is in the snapshot file; the transport streams it.
func (l *Log) Snapshot() (*raftpb.Snapshot, error) {
	first, err := l.FirstIndex()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	// A replica rejects a snapshot that does not list it as a member, or that is damaged.
	if l.Snap.GetIndex()+1 < first || !covers(l.Snap.GetConfState(), l.latestConf) || l.Snap.GetIndex() == l.bad {
		l.RequestSnapshot()
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return &raftpb.Snapshot{Metadata: proto.Clone(l.Snap).(*raftpb.SnapshotMetadata)}, nil
}

// MarkSnapshotDamaged records that the snapshot file at index must not be sent.
func (l *Log) MarkSnapshotDamaged(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bad = index
}

// Alone reports whether this replica is the only member, and no unapplied entry changes that.
func (l *Log) Alone(applied uint64) bool {
	ents, err := l.Entries(max(applied+1, l.Snap.GetIndex()+1), l.Last()+1, ^uint64(0))
	if err != nil && applied < l.Last() {
		return false
	}
	for _, e := range ents {
		if e.GetType() != raftpb.EntryType_EntryNormal {
			return false
		}
	}
	v := l.Conf.GetVoters()
	return len(v) == 1 && v[0] == l.ID.Copy && len(l.Conf.GetLearners()) == 0
}

// Last returns the index of the last entry in memory.
func (l *Log) Last() uint64 {
	i, _ := l.LastIndex()
	return i
}

// SetMembership notes the newest membership.
func (l *Log) SetMembership(conf *raftpb.ConfState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latestConf = conf
}

// covers reports whether all members of b are in a.
func covers(a, b *raftpb.ConfState) bool {
	known := slices.Concat(a.GetVoters(), a.GetLearners())
	for _, id := range slices.Concat(b.GetVoters(), b.GetLearners()) {
		if !slices.Contains(known, id) {
			return false
		}
	}
	return true
}

// Persist makes the entries and l.Hard durable.
func (l *Log) Persist(ents []*raftpb.Entry) error {
	if err := l.WAL.Save(l.Hard, ents); err != nil {
		return fmt.Errorf("write log %s: %w", l.Dir, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.since += entriesSize(ents...)
	return nil
}

// AddToMemory adds saved entries to those in memory, from which raft reads.
func (l *Log) AddToMemory(ents []*raftpb.Entry) error {
	if err := l.Append(ents); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.InMem += entriesSize(ents...)
	return nil
}

// RecordSnapshot writes the record that the snapshot file at m is durable, and then a HardState
// whose commit index covers it. Recovery uses the snapshot only if both are present. The HardState
// must come second: the log lacks the entries of a received snapshot, and raft rejects a commit
// index beyond its end.
func (l *Log) RecordSnapshot(m *raftpb.SnapshotMetadata) error {
	if m.GetIndex() <= l.SnapshotIndex() {
		return nil // a received snapshot overtook it
	}
	if l.Hard.GetCommit() < m.GetIndex() {
		return fmt.Errorf("write log %s: mark %d is above the commit index %d", l.Dir, m.GetIndex(), l.Hard.GetCommit())
	}
	err := l.WAL.SaveSnapshot(markOf(m))
	if err == nil {
		err = l.WAL.Save(l.Hard, nil)
	}
	if err == nil {
		err = l.WAL.Sync()
	}
	if err != nil {
		return fmt.Errorf("write log %s: %w", l.Dir, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Snap, l.since = m, 0
	return nil
}

// SnapshotIndex returns the index of the snapshot at which the log begins.
func (l *Log) SnapshotIndex() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Snap.GetIndex()
}

// BytesSinceSnapshot returns the size of the entries after the snapshot.
func (l *Log) BytesSinceSnapshot() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.since
}

// EntriesSinceSnapshot returns the number of entries that the next start would read.
func (l *Log) EntriesSinceSnapshot() int { return int(l.Last() - min(l.Last(), l.SnapshotIndex())) }

// MemorySize estimates the bytes of the entries in memory.
func (l *Log) MemorySize() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.InMem
}

// Truncate removes the segments that hold only entries up to the snapshot.
func (l *Log) Truncate() error {
	index := l.SnapshotIndex()
	if err := l.WAL.ReleaseLockTo(index); err != nil {
		return err
	}
	names, err := Segments(l.Dir)
	if err != nil {
		return err
	}
	for i := 0; i+1 < len(names) && SegmentIndex(names[i+1]) <= index; i++ {
		if err := os.Remove(filepath.Join(l.Dir, names[i])); err != nil {
			return fmt.Errorf("truncate log: %w", err)
		}
	}
	return nil
}

// Expire is Shrink for the entries that were already present at its previous call.
func (l *Log) Expire(spare func() uint64, limit int) error {
	old := l.old
	l.old = l.Last()
	return l.Shrink(func() uint64 { return min(spare(), old) }, limit)
}

// Shrink drops the oldest entries from memory once they reach limit, down to half of it. It keeps
// all entries above the index that spare returns.
func (l *Log) Shrink(spare func() uint64, limit int) error {
	if l.MemorySize() < limit {
		return nil
	}
	first, err := l.FirstIndex()
	if err != nil {
		return err
	}
	upTo, last := spare(), l.Last()
	if upTo < first && first <= last {
		return nil
	}
	var ents []*raftpb.Entry
	if last >= first {
		if ents, err = l.Entries(first, last+1, ^uint64(0)); err != nil {
			return err
		}
	}
	size := entriesSize(ents...) // recount: a snapshot may have replaced the log
	cut := 0
	for ; cut < len(ents) && ents[cut].GetIndex() <= upTo && size > limit/2; cut++ {
		size -= entriesSize(ents[cut])
	}
	l.mu.Lock()
	l.InMem = size
	l.mu.Unlock()
	if cut == 0 {
		return nil
	}
	return l.Compact(ents[cut-1].GetIndex())
}

// Segments lists the files of the log, oldest first. Their names are "<sequence>-<first index>.wal"
// in hexadecimal.
func Segments(dir string) ([]string, error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, f := range files {
		if strings.HasSuffix(f.Name(), ".wal") {
			names = append(names, f.Name())
		}
	}
	return names, nil // ReadDir sorts
}

// SegmentIndex returns the index in the name of a segment file.
func SegmentIndex(name string) uint64 {
	_, hex, _ := strings.Cut(strings.TrimSuffix(name, ".wal"), "-")
	i, err := strconv.ParseUint(hex, 16, 64)
	if err != nil {
		return ^uint64(0) // not ours: never removed
	}
	return i
}

// ReadID reads only the identity of the replica from its log.
func ReadID(dir string) (*pb.LogID, error) {
	names, err := Segments(dir)
	if err == nil && len(names) == 0 {
		err = errors.New("no segment files")
	}
	if err != nil {
		return nil, Damaged(dir, err)
	}
	f, err := os.Open(filepath.Join(dir, names[0]))
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // only read
	d, rec, id := wal.NewDecoder(fileutil.NewFileReader(f)), &walpb.Record{}, &pb.LogID{}
	for rec.GetType() != wal.MetadataType {
		if err = d.Decode(rec); err != nil {
			return nil, Damaged(dir, err)
		}
		if rec.GetType() == wal.CrcType {
			d.UpdateCRC(rec.GetCrc())
		}
	}
	if err := proto.Unmarshal(rec.Data, id); err != nil || id.Copy == 0 {
		return nil, Damaged(dir, errors.New("no identity"))
	}
	return id, nil
}
