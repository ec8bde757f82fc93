package incidents

import (
	"strconv"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/application"
	"clusd/internal/testkit/testnode"
)

// The outages of many applications take several commands. No reader finds an incident twice or
// misses one between them. A full ring drops the oldest, and availability keeps counting them.
func TestManyIncidents(t *testing.T) {
	const applications, rounds = 3*maxWrites - 100, 4
	db, tracker, now := testnode.OpenDB(t), firstTracker(), start
	list := func() (found []application.Incident) {
		testnode.Update(t, db, func(tx *registry.Tx) (err error) {
			found, err = List(tx, application.Question{Limit: 2 * Capacity}, now)
			return err
		})
		return found
	}
	store := func(afterEach func()) {
		for tracker.Unstored() {
			var stored func()
			testnode.Update(t, db, func(tx *registry.Tx) (err error) {
				stored, err = tracker.Write(tx, Clock{Wall: now})
				return err
			})
			stored()
			afterEach()
		}
	}
	observe := func(state State) {
		now = now.Add(time.Minute)
		for n := range applications {
			id := strconv.Itoa(n)
			tracker.Observe(Observation{ID: id, Name: id, State: state, At: now, Cause: application.ResourceFailed})
		}
		store(func() {})
	}
	observe(Serving)
	for round := 1; round <= rounds; round++ {
		observe(Down)
		observe(Serving)
		now = now.Add(settleTime)
		tracker.Settle(now)
		commands := 0
		store(func() {
			commands++
			found, ids := list(), map[string]bool{}
			for _, i := range found {
				ids[i.ID] = true
			}
			if len(ids) != len(found) || len(ids) < min(round*applications, Capacity) {
				t.Fatalf("round %d, command %d: %d incidents with %d IDs", round, commands, len(found), len(ids))
			}
		})
		if commands != 3 {
			t.Errorf("round %d took %d commands", round, commands)
		}
	}
	if found := list(); len(found) != Capacity || !found[0].Ended.Equal(now.Add(-settleTime)) {
		t.Errorf("%d incidents, the first is %+v", len(found), found[0])
	}
	testnode.Update(t, db, func(tx *registry.Tx) error {
		all, err := Summaries(tx, now)
		if err == nil && all["0"].Availability.DownSeconds != rounds*60 {
			t.Errorf("%+v", all["0"].Availability)
		}
		return err
	})
}
