package clusdb

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"clusd/internal/api/timing"
)

// loseLeader partitions all replicas until none has a leader. It then joins a and b without telling
// them, so that no early election follows, and returns their term.
func (w *world) loseLeader(a, b *DB) (term uint64) {
	w.t.Helper()
	w.equal()
	for id := range w.all() {
		w.isolate(id, true)
	}
	<-time.After(3 * electionTicks * a.tick())
	w.on(a, func(n *raftNode) { term = n.term })
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cut[[2]uint64{a.copyID(), b.copyID()}], w.cut[[2]uint64{b.copyID(), a.copyID()}] = false, false
	return term
}

// campaign makes db campaign, unless an election has ended the term.
func (w *world) campaign(db *DB, term uint64) {
	w.t.Helper()
	w.on(db, func(n *raftNode) {
		if n.term != term {
			return
		}
		if err := n.rn.Campaign(); err != nil {
			w.t.Error(err)
		}
	})
}

// expectLeader fails unless a or b leads in a term.
func (w *world) expectLeader(a, b *DB, want uint64) {
	w.t.Helper()
	for _, db := range []*DB{a, b} {
		if term, leads := db.Leads(); leads && term == want {
			return
		}
	}
	w.t.Fatalf("neither replica %d nor %d leads in term %d", a.copyID(), b.copyID(), want)
}

// Two of three voters that campaign at about the same moment do not split the vote.
func TestSimultaneousCampaigns(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, c := w.three()
		for _, pair := range [][2]*DB{{a, b}, {b, a}, {b, c}, {c, a}} {
			for gap := time.Duration(0); gap <= w.delay; gap += w.delay / 4 {
				term := w.loseLeader(pair[0], pair[1])
				w.campaign(pair[0], term)
				<-time.After(gap)
				w.campaign(pair[1], term)
				<-time.After(giveWayTime)
				w.expectLeader(pair[0], pair[1], term+1)
				w.reconnect(a, b, c)
				<-time.After(time.Second)
			}
		}
	})
}

// A voter that has given way to a rival that does not win waits for its turn, and not for an
// election timeout.
func TestRivalDoesNotWin(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, c := w.three()
		w.useProfile(a, timing.Standard)
		for range 5 { // an election timeout may end by chance
			term := w.loseLeader(b, c)
			w.on(b, func(n *raftNode) {
				n.step(&raftpb.Message{
					Type: raftpb.MessageType_MsgPreVote.Enum(), From: new(a.copyID()), To: new(b.copyID()),
					Term: new(term + 1), LogTerm: &term, Index: new(n.log.Last()),
				})
			})
			w.campaign(b, term)
			<-time.After(earlyElectionDelay + 2*earlyElectionStagger)
			w.expectLeader(b, c, term+1)
			w.reconnect(a, b, c)
			<-time.After(time.Second)
		}
	})
}
