package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/failover"
	"clusd/failover/engine"
)

// Limits of a freeze: on waiting for another node's freeze, for the groups to move away, and for
// the node to be Up again after the thaw.
const (
	freezeTurnTimeout = 2 * time.Minute
	drainTimeout      = 5 * time.Minute
	resumeTimeout     = 30 * time.Second
	drainPollInterval = 100 * time.Millisecond
)

// FreezeOptions are the options of Freeze.
type FreezeOptions struct {
	Timeout time.Duration
	Drain   bool
	Force   bool // mark the database even if other steps fail
}

// Freeze prepares the node for a snapshot of its disk, whether or not it is running.
func Freeze(ctx context.Context, c *config.Config, o FreezeOptions) (warnings []string, err error) {
	err = callWithin(ctx, freezeTurnTimeout+drainTimeout+2*resumeTimeout, c, http.MethodPost, "/freeze", o, &warnings)
	switch {
	case err == nil:
		return warnings, nil
	case !HasDatabase(c), !errors.Is(err, errNotRunning) && !o.Force:
		return nil, err
	case !errors.Is(err, errNotRunning):
		warnings = []string{err.Error()}
	}
	return warnings, clusdb.FreezeStopped(c.DatabaseDir(), o.Timeout)
}

// Thaw ends a freeze, and reports whether there was one.
func Thaw(ctx context.Context, c *config.Config) (wasFrozen bool, err error) {
	err = callWithin(ctx, resumeTimeout+2*requestTimeout, c, http.MethodPost, "/thaw", nil, &wasFrozen)
	if !errors.Is(err, errNotRunning) && !errors.Is(err, errUnknownRequest) {
		return wasFrozen, err
	}
	if wasFrozen, err = clusdb.ThawStopped(c.DatabaseDir()); errors.Is(err, clusdb.ErrStaysMarked) {
		err = exit.Errorf(exit.Database, "%w: the node will replace it at its next start, unless you run clusd confirm-machine --latest", err)
	}
	return wasFrozen, err
}

// handleFreeze serves POST /freeze and POST /thaw. A witness has no engine.
func handleFreeze(mux *http.ServeMux, db *clusdb.DB, eng *engine.Engine, log zerolog.Logger) {
	mux.HandleFunc("POST /freeze", func(w http.ResponseWriter, r *http.Request) {
		var req FreezeOptions
		if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
			reply(w, nil, err)
			return
		}
		o := clusdb.FreezeOptions{Timeout: req.Timeout, Wait: freezeTurnTimeout, Force: req.Force}
		if req.Drain && eng != nil {
			o.Before = freezeDrain{db, eng, log}.run
		}
		warnings, err := db.Freeze(r.Context(), o)
		reply(w, warnings, err)
	})
	mux.HandleFunc("POST /thaw", func(w http.ResponseWriter, r *http.Request) {
		wasFrozen, err := db.Thaw(r.Context())
		reply(w, wasFrozen, err)
	})
}

// freezeDrain moves the groups off this node for the time of a freeze.
type freezeDrain struct {
	db  *clusdb.DB
	eng *engine.Engine
	log zerolog.Logger
}

func (d freezeDrain) request(ctx context.Context, r failover.Request) (uint32, error) {
	r.Node = d.db.NodeID()
	return d.eng.Do(ctx, registry.Who{User: "root", Call: "backup freeze"}, r)
}

// run drains the node. undo resumes it, and is nil if an administrator had paused it.
func (d freezeDrain) run(ctx context.Context) (undo func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	var nodes []schema.Node
	if err = d.db.View(ctx, func(tx *registry.Tx) (e error) { nodes, e = schema.Nodes(tx); return e }); err != nil {
		return nil, fmt.Errorf("drain the node: %w", err)
	}
	if !slices.ContainsFunc(nodes, func(n schema.Node) bool { return n.ID == d.db.NodeID() && n.Paused }) {
		undo = d.resume
	}
	switch code, e := d.request(ctx, failover.Request{Kind: failover.RequestPauseNode, Drain: true}); {
	case e != nil:
		return undo, fmt.Errorf("drain the node: %w", e)
	case code == failover.CodeNodeDown:
		return nil, errors.New("drain the node: no other node can take its groups")
	case code != failover.CodeIOPending:
		return nil, fmt.Errorf("drain the node: it is already being drained, evicted or stopped (code %d)", code)
	}
	return undo, d.await(ctx)
}

// await waits for the end of the drain.
func (d freezeDrain) await(ctx context.Context) error {
	for {
		var live *failover.NodeLive
		err := d.db.View(ctx, func(tx *registry.Tx) (e error) { live, e = d.eng.ViewNode(tx, d.db.NodeID()); return e })
		switch {
		case err != nil || live == nil || live.Drain == failover.DrainInProgress:
		case live.Drain == failover.DrainCompleted:
			return nil
		default:
			return errors.New("drain the node: some groups could not be moved, or the drain was cancelled; clusctl why GROUP gives the reason")
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("drain the node: its groups have not all moved: %w", ctx.Err())
		case <-time.After(drainPollInterval):
		}
	}
}

// resume lets the groups return. The node may first have to rejoin, if its machine was paused.
func (d freezeDrain) resume() {
	ctx, cancel := context.WithTimeout(context.Background(), resumeTimeout)
	defer cancel()
	for {
		code, err := d.request(ctx, failover.Request{Kind: failover.RequestResumeNode, Flags: failover.ResumeEx, Value: failover.FailbackImmediate})
		if err == nil && code != failover.CodeNodeDown {
			return
		}
		select {
		case <-time.After(drainPollInterval):
			continue
		case <-ctx.Done():
		case <-d.db.Done():
		}
		d.log.Warn().Err(err).Msg("the node stays paused after its freeze: use clusctl node resume")
		return
	}
}
