package engine

import (
	"errors"
	"fmt"
	"slices"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/resmon/types"
)

// Suspended returns the names of the resources that are suspended on this node. It needs no quorum.
func (e *Engine) Suspended(tx *registry.Tx) []string {
	var names []string
	for _, id := range e.mon.Status().Suspended {
		if r, _, err := Provider(tx, id); err == nil {
			id = r.Name
		}
		names = append(names, id)
	}
	slices.Sort(names)
	return names
}

// runningResources holds the resources that may be running without a stop time, by the id of their
// group.
type runningResources map[string][]types.Provider

// addAll calls add for every resource.
func (m runningResources) addAll(tx *registry.Tx) error {
	for v, err := range tx.Volatiles(resourcesAt) {
		var l failover.ResourceLive
		if err == nil {
			err = decode(v.Name, v.Data, &l)
		}
		if err == nil {
			err = m.add(tx, v.Name[len(resourcesAt):], &l)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// add adds a resource if it may be running without a stop time.
func (m runningResources) add(tx *registry.Tx, id string, l *failover.ResourceLive) error {
	if l.At == nil || l.StopTime != 0 {
		return nil
	}
	r, _, err := Provider(tx, id)
	switch {
	case err == nil:
		m[l.Group] = append(m[l.Group], r)
	case !errors.Is(err, registry.ErrNotFound):
		return fmt.Errorf("read resource %s: %w", id, err)
	}
	return nil
}

// unsuspendable returns, for each group that has one, the name of a member that cannot be
// suspended. It must run outside of a transaction, because finding a type may run a program.
func (e *Engine) unsuspendable(members runningResources) map[string]string {
	names := map[string]string{}
	for group, list := range members {
		i := slices.IndexFunc(list, func(r types.Provider) bool {
			info, err := e.mon.FindType(r.Type)
			return err == nil && !info.Suspends(r.Properties) // only its own node may know the type
		})
		if i >= 0 {
			names[group] = list[i].Name
		}
	}
	return names
}
