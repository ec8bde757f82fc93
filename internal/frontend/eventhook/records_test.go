package eventhook

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/cluster/alertstore"
	"clusd/internal/testkit/testnode"
)

// A leader stops while an event waits. The next one sends that event, or reports its loss.
func TestLeaderStopsWhileAnEventWaits(t *testing.T) {
	cfg := Config{DB: testnode.OpenDB(t), Timeout: patience, Retries: []time.Duration{0, time.Hour}}
	event := Event{ID: "waits", Time: time.Now(), at: position{1, 7}}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	attempts := 0
	first := newSender(cfg, webhook(t, "ops", func(context.Context, Event) int {
		if attempts++; attempts == 2 {
			stop()
		}
		return http.StatusBadGateway
	}))
	first.enqueue(event)
	first.drain(ctx)

	repaired, events := collector(t, "ops")
	reportsLoss := func(queued ...Event) bool {
		s := newSender(cfg, repaired)
		s.enqueue(queued...)
		s.drain(t.Context())
		return strings.Contains(fmt.Sprint(s.conditions()), "were lost")
	}
	if !reportsLoss() {
		t.Error("a leader that has restarted reports no loss")
	}
	if reportsLoss(event) || receive(t, events).ID != event.ID {
		t.Error("a leader that has the event reports a loss, or sends another event")
	}
	// A restart of the whole cluster clears the volatile records.
	testnode.Update(t, cfg.DB, func(tx *registry.Tx) error { return tx.SetVolatile(alertstore.PositionRecord("ops"), nil) })
	if reportsLoss() {
		t.Error("a delivered event counts as lost")
	}
}

// The announcements that wait for a receiver outlast a restart of all nodes, and arrive once.
func TestBacklogOutlastsRestart(t *testing.T) {
	cfg := impatientConfig(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	first := newSender(cfg, webhook(t, "ops", func(_ context.Context, e Event) int {
		if e.ID == "1" {
			return http.StatusOK
		}
		stop()
		return http.StatusBadGateway
	}))
	for i := range uint64(3) {
		first.enqueue(Event{ID: fmt.Sprint(i + 1), Problem: applicationDown, Time: time.Now(), at: position{1, i}})
	}
	first.drain(ctx)
	repaired, events := collector(t, "ops")
	for range 2 {
		testnode.Update(t, cfg.DB, func(tx *registry.Tx) error { return tx.SetVolatile(alertstore.PositionRecord("ops"), nil) })
		s := newSender(cfg, repaired)
		s.drain(t.Context())
		if s.conditions() != nil {
			t.Errorf("the conditions are %v", s.conditions())
		}
	}
	if len(events) != 2 || receive(t, events).ID != "2" || receive(t, events).ID != "3" {
		t.Errorf("the wrong events have arrived; %d are left", len(events))
	}
}
