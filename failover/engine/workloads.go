package engine

import (
	"errors"
	"net/netip"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/health"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload"
	"clusd/internal/workload/all"
	"clusd/resmon"
)

// This file reads the records and the reports that a workload interprets.

// Databases describes the clones of the type PostgreSQL, without the instances of evicted nodes.
func Databases(tx *registry.Tx) ([]health.Database, error) {
	var s health.Snapshot
	err := observeWorkloads(tx, &s)
	return s.Databases, err
}

// ReplicatedDisks describes the clones of the type Replicated Disk.
func ReplicatedDisks(tx *registry.Tx) ([]health.ReplicatedDisk, error) {
	var s health.Snapshot
	err := observeWorkloads(tx, &s)
	return s.Disks, err
}

func observeWorkloads(tx *registry.Tx, s *health.Snapshot) error {
	list, err := WorkloadClones(tx)
	for _, c := range list {
		all.Find(c.Type).Observe(c, s)
	}
	return err
}

// WorkloadClones describes the clones whose types have a workload.
func WorkloadClones(tx *registry.Tx) ([]*workload.Clone, error) {
	stored, err := clonestore.List(tx)
	stored = slices.DeleteFunc(stored, func(c *clonestore.Clone) bool { return all.Find(c.Type) == nil })
	if err != nil || len(stored) == 0 {
		return nil, err
	}
	nodes, err := reportingNodes(tx)
	if err != nil {
		return nil, err
	}
	networks, err := clientNetworks(tx)
	if err != nil {
		return nil, err
	}
	var list []*workload.Clone
	for _, c := range stored {
		out := &workload.Clone{Name: c.Name, Type: c.Type, ClientNetworks: networks}
		if out.Properties, err = templateProperties(tx, c); err != nil {
			return nil, err
		}
		if out.Record, err = c.Record(tx); err != nil {
			return nil, err
		}
		if out.New, err = c.IsNew(tx); err != nil {
			return nil, err
		}
		if out.Instances, err = reportingInstances(tx, c, nodes); err != nil {
			return nil, err
		}
		list = append(list, out)
	}
	return list, nil
}

// clientNetworks returns the prefixes of the networks that are for clients.
func clientNetworks(tx *registry.Tx) (prefixes []netip.Prefix, err error) {
	networks, err := Networks(tx)
	for _, n := range networks {
		for _, text := range []string{n.Prefix, n.IPv6Prefix} {
			if p, none := netip.ParsePrefix(text); none == nil && n.Role&^schema.RoleInternal != 0 {
				prefixes = append(prefixes, p)
			}
		}
	}
	return prefixes, err
}

// templateProperties returns the private properties of a clone.
func templateProperties(tx *registry.Tx, c *clonestore.Clone) (resmon.Properties, error) {
	private := resmon.Properties{}
	key, err := tx.OpenKey(c.Key, clonestore.KeyTemplate+`\`+schema.KeyParameters)
	if errors.Is(err, registry.ErrNotFound) {
		return private, nil
	}
	if err != nil {
		return nil, err
	}
	stored, err := values(tx, key)
	for _, v := range stored {
		setProperty(private, v)
	}
	return private, err
}

// reportingNode is a member of the cluster.
type reportingNode struct {
	name       string
	attributes map[string]string // nil if the node is down
}

func reportingNodes(tx *registry.Tx) (map[uint32]reportingNode, error) {
	nodes, err := schema.Nodes(tx)
	if err != nil {
		return nil, err
	}
	byID := map[uint32]reportingNode{}
	for _, n := range nodes {
		node := reportingNode{name: n.Name}
		incarnation, failed := incarnationOfNode(tx, n.ID)
		if incarnation != 0 {
			node.attributes, failed = rebootAttributes(tx, incarnation)
		}
		if failed != nil {
			return nil, failed
		}
		byID[n.ID] = node
	}
	return byID, nil
}

func reportingInstances(tx *registry.Tx, c *clonestore.Clone, nodes map[uint32]reportingNode) (list []workload.Instance, err error) {
	promoted, err := promotedInstances(tx, c)
	if err != nil {
		return nil, err
	}
	online, err := onlineInstances(tx, c)
	attribute := all.Find(c.Type).ReportAttribute(c.Name)
	for _, i := range c.Instances {
		node, isMember := nodes[i.Node]
		if !isMember {
			continue
		}
		instance := workload.Instance{Node: node.name, Group: i.Group, Promoted: promoted[i.Resource]}
		if online[i.Node] && node.attributes != nil {
			instance.Online, instance.Report = true, node.attributes[attribute]
		}
		list = append(list, instance)
	}
	return list, err
}

// promotedInstances returns the IDs of the instances beside which a primary role is online.
func promotedInstances(tx *registry.Tx, c *clonestore.Clone) (map[string]bool, error) {
	clone, err := ViewClone(tx, c.Name)
	promoted := map[string]bool{}
	for _, id := range clone.Roles {
		role, failed := peek[failover.ResourceLive](tx, resourceRecord(id))
		if failed != nil {
			return nil, failed
		}
		if role != nil && role.State == failover.ResourceOnline && role.Clone != nil {
			promoted[role.Clone.Instance] = true
		}
	}
	return promoted, err
}

// prospect reads from the attributes of a node what becomes of its instance of a clone.
func prospect(attributes map[string]string, clone string) failover.Prospect {
	for _, w := range all.Workloads {
		if p := w.Prospect(attributes[w.ReportAttribute(clone)]); p != "" {
			return p
		}
	}
	return ""
}
