package clusdb

import (
	"fmt"
	"testing"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sys/unix"
)

// Followers do not wait for an election timeout if the leader's machine refuses connections. A
// follower that merely cannot reach the leader does not cause a change of leader.
func TestDeadLeader(t *testing.T) {
	t.Parallel()
	for seed := range rounds(t, 2, 5, 50) {
		bubble(t, 20+uint64(seed), func(w *world) {
			dbs := []*DB{w.form()}
			for i := 2; i <= 3+2*(seed%2); i++ {
				dbs = append(dbs, w.join(dbs[0], fmt.Sprint("NODE", i), false))
				w.ready(dbs...)
			}
			leader := func() (*DB, uint64) {
				for _, db := range w.all() {
					if term, ok := db.Leads(); ok {
						return db, term
					}
				}
				return nil, 0
			}
			<-time.After(5 * time.Second) // until all nodes have votes
			first, term := leader()
			refused := fmt.Errorf("connect: %w", unix.ECONNREFUSED)
			for _, db := range w.all() {
				if db != first {
					db.onConnectionLost(first.copyID(), refused)
					break
				}
			}
			<-time.After(earlyElectionPause + electionTicks*first.tick()) // until it may start another election
			if db, now := leader(); db != first || now != term {
				t.Errorf("a live leader of term %d was replaced in term %d", term, now)
			}
			w.crash(first.copyID())
			began := time.Now()
			for _, db := range w.all() {
				db.onConnectionLost(first.copyID(), refused)
			}
			calls := map[uint64]bool{}
			w.until("each follower calls an election, or takes part in one", func() bool {
				for id, db := range w.all() {
					n := db.node
					err := n.do(func() error {
						s := n.rn.BasicStatus()
						if n.leader.Load() != first.copyID() && (n.early.armed || s.RaftState != raft.StateFollower || s.GetTerm() > term) {
							calls[id] = true
						}
						return nil
					})
					if err != nil {
						t.Error(err)
					}
				}
				return len(calls) == len(dbs)-1
			})
			if d, shortest := time.Since(began), electionTicks*first.tick(); d >= shortest {
				t.Errorf("an election starts after %v; the shortest election timeout is %v", d, shortest)
			}
			// The election's duration is random: votes may be split, and a candidate may lack an
			// entry.
			w.until("a leader", func() bool { db, _ := leader(); return db != nil })
		})
	}
}

// A follower forgets its leader when that asks for a pre-vote in the next term, and only then.
func TestResignedLeader(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, _ := w.three()
		w.lead(a)
		w.equal()
		w.on(b, func(n *raftNode) {
			for _, c := range []struct{ from, term, leader uint64 }{{3, n.term + 1, 1}, {1, n.term, 1}, {1, n.term + 1, raft.None}} {
				n.step(&raftpb.Message{Type: raftpb.MessageType_MsgPreVote.Enum(), From: &c.from, To: new(b.copyID()), Term: &c.term})
				if got := n.rn.BasicStatus().Lead; got != c.leader {
					t.Errorf("%+v: the leader is %d", c, got)
				}
			}
		})
	})
}
