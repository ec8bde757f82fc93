package clusdb

import (
	"context"
	"encoding/binary"
	"errors"
	"path/filepath"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// epochBuilder applies the entries with which a forced quorum or a restore begins an epoch. No log
// contains them: the other replicas receive the result as a snapshot.
type epochBuilder struct {
	*registry.Applier
	term uint64
	who  registry.Who
}

// append applies one entry at the next index.
func (b *epochBuilder) append(data []byte, conf *raftpb.ConfState) error {
	e := registry.Entry{Entry: &raftpb.Entry{Index: new(b.Mark.Index + 1), Term: new(b.term), Data: data}, Conf: conf}
	var failed error
	err := b.Apply([]registry.Entry{e}, func(batch *registry.Batch) error {
		for _, o := range batch.Outcomes {
			failed = errors.Join(failed, registry.CodeError(o.Result.Code))
		}
		return nil
	})
	return errors.Join(err, failed)
}

// command applies operations as one command.
func (b *epochBuilder) command(ops []*pb.Op) error {
	data, err := proto.Marshal(&pb.Command{Time: time.Now().UnixNano(), Who: b.who.Encode(), Ops: ops})
	if err != nil {
		return err
	}
	return b.append(data, nil)
}

// update applies the changes that fn makes. fn can neither create keys nor use the cluster's key.
func (b *epochBuilder) update(fn func(tx *registry.Tx) error) error {
	tx := registry.NewTx(b.Revision, "", nil)
	defer tx.Discard()
	tx.BeginUpdate(time.Now(), nil)
	if err := fn(tx); err != nil {
		return err
	}
	if ops := tx.Command(b.who).GetOps(); len(ops) > 0 {
		return b.command(ops)
	}
	return nil
}

// takeOver marks all nodes Down and makes the replica id the only raft member. nextCopy is the
// first raft ID that the epoch assigns. Witnesses on storage lose their member records, so that the
// new leader formats the store for its own epoch.
func (b *epochBuilder) takeOver(id *pb.LogID, nextCopy uint64) error {
	err := b.command(append(allDown(b.LeaseState, b.term, lease.NodeID(id.Node)), &pb.Op{
		Kind: pb.OpKind_OP_SET_HIDDEN, Name: []byte(registry.HiddenNextCopy), Data: binary.BigEndian.AppendUint64(nil, nextCopy),
	}))
	if err == nil {
		err = b.update(dropStores)
	}
	if err == nil {
		err = b.update(dropCloneRecords)
	}
	if err != nil {
		return err
	}
	return b.append(nil, &raftpb.ConfState{Voters: []uint64{id.Copy}})
}

// dropCloneRecords deletes what the types of clones know of their data. The new epoch may lack later
// changes, and an old record would promote an instance that lacks commits.
func dropCloneRecords(tx *registry.Tx) error {
	return tx.EachHidden(registry.HiddenCloneRecord, func(name string, _ []byte) error { return tx.SetHidden(name, nil) })
}

func dropStores(tx *registry.Tx) error {
	m, err := tx.Members()
	if err != nil {
		return err
	}
	for _, p := range m.Stores {
		err = errors.Join(err, tx.SetHidden(registry.MemberName(p.Copy), nil))
	}
	return err
}

// saveSoleReplica writes the snapshot and the log of a replica that is the only raft member of rev.
// The log is written last, because its presence marks the database as complete.
func saveSoleReplica(dir string, id *pb.LogID, rev *store.Revision) error {
	if err := store.SaveSnapshot(context.Background(), dir, rev); err != nil {
		return err
	}
	mark := rev.Mark
	hs := &raftpb.HardState{Term: new(mark.Term), Commit: new(mark.Index)}
	meta := &raftpb.SnapshotMetadata{Index: new(mark.Index), Term: new(mark.Term), ConfState: &raftpb.ConfState{Voters: []uint64{id.Copy}}}
	return raftlog.Create(filepath.Join(dir, logDir), id, hs, meta)
}
