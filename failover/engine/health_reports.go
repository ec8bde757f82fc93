package engine

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/drbd"
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload/drbd/rule"
	"clusd/resmon"
)

// This file reads what the instances of databases and replicated disks say of themselves.

// Databases describes the clones of the type PostgreSQL, without the instances of evicted nodes.
func Databases(tx *registry.Tx) ([]health.Database, error) {
	return describeReports(tx, postgres.IsType, func(c *clonestore.Clone, instances []reportingInstance) (health.Database, error) {
		d := health.Database{Name: c.Name}
		for _, i := range instances {
			instance := health.DatabaseInstance{Node: i.node, Group: i.Group, Promoted: i.promoted}
			if i.attributes != nil {
				report := postgres.DecodeReport(i.attributes[postgres.ReportAttribute(c.Name)])
				instance.Report = cmp.Or(report, &postgres.Report{State: postgres.Starting})
			}
			d.Instances = append(d.Instances, instance)
		}
		var errNew, errAllow error
		d.New, errNew = isNewDatabase(tx, c, d.Instances)
		d.Allow, d.Networks, errAllow = admitted(tx, c)
		return d, errors.Join(errNew, errAllow)
	})
}

// admitted returns the networks that a database admits, and those of the cluster that are for
// clients. Both are nil if other rules may admit clients.
func admitted(tx *registry.Tx, c *clonestore.Clone) (allow, networks []netip.Prefix, err error) {
	private, err := templateProperties(tx, c, postgres.PropAllow, postgres.PropAccessRules)
	if err != nil || len(private.Texts(postgres.PropAccessRules)) > 0 {
		return nil, nil, err
	}
	for _, text := range private.Texts(postgres.PropAllow) {
		if p, invalid := postgres.ParseAllow(text); invalid == nil { // the instances report an invalid one
			allow = append(allow, p)
		}
	}
	if allow == nil {
		return nil, nil, nil
	}
	all, err := Networks(tx)
	for _, n := range all {
		for _, text := range []string{n.Prefix, n.IPv6Prefix} {
			if p, none := netip.ParsePrefix(text); none == nil && n.Role&^schema.RoleInternal != 0 {
				networks = append(networks, p)
			}
		}
	}
	return allow, networks, err
}

// templateProperties returns those of some private properties that a clone has.
func templateProperties(tx *registry.Tx, c *clonestore.Clone, names ...string) (resmon.Properties, error) {
	private := resmon.Properties{}
	for _, name := range names {
		key, err := tx.OpenKey(c.Key, clonestore.KeyTemplate+`\`+schema.KeyParameters)
		var v registry.Value
		if err == nil {
			v, err = tx.Value(key, name)
		}
		if err == nil {
			setProperty(private, v)
		} else if !errors.Is(err, registry.ErrNotFound) {
			return nil, err
		}
	}
	return private, nil
}

// ReplicatedDisks describes the clones of the type Replicated Disk.
func ReplicatedDisks(tx *registry.Tx) ([]health.ReplicatedDisk, error) {
	return describeReports(tx, drbd.IsType, func(c *clonestore.Clone, instances []reportingInstance) (d health.ReplicatedDisk, err error) {
		d.Name = c.Name
		for _, i := range instances {
			instance := health.DiskCopy{Node: i.node, Group: i.Group, Promoted: i.promoted}
			if i.attributes != nil {
				report := drbd.DecodeReport(i.attributes[drbd.ReportAttribute(c.Name)])
				instance.Report = cmp.Or(report, &drbd.Report{State: drbd.Waiting, Detail: "it is starting", Connecting: true})
			}
			d.Copies = append(d.Copies, instance)
		}
		text, err := c.Record(tx)
		if err != nil {
			return d, err
		}
		record, unreadable := rule.DecodeRecord(text) // the instances report that
		d.New = text != "" && unreadable == nil && record.New()
		d.Missing, err = missingCopies(tx, c, instances)
		return d, err
	})
}

// missingCopies returns the nodes that should have a copy of a disk, and have no instance.
func missingCopies(tx *registry.Tx, c *clonestore.Clone, instances []reportingInstance) (nodes []string, err error) {
	private, err := templateProperties(tx, c, drbd.PropDevices)
	for _, text := range private.Texts(drbd.PropDevices) {
		p, _ := drbd.ParsePlacement(text) // the instances report an invalid one
		if !slices.ContainsFunc(instances, func(i reportingInstance) bool { return registry.SameName(i.node, p.Node) }) {
			nodes = append(nodes, p.Node)
		}
	}
	return nodes, err
}

// reportingInstance is an instance on a node that is a member.
type reportingInstance struct {
	clonestore.Instance
	node       string
	promoted   bool
	attributes map[string]string // of its node; nil unless it is online
}

// describeReports describes each clone of a type from its instances.
func describeReports[T any](
	tx *registry.Tx, isType func(string) bool, describe func(*clonestore.Clone, []reportingInstance) (T, error),
) ([]T, error) {
	stored, err := clonestore.List(tx)
	stored = slices.DeleteFunc(stored, func(c *clonestore.Clone) bool { return !isType(c.Type) })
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
	list := make([]T, len(stored))
	for i, c := range stored {
		instances, failed := reportingInstances(tx, c, names, attributes)
		list[i], err = describe(c, instances)
		errs = append(errs, failed, err)
	}
	return list, errors.Join(errs...)
}

func reportingInstances(
	tx *registry.Tx, c *clonestore.Clone, names map[uint32]string, attributes map[uint32]map[string]string,
) (list []reportingInstance, _ error) {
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
	for _, i := range c.Instances {
		if names[i.Node] == "" {
			continue
		}
		instance := reportingInstance{Instance: i, node: names[i.Node], promoted: promoted[i.Resource]}
		if online(i.Resource) != nil {
			instance.attributes = attributes[i.Node]
		}
		list = append(list, instance)
	}
	return list, errors.Join(errs...)
}
