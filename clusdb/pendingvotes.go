package clusdb

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/internal/witness/proxy"
)

// The leader moves votes in steps after a change of members, weights or the witness. This file lets
// any replica wait for the last step. It only reads, so the leader may run an earlier release.

// VotesTimeout limits AwaitVotes.
const VotesTimeout = 10 * time.Second

const votesPollInterval = 20 * time.Millisecond

// AwaitVotes waits until PendingVotes reports nothing. After VotesTimeout, its error says what is
// missing. Other errors: that of ctx, ErrClosed.
func (db *DB) AwaitVotes(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, VotesTimeout)
	defer cancel()
	step := time.NewTicker(votesPollInterval)
	defer step.Stop()
	for last := "this node is not active"; ; {
		switch pending, err := db.PendingVotes(limited); {
		case err == nil && pending == "":
			return nil
		case err == nil:
			last = pending
		}
		select {
		case <-step.C:
		case <-db.done:
			if errors.Is(db.Err(), ErrEvicted) { // so it has no vote
				return nil
			}
			return ErrClosed
		case <-limited.Done():
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return fmt.Errorf("the votes have not settled after %s: %s", VotesTimeout, last)
		}
	}
}

// PendingVotes describes the changes of votes that the leader has yet to make. It returns "" if
// there are none, and every node that answers shows the result. An evicted replica stops before the
// last step, so it reports only its own vote. The errors are those of View.
func (db *DB) PendingVotes(ctx context.Context) (pending string, err error) {
	var conf *raftpb.ConfState
	var since uint64
	if err = db.node.do(func() error { conf, since = db.node.conf, db.node.changing; return nil }); err != nil {
		return "", err
	}
	if m := db.members.Load(); m.Revoked(db.copyID()) || m.Find(db.copyID()).GetLeaving() {
		if slices.Contains(conf.GetVoters(), db.copyID()) {
			return "the evicted node still has a vote", nil
		}
		return "", nil
	}
	judge := func(tx *registry.Tx) (failed error) {
		pending, failed = db.pendingVotes(tx, conf, since)
		return failed
	}
	if db.Witness() { // it never serves
		err = db.Local(judge)
	} else {
		err = db.View(ctx, judge)
	}
	return pending, err
}

// pendingVotes compares conf, which holds from the index since on, with the votes that are due.
func (db *DB) pendingVotes(tx *registry.Tx, conf *raftpb.ConfState, since uint64) (string, error) {
	if db.knownLeader() == 0 {
		return "no leader is known", nil
	}
	m, err := tx.Members()
	if err != nil {
		return "", err
	}
	q, err := readQuorum(tx, m)
	if err != nil {
		return "", err
	}
	if changes := describeVoteChanges(db.expectWitness(q, m)); changes != "" {
		return changes, nil
	}
	unrecorded, err := voteValues(tx, m, conf)
	changing := len(conf.GetVotersOutgoing()) > 0 || db.conf.Load() != conf
	behind := tx.Index() < since || m.Find(db.copyID()) == nil // this replica has yet to apply the change
	if len(unrecorded) > 0 || changing || behind {
		return "the last change of votes has not reached all nodes", err
	}
	return "", err
}

// expectWitness returns q with the witness as the leader will soon judge it. A new witness counts as
// up unless it is known to fail, and a replaced store as leaving.
func (db *DB) expectWitness(q quorum.Quorum, m *registry.Members) quorum.Quorum {
	for i := range q.Votes {
		switch v := &q.Votes[i]; {
		case v.Store && v.Copy != m.Store().GetCopy():
			v.Leaving = true
		case db.witnessMayWork(q, *v):
			v.Up, v.Live = true, true
		}
	}
	if m.Witness != nil && m.Store() == nil && db.WitnessStatus().Problem == "" { // the leader formats it next
		q.Votes = append(q.Votes, quorum.Vote{
			Copy: math.MaxUint64, Node: quorum.WitnessNode, Witness: true, Store: true, Weight: true, Up: true, Live: true,
		})
	}
	return q
}

// witnessMayWork reports whether v is a store or a witness machine that is not known to fail.
func (db *DB) witnessMayWork(q quorum.Quorum, v quorum.Vote) bool {
	if v.Store {
		return !db.witness.reportedBad(q, v.Copy)
	}
	return v.Witness && !db.cannotReach(v.Copy)
}

// reportedBad reports whether a node that counts for the vote of a store cannot use it.
func (k *witnessKeeper) reportedBad(q quorum.Quorum, store uint64) bool {
	return slices.ContainsFunc(q.Votes, func(v quorum.Vote) bool {
		return k.dependsOnStore(v) && proxy.Condition(k.report(v.Copy, store).GetCondition()).Bad()
	})
}

// describeVoteChanges lists the replicas whose votes differ from those of q.Settled.
func describeVoteChanges(q quorum.Quorum) string {
	settled := q.Settled().Votes
	var changes []string
	for _, v := range q.Votes {
		name := v.Name
		switch {
		case v.Witness && v.Leaving:
			name = "the former witness"
		case v.Witness:
			name = "the witness"
		case v.Leaving:
			name = "the evicted node"
		}
		switch due := slices.ContainsFunc(settled, func(s quorum.Vote) bool { return s.Copy == v.Copy && s.Votes }); {
		case due && !v.Votes:
			changes = append(changes, name+" has no vote yet")
		case !due && v.Votes:
			changes = append(changes, name+" still has a vote")
		}
	}
	return strings.Join(changes, ", ")
}
