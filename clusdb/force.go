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

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// OldEpochError is why the database stopped after quorum was forced, or a backup restored, on
// another node. This replica is obsolete. Rejoin replaces it with one of the new epoch.
type OldEpochError struct {
	Epoch uint64              // the new epoch
	Peers map[uint64][]string // addresses of the other replicas, by raft ID
}

func (e *OldEpochError) Error() string {
	return fmt.Sprintf("quorum was forced, or a backup restored, on another node: this copy of the database is of an old epoch, the cluster is in epoch %d", EpochGeneration(e.Epoch))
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
	id := &pb.LogID{Cluster: log.ID.Cluster, Copy: log.ID.Copy, Node: log.ID.Node, Epoch: epoch}
	rev, err := startEpoch(s.Current.Load(), log, id)
	if err != nil {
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
	return f, saveSoleReplica(fresh, id, rev)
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
func startEpoch(rev *store.Revision, log *raftlog.Log, id *pb.LogID) (*store.Revision, error) {
	a, err := applyWholeLog(rev, log)
	if err != nil {
		return nil, err
	}
	b := epochBuilder{a, max(log.Hard.GetTerm(), a.Mark.Term) + 1, registry.Who{Call: "force quorum"}}
	err = b.takeOver(id, id.Epoch)
	return b.Revision, err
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
