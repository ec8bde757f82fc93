package node

import (
	"context"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/internal/frontend/eventhook"
)

// startEvents sends the cluster's events to the configured receivers until stop is called.
func startEvents(ctx context.Context, c *config.Config, db *clusdb.DB, log zerolog.Logger) (stop func()) {
	cfg := eventhook.Config{DB: db, Logger: log}
	if c.EventWebhook != "" {
		cfg.Receivers = append(cfg.Receivers, eventhook.Webhook(c.EventWebhook))
	}
	if c.EventScript != "" {
		cfg.Receivers = append(cfg.Receivers, eventhook.Script(c.EventScript))
	}
	return eventhook.Start(ctx, cfg)
}
