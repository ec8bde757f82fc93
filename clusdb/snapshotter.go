package clusdb

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/disk"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/registry"
	"clusd/internal/host/atomicfile"
)

// Log growth that triggers a snapshot. An idle cluster needs months to reach the byte limit, with
// about 300,000 entries that slow down the next start. So the number of entries counts too, but
// only occasionally, because a busy cluster reaches it within a second. The store keeps every
// version of a record until the next snapshot, so a small database takes snapshots sooner.
const (
	snapshotBytes    = 16 << 20
	snapshotMaxBytes = 64 << 20 // upper limit of snapshotRatio times the last snapshot
	snapshotRatio    = 4
	snapshotEntries  = 10_000
)

// snapshotter writes, sends and receives snapshot files, and scrubs the replica's files.
type snapshotter struct {
	db        *DB
	snapshots chan bool     // requests to the snapshot goroutine; false only waits until it is idle
	wanted    atomic.Bool   // raft has asked for a newer snapshot
	checked   atomic.Uint64 // index of the snapshot that checkSnapshot has read
	receiving sync.Mutex    // held while a snapshot is received
	backups   backups
}

// maybeSnapshot wakes the snapshot goroutine if raft has asked for a snapshot or the log has grown
// enough. Unless writes are idle, it waits until the log is twice that size. It reports whether a
// snapshot is still pending.
func (sn *snapshotter) maybeSnapshot(idle bool) (later bool) {
	grown := int64(sn.db.node.log.BytesSinceSnapshot())
	enough := int64(sn.db.logLimit)
	if grown > enough {
		enough = max(enough, min(snapshotMaxBytes, snapshotRatio*sn.lastSnapshot()))
	}
	if !sn.wanted.Load() && (grown <= enough || !idle && grown <= 2*enough) {
		return grown > enough
	}
	select {
	case sn.snapshots <- true:
		sn.wanted.Store(false)
		return false
	default: // the goroutine is busy, or pauses after a failure
		return true
	}
}

// wantSnapshot makes the apply goroutine request a snapshot, even if it has nothing to apply.
func (sn *snapshotter) wantSnapshot() {
	sn.wanted.Store(true)
	sn.db.node.queue.push(nil)
}

// snapshotLoop is the snapshot goroutine. Durability depends on the order: write the snapshot file,
// sync the store, write the snapshot record, remove old segments. After a crash at any step, the
// log begins at a complete snapshot.
func (sn *snapshotter) snapshotLoop() error {
	scrub := time.NewTimer(minScrubInterval)
	defer scrub.Stop()
	for {
		var err error
		select {
		case <-sn.db.done:
			return nil
		case <-scrub.C:
			var next time.Duration
			next, err = sn.scrub()
			scrub.Reset(next)
		case wanted := <-sn.snapshots:
			if wanted {
				if err = sn.snapshot(); !errors.Is(err, ErrNotReady) {
					sn.db.Conditions().Report(snapshotTask, err)
				}
			}
		}
		switch {
		case sn.db.ctx.Err() != nil:
			return nil
		case errors.Is(err, ErrNotReady): // the store is being replaced
		case errors.Is(err, errNoSnapshot):
			sn.db.log.Warn().Err(err).Msg("failed to write a snapshot; the log is not truncated")
			select {
			case <-sn.db.done:
			case <-time.After(snapshotPause):
			}
		case err != nil:
			return err
		}
	}
}

// snapshotPause is the delay after this node or the receiver has failed to write a snapshot.
const snapshotPause = 10 * time.Second

// errNoSnapshot means that the snapshot file could not be written. A later attempt may succeed.
var errNoSnapshot = errors.New("no snapshot")

// snapshot writes a snapshot at the applied index and truncates the log.
func (sn *snapshotter) snapshot() error {
	s, g, err := sn.db.reader()
	if err != nil {
		return err
	}
	defer g.End()
	rev := s.Current.Load()
	m := rev.Mark
	if sn.db.node.log.SnapshotIndex() >= m.Index {
		return nil
	}
	conf := &raftpb.ConfState{}
	if err = proto.Unmarshal(m.ConfState, conf); err != nil {
		return err
	}
	if err = sn.checkSnapshotSpace(); err == nil {
		err = store.SaveSnapshot(sn.db.ctx, sn.db.o.Dir, rev)
	}
	if errors.Is(err, ErrDamaged) {
		return err
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errNoSnapshot, err)
	}
	sn.db.hook("after snapshot file")
	if err := store.SyncTree(filepath.Join(sn.db.o.Dir, treeDir)); err != nil {
		return err
	}
	sn.db.hook("after badger sync")
	meta := &raftpb.SnapshotMetadata{Index: new(m.Index), Term: new(m.Term), ConfState: conf}
	if err := sn.db.node.withLog(func() error { return sn.db.node.log.RecordSnapshot(meta) }); err != nil {
		return err
	}
	sn.db.hook("after snapshot mark")
	if err := sn.db.node.log.Truncate(); err != nil {
		return err
	}
	sn.db.hook("after log truncation")
	s.ReleaseUpTo(m.Index)
	sn.db.log.Info().Uint64("index", m.Index).Msg("wrote a snapshot and truncated the log")
	return store.DropSnapshots(sn.db.o.Dir, m.Index) // newer files were received and may still be installed
}

// lastSnapshot returns the size of the snapshot file at which the log begins, or 0 if it is
// missing.
func (sn *snapshotter) lastSnapshot() int64 {
	f, err := os.Stat(filepath.Join(sn.db.o.Dir, store.SnapshotName(sn.db.node.log.SnapshotIndex())))
	if err != nil {
		return 0
	}
	return f.Size()
}

// checkSnapshotSpace returns an error unless a snapshot as large as the last one fits. Otherwise
// each attempt would fill the disk and make client writes fail.
func (sn *snapshotter) checkSnapshotSpace() error {
	last := sn.lastSnapshot()
	if last == 0 {
		return nil
	}
	free, err := sn.db.free(sn.db.o.Dir)
	if need := last + disk.OpenSpace; err == nil && free < need {
		err = fmt.Errorf("%w: a snapshot needs %d bytes, %d are free", ErrNoSpace, need, free)
	}
	return err
}

// closeStore unpublishes the store, waits for its readers and closes it.
func (db *DB) closeStore() error {
	old := db.tree.Swap(nil)
	if old == nil {
		return nil
	}
	db.awaitReaders(old)
	return old.Close(rebuildTimeout)
}

// reinstall replaces the store with a received snapshot.
func (db *DB) reinstall(m *raftpb.SnapshotMetadata) (*registry.Applier, error) {
	if err := db.closeStore(); err != nil {
		return nil, err
	}
	if err := os.RemoveAll(filepath.Join(db.o.Dir, treeDir)); err != nil {
		return nil, err
	}
	db.hook("after old tree removed")
	s, err := db.buildStore(m.GetIndex(), nil)
	if err != nil {
		return nil, err
	}
	a, err := registry.NewApplier(s.Current.Load(), db.hook)
	if err != nil {
		return nil, errors.Join(err, s.Shutdown())
	}
	members, err := registry.ReadMembers(a.Revision)
	if err != nil {
		return nil, errors.Join(err, s.Shutdown())
	}
	mark := a.Mark
	was := db.pos.Load().State
	db.membership.setMembers(members) // first: the lease state may describe a replacement of this replica
	db.pos.Store(a.Position())
	db.listings.Clear()
	db.publishStore(s)
	db.feed.restart(mark.Index)
	db.appliedHere.advance(mark.Index) // wakes watchers, which then read the store
	db.advanceStable(0)
	db.calls.resolveFromSnapshot(a.Sessions)
	db.holding.onStateChange(was, a.LeaseState, a.Sessions)
	if err := db.node.withLog(db.node.log.Truncate); err != nil { // the snapshot record was written on receipt
		return nil, err
	}
	return a, store.DropSnapshots(db.o.Dir, m.GetIndex())
}

// openSnapshot opens the snapshot file that a MsgSnap of this index stands for.
func (sn *snapshotter) openSnapshot(index uint64) (io.ReadCloser, error) {
	return os.Open(filepath.Join(sn.db.o.Dir, store.SnapshotName(index)))
}

// checkSnapshot verifies the snapshot file at index after a failure to send it. It reads each file
// once, and only if it is current, because the usual cause is the receiver or a shutdown.
func (sn *snapshotter) checkSnapshot(index uint64) error {
	if index != sn.db.node.log.SnapshotIndex() || sn.checked.Swap(index) == index {
		return nil
	}
	return sn.verifySnapshot(index)
}

// receiveSnapshot stores the stream of a MsgSnap and then hands the message to raft.
func (sn *snapshotter) receiveSnapshot(m *raftpb.Message, r io.Reader) error {
	sn.receiving.Lock()
	defer sn.receiving.Unlock()
	index := m.GetSnapshot().GetMetadata().GetIndex()
	repair := string(m.GetContext()) == repairContext
	if repair && !sn.db.integrity.awaits(m.GetFrom(), index) {
		return errors.New("receive snapshot: this replica does not wait for it")
	}
	err := sn.storeSnapshot(index, r)
	sn.db.Conditions().Report(receiveSnapshotTask, err)
	if err != nil {
		sn.db.log.Warn().Err(err).Uint64("from", m.GetFrom()).Msg("failed to receive a snapshot")
		return fmt.Errorf("receive snapshot: %w", err)
	}
	sn.db.hook("after snapshot received")
	if repair {
		sn.db.integrity.deliver(m.GetSnapshot().GetMetadata())
		sn.db.node.queue.push(nil)
		return nil
	}
	return sn.db.step(m)
}

// storeSnapshot verifies the stream of a snapshot and makes its file durable.
func (sn *snapshotter) storeSnapshot(index uint64, r io.Reader) error {
	return disk.WriteFile(sn.db.o.Dir, store.SnapshotName(index), func(w io.Writer) error {
		h, err := store.ReadSnapshot(io.TeeReader(r, w), store.DiscardRecord)
		if err == nil && h.Index != index {
			err = fmt.Errorf("%w: has index %d, not %d", store.ErrBadSnapshot, h.Index, index)
		}
		if err == nil {
			_, err = io.Copy(io.Discard, r) // the stream has a checksum of its own at its end
		}
		return err
	})
}

const (
	treeDir   = "tree"
	freshTree = treeDir + ".new" // while it is built
)

// buildStore replaces the Badger directory by one that it builds from the snapshot file at index,
// and opens it. replay, unless it is nil, brings the new store forward before it takes its place.
func (db *DB) buildStore(index uint64, replay func(*store.Store) error) (*store.Store, error) {
	dir, fresh := filepath.Join(db.o.Dir, treeDir), filepath.Join(db.o.Dir, freshTree)
	err := db.fillStore(fresh, index, replay)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(fresh))
	}
	if err = os.RemoveAll(dir); err != nil {
		return nil, err
	}
	if err = os.Rename(fresh, dir); err != nil {
		return nil, err
	}
	if err = atomicfile.SyncDir(db.o.Dir); err != nil {
		return nil, err
	}
	db.hook("after tree rebuilt")
	return store.Open(dir, index, db.log)
}

// fillStore creates the new directory of buildStore, and closes it.
func (db *DB) fillStore(dir string, index uint64, replay func(*store.Store) error) error {
	if replay == nil {
		return store.Build(db.o.Dir, index, dir, db.log)
	}
	s, err := store.Load(db.o.Dir, index, dir, db.log)
	if err != nil {
		return err
	}
	err = replay(s)
	return errors.Join(err, s.Shutdown())
}
