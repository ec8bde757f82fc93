package pacemaker

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"clusd/internal/api/attribute"
	"clusd/internal/api/names"
)

// options reads the cluster options.
func (c *converter) options(sections []*element) {
	s := c.settingsOf("cluster_property_set", sections...)
	c.fencingOptions(s)
	for _, name := range []string{"dc-version", "cluster-infrastructure", "last-lrm-refresh", "have-watchdog", "expected-quorum-votes"} {
		s.take(name) // Pacemaker writes it itself
	}
	c.ignore(s, "batch-limit", "cluster-delay", "cluster-ipc-limit", "cluster-recheck-interval", "crmd-finalization-timeout",
		"crmd-integration-timeout", "crmd-transition-delay", "dc-deadtime", "election-timeout", "join-finalization-timeout",
		"join-integration-timeout", "load-threshold", "migration-limit", "node-action-limit", "pe-error-series-max", "pe-input-series-max",
		"pe-warn-series-max", "shutdown-escalation", "stop-orphan-actions", "stop-orphan-resources", "transition-delay", "transition-idle-timeout")
	c.optIn = oneOf(s.take("symmetric-cluster"), no...)
	s.accept("no-quorum-policy", "stop")
	s.accept("placement-strategy", "default")
	s.accept("node-health-strategy", "none")
	for _, name := range []string{"maintenance-mode", "stop-all-resources", "enable-acl", "shutdown-lock", "remove-after-stop"} {
		s.accept(name, no...)
	}
	s.accept("enable-startup-probes", yes...)
	for _, option := range [][2]string{
		{"no-quorum-policy", "a node without quorum always stops its resources, so two nodes need a witness"},
		{"maintenance-mode", "use clusctl cluster maintenance"},
		{"placement-strategy", "clusd knows no capacities, and may put more on a node than fits"},
		{"node-health-strategy", "groups stay on a node whatever its health attributes say"},
		{"start-failure-is-fatal", "a failed start counts against RestartThreshold like any failure"},
	} {
		c.dropSetting(Setting, s, option[0], option[1])
	}
	if s.take("cluster-name") != "" {
		c.note(Advice, s["cluster-name"][0], "clusd form --name sets the cluster's name")
	}
}

// dropSetting reports a setting as left out, unless it is absent or was accepted.
func (c *converter) dropSetting(kind Kind, s settings, name, consequence string) {
	if pairs := s[name]; pairs != nil && !pairs[0].settled {
		s.take(name)
		c.drop(kind, pairs[0], "%s", consequence)
	}
}

// node is a member of the cluster.
type node struct {
	name       string // in clusd
	uname, id  string
	attributes settings
}

func (c *converter) addNode(e *element) {
	const maxNodes, maxName = 64, 15
	n := &node{uname: e.get("uname"), id: e.peek("id")}
	short, _, _ := strings.Cut(strings.ToUpper(n.uname), ".")
	n.name = strings.ReplaceAll(short, "_", "-")
	if len(n.name) > maxName { // numbers that tell nodes apart are usually at the end
		n.name = strings.TrimLeft(n.name[len(n.name)-maxName:], "-")
	}
	if names.CheckHost(n.name, maxName) != nil || slices.ContainsFunc(c.nodes, func(other *node) bool { return other.name == n.name }) {
		n.name = c.spareNodeName()
	}
	switch {
	case !oneOf(e.get("type"), "", "member", "normal"):
		c.drop(LeftOut, e, "clusd has no nodes of type %.100q", e.peek("type"))
	case n.uname == "" || c.nodeNamed(n.uname) != nil:
		c.drop(LeftOut, e, "it has no name of its own")
	case len(c.nodes) == maxNodes:
		c.drop(LeftOut, e, "a cluster has at most %d nodes", maxNodes)
	default:
		e.get("description")
		n.attributes, c.nodes = c.settingsOf("instance_attributes", e), append(c.nodes, n)
		if !strings.EqualFold(n.name, n.uname) {
			c.note(Advice, e, "the manifest calls it %s, and agents see that name: it has up to 15 letters, digits and hyphens", n.name)
		}
	}
}

func (c *converter) spareNodeName() string {
	return unusedName("NODE", func(name string) bool { return slices.Contains(c.nodeNames(), name) })
}

// nodeNamed returns the node with a name of Pacemaker, or nil.
func (c *converter) nodeNamed(uname string) *node {
	for _, n := range c.nodes {
		if strings.EqualFold(n.uname, uname) {
			return n
		}
	}
	return nil
}

func (c *converter) nodeNames() []string {
	list := make([]string, len(c.nodes))
	for i, n := range c.nodes {
		list[i] = n.name
	}
	return list
}

// declareNodes returns the attributes that rules test. Agents write most others, and to apply an old
// copy of those could make an outdated replica look current.
func (c *converter) declareNodes() (list []Node) {
	for _, n := range c.nodes {
		s, out := n.attributes, Node{Name: n.name, Attributes: map[string]string{}}
		s.accept("standby", no...)
		s.accept("maintenance", no...)
		c.dropSetting(Setting, s, "standby", "the node runs resources until you use clusctl node drain")
		c.dropSetting(Setting, s, "maintenance", "clusd manages the node's resources")
		for _, name := range slices.Sorted(maps.Keys(s)) {
			if lower := strings.ToLower(name); c.tested[lower] && s.peek(name) != "" && attribute.Validate(lower, new(s.peek(name))) == nil {
				out.Attributes[lower] = cmp.Or(out.Attributes[lower], s.take(name))
			}
			c.dropSetting(Setting, s, name, "no rule tests it; if an agent reads it, set it with clusctl node attribute")
		}
		if len(out.Attributes) > 0 {
			list = append(list, out)
		}
	}
	return list
}
