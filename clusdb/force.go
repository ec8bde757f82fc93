package clusdb

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// OldEpochError is why the database stopped after quorum was forced on another node. This replica
// is obsolete. Rejoin replaces it with one of the new epoch.
type OldEpochError struct {
	Epoch uint64              // the new epoch
	Peers map[uint64][]string // addresses of the other replicas, by raft ID
}

func (e *OldEpochError) Error() string {
	return fmt.Sprintf("quorum was forced on another node: this copy of the database is of an old epoch, the cluster is in epoch %d", EpochGeneration(e.Epoch))
}

// Forced is the result of ForceQuorum.
type Forced struct {
	Cluster string // name
	Epoch   uint64
	Applied uint64 // last index of the old epoch that this replica has
	Aside   string // new name of the old directory
}

// ForceQuorum starts a new epoch from the replica in dir, with this node as the only voter. dir
// must not be open. Use it only when a majority is permanently lost.
//
// The operator must have confirmed that all other nodes are off. Otherwise their resources may
// still be running. Changes that they acknowledged without this node are lost. When they return,
// they rename their directories and receive this database. Errors: ErrInUse, ErrNoKey, ErrDamaged.
func ForceQuorum(dir string, log zerolog.Logger) (f Forced, err error) {
	if ok, e := Exists(dir); e != nil || !ok {
		return f, errors.Join(fmt.Errorf("no cluster database in %s", dir), e)
	}
	if _, err = raftlog.ReadID(filepath.Join(dir, logDir)); err != nil {
		return f, err
	}
	if _, err = loadCredentials(dir); errors.Is(err, registry.ErrNoKey) { // the new epoch could not start
		return f, err
	}
	lock, pid, err := lockDir(dir)
	if err != nil {
		return f, err
	}
	aside, err := replace(dir, "old-epoch", func(fresh string) (err error) {
		f, err = forceTo(dir, fresh, log)
		return err
	})
	f.Aside = aside
	return f, errors.Join(err, unlockDir(lock, pid))
}

// forceTo builds the replica of the new epoch in fresh. It does not change the database in dir.
func forceTo(dir, fresh string, logger zerolog.Logger) (f Forced, err error) {
	marks, _, err := raftlog.Scan(filepath.Join(dir, logDir))
	if err != nil {
		return f, err
	}
	log, err := raftlog.Open(filepath.Join(dir, logDir), marks)
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, log.WAL.Close()) }()
	if log.ID.Node == quorum.WitnessNode {
		return f, errors.New("this is the witness: force quorum on a node")
	}
	if log.Last() == emptyIndex {
		return f, errors.New("this node has not received the database of the cluster yet: force quorum on another one")
	}
	s, err := copyTree(dir, fresh, log, logger)
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, s.Shutdown()) }()
	epoch := epochAfter(logEpoch(log.ID), time.Now())
	f = Forced{Epoch: epoch, Applied: log.Last()}
	rev, err := startEpoch(s.Current.Load(), log, epoch)
	if err != nil {
		return f, err
	}
	mark := rev.Mark
	if err = store.SaveSnapshot(context.Background(), fresh, rev); err != nil {
		return f, err
	}
	m, err := registry.ReadMembers(rev)
	if err != nil {
		return f, err
	}
	if p := m.Find(log.ID.Copy); p == nil || p.Leaving { // it would have to leave the new epoch, too
		return f, errors.New("this node was evicted, as its database says: force quorum on another one")
	}
	tx := registry.NewTx(rev, "", nil)
	defer tx.Discard()
	if f.Cluster, err = schema.ClusterName(tx); err != nil {
		return f, err
	}
	id := &pb.LogID{Cluster: log.ID.Cluster, Copy: log.ID.Copy, Node: log.ID.Node, Epoch: epoch}
	hs := &raftpb.HardState{Term: new(mark.Term), Commit: new(mark.Index)}
	meta := &raftpb.SnapshotMetadata{Index: new(mark.Index), Term: new(mark.Term), ConfState: &raftpb.ConfState{Voters: []uint64{log.ID.Copy}}}
	return f, raftlog.Create(filepath.Join(fresh, logDir), id, hs, meta)
}

func randomUint32() uint32 {
	var b [4]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint32(b[:])
}

// copyTree opens a store in fresh with the content of the one in dir. If that one is missing or
// damaged, it takes the content of the log's snapshot.
func copyTree(dir, fresh string, log *raftlog.Log, logger zerolog.Logger) (*store.Store, error) {
	index := log.Snap.GetIndex()
	if s, err := store.Open(filepath.Join(dir, treeDir), index, logger); err == nil {
		if err = errors.Join(store.SaveSnapshot(context.Background(), fresh, s.Current.Load()), s.Shutdown()); err != nil {
			return nil, err
		}
		dir, index = fresh, s.Applied()
	}
	s, err := store.Load(dir, index, filepath.Join(fresh, treeDir), logger)
	if err != nil {
		return nil, err
	}
	if err = store.DropSnapshots(fresh, ^uint64(0)); err != nil {
		return nil, errors.Join(err, s.Shutdown())
	}
	return s, nil
}

// startEpoch applies the whole log, including entries not known to be committed, because they may
// have been acknowledged. It then appends entries of a new term that mark all nodes Down and make
// this replica the only voter. The epoch number becomes the next raft ID, so no ID of another
// history is assigned again.
func startEpoch(rev *store.Revision, log *raftlog.Log, epoch uint64) (*store.Revision, error) {
	index := rev.Mark.Index
	a, err := registry.NewApplier(rev, func(string) {})
	if err != nil {
		return nil, err
	}
	var ents []registry.Entry
	if log.Last() > index {
		old, e := log.Entries(index+1, log.Last()+1, ^uint64(0))
		if e != nil {
			return nil, e
		}
		for _, o := range old {
			if o.GetType() != raftpb.EntryType_EntryNormal {
				o = &raftpb.Entry{Index: o.Index, Term: o.Term} // drop old membership changes
			}
			ents = append(ents, registry.Entry{Entry: o})
		}
	}
	nothing := func(*registry.Batch) error { return nil }
	if err = a.Apply(ents, nothing); err != nil {
		return nil, err
	}
	term := max(log.Hard.GetTerm(), a.Mark.Term) + 1
	ops := append(allDown(a.LeaseState, term, lease.NodeID(log.ID.Node)), &pb.Op{
		Kind: pb.OpKind_OP_SET_HIDDEN, Name: []byte(registry.HiddenNextCopy), Data: binary.BigEndian.AppendUint64(nil, epoch),
	})
	data, err := proto.Marshal(&pb.Command{Time: time.Now().UnixNano(), Who: registry.Who{Call: "force quorum"}.Encode(), Ops: ops})
	if err != nil {
		return nil, err
	}
	next := a.Mark.Index + 1
	var failed error
	err = a.Apply([]registry.Entry{
		{Entry: &raftpb.Entry{Index: new(next), Term: new(term), Data: data}},
		{Entry: &raftpb.Entry{Index: new(next + 1), Term: new(term)}, Conf: &raftpb.ConfState{Voters: []uint64{log.ID.Copy}}},
	}, func(b *registry.Batch) error {
		for _, o := range b.Outcomes {
			failed = errors.Join(failed, registry.CodeError(o.Result.Code))
		}
		return nil
	})
	return a.Revision, errors.Join(err, failed)
}

// allDown returns the operations that mark all nodes Down, empty the serving set, and make every
// node except self a learner.
func allDown(s *lease.State, term uint64, self lease.NodeID) (ops []*pb.Op) {
	add := func(c lease.Command) { ops = append(ops, registry.LeaseOp(c)) }
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		n := s.Nodes[id]
		if n.Up {
			add(lease.Command{Kind: lease.CommandDown, Term: term, Node: id, Incarnation: n.Incarnation, Reason: lease.ForcedQuorum})
		}
		if n.Since != 0 {
			add(lease.Command{Kind: lease.CommandLeave, Term: term, Node: id, Incarnation: n.Incarnation, Version: n.Serving})
		}
		if id != self && n.Role == lease.Member {
			add(lease.Command{Kind: lease.CommandRole, Node: id, Role: lease.Learner})
		}
	}
	return ops
}

// Rejoin renames a replica of an old epoch and creates an empty one of the new epoch, which the
// leader fills. The raft ID stays the same, because it has never voted in the new epoch. dir must
// not be open.
func Rejoin(dir string, e *OldEpochError) (aside string, err error) {
	lock, pid, err := lockDir(dir)
	if err != nil {
		return "", err
	}
	id, err := raftlog.ReadID(filepath.Join(dir, logDir))
	if err == nil && e.Epoch <= logEpoch(id) {
		err = fmt.Errorf("epoch %d is not later than %d", e.Epoch, logEpoch(id))
	}
	if err != nil {
		return "", errors.Join(err, unlockDir(lock, pid))
	}
	id.Epoch = e.Epoch
	aside, err = replace(dir, "old-epoch", func(fresh string) error {
		b, merr := json.Marshal(e.Peers)
		if merr == nil {
			merr = os.WriteFile(filepath.Join(fresh, peersFile), b, 0o600)
		}
		if merr != nil {
			return merr
		}
		return createEmptyReplica(fresh, id, slices.DeleteFunc(slices.Sorted(maps.Keys(e.Peers)), func(c uint64) bool { return c == id.Copy }))
	})
	return aside, errors.Join(err, unlockDir(lock, pid))
}
