package clusdb

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// Heartbeat settings that would stop resources needlessly are refused, and the error names the
// violated inequality.
func TestHeartbeatCheck(t *testing.T) {
	t.Parallel()
	good := schema.DefaultHeartbeat()
	for _, c := range []struct {
		what   string
		change func(h *schema.Heartbeat)
		says   string // "": accepted
	}{
		{"default", func(*schema.Heartbeat) {}, ""},
		{"Windows' defaults", func(h *schema.Heartbeat) {
			*h = schema.Heartbeat{SameSubnetDelay: 1000, SameSubnetThreshold: 10, CrossSubnetDelay: 1000, CrossSubnetThreshold: 20}
		}, ""},
		{"smallest of the ranges", func(h *schema.Heartbeat) {
			*h = schema.Heartbeat{SameSubnetDelay: 250, SameSubnetThreshold: 3, CrossSubnetDelay: 250, CrossSubnetThreshold: 3}
		}, ""},
		{"largest of the ranges", func(h *schema.Heartbeat) {
			*h = schema.Heartbeat{SameSubnetDelay: 2000, SameSubnetThreshold: 120, CrossSubnetDelay: 4000, CrossSubnetThreshold: 120}
		}, ""},
		{"too short", func(h *schema.Heartbeat) { h.SameSubnetDelay = 100 }, "SameSubnetDelay 100 ms and SameSubnetThreshold 4: lease constants refused: a vote can reach the disk: 100 ms <= E, but 100ms > 50ms"},
		{"one beat", func(h *schema.Heartbeat) { h.CrossSubnetDelay, h.CrossSubnetThreshold = 100, 1 }, "CrossSubnetDelay 100 ms and CrossSubnetThreshold 1: lease constants refused"},
		{"nothing", func(h *schema.Heartbeat) { *h = schema.Heartbeat{} }, "1 ns <= R"},
		{"a day", func(h *schema.Heartbeat) { h.SameSubnetDelay, h.SameSubnetThreshold = 1<<32-1, 1<<32-1 }, "D <= 1h"},
	} {
		h := good
		c.change(&h)
		err := h.Check()
		if (err == nil) != (c.says == "") || err != nil && (!strings.Contains(err.Error(), c.says) || !errors.Is(err, lease.ErrConstants)) {
			t.Errorf("%s: %v, want %q", c.what, err, c.says)
		}
	}
}

// Leases follow the heartbeat properties in both directions, also while nodes come and go. The
// change takes no node Down.
func TestHeartbeatChange(t *testing.T) {
	t.Parallel()
	bubble(t, 11, func(w *world) {
		a, b, c := w.three()
		incs := [3]uint64{a.incarnation.Load(), b.incarnation.Load(), c.incarnation.Load()}
		for _, h := range []struct{ delay, threshold uint32 }{{1000, 10}, {250, 4}, {50, 2}, {500, 6}} {
			err := b.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error {
				return errors.Join(tx.SetDWord(registry.Root, schema.ValSameSubnetDelay, h.delay), tx.SetDWord(registry.Root, schema.ValSameSubnetThreshold, h.threshold))
			})
			if err != nil {
				t.Fatal(err)
			}
			want, err := lease.Derive(time.Duration(h.delay)*time.Millisecond, int(h.threshold))
			if err != nil {
				want = a.pos.Load().State.Constants // unchanged
			}
			<-time.After(time.Second)
			for _, db := range []*DB{a, b, c} {
				w.until("the lease constants", func() bool { return db.pos.Load().State.Constants == want })
			}
			w.until("no lease of the former length", func() bool { return a.pos.Load().State.OldLength == 0 })
			<-time.After(2 * want.Length)
		}
		for i, db := range []*DB{a, b, c} {
			if inc := db.incarnation.Load(); inc != incs[i] || !db.holding.isServing() {
				t.Errorf("node %d: incarnation %d, was %d; serves: %v", i+1, inc, incs[i], db.holding.isServing())
			}
		}
		// Without a shared network, the longer of the two settings applies.
		err := c.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error {
			cards, err := schema.Objects(tx, schema.ClassNetInterface)
			if err != nil {
				return err
			}
			return errors.Join(tx.SetString(cards[0].Key, schema.ValNetwork, "elsewhere"),
				tx.SetDWord(registry.Root, schema.ValCrossSubnetDelay, 2000), tx.SetDWord(registry.Root, schema.ValCrossSubnetThreshold, 20))
		})
		if err != nil {
			t.Fatal(err)
		}
		w.until("the constants of two subnets", func() bool { return a.pos.Load().State.Constants.Length == 40*time.Second })
	})
}
