package clusdb

import (
	"context"
	"errors"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// An unknown command stops the database with an error that names the index. It stops again when
// reopened.
func TestUnknownStopsNode(t *testing.T) {
	t.Parallel()
	dir := formed(t)
	for range 2 {
		db, err := Open(Options{Dir: dir, Logger: testLog(t)})
		if err != nil {
			t.Fatal(err)
		}
		if db.WaitReady(t.Context()) == nil {
			db.node.do(func() error {
				m := &raftpb.Message{Type: raftpb.MessageType_MsgProp.Enum(), From: new(db.node.log.ID.Copy)}
				data, _ := proto.Marshal(&pb.Command{Ops: []*pb.Op{{Kind: 999}}})
				m.Entries = []*raftpb.Entry{{Data: data}}
				return db.node.rn.Step(m)
			})
		}
		<-db.Done()
		if err := db.Err(); !errors.Is(err, registry.ErrUnknown) || !strings.Contains(err.Error(), "apply entry") || !strings.Contains(err.Error(), "newer version") {
			t.Errorf("stopped with %v", err)
		}
		if err := db.Update(context.Background(), registry.Who{}, func(*registry.Tx) error { return nil }); err == nil || db.State() != StateNone {
			t.Errorf("a stopped database answers: %v", err)
		}
		if err := db.Close(); !errors.Is(err, registry.ErrUnknown) {
			t.Errorf("close: %v", err)
		}
	}
}
