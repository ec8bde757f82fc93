package engine

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/failover"
)

// The history tells the life of a node, and its loss has a time and a cause until it returns.
func TestHistoryOfANode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHastyWorld(t, 3)
		w.who.User = "ann"
		first, third := w.list[0], w.list[2]
		const question = `{"kind":"history","node":3}`
		first.do(failover.Request{Kind: failover.RequestPauseNode, Node: 3})
		died := time.Now()
		third.die()
		first.untilHistory("its lease expired")
		a := first.answer(question)
		if d := a.Down; d == nil || !strings.Contains(d.Cause, "lease expired") || d.Since.Before(died) || d.Since.After(time.Now()) {
			t.Errorf("lost at %v: %+v", died, d)
		}
		third.start()
		first.eventually("the node is back", func(tx *registry.Tx) bool {
			d, err := Down(tx, 3)
			return d == nil && err == nil
		})
		w.must(first.db.Update(t.Context(), w.who, func(tx *registry.Tx) error { return clusdb.EvictNode(tx, 3) }))
		first.untilHistory("NODE3 was evicted")
		var got []string
		for _, e := range slices.Backward(first.answer(question).History) {
			got = append(got, strings.TrimSpace(e.NodeNames[3]+" "+string(e.Action.Event)+" "+e.Action.Who))
		}
		want := []string{"NODE3 joined", "NODE3 up", "NODE3 paused ann", "NODE3 lost", "NODE3 up", "NODE3 evicted ann"}
		if !slices.Equal(got, want) {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	})
}
