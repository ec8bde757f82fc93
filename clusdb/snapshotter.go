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
)

// How much the log grows before it is shortened. An idle cluster takes months for the octets, with some 300,000 entries, and a start reads
// 300 entries in a millisecond: so those count too, but only now and then, for a busy one writes as many within a second. Until then
// the tree keeps each version of a record that changes, and merges them again and again: so a small database is written soon.
const (
	snapshotBytes    = 16 << 20
	snapshotMaxBytes = 64 << 20 // and no more than what snapshotRatio snapshots take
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
}

// maybeSnapshot wakes the snapshot goroutine when the log has grown enough, or raft asked for a snapshot. It says whether that is to be done in the next
// lull: until the log is twice as long it can wait.
func (sn *snapshotter) maybeSnapshot(calm bool) (later bool) {
	grown := int64(sn.db.node.log.BytesSinceSnapshot())
	enough := int64(sn.db.logLimit)
	if grown > enough {
		enough = max(enough, min(snapshotMaxBytes, snapshotRatio*sn.lastSnapshot()))
	}
	if !sn.wanted.Load() && (grown <= enough || !calm && grown <= 2*enough) {
		return grown > enough
	}
	select {
	case sn.snapshots <- true:
		sn.wanted.Store(false)
		return false
	default: // one is being made, or could not be
		return true
	}
}

// wantSnapshot has the apply goroutine ask for one, also when it has nothing to apply.
func (sn *snapshotter) wantSnapshot() {
	sn.wanted.Store(true)
	sn.db.node.queue.push(nil)
}

// snapshotLoop is the snapshot goroutine. The order is what durability rests on: snapshot file, then tree, then the
// mark in the log, then the old segments go. A crash after any step leaves a log that begins at a whole snapshot.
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
				err = sn.snapshot()
			}
		}
		switch {
		case sn.db.ctx.Err() != nil:
			return nil
		case errors.Is(err, ErrNotReady): // the store is being replaced
		case errors.Is(err, errNoSnapshot):
			sn.db.log.Warn().Err(err).Msg("the log stays long")
			select {
			case <-sn.db.done:
			case <-time.After(snapshotPause):
			}
		case err != nil:
			return err
		}
	}
}

// snapshotPause follows a snapshot that could not be written, here or where it was sent to.
const snapshotPause = 10 * time.Second

// errNoSnapshot: the file could not be written, which may pass.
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
	sn.db.log.Info().Uint64("index", m.Index).Msg("snapshot made, log shortened")
	return store.DropSnapshots(sn.db.o.Dir, m.Index) // later ones were received, and the tree may still be built from each
}

// lastSnapshot is the size of the file that the log begins at; 0: it is lost, and all the more is a new one needed.
func (sn *snapshotter) lastSnapshot() int64 {
	f, err := os.Stat(filepath.Join(sn.db.o.Dir, store.SnapshotName(sn.db.node.log.SnapshotIndex())))
	if err != nil {
		return 0
	}
	return f.Size()
}

// checkSnapshotSpace says whether there is space for a snapshot as large as the last one. One that fills the disk before it is given up would have clients
// refused meanwhile, again and again.
func (sn *snapshotter) checkSnapshotSpace() error {
	last := sn.lastSnapshot()
	if last == 0 {
		return nil
	}
	free, err := sn.db.free(sn.db.o.Dir)
	if need := last + disk.OpenSpace; err == nil && free < need {
		err = fmt.Errorf("%w: a snapshot needs %d octets, %d are free", ErrNoSpace, need, free)
	}
	return err
}

// closeStore takes the store from its readers and closes it.
func (db *DB) closeStore() error {
	old := db.tree.Swap(nil)
	if old == nil {
		return nil
	}
	db.awaitReaders(old)
	return old.Close(rebuildTimeout)
}

// reinstall replaces the tree by a received snapshot.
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
	db.membership.setMembers(members) // first: what the state says of this node may be about another copy of it
	db.pos.Store(a.Position())
	db.listings.Clear()
	db.publishStore(s)
	db.feed.restart(mark.Index)
	db.appliedHere.advance(mark.Index) // wakes watchers, who then read the tree
	db.advanceStable(0)
	db.calls.resolveFromSnapshot(a.Sessions)
	db.holding.onStateChange(was, a.LeaseState, a.Sessions)
	if err := db.node.withLog(db.node.log.Truncate); err != nil { // the mark is in the log since the snapshot came
		return nil, err
	}
	return a, store.DropSnapshots(db.o.Dir, m.GetIndex())
}

// openSnapshot opens the snapshot file that a MsgSnap of this index stands for.
func (sn *snapshotter) openSnapshot(index uint64) (io.ReadCloser, error) {
	return os.Open(filepath.Join(sn.db.o.Dir, store.SnapshotName(index)))
}

// checkSnapshot says what is wrong with the snapshot file at index, which could not be sent. It reads a file once, and only while that is of use:
// most times the other node is the reason, or this one that ends.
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
	err := disk.WriteFile(sn.db.o.Dir, store.SnapshotName(index), func(w io.Writer) error {
		h, err := store.ReadSnapshot(io.TeeReader(r, w), store.DiscardRecord)
		if err == nil && h.Index != index {
			err = fmt.Errorf("%w: is of index %d, not %d", store.ErrBadSnapshot, h.Index, index)
		}
		if err == nil {
			_, err = io.Copy(io.Discard, r) // the stream has a checksum of its own at its end
		}
		return err
	})
	if err != nil {
		sn.db.log.Warn().Err(err).Uint64("from", m.GetFrom()).Msg("snapshot not received")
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

const (
	treeDir   = "tree"
	freshTree = treeDir + ".new" // while it is built
)

// buildStore replaces the Badger directory by one that it builds from the snapshot file at index,
// and opens it. replay, unless it is nil, brings the new store forward before it takes its place.
func (db *DB) buildStore(index uint64, replay func(*store.Store) error) (*store.Store, error) {
	dir, fresh := filepath.Join(db.o.Dir, treeDir), filepath.Join(db.o.Dir, freshTree)
	s, err := store.Load(db.o.Dir, index, fresh, db.log)
	if err == nil {
		if replay != nil {
			err = replay(s)
		}
		err = errors.Join(err, s.Shutdown())
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(fresh))
	}
	if err = os.RemoveAll(dir); err != nil {
		return nil, err
	}
	if err = os.Rename(fresh, dir); err != nil {
		return nil, err
	}
	if err = disk.SyncDir(db.o.Dir); err != nil {
		return nil, err
	}
	db.hook("after tree rebuilt")
	return store.Open(dir, index, db.log)
}
