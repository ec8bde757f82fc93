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

// runningMembers returns the resources that may be running without a stop time, by the id of their
// group. If group is not "", it returns only those of that group.
func runningMembers(tx *registry.Tx, group string) (map[string][]types.Provider, error) {
	members := map[string][]types.Provider{}
	for v, err := range tx.Volatiles(resourcesAt) {
		var l failover.ResourceLive
		if err == nil {
			err = decode(v.Name, v.Data, &l)
		}
		if err != nil {
			return nil, err
		}
		if l.At == nil || l.StopTime != 0 || group != "" && l.Group != group {
			continue
		}
		r, _, err := Provider(tx, v.Name[len(resourcesAt):])
		switch {
		case err == nil:
			members[l.Group] = append(members[l.Group], r)
		case !errors.Is(err, registry.ErrNotFound):
			return nil, fmt.Errorf("read %s: %w", v.Name, err)
		}
	}
	return members, nil
}

// unsuspendable returns, for each group that has one, the name of a member that cannot be
// suspended. It must run outside of a transaction, because finding a type may run a program.
func (e *Engine) unsuspendable(members map[string][]types.Provider) map[string]string {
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
