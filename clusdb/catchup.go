package clusdb

import (
	"context"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// Replicas that catch up must not take the leader's time for leases. This file bounds that work.

const (
	maxRepeatedBytes = 4 << 10          // of entries that are sent again before the replica has answered
	maxSnapshotSends = 2                // that a node begins at once
	snapshotTurnTime = 10 * time.Second // after which a slow transfer no longer holds back the next
)

// appendStart identifies where an append begins.
type appendStart struct{ term, index uint64 }

// unansweredAppends holds the last large append to each replica that has not answered since.
//
// While raft probes a replica, it repeats an append of up to 1 MiB for each answer to a heartbeat.
// Each lease round is a heartbeat, so a replica would get more copies the slower it is.
type unansweredAppends map[uint64]appendStart

// trim returns the message to send for m. A repeated large append loses its entries. The answer to
// it still tells raft where to continue.
func (u unansweredAppends) trim(m *raftpb.Message) *raftpb.Message {
	size := 0
	for _, e := range m.GetEntries() {
		size += len(e.GetData())
	}
	if m.GetType() != raftpb.MessageType_MsgApp || size <= maxRepeatedBytes {
		return m
	}
	if start := (appendStart{m.GetTerm(), m.GetIndex()}); u[m.GetTo()] != start {
		u[m.GetTo()] = start
		return m
	}
	return &raftpb.Message{Type: m.Type, From: m.From, To: m.To, Term: m.Term, Index: m.Index, LogTerm: m.LogTerm, Commit: m.Commit}
}

// received notes a message from another replica.
func (u unansweredAppends) received(m *raftpb.Message) {
	if m.GetType() == raftpb.MessageType_MsgAppResp {
		delete(u, m.GetFrom())
	}
}

// isTermNotice reports whether m answers a message of an earlier term, and tells this node nothing
// new. Raft sends such an answer as an acknowledgement of index 0. A leader that was elected again
// would conclude that the replica's log is empty, and send it a snapshot.
func (n *raftNode) isTermNotice(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MessageType_MsgAppResp && m.GetIndex() == 0 && !m.GetReject() &&
		m.GetTerm() == n.rn.BasicStatus().GetTerm()
}

// snapshotTurns holds a token for each snapshot that has its turn.
type snapshotTurns chan struct{}

// run calls send when it is the caller's turn.
func (t snapshotTurns) run(ctx context.Context, send func() error) error {
	select {
	case t <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	release := sync.OnceFunc(func() { <-t })
	defer release()
	defer time.AfterFunc(snapshotTurnTime, release).Stop()
	return send()
}
