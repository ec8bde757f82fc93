package clusdb

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/lease"
)

// TestHeartbeatCheck: a combination that would stop resources without need is refused with the inequality.
func TestHeartbeatCheck(t *testing.T) {
	t.Parallel()
	good := DefaultHeartbeat()
	for _, c := range []struct {
		what   string
		change func(h *Heartbeat)
		says   string // "": accepted
	}{
		{"default", func(*Heartbeat) {}, ""},
		{"Windows' defaults", func(h *Heartbeat) { *h = Heartbeat{1000, 10, 1000, 20} }, ""},
		{"smallest of the ranges", func(h *Heartbeat) { *h = Heartbeat{250, 3, 250, 3} }, ""},
		{"largest of the ranges", func(h *Heartbeat) { *h = Heartbeat{2000, 120, 4000, 120} }, ""},
		{"too short", func(h *Heartbeat) { h.SameSubnetDelay = 100 }, "SameSubnetDelay 100 ms and SameSubnetThreshold 4: lease constants refused: a vote can reach the disk: 100 ms <= E, but 100ms > 50ms"},
		{"one beat", func(h *Heartbeat) { h.CrossSubnetDelay, h.CrossSubnetThreshold = 100, 1 }, "CrossSubnetDelay 100 ms and CrossSubnetThreshold 1: lease constants refused"},
		{"nothing", func(h *Heartbeat) { *h = Heartbeat{} }, "1 ns <= R"},
		{"a day", func(h *Heartbeat) { h.SameSubnetDelay, h.SameSubnetThreshold = 1<<32-1, 1<<32-1 }, "D <= 1h"},
	} {
		h := good
		c.change(&h)
		err := h.Check()
		if (err == nil) != (c.says == "") || err != nil && (!strings.Contains(err.Error(), c.says) || !errors.Is(err, lease.ErrConstants)) {
			t.Errorf("%s: %v, want %q", c.what, err, c.says)
		}
	}
}

// TestHeartbeatChange: the leases follow the properties, in both directions and while nodes come and go, and nobody goes Down by that.
func TestHeartbeatChange(t *testing.T) {
	t.Parallel()
	bubble(t, 11, func(w *world) {
		a, b, c := w.three()
		incs := [3]uint64{a.incarnation.Load(), b.incarnation.Load(), c.incarnation.Load()}
		for _, h := range []struct{ delay, threshold uint32 }{{1000, 10}, {250, 4}, {50, 2}, {500, 6}} {
			err := b.Update(context.Background(), Who{}, func(tx *Tx) error {
				return errors.Join(tx.SetDWord(Root, ValSameSubnetDelay, h.delay), tx.SetDWord(Root, ValSameSubnetThreshold, h.threshold))
			})
			if err != nil {
				t.Fatal(err)
			}
			want, err := lease.Derive(time.Duration(h.delay)*time.Millisecond, int(h.threshold))
			if err != nil {
				want = a.pos.Load().state.Constants // stays
			}
			<-time.After(time.Second)
			for _, db := range []*DB{a, b, c} {
				w.until("the lease constants", func() bool { return db.pos.Load().state.Constants == want })
			}
			w.until("no lease of the former length", func() bool { return a.pos.Load().state.OldLength == 0 })
			<-time.After(2 * want.Length)
		}
		for i, db := range []*DB{a, b, c} {
			if inc := db.incarnation.Load(); inc != incs[i] || !db.holding.isServing() {
				t.Errorf("node %d: incarnation %d, was %d; serves: %v", i+1, inc, incs[i], db.holding.isServing())
			}
		}
		// Without a network in common the longer pair counts.
		err := c.Update(context.Background(), Who{}, func(tx *Tx) error {
			cards, err := Objects(tx, ClassNetInterface)
			if err != nil {
				return err
			}
			return errors.Join(tx.SetString(cards[0].Key, ValNetwork, "elsewhere"),
				tx.SetDWord(Root, ValCrossSubnetDelay, 2000), tx.SetDWord(Root, ValCrossSubnetThreshold, 20))
		})
		if err != nil {
			t.Fatal(err)
		}
		w.until("the constants of two subnets", func() bool { return a.pos.Load().state.Constants.Length == 40*time.Second })
	})
}
