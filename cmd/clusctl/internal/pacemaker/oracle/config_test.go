//go:build system || long

package oracle

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"clusd/cmd/clusctl/internal/pacemaker"
	"clusd/failover"
	"clusd/internal/api/clones"
)

// manifest has the keys that this test can give to the planner. Any other key fails the test.
type manifest struct {
	Nodes []struct {
		Name       string
		Attributes map[string]string
	}
	Groups []struct {
		relations
		Name                       string
		Properties                 map[string]any
		PreferredOwners, DependsOn []string
		DependsOnSet               string
		Follows, PrefersAttributes []string
		WaitForPowerOff            bool
		Resources                  []struct {
			Name, Type                string
			Properties                map[string]any
			PossibleOwners, DependsOn []string
		}
	}
	Clones []struct {
		relations
		Name, Type                         string
		Promotable, Notify, PromoteByScore bool
		Nodes                              []string
		Properties                         map[string]any
	}
	AffinityRules []struct {
		Name, Type string
		Soft       bool
		Groups     []string
	}
}

type relations struct{ NeedsClones, NeedsAttributes []string }

func convert(t *testing.T, c *cib) (*manifest, []pacemaker.Note) {
	t.Helper()
	imported, notes, err := pacemaker.Convert([]byte(c.String()))
	if err != nil {
		t.Fatalf("%v\n%s", err, c)
	}
	text, err := json.Marshal(imported)
	if err != nil {
		t.Fatal(err)
	}
	m, decoder := new(manifest), json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(m); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return m, notes
}

func nodeID(name string) uint32 { return uint32(slices.Index(nodes, strings.ToLower(name)) + 1) }

func nodeIDs(names []string) (ids []uint32) {
	for _, name := range names {
		ids = append(ids, nodeID(name))
	}
	return ids
}

// number returns a numeric property, or its default.
func number(properties map[string]any, name string, standard uint32) uint32 {
	if n, err := strconv.ParseUint(fmt.Sprint(properties[name]), 10, 32); err == nil {
		return uint32(n)
	}
	return standard
}

func newGroup(name string, r relations) *failover.GroupConfig {
	g := failover.DefaultGroup()
	g.Name, g.Online, g.NeedsClones, g.NeedsAttributes = name, true, r.NeedsClones, r.NeedsAttributes
	return &g
}

func newResource(name, group string, properties map[string]any) *failover.ResourceConfig {
	r := failover.DefaultResource()
	r.Name, r.Group, r.Online = name, group, true
	r.RestartThreshold = number(properties, "RestartThreshold", r.RestartThreshold)
	return &r
}

// config returns the planner's configuration with everything online. IDs are names.
func (m *manifest) config() *failover.Config {
	c := &failover.Config{
		Cluster: failover.DefaultCluster(), Nodes: map[uint32]*failover.NodeConfig{}, Groups: map[string]*failover.GroupConfig{},
		Resources: map[string]*failover.ResourceConfig{}, Sets: map[string]*failover.SetConfig{}, Rules: map[string]*failover.RuleConfig{},
		Clones: map[string]*failover.CloneConfig{},
	}
	c.Cluster.Chains, c.Cluster.Strays, c.Cluster.RuleMoves = true, true, true
	for _, n := range nodes {
		c.Nodes[nodeID(n)] = &failover.NodeConfig{Name: strings.ToUpper(n)}
	}
	c.Attributes = failover.Attributes{"site": {}}
	for _, n := range m.Nodes {
		c.Attributes["site"][nodeID(n.Name)] = n.Attributes["site"]
	}
	m.addClones(c)
	m.addGroups(c)
	m.addRoles(c)
	for _, r := range m.AffinityRules {
		kind := map[string]uint32{"SameNode": failover.RuleSameNode, "DifferentNode": failover.RuleDifferentNode}[r.Type]
		c.Rules[r.Name] = &failover.RuleConfig{Type: kind, Groups: r.Groups, Enabled: true, Soft: r.Soft}
	}
	return c
}

func (m *manifest) addGroups(c *failover.Config) {
	for _, from := range m.Groups {
		g := cmp.Or(c.Groups[from.Name], newGroup(from.Name, from.relations)) // it may hold an instance
		g.PreferredOwners, g.PrefersAttributes = nodeIDs(from.PreferredOwners), from.PrefersAttributes
		g.DependsOn, g.DependsOnSet, g.Follows, g.WaitForPowerOff = from.DependsOn, from.DependsOnSet, from.Follows, from.WaitForPowerOff
		g.AutoFailback = number(from.Properties, "AutoFailbackType", 0) != 0
		c.Groups[g.Name] = g
		for _, member := range from.Resources {
			r := newResource(member.Name, g.Name, member.Properties)
			r.PossibleOwners = nodeIDs(member.PossibleOwners)
			for _, provider := range member.DependsOn {
				r.Providers = append(r.Providers, []string{provider})
			}
			if r.Role = member.Type == clones.RoleType; r.Role {
				r.Clone = fmt.Sprint(member.Properties[clones.RoleProperty])
			}
			c.Resources[r.Name] = r
		}
	}
}

func (m *manifest) addClones(c *failover.Config) {
	for _, from := range m.Clones {
		k := &failover.CloneConfig{Name: from.Name, Notify: from.Notify, PromoteByScore: from.PromoteByScore, Instances: map[uint32]string{}}
		set := failover.DefaultSet()
		set.Name, set.StartupSetting, set.StartupCount = k.Name, failover.SetOnline, 1
		c.Clones[k.Name], c.Sets[k.Name] = k, &set
		for _, n := range nodes {
			if len(from.Nodes) > 0 && !slices.Contains(nodeIDs(from.Nodes), nodeID(n)) {
				continue
			}
			name := clones.InstanceName(k.Name, strings.ToUpper(n))
			r := newResource(name, name, from.Properties)
			r.Clone, r.PossibleOwners = k.Name, []uint32{nodeID(n)}
			c.Groups[name], c.Resources[name], k.Instances[nodeID(n)] = newGroup(name, from.relations), r, name
			set.Groups = append(set.Groups, name)
		}
		if from.Promotable {
			k.PromotedMax = 1
		}
	}
}

// addRoles adds the primary roles that the manifest does not declare.
func (m *manifest) addRoles(c *failover.Config) {
	for _, k := range m.Clones {
		if name := clones.RoleName(k.Name); k.Promotable && c.Resources[name] == nil {
			c.Groups[name], c.Resources[name] = newGroup(name, relations{}), newResource(name, name, nil)
			c.Resources[name].Clone, c.Resources[name].Role = k.Name, true
		}
	}
}
