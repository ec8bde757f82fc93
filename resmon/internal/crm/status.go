package crm

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"clusd/resmon/types"
)

// crmMon prints the nodes, clones and attributes as XML. It lists no other resources.
func (c *command) crmMon(ctx context.Context) error {
	f := c.flags
	legacy, format := f.BoolP("as-xml", "X", false, ""), f.String("output-as", "", "")
	f.BoolP("one-shot", "1", false, "")
	f.BoolP("inactive", "r", false, "") // XML always includes them
	if err := c.parse(0); err != nil {
		return err
	}
	if !*legacy && *format != "xml" {
		return unsupported("it supports only XML output")
	}
	state, err := c.state(ctx)
	if err != nil {
		return err
	}
	root := newElement("pacemaker-result", "api-version", "2.25", "request", "crm_mon "+strings.Join(c.args, " "))
	if *legacy {
		root = newElement("crm_mon", "version", Version)
	}
	summary := root.add("summary")
	summary.add("current_dc", "present", state.Quorate, "version", Version, "with_quorum", state.Quorate)
	summary.add("nodes_configured", "number", len(state.Nodes))
	nodes, resources, attributes := root.add("nodes"), root.add("resources"), root.add("node_attributes")
	for _, n := range state.Nodes {
		nodes.add("node", "name", n.Name, "id", n.ID, "online", n.Online, "standby", n.Paused, "standby_onfail", false,
			"maintenance", false, "pending", false, "unclean", false, "shutdown", false, "expected_up", n.Online, "type", "member")
		addNodeAttributes(attributes, n)
	}
	for _, clone := range state.Clones {
		addClone(resources, state, clone)
	}
	if !*legacy {
		root.add("status", "code", 0, "message", "OK")
	}
	root.write(&c.out, "")
	return nil
}

func addNodeAttributes(parent *element, n types.NodeState) {
	all := map[string]string{}
	maps.Copy(all, n.Forever)
	maps.Copy(all, n.Reboot)
	if !n.Online || len(all) == 0 {
		return
	}
	node := parent.add("node", "name", n.Name)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		node.add("attribute", "name", name, "value", all[name])
	}
}

func addClone(parent *element, state *types.ClusterState, clone types.CloneState) {
	failed := slices.ContainsFunc(clone.Instances, func(i types.InstanceState) bool { return i.Failed })
	e := parent.add("clone", "id", clone.Name+"-clone", "multi_state", clone.PromotedMax > 0, "unique", false, "managed", true,
		"disabled", !clone.Online, "failed", failed, "failure_ignored", false)
	for _, i := range clone.Instances {
		resource := e.add("resource", "id", clone.Name, "resource_agent", clone.Type, "role", role(clone, i), "active", i.Active,
			"orphaned", false, "blocked", false, "managed", !i.Maintenance, "failed", i.Failed, "failure_ignored", false,
			"nodes_running_on", either(i.Active, "1", "0"))
		if i.Active {
			resource.add("node", "name", i.Node, "id", nodeID(state, i.Node), "cached", true)
		}
	}
}

func role(clone types.CloneState, i types.InstanceState) string {
	switch {
	case !i.Active:
		return "Stopped"
	case i.Promoted:
		return "Promoted"
	}
	return either(clone.PromotedMax > 0, "Unpromoted", "Started")
}

// cibadmin prints the nodes, clones and attributes in the form of Pacemaker's configuration.
func (c *command) cibadmin(ctx context.Context) error {
	query := c.flags.BoolP("query", "Q", false, "")
	path := c.flags.StringP("xpath", "A", "", "")
	c.flags.BoolP("local", "l", false, "")
	if err := c.parse(0); err != nil {
		return err
	}
	if !*query {
		return unsupported("it supports only --query")
	}
	if c.given("xpath") {
		return c.queryPath(ctx, *path)
	}
	state, err := c.state(ctx)
	if err != nil {
		return err
	}
	root := newElement("cib", "crm_feature_set", FeatureSet, "validate-with", "pacemaker-3.9", "epoch", 0, "num_updates", 0,
		"admin_epoch", 0, "have-quorum", either(state.Quorate, "1", "0"))
	configuration, status := root.add("configuration"), root.add("status")
	addPairs(configuration.add("crm_config"), "cluster_property_set", "cib-bootstrap-options", state.Attributes)
	nodes, resources := configuration.add("nodes"), configuration.add("resources")
	configuration.add("constraints")
	for _, n := range state.Nodes {
		addPairs(nodes.add("node", "id", n.ID, "uname", n.Name), "instance_attributes", fmt.Sprint("nodes-", n.ID), n.Forever)
		join := either(n.Online, "member", "down")
		node := status.add("node_state", "id", n.ID, "uname", n.Name, "in_ccm", n.Online, "crmd", either(n.Online, "online", "offline"),
			"join", join, "expected", join)
		addPairs(node.add("transient_attributes", "id", n.ID), "instance_attributes", fmt.Sprint("status-", n.ID), n.Reboot)
	}
	for _, clone := range state.Clones {
		e := resources.add("clone", "id", clone.Name+"-clone")
		meta := Meta(types.Clone{Max: len(clone.Instances), PromotedMax: clone.PromotedMax, Notify: clone.Notify})
		addPairs(e, "meta_attributes", clone.Name+"-clone-meta", meta)
		class, rest, _ := strings.Cut(clone.Type, ":")
		provider, agent, _ := strings.Cut(rest, ":")
		e.add("primitive", "id", clone.Name, "class", class, "provider", provider, "type", agent)
	}
	root.write(&c.out, "")
	return nil
}

// rebootPairs matches the one form of XPath that is supported: an attribute of all nodes, or of those
// that are online. The stored clones of rabbitmq-cluster find their peers with it.
var rebootPairs = regexp.MustCompile(`^//node_state(\[@crmd='online'\])?//nvpair\[@name='([^']*)'\]$`)

// queryPath prints the elements that an XPath selects.
func (c *command) queryPath(ctx context.Context, path string) error {
	match := rebootPairs.FindStringSubmatch(path)
	if match == nil {
		return unsupported("it supports only the XPath //node_state//nvpair[@name='NAME']")
	}
	state, err := c.state(ctx)
	if err != nil {
		return err
	}
	found, onlyOnline, name := newElement("xpath-query"), match[1] != "", match[2]
	for _, n := range state.Nodes {
		if value, has := n.Reboot[strings.ToLower(name)]; has && (n.Online || !onlyOnline) {
			found.add("nvpair", "id", fmt.Sprint("status-", n.ID, "-", name), "name", name, "value", value)
		}
	}
	switch len(found.children) {
	case 0:
		return types.ErrNoAttribute
	case 1:
		found = found.children[0]
	}
	found.write(&c.out, "")
	return nil
}

func addPairs(parent *element, kind, id string, values map[string]string) {
	set := parent.add(kind, "id", id)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		set.add("nvpair", "id", id+"-"+name, "name", name, "value", values[name])
	}
}
