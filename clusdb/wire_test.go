package clusdb

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Raft neither forwards proposals to the leader nor accepts forwarded ones. Only commands with a
// request ID may be lost and resent safely.
func TestNoForwarding(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		w.three()
		for id, db := range w.all() {
			from := id%3 + 1
			for _, kind := range []raftpb.MessageType{raftpb.MessageType_MsgProp, raftpb.MessageType_MsgHeartbeatResp} {
				b, err := proto.Marshal(&raftpb.Message{Type: kind.Enum(), From: &from, To: &id, Entries: []*raftpb.Entry{{}}})
				if err != nil {
					t.Fatal(err)
				}
				if err = db.receiveRaft(from, b); (err != nil) != (kind == raftpb.MessageType_MsgProp) {
					t.Errorf("replica %d is sent %v: %v", id, kind, err)
				}
			}
			var want error
			if lead := db.node.leader.Load(); lead == 0 {
				t.Fatalf("replica %d knows no leader", id)
			} else if lead != id {
				want = raft.ErrProposalDropped
			}
			if err := db.node.do(func() error { return db.node.rn.Propose(nil) }); !errors.Is(err, want) {
				t.Errorf("replica %d proposes: %v, want %v", id, err, want)
			}
		}
	})
}
