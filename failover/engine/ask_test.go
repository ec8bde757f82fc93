package engine

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
)

// A group that does not start automatically is shown as waiting only while it is offline.
func TestWaits(t *testing.T) {
	for _, c := range []struct {
		g     failover.GroupLive
		waits bool
	}{
		{failover.GroupLive{NoStart: true, State: failover.GroupOffline}, true},
		{failover.GroupLive{NoStart: true, State: failover.GroupOnline}, false},
		{failover.GroupLive{Start: &failover.Start{Reason: "the provider"}, State: failover.GroupOffline}, true},
		{failover.GroupLive{State: failover.GroupOffline}, false},
	} {
		if why := c.g.WaitsFor(); (why != "") != c.waits {
			t.Errorf("%+v waits: %q", c.g, why)
		}
	}
}

// The return of a lost node releases its disks. An evicted node returns with a new id, so the
// explanation does not suggest starting it.
func TestDoubt(t *testing.T) {
	c := &failover.Config{Nodes: map[uint32]*failover.NodeConfig{1: {Name: "NODE1"}}, Resources: map[string]*failover.ResourceConfig{"r": {Name: "disk", Type: "Physical Disk"}}}
	for writer, want := range []string{
		"",
		"NODE1 was lost without being fenced, and may still write to disk: start it, or make sure that it is off, then bring the group online",
		"a node that was evicted was not fenced, and may still write to disk: make sure that it is off, then bring the group online",
	} {
		if got := doubt(c, "r", uint32(writer)); got != want {
			t.Errorf("%d: %q", writer, got)
		}
	}
}

// Read-only clients can ask any number of questions. So a question uses only the cluster's own
// configuration, runs outside of its transaction, and ends when its client does.
func TestQuestionsAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r")
		for _, q := range []string{
			`{"kind":"whatif","event":{"kind":"config","config":{"nodes":{"1":{}},"groups":{"a":{"priority":1}}}}}`,
			`{"kind":"whatif","event":{"kind":"node-down","node":1,"config":{"nodes":{"1":{}}}}}`,
		} {
			if a, err := w.list[0].e.Ask(t.Context(), []byte(q)); !errors.Is(err, ErrQuestion) {
				t.Errorf("%s: %s, %v", q, a, err)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		asked := func() time.Time { // the clock is read after the state is loaded
			cancel()
			return time.Now()
		}
		e, err := New(Config{DB: w.list[0].db, Monitor: w.list[0].mon, NodeID: 1, Wall: asked})
		w.must(err)
		if a, err := e.Ask(ctx, []byte(`{"kind":"whatif","event":{"kind":"node-down","node":1}}`)); !errors.Is(err, context.Canceled) {
			t.Errorf("a client that has gone: %s, %v", a, err)
		}
	})
}

// A why question reads the configuration of its own group only.
func TestWhyReadsOneGroup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1", "r2")
		w.group("other", "r3")
		w.must(w.list[0].db.View(t.Context(), func(tx *registry.Tx) error {
			c, err := groupConfig(tx, "g")
			if err == nil && (len(c.Groups) != 1 || len(c.Resources) != 2 || c.Resources["r2"].Group != "g" || c.Nodes[1].Name != "NODE1") {
				t.Errorf("configuration: %+v", c)
			}
			return err
		}))
	})
}
