package clusdb

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/store"
	"clusd/internal/witness"
	"clusd/internal/witness/mirror"
	"clusd/internal/witness/proxy"
)

// mirrorReplica implements mirror.Replica.
type mirrorReplica struct {
	db   *DB
	link *proxy.Link
}

func (r mirrorReplica) Lease() time.Duration { return r.db.Constants().Length }
func (r mirrorReplica) LimitChanged()        { r.db.node.post(func() {}) } // the raft goroutine polls the proxy when it wakes

func (r mirrorReplica) Refusal() (witness.Answer, bool) {
	a, refused := r.link.Refusal()
	return a, refused && r.db.node.leader.Load() == 0
}

func (r mirrorReplica) Entries(first, last uint64) ([]*raftpb.Entry, error) {
	var entries []*raftpb.Entry
	n := r.db.node
	err := n.do(func() (err error) { // only there can the log not shrink between the two calls
		if last > n.log.Last() {
			return raft.ErrUnavailable
		}
		entries, err = n.log.Entries(first, last+1, math.MaxUint64)
		return err
	})
	if err != nil {
		return nil, err
	}
	return entries, nil
}

func (r mirrorReplica) Snapshot(ctx context.Context, w io.Writer) (*raftpb.SnapshotMetadata, error) {
	s, g, err := r.db.reader()
	if err != nil {
		return nil, err
	}
	defer g.End()
	rev := s.Current.Load()
	meta := &raftpb.SnapshotMetadata{Index: new(rev.Mark.Index), Term: new(rev.Mark.Term), ConfState: &raftpb.ConfState{}}
	if err = proto.Unmarshal(rev.Mark.ConfState, meta.ConfState); err != nil {
		return nil, err
	}
	return meta, store.WriteSnapshot(ctx, w, rev)
}

var errLogBusy = errors.New("the log is being written")

func (r mirrorReplica) Install(c *mirror.Copy) error {
	db, n := r.db, r.db.node
	db.snapshotter.receiving.Lock()
	defer db.snapshotter.receiving.Unlock()
	if index := c.Snapshot.GetMetadata().GetIndex(); index > db.applied() {
		if err := db.snapshotter.storeSnapshot(index, bytes.NewReader(c.Snapshot.GetData())); err != nil {
			return err
		}
	}
	err := n.do(func() error {
		if n.rn.HasReady() || n.writes.current != nil || len(n.writes.waiting) > 0 {
			return errLogBusy // raft's log may differ from the durable one
		}
		term, err := n.log.Term(n.log.Last())
		if err != nil {
			return err
		}
		return c.Step(n.rn, witness.Tag{Term: term, Index: n.log.Last()})
	})
	if err == nil {
		db.log.Warn().Uint64("index", c.Last().Index).Msg("took the database from the disk witness, because the node that wrote it is silent")
	}
	return err
}
