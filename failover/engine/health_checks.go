package engine

import (
	"maps"
	"slices"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/health"
)

// checkResults returns the results of the connectivity checks, from the instances that are online.
func (m *mirror) checkResults(tx *registry.Tx) (list []health.Check, err error) {
	c := m.inspector.Config()
	for _, name := range slices.Sorted(maps.Keys(c.Clones)) {
		clone := c.Clones[name]
		if clone.Check == nil {
			continue
		}
		values, failed := readAttributes(tx, []string{clone.Check.Attribute})
		if failed != nil {
			return nil, failed
		}
		check := health.Check{Clone: clone.Name}
		for _, n := range slices.Sorted(maps.Keys(clone.Instances)) {
			switch l, value := m.live.Resources[clone.Instances[n]], values[clone.Check.Attribute][n]; {
			case l == nil || l.State != failover.ResourceOnline || value == "":
			case value == "0":
				check.Failing = append(check.Failing, nodeName(c, n))
			default:
				check.Passing++
			}
		}
		list = append(list, check)
	}
	return list, nil
}
