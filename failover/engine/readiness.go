package engine

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/health"
)

// This file tells the planner which resources could not start on this node.

// Readiness is checked at every readinessInterval, and readinessDelay after a change. While a
// resource cannot start, the interval is unreadyInterval, so that a repair soon ends the finding.
const (
	readinessInterval = time.Minute
	unreadyInterval   = 5 * time.Second
	readinessDelay    = time.Second
)

// readinessPauseFactor bounds the cost of checks after changes. A check is followed by a pause of
// this many times its duration, or of readinessInterval.
const readinessPauseFactor = 100

// checkReadiness runs Config.Readiness until ctx ends, and passes its results to the executor.
// Nothing waits for it, because a check may hang on a dead file system.
func (e *Engine) checkReadiness(ctx context.Context) {
	task := e.db.Conditions().Register(readinessTask)
	defer task.Close()
	interval := readinessInterval
	var known map[string]health.Obstacle // the result of the last check
	for pause := readinessDelay; ; {
		next := time.After(interval)
		wait(ctx, pause)
		select {
		case <-ctx.Done():
			return
		case <-next:
		case <-e.executor.edited:
			wait(ctx, readinessDelay) // more changes may follow
		}
		began := time.Now()
		obstacles, err := e.findObstacles(ctx)
		pause = min(readinessPauseFactor*time.Since(began), readinessInterval)
		if err == nil {
			obstacles, err = e.confirmObstacles(ctx, known, obstacles)
		}
		task.Report(err)
		if err != nil {
			continue
		}
		known = maps.Clone(obstacles)
		interval = readinessInterval
		for _, o := range obstacles {
			if !o.Doubt {
				interval = unreadyInterval
			}
		}
		select {
		case e.executor.readiness <- obstacles:
		case <-ctx.Done():
		}
	}
}

// confirmObstacles leaves out the new obstacles that a second check does not find. A client creates a
// resource before it sets the properties, and a check in between must not keep the group from a node.
func (e *Engine) confirmObstacles(ctx context.Context, known, found map[string]health.Obstacle) (map[string]health.Obstacle, error) {
	isNew := func(id string) bool { return known[id].Problem == "" }
	if !slices.ContainsFunc(slices.Collect(maps.Keys(found)), isNew) {
		return found, nil
	}
	wait(ctx, readinessDelay)
	again, err := e.findObstacles(ctx)
	confirmed := map[string]health.Obstacle{}
	for id, o := range again {
		if found[id].Problem != "" || !isNew(id) {
			confirmed[id] = o
		}
	}
	return confirmed, err
}

// askReadiness has the readiness checked soon.
func (x *executor) askReadiness() {
	select {
	case x.edited <- struct{}{}:
	default:
	}
}

func (x *executor) takeReadiness(obstacles map[string]health.Obstacle) {
	x.standby.checked = map[string]health.Obstacle{}
	maps.Copy(x.standby.checked, obstacles)
	x.standby.unreported = true
	x.reportObstacles()
}

// reportObstacles tells the planner of the answers that differ from those in its records. Comparing
// with the records also corrects what an earlier process or incarnation has said.
func (x *executor) reportObstacles() {
	s := x.standby
	waitsForCheck := x.e.readiness != nil && s.checked == nil
	if !s.unreported || waitsForCheck || x.out || !x.e.db.AllKnow(registry.RoutineVersion) {
		return
	}
	recorded, err := x.recordedObstacles()
	if err != nil {
		x.e.log.Error().Err(err).Msg("failed to read what this node has said of its readiness")
		return
	}
	s.unreported = false
	now := maps.Clone(s.probed)
	for id, o := range s.checked {
		if probed := now[id]; probed.Problem == "" || !o.Doubt && !probed.Running {
			now[id] = o
		}
	}
	for _, id := range slices.Sorted(maps.Keys(now)) {
		if o := now[id]; o != recorded[id] {
			x.send(failover.Event{Kind: failover.EventReadiness, Resource: id, Obstacle: &o})
		}
		delete(recorded, id)
	}
	for _, id := range slices.Sorted(maps.Keys(recorded)) {
		x.send(failover.Event{Kind: failover.EventReadiness, Resource: id})
	}
}

// recordedObstacles returns this node's obstacles as the planner has them, by resource.
func (x *executor) recordedObstacles() (map[string]health.Obstacle, error) {
	recorded := map[string]health.Obstacle{}
	err := x.e.read(func(tx *registry.Tx) error {
		for v, err := range tx.Volatiles(resourcesAt) {
			var l failover.ResourceLive
			if err == nil && bytes.Contains(v.Data, []byte(`"obstacles":`)) {
				err = decode(v.Name, v.Data, &l)
			}
			if err != nil {
				return err
			}
			for _, o := range l.Obstacles {
				if o.Node == x.e.node {
					recorded[strings.TrimPrefix(v.Name, resourcesAt)] = o.Obstacle
				}
			}
		}
		return nil
	})
	return recorded, err
}
