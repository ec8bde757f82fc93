package node

import (
	"context"
	"errors"
	"time"

	"clusd/clusdb"
	"clusd/failover/engine"
)

// How often a node checks for installed or removed resource types, and how soon it retries a failed
// publication.
const (
	typesInterval      = time.Minute
	typesRetryInterval = time.Second
)

// publishTypes publishes this node's resource types once the database is ready, and whenever they
// change.
func (n *nodeEngine) publishTypes(ctx context.Context) {
	if n.db.WaitReady(ctx) != nil {
		return // it ends
	}
	p := engine.TypePublisher{DB: n.db, Node: n.db.NodeID(), Source: n.monitor}
	_ = p.PublishBuiltIn(ctx, n.monitor.FindType) // Publish repeats its work, and reports a failure
	said := ""
	for {
		wait, text := typesInterval, ""
		err := p.Publish(ctx)
		if errors.Is(err, engine.ErrNotPublished) && !errors.Is(err, clusdb.ErrNotReady) {
			n.db.Conditions().Report(typesTask, err)
		} else { // an unusable type matters only to its resources, which say so
			n.db.Conditions().Report(typesTask, nil)
		}
		if err != nil {
			text = err.Error()
			if errors.Is(err, engine.ErrNotPublished) {
				wait = typesRetryInterval
			}
			if ctx.Err() == nil && text != said { // log each error once
				n.log.Warn().Err(err).Msg("failed to publish resource types")
			}
		}
		said = text
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}
