package clusdb

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// A store that has failed is rebuilt by the apply goroutine while raft and the leases continue, so the
// node's resources keep running. DESIGN.md, "Damage", describes the steps.

const (
	// rebuildTimeout bounds the wait for another replica's snapshot. After it the database stops,
	// so that the node's groups fail over instead of running unmanaged.
	rebuildTimeout = 5 * time.Minute
	// repairRetry is the time after which the next replica is asked for a snapshot.
	repairRetry = 10 * time.Second
	// repairContext marks a MsgSnap that repairs a store. Raft never sees such a message.
	repairContext = "repair"
)

// publishStore shows a store to readers.
func (db *DB) publishStore(s *store.Store) {
	s.OnFailure = db.integrity.storeDamaged
	s.Sparse = db.simulatedSpace
	db.integrity.repaired(StoreRebuilding)
	db.tree.Store(s)
}

// storeDamaged is called once for a store that fails, on any goroutine.
func (g *storeMonitor) storeDamaged(cause error) {
	g.begin(StoreRebuilding, firstLine(cause), g.db.Now())
	g.db.log.Error().Str("cause", firstLine(cause)).Msg("the store is damaged: this node stops serving and leading until it is rebuilt")
	g.db.node.post(func() {
		if g.db.node.leading {
			g.db.node.handOver(g.db.pos.Load())
		}
	})
	g.db.node.queue.push(nil)
}

// setTreeAside renames the Badger directory to tree.bad, in place of an earlier one.
func setTreeAside(home string) error {
	dir := filepath.Join(home, treeDir)
	return errors.Join(os.RemoveAll(dir+".bad"), os.Rename(dir, dir+".bad"))
}

// rebuildStore replaces the failed store of an applier. ents are the entries that are still to be
// applied. It returns the applier and the entries to apply next.
func (g *storeMonitor) rebuildStore(a *registry.Applier, ents []registry.Entry) (*registry.Applier, []registry.Entry, error) {
	begun := time.Now()
	g.begin(StoreRebuilding, firstLine(a.Store.Failure()), g.db.Now()) // storeDamaged may be late
	if err := errors.Join(g.db.closeStore(), setTreeAside(g.db.o.Dir)); err != nil {
		return nil, nil, fmt.Errorf("%w: close the damaged store: %w", ErrDamaged, err)
	}
	g.db.hook("after damaged tree set aside")
	err := errors.New("its snapshot and log may hold the same wrong records")
	if !g.differs() {
		if err = g.rebuildLocally(a); err == nil {
			g.db.log.Warn().Dur("took", time.Since(begun)).Msg("rebuilt the store from the local snapshot and log")
			return a, ents, nil
		}
	}
	g.db.log.Warn().Err(err).Msg("the store has to be rebuilt from another replica")
	m, ents, waitErr := g.awaitSnapshot(a.Mark.Index+1, ents)
	if waitErr != nil {
		return nil, nil, fmt.Errorf("%w: rebuild the store: %w; %w", ErrDamaged, err, waitErr)
	}
	if a, err = g.db.reinstall(m); err != nil {
		return nil, nil, err
	}
	g.db.log.Warn().Dur("took", time.Since(begun)).Msg("rebuilt the store from the snapshot of another replica")
	return a, ents, nil
}

// rebuildLocally builds the applier's revision again from the snapshot file and the log. The
// result must have the same digest, so watchers and waiting calls miss nothing.
func (g *storeMonitor) rebuildLocally(a *registry.Applier) error {
	from, want := g.db.node.log.SnapshotIndex(), a.Mark
	if from > want.Index {
		return errors.New("a received snapshot has replaced the log")
	}
	ents, err := committedEntries(g.db.node.log.Dir, from, want)
	if err != nil {
		return err
	}
	s, err := g.db.buildStore(from, func(s *store.Store) error {
		replay, replayErr := registry.NewApplier(s.Current.Load(), func(string) {})
		if replayErr == nil {
			replayErr = replay.Apply(ents, func(*registry.Batch) error { return g.db.ctx.Err() })
		}
		if replayErr == nil && replay.Mark.Digest != want.Digest {
			replayErr = store.ErrDigest(want, replay.Mark.Digest)
		}
		return replayErr
	})
	if err != nil {
		return err
	}
	a.Revision = s.Current.Load()
	g.db.publishStore(s)
	return nil
}

// committedEntries reads the entries after index from, up to a mark, from the log files.
func committedEntries(dir string, from uint64, to *pb.Mark) ([]registry.Entry, error) {
	conf := &raftpb.ConfState{} // only the last mark is kept, so all changes may have its membership
	if err := proto.Unmarshal(to.ConfState, conf); err != nil {
		return nil, err
	}
	var ents []registry.Entry
	err := raftlog.Read(dir, to.Index, func(e *raftpb.Entry) {
		if e.GetIndex() <= from || e.GetIndex() > min(to.Index, from+uint64(len(ents))+1) {
			return
		}
		next := registry.Entry{Entry: e}
		if e.GetType() != raftpb.EntryType_EntryNormal {
			next.Conf = conf
		}
		ents = append(ents[:e.GetIndex()-from-1], next) // it may replace entries of an earlier leader
	})
	return ents, err
}

// awaitSnapshot obtains a snapshot of at least the given index from another replica, and makes it
// the beginning of the log. It returns the snapshot and the entries that are still to be applied.
func (g *storeMonitor) awaitSnapshot(index uint64, ents []registry.Entry) (*raftpb.SnapshotMetadata, []registry.Entry, error) {
	deadline := time.After(rebuildTimeout)
	retry := time.After(0)
	for tries := 0; ; {
		ents = append(ents, g.db.node.queue.take()...)
		for i, e := range slices.Backward(ents) {
			if e.Install != nil { // raft has brought one by itself
				return e.Install, ents[i+1:], nil
			}
		}
		// The log may begin at a snapshot only when this replica knows that its index is committed.
		if m := g.delivered(); m != nil && len(ents) > 0 && ents[len(ents)-1].GetIndex() >= m.GetIndex() {
			return m, ents, g.db.node.withLog(func() error { return g.db.node.log.RecordSnapshot(m) })
		}
		select {
		case <-g.db.done:
			return nil, nil, ErrClosed
		case <-deadline:
			return nil, nil, fmt.Errorf("no replica has sent a snapshot within %s", rebuildTimeout)
		case <-g.db.node.queue.wake:
		case <-retry:
			sources := g.repairSources()
			if len(sources) == 0 && g.db.node.log.SnapshotIndex() < index {
				return nil, nil, errors.New("no other replica can send a snapshot")
			}
			if len(sources) > 0 {
				g.update(func() { g.repairIndex, g.repairFrom = index, sources[tries%len(sources)] })
				g.advanceLog(index)
			}
			tries++
			retry = time.After(repairRetry)
		}
	}
}

// repairSources returns the replicas that may be asked for a snapshot, the leader first.
func (g *storeMonitor) repairSources() (ids []uint64) {
	if !g.db.AllKnow(registry.RideThroughVersion) {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range g.db.members.Load().List {
		switch {
		case p.Copy == g.db.copyID() || g.trusted != nil && !slices.Contains(g.trusted, p.Copy):
		case p.Copy == g.db.node.leader.Load():
			ids = slices.Insert(ids, 0, p.Copy)
		default:
			ids = append(ids, p.Copy)
		}
	}
	return ids
}

// advanceLog has the leader of an idle cluster append an empty command, so that the log reaches
// index. A repair snapshot is newer than the store that it replaces: that tells watchers to reload.
func (g *storeMonitor) advanceLog(index uint64) {
	g.db.node.post(func() {
		if g.db.node.log.Last() < index {
			g.db.node.append()
		}
	})
}

func (g *storeMonitor) differs() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.trusted != nil
}

// awaits reports whether a repair snapshot of a replica is wanted.
func (g *storeMonitor) awaits(from, index uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.repairIndex != 0 && index >= g.repairIndex && g.received == nil && (g.trusted == nil || slices.Contains(g.trusted, from))
}

// deliver notes that the file of a repair snapshot is durable.
func (g *storeMonitor) deliver(m *raftpb.SnapshotMetadata) {
	g.update(func() {
		if g.repairIndex != 0 {
			g.received, g.repairFrom = m, 0
		}
	})
}

func (g *storeMonitor) delivered() *raftpb.SnapshotMetadata {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.received
}

// helpRepair does this replica's part for another one that waits for a snapshot.
func (g *storeMonitor) helpRepair(to uint64, r *pb.StoreReport) {
	g.advanceLog(r.RepairIndex)
	g.mu.Lock()
	defer g.mu.Unlock()
	if r.RepairFrom != g.db.copyID() || g.sending[to] || g.db.ctx.Err() != nil {
		return
	}
	g.sending[to] = true
	g.db.wg.Go(func() {
		if err := g.sendRepair(to, r.RepairIndex); err != nil && g.db.ctx.Err() == nil {
			g.db.log.Warn().Err(err).Uint64("to", to).Msg("failed to send a snapshot that repairs another replica")
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.sending, to)
	})
}

// sendRepair streams the current revision, once it has reached index.
func (g *storeMonitor) sendRepair(to, index uint64) error {
	if err := g.db.appliedHere.wait(g.db.ctx, g.db.done, index); err != nil {
		return err
	}
	s, readers, err := g.db.reader()
	if err != nil {
		return err
	}
	defer readers.End()
	rev, conf := s.Current.Load(), &raftpb.ConfState{}
	if err = proto.Unmarshal(rev.Mark.ConfState, conf); err != nil {
		return err
	}
	message, err := proto.Marshal(&raftpb.Message{
		Type: raftpb.MessageType_MsgSnap.Enum(), From: new(g.db.copyID()), To: new(to), Context: []byte(repairContext),
		Snapshot: &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(rev.Mark.Index), Term: new(rev.Mark.Term), ConfState: conf}},
	})
	if err != nil {
		return err
	}
	in, out := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		out.CloseWithError(store.WriteSnapshot(g.db.ctx, out, rev))
	}()
	err = errors.Join(g.db.o.Wire.SendSnapshot(g.db.ctx, to, message, in), in.Close())
	<-written
	return err
}
