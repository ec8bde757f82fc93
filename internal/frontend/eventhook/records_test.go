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
