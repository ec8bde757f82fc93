package engine

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/cluster/fencing"
)

// This file connects power fencing with the plan.

// FenceResults returns how often this process has used a fencing device, by result.
func (e *Engine) FenceResults() map[fencing.Result]uint64 { return e.fencing.Results() }

// writerField is in the record of each resource that waits for a lost node.
const writerField = `"writer":`

// wakeFencing wakes the fencing service if a change may give it work.
func (e *Engine) wakeFencing(c *registry.Change) {
	for i := range c.Ops {
		o := &c.Ops[i]
		planned := o.Kind == registry.VolatileSet && (strings.HasPrefix(o.Value.Name, nodesAt) ||
			strings.HasPrefix(o.Value.Name, resourcesAt) && bytes.Contains(o.Value.Data, []byte(writerField)))
		if planned || fencing.Concerns(o) {
			e.fencing.Wake()
			return
		}
	}
}

// fencingPlanner implements fencing.Planner.
type fencingPlanner struct{}

func (fencingPlanner) Loss(tx *registry.Tx, lost failover.Place) (loss fencing.Loss, _ error) {
	node, err := peek[failover.NodeLive](tx, nodeRecord(lost.Node))
	if err != nil {
		return loss, err
	}
	loss.Seen = node != nil && !node.Up && node.Incarnation == lost.Incarnation
	for v, err := range tx.Volatiles(resourcesAt) {
		var l failover.ResourceLive
		if err == nil {
			err = decode(v.Name, v.Data, &l)
		}
		if err != nil {
			return loss, err
		}
		loss.Disks = loss.Disks || l.Writer == lost.Node
		stopsCleanly := func(x failover.Stray) bool { return x.Node == lost.Node && x.Until != 0 && !x.Outside }
		loss.Stopping = loss.Stopping || slices.ContainsFunc(l.Strays, stopsCleanly)
	}
	return loss, nil
}

func (fencingPlanner) Release(tx *registry.Tx, lost failover.Place, attempt uint64, device string) error {
	event := failover.Event{Kind: failover.EventFenced, Node: lost.Node, Incarnation: lost.Incarnation, Text: device}
	return put(tx, fmt.Sprintf("%sfenced/%016x", eventsAt, attempt), report{Event: event})
}

// explainWriter explains which lost node keeps a disk offline and how fencing it goes, or returns "".
func explainWriter(tx *registry.Tx, c *failover.Config, disk string, writer uint32) (string, error) {
	text := doubt(c, disk, writer)
	if text == "" {
		return "", nil
	}
	more, err := fencing.Explain(tx, writer)
	if more != "" {
		text += " (" + more + ")"
	}
	return text, err
}
