package clusdb

import (
	"slices"
	"testing"
	"time"
)

// Quorum is forced on the last node. The others, which had a majority, restart with PreventQuorum
// and can reach only each other. They elect no leader, and join the forced node once they reach it.
func TestPreventQuorum(t *testing.T) {
	for name, others := range map[string][]uint64{"last voter": {1}, "majority": {1, 2}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(w *world) {
				a := w.form()
				for i := range others {
					w.ready(w.join(a, "NODE"+string(rune('2'+i)), false))
				}
				w.until("votes", w.votesConverged)
				forced := uint64(len(others) + 1)
				for id := range w.all() {
					w.crash(id)
				}
				if _, err := ForceQuorum(w.home(forced), w.log); err != nil {
					t.Fatal(err)
				}
				c := w.open(forced)
				w.ready(c)
				w.set(c, "n", 3)
				w.mu.Lock()
				for _, id := range others {
					w.cut[[2]uint64{id, forced}], w.cut[[2]uint64{forced, id}] = true, true
				}
				w.mu.Unlock()
				<-time.After(time.Second) // lets messages in flight arrive
				w.prevent = true
				for _, id := range others {
					w.open(id)
				}
				<-time.After(time.Minute)
				for _, id := range others {
					if s, err := w.node(id).Status(); err != nil || s.Leader != 0 || !s.Prevented || s.State != StateReadOnly {
						t.Errorf("replica %d is %+v, %v", id, s, err)
					}
				}
				w.mu.Lock()
				clear(w.cut)
				w.mu.Unlock()
				w.until("they join", func() bool {
					w.reap()
					return !slices.ContainsFunc(others, func(id uint64) bool {
						db := w.node(id)
						return db == nil || db.Epoch() != c.Epoch() || !db.holding.isServing()
					})
				})
				for _, id := range others {
					if s, err := w.node(id).Status(); err != nil || s.Prevented || w.get(w.node(id), "n") != 3 {
						t.Errorf("replica %d is %+v, %v", id, s, err)
					}
				}
			})
		})
	}
}
