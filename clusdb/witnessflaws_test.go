package clusdb

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"clusd/internal/api/location"
)

// Every node shows the flaws that any node finds. They cost no vote, and end with their cause.
func TestStoreFlaws(t *testing.T) {
	bubble(t, 1, func(base *world) {
		w := withStores(base)
		var flawed atomic.Uint64 // replicas up to this one find the flaw
		options := w.options
		w.options = func(id uint64, o *Options) {
			options(id, o)
			o.InspectWitness = func(_ context.Context, _ string, place []byte) ([]location.Flaw, error) {
				if string(place) == "gone" {
					return nil, errors.New("no such store")
				}
				if id > flawed.Load() {
					return nil, nil
				}
				return []location.Flaw{{Cause: "leases", Remedy: "remount", Serious: true}}, nil
			}
		}
		shows := func(want string) {
			w.t.Helper()
			time.Sleep(flawedInspectInterval + 2*reportAllEvery*witnessInterval)
			for _, db := range []*DB{w.node(1), w.node(2)} {
				if s := db.WitnessStatus(); fmt.Sprint(s.Flaws) != want || !s.Votes || !s.Healthy {
					w.t.Errorf("status %+v, want a vote and the flaws %s", s, want)
				}
			}
		}
		flawed.Store(2)
		w.build(2)
		shows("[NODE1, NODE2: leases; remount]")
		flawed.Store(1)
		shows("[NODE1: leases; remount]")

		if flaws, err := w.node(2).InspectWitness(w.t.Context(), []byte("second")); len(flaws) != 1 || !flaws[0].Serious || flaws[0].Finding() != "NODE1: leases" {
			w.t.Errorf("another store has the flaws %v, %v", flaws, err)
		}
		if _, err := w.node(2).InspectWitness(w.t.Context(), []byte("gone")); !errors.Is(err, ErrWitnessTest) {
			w.t.Errorf("the inspection of a missing store: %v", err)
		}
		flawed.Store(0)
		shows("[]")
	})
}
