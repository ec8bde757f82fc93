package clusdb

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

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/pb"
)

// raftLog is the durable log (etcd's wal package) with the newest entries in memory.
//
// Every save that raft asks to be synced writes its entries and then the whole
// HardState, and syncs; nothing else is written but snapshot marks. scanLog relies on that.
type raftLog struct {
	*raft.MemoryStorage
	dir  string
	id   *pb.LogID
	wal  *wal.WAL
	hard *raftpb.HardState
	conf *raftpb.ConfState // at the applied index, for InitialState

	mu              sync.Mutex               // protects the following
	latestConf      *raftpb.ConfState        // newest membership
	snap            *raftpb.SnapshotMetadata // the mark: snapshot file that the log begins at
	bad             uint64                   // index of a snapshot file that is damaged
	requestSnapshot func()                   // asks for a newer snapshot
	since           int                      // octets of entries since the mark
	inMem           int                      // octets of entries in memory, about
	old             uint64                   // index of the last entry when rest was called last
}

// logMemory bounds the entries in memory; they are cut down to half of it. A follower that is further behind gets a snapshot.
const logMemory = 16 << 20

const segmentBytes = 4 << 20

var segmentSize sync.Once // the wal package has its segment size in a variable

func setSegmentSize() { segmentSize.Do(func() { wal.SegmentSizeBytes = segmentBytes }) }

// createLog makes the log of a new copy whose database is the snapshot at m. It is there complete, or not at all.
func createLog(dir string, id *pb.LogID, hs *raftpb.HardState, m *raftpb.SnapshotMetadata) error {
	setSegmentSize()
	b, err := proto.Marshal(id)
	if err != nil {
		return err
	}
	fresh := freshDir(dir)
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
	return syncDir(filepath.Dir(dir))
}

func markOf(m *raftpb.SnapshotMetadata) *walpb.Snapshot {
	return &walpb.Snapshot{Index: m.Index, Term: m.Term, ConfState: m.ConfState}
}

// openWAL reads the log from the newest of its marks, which scanLog has found.
func openWAL(dir string, marks []*walpb.Snapshot) (*raftLog, error) {
	setSegmentSize()
	if len(marks) == 0 {
		return nil, fmt.Errorf("%w: log %s has no snapshot mark: the database was not completely made; remove it and make it again", ErrDamaged, dir)
	}
	mark := marks[len(marks)-1]
	w, err := retryLocked(func() (*wal.WAL, error) { return wal.Open(zap.NewNop(), dir, mark) })
	if err != nil {
		return nil, logDamaged(dir, err)
	}
	meta, hs, ents, err := w.ReadAll()
	if err != nil {
		return nil, errors.Join(logDamaged(dir, err), w.Close())
	}
	id := &pb.LogID{}
	if err := proto.Unmarshal(meta, id); err != nil || id.Copy == 0 {
		return nil, errors.Join(logDamaged(dir, errors.New("no identity")), w.Close())
	}
	l := &raftLog{
		MemoryStorage: raft.NewMemoryStorage(), dir: dir, id: id, wal: w, hard: hs,
		snap: &raftpb.SnapshotMetadata{Index: mark.Index, Term: mark.Term, ConfState: mark.ConfState},
	}
	if err := l.ApplySnapshot(&raftpb.Snapshot{Metadata: l.snap}); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	if err := l.Append(ents); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	l.since = entriesSize(ents...)
	l.inMem = l.since
	return l, nil
}

// entriesSize is what entries take in the log and in memory, about.
func entriesSize(ents ...*raftpb.Entry) (n int) {
	for _, e := range ents {
		n += len(e.Data) + 32
	}
	return n
}

// logDamaged says what to think of a log that could not be read.
func logDamaged(dir string, err error) error {
	switch {
	case errors.Is(err, syscall.EIO):
		return fmt.Errorf("log %s cannot be read now: %w; if it stays so, the disk is at fault: repair or replace it", dir, err)
	case isTransient(err):
		return fmt.Errorf("log %s cannot be read now: %w", dir, err)
	}
	return fmt.Errorf("%w: log %s: %w; acknowledged changes may be lost", ErrDamaged, dir, err)
}

// start sets the state that raft begins with: Badger's mark, which may be ahead
// of the commit index in the log, because that is written with the next entry only.
func (l *raftLog) start(m *pb.Mark, conf *raftpb.ConfState) error {
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	if last < m.Index {
		return logDamaged(l.dir, fmt.Errorf("ends at entry %d, but the database has applied entry %d", last, m.Index))
	}
	if l.hard.GetCommit() < m.Index {
		l.hard = &raftpb.HardState{Term: new(max(l.hard.GetTerm(), m.Term)), Vote: l.hard.Vote, Commit: new(m.Index)}
	}
	l.conf, l.latestConf = conf, conf
	return l.SetHardState(l.hard)
}

// InitialState implements raft.Storage: the membership at the applied index.
func (l *raftLog) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	hs, _, err := l.MemoryStorage.InitialState()
	return hs, l.conf, err
}

// Snapshot implements raft.Storage. The data is in the snapshot file; the transport streams it.
func (l *raftLog) Snapshot() (*raftpb.Snapshot, error) {
	first, err := l.FirstIndex()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	// A copy takes no snapshot that does not know it, nor a damaged one.
	if l.snap.GetIndex()+1 < first || !covers(l.snap.GetConfState(), l.latestConf) || l.snap.GetIndex() == l.bad {
		l.requestSnapshot()
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return &raftpb.Snapshot{Metadata: proto.Clone(l.snap).(*raftpb.SnapshotMetadata)}, nil
}

// markSnapshotDamaged says that the snapshot file at index is damaged: raft gets a newer one.
func (l *raftLog) markSnapshotDamaged(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bad = index
}

// alone says whether this copy is the only one, also after the entries above applied.
func (l *raftLog) alone(applied uint64) bool {
	ents, err := l.Entries(max(applied+1, l.snap.GetIndex()+1), l.last()+1, ^uint64(0))
	if err != nil && applied < l.last() {
		return false
	}
	for _, e := range ents {
		if e.GetType() != raftpb.EntryType_EntryNormal {
			return false
		}
	}
	v := l.conf.GetVoters()
	return len(v) == 1 && v[0] == l.id.Copy && len(l.conf.GetLearners()) == 0
}

func (l *raftLog) last() uint64 {
	i, _ := l.LastIndex()
	return i
}

// setMembership notes the newest membership.
func (l *raftLog) setMembership(conf *raftpb.ConfState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latestConf = conf
}

// covers says whether all members of b are in a.
func covers(a, b *raftpb.ConfState) bool {
	known := slices.Concat(a.GetVoters(), a.GetLearners())
	for _, id := range slices.Concat(b.GetVoters(), b.GetLearners()) {
		if !slices.Contains(known, id) {
			return false
		}
	}
	return true
}

// persist makes the entries and l.hard durable.
func (l *raftLog) persist(ents []*raftpb.Entry) error {
	if err := l.wal.Save(l.hard, ents); err != nil {
		return fmt.Errorf("write log %s: %w", l.dir, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.since += entriesSize(ents...)
	return nil
}

// addToMemory adds saved entries to those in memory, from which raft reads.
func (l *raftLog) addToMemory(ents []*raftpb.Entry) error {
	if err := l.Append(ents); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inMem += entriesSize(ents...)
	return nil
}

// recordSnapshot notes in the log that the snapshot file at m is durable. Recovery begins there from now on, but only once the commit index that covers
// the mark is there too. That goes behind it: the entries up to a received snapshot are not in the log, and raft takes no commit index beyond its end.
func (l *raftLog) recordSnapshot(m *raftpb.SnapshotMetadata) error {
	if m.GetIndex() <= l.snapshotIndex() {
		return nil // a received snapshot overtook it
	}
	if l.hard.GetCommit() < m.GetIndex() {
		return fmt.Errorf("write log %s: mark %d is above the commit index %d", l.dir, m.GetIndex(), l.hard.GetCommit())
	}
	err := l.wal.SaveSnapshot(markOf(m))
	if err == nil {
		err = l.wal.Save(l.hard, nil)
	}
	if err == nil {
		err = l.wal.Sync()
	}
	if err != nil {
		return fmt.Errorf("write log %s: %w", l.dir, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.snap, l.since = m, 0
	return nil
}

func (l *raftLog) snapshotIndex() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.snap.GetIndex()
}

// bytesSinceSnapshot is the size of the log since the mark.
func (l *raftLog) bytesSinceSnapshot() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.since
}

// entriesSinceSnapshot counts those since the mark, which the next start reads.
func (l *raftLog) entriesSinceSnapshot() int { return int(l.last() - min(l.last(), l.snapshotIndex())) }

// memorySize is what the entries in memory take, about.
func (l *raftLog) memorySize() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.inMem
}

// truncate removes the segments that hold only entries up to the mark.
func (l *raftLog) truncate() error {
	index := l.snapshotIndex()
	if err := l.wal.ReleaseLockTo(index); err != nil {
		return err
	}
	names, err := segments(l.dir)
	if err != nil {
		return err
	}
	for i := 0; i+1 < len(names) && segmentIndex(names[i+1]) <= index; i++ {
		if err := os.Remove(filepath.Join(l.dir, names[i])); err != nil {
			return fmt.Errorf("truncate log: %w", err)
		}
	}
	return nil
}

// expire drops entries from memory that were there already when it was called last, if there is more than the limit.
func (l *raftLog) expire(spare func() uint64, limit int) error {
	old := l.old
	l.old = l.last()
	return l.shrink(func() uint64 { return min(spare(), old) }, limit)
}

// shrink drops the oldest entries from memory down to half of the limit, when there are as many, but none above spare.
func (l *raftLog) shrink(spare func() uint64, limit int) error {
	if l.memorySize() < limit {
		return nil
	}
	first, err := l.FirstIndex()
	if err != nil {
		return err
	}
	upTo, last := spare(), l.last()
	if upTo < first && first <= last {
		return nil
	}
	var ents []*raftpb.Entry
	if last >= first {
		if ents, err = l.Entries(first, last+1, ^uint64(0)); err != nil {
			return err
		}
	}
	size := entriesSize(ents...) // counted anew: a snapshot may have replaced the log
	cut := 0
	for ; cut < len(ents) && ents[cut].GetIndex() <= upTo && size > limit/2; cut++ {
		size -= entriesSize(ents[cut])
	}
	l.mu.Lock()
	l.inMem = size
	l.mu.Unlock()
	if cut == 0 {
		return nil
	}
	return l.Compact(ents[cut-1].GetIndex())
}

// segments lists the files of the log, oldest first. Their names are "<sequence>-<first index>.wal" in hexadecimal.
func segments(dir string) ([]string, error) {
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

func segmentIndex(name string) uint64 {
	_, hex, _ := strings.Cut(strings.TrimSuffix(name, ".wal"), "-")
	i, err := strconv.ParseUint(hex, 16, 64)
	if err != nil {
		return ^uint64(0) // not ours: never removed
	}
	return i
}
