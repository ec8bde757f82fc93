package failover

import (
	"errors"
	"slices"
	"testing"
	"time"

	"clusd/conformance/soak"
)

// This file adds a type with a record to the simulation of a clone. It declines many promotions.

var errCounted = errors.New("a declined promotion counts as a failure")

// keepRecord gives a configuration the settings of a clone with a record, if the world has one.
func (w *cloneWorld) keepRecord(config *Config) *Config {
	if c := config.Clones["db"]; w.record {
		*c = CloneConfig{Name: c.Name, PromotedMax: 1, Instances: c.Instances, PromoteByScore: true, KeepsRecord: true, Disk: w.disk}
	}
	return config
}

// declines lets an instance refuse a promotion, and reports whether it did. Its score returns
// later, or even before the role has reported.
func (w *cloneWorld) declines(at Place, n *cloneNode, a Action) bool {
	if !w.record || a.Kind != ActionOnline || !isRoleID(a.Resource) || !w.faulty(2) {
		return false
	}
	w.declined++
	w.report(at, Event{Kind: EventScores, Objections: map[string]string{"db": "it waits for a member"}})
	if w.faulty(4) {
		w.score(at, 100)
	} else {
		w.after(30*time.Second, func() { w.on(at, func(*cloneNode) { w.score(at, 100) }) })
	}
	c, before := w.s.Config.Resources[a.Resource], w.s.Clone().Live.Resources[a.Resource]
	judged := c != nil && c.Clone == "db" && before.Op != nil && before.Op.Number == a.Number && !w.s.unmanaged(a.Resource)
	n.row.End(a, false)
	w.report(at, Event{Kind: EventResult, Resource: a.Resource, Number: a.Number, Outcome: OutcomeFailed})
	if l := w.s.Live.Resources[a.Resource]; judged &&
		(l.State == ResourceFailed || l.FailedStarts != before.FailedStarts || !slices.Equal(l.Restarts, before.Restarts)) {
		w.fail("%w: %+v", errCounted, l)
	}
	w.begin(at, n)
	return true
}

func newRecordWorld(seed uint64) *cloneWorld {
	w := newCloneWorld(5*seed + 1) // one primary
	config := w.s.Config.clone()
	w.record, w.disk = true, seed%2 == 1
	w.step(Event{Kind: EventConfig, Config: w.keepRecord(&config)})
	return w
}

// TestRecordSimulation is TestCloneSimulation for a clone with a record.
func TestRecordSimulation(t *testing.T) {
	declined := 0
	for seed := range soak.Rounds(t, 15, 5000) {
		w := newRecordWorld(uint64(seed))
		if err := w.run(); err != nil {
			for _, line := range w.log[max(len(w.log)-40, 0):] {
				t.Log(line)
			}
			t.Fatalf("seed %d: %v", seed, err)
		}
		declined += w.declined
	}
	if declined < 30 {
		t.Errorf("only %d promotions were declined", declined)
	}
}

// TestRecordMutants shows that the simulation notices a counted failure when a rule is missing.
func TestRecordMutants(t *testing.T) {
	for name, blind := range map[string]func(*State){
		"no promotion is declined": func(s *State) { s.Config.Clones["db"].KeepsRecord = false },
		"only the present score counts": func(s *State) {
			for _, r := range s.cloneLive("db").Roles {
				s.Live.Resources[r].Clone.Withdrawn = false
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range mutantSeeds(t, 0, 200) {
				w := newRecordWorld(seed)
				if w.blind = blind; errors.Is(w.run(), errCounted) {
					return
				}
			}
			t.Error("200 seeds went well without the rule")
		})
	}
}
