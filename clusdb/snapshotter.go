package clusdb

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/pb"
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
	grown := int64(sn.db.node.log.bytesSinceSnapshot())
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
	defer g.end()
	rev := s.current.Load()
	m := rev.mark
	if sn.db.node.log.snapshotIndex() >= m.Index {
		return nil
	}
	conf := &raftpb.ConfState{}
	if err = proto.Unmarshal(m.ConfState, conf); err != nil {
		return err
	}
	if err = sn.checkSnapshotSpace(); err == nil {
		err = saveSnapshot(sn.db.ctx, sn.db.o.Dir, rev)
	}
	if errors.Is(err, ErrDamaged) {
		return err
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errNoSnapshot, err)
	}
	sn.db.hook("after snapshot file")
	if err := syncTree(filepath.Join(sn.db.o.Dir, treeDir)); err != nil {
		return err
	}
	sn.db.hook("after badger sync")
	meta := &raftpb.SnapshotMetadata{Index: new(m.Index), Term: new(m.Term), ConfState: conf}
	if err := sn.db.node.withLog(func() error { return sn.db.node.log.recordSnapshot(meta) }); err != nil {
		return err
	}
	sn.db.hook("after snapshot mark")
	if err := sn.db.node.log.truncate(); err != nil {
		return err
	}
	sn.db.hook("after log truncation")
	s.mu.Lock()
	s.keep = max(s.keep, m.Index)
	s.mu.Unlock()
	sn.db.log.Info().Uint64("index", m.Index).Msg("snapshot made, log shortened")
	return dropSnapshots(sn.db.o.Dir, m.Index) // later ones were received, and the tree may still be built from each
}

// lastSnapshot is the size of the file that the log begins at; 0: it is lost, and all the more is a new one needed.
func (sn *snapshotter) lastSnapshot() int64 {
	f, err := os.Stat(filepath.Join(sn.db.o.Dir, snapName(sn.db.node.log.snapshotIndex())))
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
	if need := last + openSpace; err == nil && free < need {
		err = fmt.Errorf("%w: a snapshot needs %d octets, %d are free", ErrNoSpace, need, free)
	}
	return err
}

// syncTree makes all that Badger has committed durable. Badger's Sync covers
// the current memory table only; the logs of those that are being flushed count too.
func syncTree(dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		if !strings.HasSuffix(f.Name(), ".mem") {
			continue
		}
		if err := syncFile(filepath.Join(dir, f.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err // one that is gone was flushed to a synced table
		}
	}
	return syncDir(dir)
}

func syncFile(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// closeStore takes the store from its readers and closes it.
func (db *DB) closeStore() error {
	old := db.tree.Swap(nil)
	if old == nil {
		return nil
	}
	db.awaitReaders(old)
	return old.close(rebuildTimeout)
}

// reinstall replaces the tree by a received snapshot.
func (db *DB) reinstall(m *raftpb.SnapshotMetadata) (*applier, error) {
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
	a, err := newApplier(s.current.Load(), db.hook)
	if err != nil {
		return nil, errors.Join(err, s.shutdown())
	}
	members, err := readMembers(a.revision)
	if err != nil {
		return nil, errors.Join(err, s.shutdown())
	}
	mark := a.mark
	was := db.pos.Load().state
	db.membership.setMembers(members) // first: what the state says of this node may be about another copy of it
	db.pos.Store(a.position())
	db.listings.clear()
	db.publishStore(s)
	db.feed.restart(mark.Index)
	db.appliedHere.advance(mark.Index) // wakes watchers, who then read the tree
	db.advanceStable(0)
	db.calls.resolveFromSnapshot(a.sessions)
	db.holding.onStateChange(was, a.leaseState, a.sessions)
	if err := db.node.withLog(db.node.log.truncate); err != nil { // the mark is in the log since the snapshot came
		return nil, err
	}
	return a, dropSnapshots(db.o.Dir, m.GetIndex())
}

// openSnapshot opens the snapshot file that a MsgSnap of this index stands for.
func (sn *snapshotter) openSnapshot(index uint64) (io.ReadCloser, error) {
	return os.Open(filepath.Join(sn.db.o.Dir, snapName(index)))
}

// checkSnapshot says what is wrong with the snapshot file at index, which could not be sent. It reads a file once, and only while that is of use:
// most times the other node is the reason, or this one that ends.
func (sn *snapshotter) checkSnapshot(index uint64) error {
	if index != sn.db.node.log.snapshotIndex() || sn.checked.Swap(index) == index {
		return nil
	}
	return sn.verifySnapshot(index)
}

// discardRecord is for who reads a snapshot to see whether it is whole.
func discardRecord(*pb.SnapshotHeader, []byte, []byte) error { return nil }

// receiveSnapshot stores the stream of a MsgSnap and then hands the message to raft.
func (sn *snapshotter) receiveSnapshot(m *raftpb.Message, r io.Reader) error {
	sn.receiving.Lock()
	defer sn.receiving.Unlock()
	index := m.GetSnapshot().GetMetadata().GetIndex()
	repair := string(m.GetContext()) == repairContext
	if repair && !sn.db.integrity.awaits(m.GetFrom(), index) {
		return errors.New("receive snapshot: this replica does not wait for it")
	}
	err := writeFile(sn.db.o.Dir, snapName(index), func(w io.Writer) error {
		h, err := readSnapshot(io.TeeReader(r, w), discardRecord)
		if err == nil && h.Index != index {
			err = fmt.Errorf("%w: is of index %d, not %d", errBadSnapshot, h.Index, index)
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
