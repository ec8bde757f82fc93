package engine

import (
	"cmp"
	"errors"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
)

// Databases describes the clones of the type PostgreSQL, without the instances of evicted nodes.
func Databases(tx *registry.Tx) ([]health.Database, error) {
	stored, err := clonestore.List(tx)
	stored = slices.DeleteFunc(stored, func(c *clonestore.Clone) bool { return !postgres.IsType(c.Type) })
	if err != nil || len(stored) == 0 {
		return nil, err
	}
	nodes, err := schema.Nodes(tx)
	errs := []error{err}
	names, attributes := map[uint32]string{}, map[uint32]map[string]string{} // a node that is down has no attributes
	for _, n := range nodes {
		incarnation, failed := incarnationOfNode(tx, n.ID)
		if names[n.ID] = n.Name; incarnation != 0 {
			attributes[n.ID], failed = rebootAttributes(tx, incarnation)
		}
		errs = append(errs, failed)
	}
	list := make([]health.Database, len(stored))
	for i, c := range stored {
		list[i], err = describeDatabase(tx, c, names, attributes)
		errs = append(errs, err)
	}
	return list, errors.Join(errs...)
}

func describeDatabase(tx *registry.Tx, c *clonestore.Clone, names map[uint32]string, attributes map[uint32]map[string]string) (health.Database, error) {
	clone, err := ViewClone(tx, c.Name)
	errs := []error{err}
	online := func(id string) *failover.ResourceLive {
		l, failed := peek[failover.ResourceLive](tx, resourceRecord(id))
		if errs = append(errs, failed); l == nil || l.State != failover.ResourceOnline {
			return nil
		}
		return l
	}
	promoted := map[string]bool{} // by instance
	for _, id := range clone.Roles {
		if l := online(id); l != nil && l.Clone != nil {
			promoted[l.Clone.Instance] = true
		}
	}
	d := health.Database{Name: c.Name}
	for _, i := range c.Instances {
		if names[i.Node] == "" {
			continue
		}
		instance := health.DatabaseInstance{Node: names[i.Node], Group: i.Group, Promoted: promoted[i.Resource]}
		if own := attributes[i.Node]; own != nil && online(i.Resource) != nil {
			instance.Report = cmp.Or(postgres.DecodeReport(own[postgres.ReportAttribute(c.Name)]), &postgres.Report{State: postgres.Starting})
		}
		d.Instances = append(d.Instances, instance)
	}
	return d, errors.Join(errs...)
}
