package node

import (
	"context"

	"clusd/cmd/clusd/internal/config"
	"clusd/internal/api/alert"
	"clusd/internal/frontend/eventhook"
)

// startEvents sends the cluster's events to their receivers until stop is called.
func (n *nodeEngine) startEvents(ctx context.Context, c *config.Config) (stop func()) {
	cfg := eventhook.Config{DB: n.db, Node: c.NodeName, Logger: n.log}
	if c.EventWebhook != "" {
		cfg.InFile = append(cfg.InFile, alert.Receiver{Name: alert.FileWebhook, Settings: alert.Settings{Webhook: c.EventWebhook}})
	}
	if c.EventScript != "" {
		cfg.InFile = append(cfg.InFile, alert.Receiver{Name: alert.FileScript, Settings: alert.Settings{Script: c.EventScript}})
	}
	n.events = eventhook.Start(ctx, cfg)
	return n.events.Stop
}

// TestAlerts sends a test event from every node.
func (e validatingEngine) TestAlerts(ctx context.Context, receiver string) ([]alert.Result, error) {
	return e.events.Test(ctx, receiver)
}
