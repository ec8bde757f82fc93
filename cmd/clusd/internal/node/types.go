package node

import (
	"context"
	"errors"
	"time"

	"clusd/failover/engine"
)

// typesInterval is how often a node looks whether types were installed or removed, typesRetry how soon it tries to tell again.
const (
	typesInterval      = time.Minute
	typesRetryInterval = time.Second
)

// publishTypes tells the cluster what resource types this node has, as soon as it can and whenever that changes.
func (n *nodeEngine) publishTypes(ctx context.Context) {
	if n.db.WaitReady(ctx) != nil {
		return // it ends
	}
	p := engine.TypePublisher{DB: n.db, Node: n.db.NodeID(), Source: n.monitor}
	said := ""
	for {
		wait, text := typesInterval, ""
		if err := p.Publish(ctx); err != nil {
			text = err.Error()
			if errors.Is(err, engine.ErrNotPublished) {
				wait = typesRetryInterval
			}
			if ctx.Err() == nil && text != said { // once, not each time
				n.log.Warn().Err(err).Msg("resource types")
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
