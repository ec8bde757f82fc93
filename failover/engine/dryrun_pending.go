package engine

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/forecast"
	"clusd/resmon/types"
)

// This file follows the private properties that differ between a running resource and the database.

// pendingChanges holds what a dry run knows of such properties.
type pendingChanges struct {
	runs    map[string]uint64      // ResourceLive.Run of the online resources at the start
	facts   map[string]types.Facts // at the start
	changed map[string][]string    // the properties that the dry run has changed, by resource
}

func newPendingChanges(tx *registry.Tx, live *failover.Live) (pendingChanges, error) {
	p := pendingChanges{runs: map[string]uint64{}, changed: map[string][]string{}}
	for id, l := range live.Resources {
		if l.State == failover.ResourceOnline {
			p.runs[id] = l.Run
		}
	}
	var err error
	p.facts, err = reportedFacts(tx, live)
	return p, err
}

// noteChanges records the private properties that have changed in the copy after an index. The
// nodes' answers about the earlier properties no longer count.
func (d *DryRun) noteChanges(tx *registry.Tx, after uint64) error {
	changes, _ := tx.Host().Changes(after, tx.Index())
	edits := newEdits()
	for _, c := range changes {
		for i := range c.Ops {
			edits.add(&c.Ops[i])
		}
	}
	state := d.planner.state
	for _, id := range slices.Sorted(maps.Keys(edits.resources)) {
		d.units.noteEdit(id)
		c, l := state.Config.Resources[id], state.Live.Resources[id]
		if c == nil || l == nil {
			continue
		}
		hindered := l.Obstacles != nil || l.Setbacks != nil
		if l.State != failover.ResourceOnline && !hindered {
			continue
		}
		names, err := d.changedProperties(tx, id, c.Type)
		if err != nil {
			return err
		}
		d.pending.changed[id] = names
		if names != nil {
			d.forecaster.ForgetObstacles(id)
		}
	}
	return nil
}

// changedProperties compares the copy with the real database. It omits the properties that are
// known to need no restart.
func (d *DryRun) changedProperties(tx *registry.Tx, id, kind string) (names []string, err error) {
	now, err := loadProperties(tx, id, kind)
	if err != nil {
		return nil, err
	}
	var was types.Properties
	err = d.planner.e.db.Local(func(real *registry.Tx) (err error) {
		was, err = loadProperties(real, id, kind)
		return err
	})
	info, _ := d.planner.e.mon.FindType(kind) // nothing is known of a type that this node lacks
	for _, p := range info.Properties {
		if !p.ReadOnly && !p.Immediate && !reflect.DeepEqual(p.ValueIn(was), p.ValueIn(now)) {
			names = append(names, p.Name)
		}
	}
	return names, err
}

// addPending warns of changes that would wait for a restart, and of those that a restart would apply.
func (d *DryRun) addPending(f *forecast.Forecast) {
	state := d.planner.state
	for _, id := range slices.Sorted(maps.Keys(d.pending.runs)) {
		c, l := state.Config.Resources[id], state.Live.Resources[id]
		if c == nil || c.Clone != "" || l.State != failover.ResourceOnline {
			continue
		}
		restarted := l.Run != d.pending.runs[id]
		if names := d.pending.facts[id].Pending; restarted && names != nil {
			f.Warnings = append(f.Warnings, fmt.Sprintf("Resource %q would start with an earlier change of %s.", c.Name, strings.Join(names, ", ")))
		}
		if names := d.pending.changed[id]; !restarted && names != nil {
			f.Warnings = append(f.Warnings, fmt.Sprintf("Resource %q would keep running, and the change of %s may wait for its next start.", c.Name, strings.Join(names, ", ")))
		}
	}
}
