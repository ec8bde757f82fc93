package node

import (
	"context"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
)

const (
	witnessHealthInterval = 2 * time.Second
	// witnessRestartInterval limits how often the quorum resource is started while its store works.
	// The resource has checks of its own, which may keep failing.
	witnessRestartInterval = time.Minute
)

// witnessHealth makes the quorum resource fail with its store, and starts it again when the store
// works. So clients see the health of the witness as a state, in events and in the history. The vote
// does not depend on this.
type witnessHealth struct {
	db      *clusdb.DB
	engine  *engine.Engine
	started time.Time // when it last started the resource
}

// showWitnessHealth runs a witnessHealth, which acts while this node leads, until stop is called.
func showWitnessHealth(ctx context.Context, db *clusdb.DB, eng *engine.Engine, log zerolog.Logger) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		h := witnessHealth{db: db, engine: eng}
		for tick := time.Tick(witnessHealthInterval); ; {
			select {
			case <-ctx.Done():
				return
			case <-tick:
			}
			if err := h.update(ctx); err != nil {
				log.Debug().Err(err).Msg("failed to update the state of the quorum resource")
			}
		}
	})
	return func() { cancel(); wg.Wait() }
}

func (h *witnessHealth) update(ctx context.Context) error {
	if _, leads := h.db.Leads(); !leads {
		return nil
	}
	w := h.db.WitnessStatus()
	if !w.Configured {
		return nil
	}
	var id string
	var live *failover.ResourceLive
	err := h.db.Local(func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, schema.KeyQuorum)
		if err == nil {
			id, err = tx.String(key, schema.ValQuorumResource)
		}
		if err == nil && id != "" {
			live, err = h.engine.ViewResource(tx, id)
		}
		return err
	})
	if err != nil || live == nil {
		return err
	}
	request := failover.Request{Object: id}
	switch {
	case !w.Healthy && w.Problem != "":
		if h.started = (time.Time{}); live.State != failover.ResourceOnline {
			return nil
		}
		request.Kind, request.Cause = failover.RequestFailResource, w.Problem
	case w.Healthy && live.State == failover.ResourceFailed && time.Since(h.started) > witnessRestartInterval:
		request.Kind, h.started = failover.RequestOnlineResource, time.Now()
	default:
		return nil
	}
	_, err = h.engine.Do(ctx, registry.Who{User: "clusd", Call: "check the witness"}, request)
	return err
}
