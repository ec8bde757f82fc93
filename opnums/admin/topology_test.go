package admin

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/topology"
)

func topologyOf(t *testing.T, s *Session) *topology.Config {
	t.Helper()
	c, err := s.Topology()
	succeed(t, err)
	return c
}

// A path that a client has written to a node becomes domains that can be edited. An eviction leaves
// them empty.
func TestDomainsOfNodePath(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	node, err := s.Open(schema.ClassNode, "NODE1", LevelAll)
	succeed(t, err)
	succeed(t, s.Update(func(tx *registry.Tx) error {
		return tx.SetStrings(node.Key, schema.ValFaultDomain, []string{"Rack:7", "site: Berlin"})
	}))
	id := topologyOf(t, s).Domain("berlin").ID
	succeed(t, s.ChangeTopology(topology.Change{Domains: []topology.DomainEdit{{Verb: topology.Update, Name: id, NewName: "Bonn"}}}))
	succeed(t, s.View(func(tx *registry.Tx) error {
		path, failed := tx.Strings(node.Key, schema.ValFaultDomain)
		if !slices.Equal(path, []string{"Site:Bonn", "Rack:7"}) {
			t.Errorf("path: %q", path)
		}
		return failed
	}))
	succeed(t, s.Update(func(tx *registry.Tx) error { return schema.RemoveNode(tx, node.ID) }))
	if c := topologyOf(t, s); len(c.Domains) != 2 || c.Domains[0].ID != id || c.Domains[1].Parent != "Bonn" {
		t.Errorf("after the eviction: %+v", c.Domains)
	}
}

// The largest configuration can be stored, and changed afterwards.
func TestTopologyAtItsLimits(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	var rules, domains topology.Change
	for i := range topology.MaxRules {
		rules.Rules = append(rules.Rules, topology.RuleEdit{Verb: topology.Put, Name: fmt.Sprint("r", i), Type: topology.SameNode, Add: []string{"Cluster Group"}})
	}
	text := strings.Repeat("x", topology.MaxText)
	for i := range topology.MaxDomains {
		domains.Domains = append(domains.Domains, topology.DomainEdit{Verb: topology.Put, Name: fmt.Sprint("d", i), Type: topology.Rack, Description: &text, Location: &text})
	}
	succeed(t, s.ChangeTopology(rules))
	succeed(t, s.ChangeTopology(domains))
	succeed(t, s.ChangeTopology(topology.Change{OnlyDomains: true}))
	if c := topologyOf(t, s); len(c.Rules) != topology.MaxRules || len(c.Domains) != 1 {
		t.Errorf("%d rules, %d domains", len(c.Rules), len(c.Domains))
	}
}
