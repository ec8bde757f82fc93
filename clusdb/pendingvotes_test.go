package clusdb

import (
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// wantVotesAfterWait calls AwaitVotes on db, and then checks the voters without another wait.
func (w *world) wantVotesAfterWait(db *DB, names ...string) {
	w.t.Helper()
	if err := db.AwaitVotes(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
	if have := w.voters(); !slices.Equal(have, names) || !w.votesConverged() {
		w.t.Fatalf("the voters are %q, want %q and their weights in the registry", have, names)
	}
}

// A follower knows when the leader has taken the last step.
func TestAwaitVotesOfNodes(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a := w.form()
		b := w.join(a, "NODE2", false)
		w.ready(b)
		w.wantVotesAfterWait(b, "NODE1")
		c := w.join(a, "NODE3", false)
		w.ready(c)
		w.wantVotesAfterWait(c, "NODE1", "NODE2", "NODE3")
		setWeight(w.t, b, "3", 0)
		w.wantVotesAfterWait(b, "NODE1")
		setWeight(w.t, b, "1", 0) // the leader hands over first
		w.wantVotesAfterWait(c, "NODE2")
		setWeight(w.t, c, "1", 1)
		setWeight(w.t, c, "3", 1)
		w.wantVotesAfterWait(c, "NODE1", "NODE2", "NODE3")
		if err := a.Evict(w.t.Context(), registry.Who{}, 3); err != nil {
			w.t.Fatal(err)
		}
		if err := a.AwaitVotes(w.t.Context()); err != nil {
			w.t.Fatal(err)
		}
		if have := w.voters(); !slices.Equal(have, []string{"NODE2"}) {
			w.t.Errorf("the voters are %q after the eviction", have)
		}
	})
}

func TestAwaitVotesOfStore(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		follower := w.node(2)
		for _, location := range []string{"second", "second:another secret"} {
			former := follower.WitnessStatus().ID
			w.setStore(follower, location)
			w.wantVotesAfterWait(follower, "NODE1", "NODE2", "W")
			if s := follower.WitnessStatus(); !s.Votes || s.ID == former {
				w.t.Errorf("%s: the witness %d was replaced by %+v", location, former, s)
			}
		}
		update(w.t, follower, RemoveWitness)
		w.wantVotesAfterWait(follower, "NODE1")
	})
}

// A witness machine and an evicted node do not serve, and can wait nevertheless.
func TestAwaitVotesWithoutLease(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a := w.form()
		b := w.join(a, "NODE2", false)
		w.ready(b)
		id, err := w.admit(a, joiningNode{FormOptions: FormOptions{Node: "W"}, witness: true})
		if err != nil {
			w.t.Fatal(err)
		}
		witness := w.open(id)
		w.wantVotesAfterWait(witness, "NODE1", "NODE2", "W")
		if err = a.Evict(w.t.Context(), registry.Who{}, quorum.WitnessNode); err != nil {
			w.t.Fatal(err)
		}
		w.crash(id)
		w.wantVotesAfterWait(b, "NODE1")
		if err = a.Evict(w.t.Context(), registry.Who{}, 1); err != nil {
			w.t.Fatal(err)
		}
		if err = a.AwaitVotes(w.t.Context()); err != nil {
			w.t.Fatal(err)
		}
		w.crash(1)
		if err = w.writes(b, 10*time.Second); err != nil {
			w.t.Errorf("the last node: %v", err)
		}
	})
}

// A node cannot know that the votes have settled while it has no quorum.
func TestAwaitVotesTimesOut(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		_, b, _ := w.three()
		setWeight(w.t, b, "3", 0)
		w.crash(1)
		w.crash(3)
		began := time.Now()
		err := b.AwaitVotes(w.t.Context())
		if err == nil || !strings.Contains(err.Error(), "have not settled after 10s: ") || time.Since(began) != VotesTimeout {
			w.t.Errorf("after %s: %v", time.Since(began), err)
		}
	})
}

func TestWritesValue(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		db := w.form()
		for _, write := range []func(*registry.Tx) error{
			func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "dynamicquorum", 1) },
			func(tx *registry.Tx) error { return tx.DeleteValue(registry.Root, schema.ValDynamicQuorum) },
		} {
			update(w.t, db, func(tx *registry.Tx) error {
				err := write(tx)
				if !tx.WritesValue(schema.ValDynamicQuorum) || tx.WritesValue(schema.ValNodeWeight) {
					w.t.Error("WritesValue does not name the written value alone")
				}
				return err
			})
		}
	})
}
