package clusdb

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"clusd/clusdb/schema"
)

// writing reports whether the write that the log goroutine is making contains an entry. Only hooks
// of that goroutine may call it.
func (n *raftNode) writing(index uint64) bool {
	return slices.ContainsFunc(n.writes.current.entries, func(e *raftpb.Entry) bool { return e.GetIndex() == index })
}

// A leader commits the removal of its own vote and steps down. The others have shorter logs and do
// not know that the entry is committed. In the case with four voters, one is dead.
func TestDemotedLeader(t *testing.T) {
	t.Parallel()
	for _, votes := range []uint64{2, 4} {
		bubble(t, 1, func(w *world) {
			var last atomic.Uint64 // index of the entry that removes the leader's vote; 0: none yet
			w.hook = func(id uint64, point string) {
				if id == votes || point != "after log append" || last.Load() == 0 || !w.node(id).node.writing(last.Load()) {
					return
				}
				last.Store(0)
				w.mu.Lock()
				for other := range votes {
					w.cut[[2]uint64{votes, other}] = true
				}
				w.mu.Unlock()
				n := w.node(votes).node
				if err := n.do(func() error { return errors.Join(n.rn.Propose(nil), n.rn.Propose(nil)) }); err != nil {
					t.Error(err)
				}
			}
			a := w.form()
			w.set(a, schema.ValDynamicQuorum, 0)
			for id := uint64(2); id <= votes; id++ {
				w.ready(w.join(a, fmt.Sprint("NODE", id), false))
			}
			w.until("all vote", func() bool { return w.votesConverged() && len(w.voters()) == int(votes) })
			leader := w.node(votes)
			w.until("the last copy leads", func() bool {
				_, leads := leader.Leads()
				if !leads {
					if err := a.node.do(func() error { a.node.rn.TransferLeader(votes); return nil }); err != nil {
						t.Error(err)
					}
				}
				return leads
			})
			if votes == 4 {
				w.crash(1)
			}
			if err := leader.node.do(func() error {
				last.Store(leader.node.log.Last() + 1)
				return leader.node.rn.ProposeConfChange(confChange(raftpb.ConfChangeType_ConfChangeAddLearnerNode, votes))
			}); err != nil {
				t.Fatal(err)
			}
			w.until("it has stepped down", func() bool { return len(leader.conf.Load().GetVoters()) < int(votes) && leader.node.leader.Load() == 0 })
			other := w.node(votes - 1)
			if mine, others := leader.node.log.Last(), other.node.log.Last(); mine <= others || len(other.conf.Load().GetVoters()) != int(votes) {
				t.Fatalf("it has %d entries, another replica has %d and counts %d votes", mine, others, len(other.conf.Load().GetVoters()))
			}
			w.isolate(votes, false)
			if err := w.writes(other, time.Minute); err != nil {
				t.Fatalf("of %d votes: %v", votes, err)
			}
			w.equal()
		})
	}
}

// A commit-index hint for a candidate never names an uncommitted entry that the log still holds at
// the index of a committed one.
func TestCommitHint(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, _ := w.three()
		for id := range w.all() {
			w.isolate(id, true)
		}
		w.until("copy 2 has no leader", func() bool { return b.node.leader.Load() == 0 })
		n := b.node
		var last, term, before uint64
		do := func(f func() error) {
			t.Helper()
			if err := n.do(f); err != nil {
				t.Fatal(err)
			}
		}
		// entry returns the message with which a term's leader appends after the last common entry.
		entry := func(term, commit uint64) *raftpb.Message {
			return &raftpb.Message{
				Type: raftpb.MessageType_MsgApp.Enum(), From: new(a.copyID()), To: new(b.copyID()), Term: &term, Index: &last, LogTerm: &before, Commit: &commit,
				Entries: []*raftpb.Entry{{Index: new(last + 1), Term: &term}},
			}
		}
		do(func() (err error) {
			last, term = n.log.Last(), n.term
			before, err = n.log.Term(last)
			return errors.Join(err, n.rn.Step(entry(term+1, 0)))
		})
		w.until("it has the entry", func() bool { return n.log.Last() == last+1 })
		do(func() error {
			err := n.rn.Step(entry(term+2, last+1))
			asks := &raftpb.Message{Type: raftpb.MessageType_MsgPreVote.Enum(), From: new(a.copyID()), Term: new(term + 3), Index: new(last + 1), LogTerm: &before}
			if e := n.committedOf(asks); e == nil || e.Index > last {
				t.Errorf("the hint names entry %v; the last one known to be committed is %d", e, last)
			}
			return err
		})
	})
}
