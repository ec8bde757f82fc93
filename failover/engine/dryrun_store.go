package engine

import (
	"errors"
	"maps"
	"slices"

	"clusd/clusdb/registry"
	"clusd/failover"
)

// This file writes the decisions of a dry run to its copy of the database, where later operations
// read them. Most dry runs end before anything reads them.

// unstored holds what the steps of a dry run have changed since it was last stored.
type unstored struct {
	records  map[string]any // by name; nil deletes
	persists []failover.Action
}

func (u *unstored) add(s *failover.State, actions []failover.Action) {
	if u.records == nil {
		u.records = map[string]any{}
	}
	noteRecords(u.records, groupRecord, s.Changed.Groups, s.Live.Groups)
	noteRecords(u.records, resourceRecord, s.Changed.Resources, s.Live.Resources)
	noteRecords(u.records, nodeRecord, s.Changed.Nodes, s.Live.Nodes)
	noteRecords(u.records, func(name string) string { return clonesAt + name }, s.Changed.Clones, s.Live.Clones)
	for i := range actions {
		if actions[i].Kind == failover.ActionPersist {
			u.persists = append(u.persists, actions[i])
		}
	}
}

func noteRecords[K comparable, V any](records map[string]any, name func(K) string, changed map[K]bool, live map[K]*V) {
	for id := range changed {
		if l := live[id]; l != nil {
			records[name(id)] = l
		} else {
			records[name(id)] = nil
		}
	}
}

// store writes the decisions in updates that each stay below the limits of a command.
func (d *DryRun) store() error {
	const perUpdate = 64
	u := d.unstored
	d.unstored = unstored{}
	var errs []error
	for actions := range slices.Chunk(u.persists, perUpdate) {
		errs = append(errs, d.draft.Update(func(tx *registry.Tx) error {
			for i := range actions {
				if err := d.planner.persist(tx, actions[i]); err != nil {
					return err
				}
			}
			return nil
		}))
	}
	for names := range slices.Chunk(slices.Collect(maps.Keys(u.records)), perUpdate) {
		errs = append(errs, d.draft.Update(func(tx *registry.Tx) error { return u.write(tx, names) }))
	}
	return errors.Join(errs...)
}

func (u *unstored) write(tx *registry.Tx, names []string) (err error) {
	for _, name := range names {
		if record := u.records[name]; record != nil {
			err = errors.Join(err, put(tx, name, record))
		} else {
			err = errors.Join(err, tx.SetVolatile(name, nil))
		}
	}
	return err
}
