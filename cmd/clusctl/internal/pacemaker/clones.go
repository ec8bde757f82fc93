package pacemaker

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/api/attribute"
	"clusd/internal/api/clones"
	"clusd/internal/api/names"
	"clusd/internal/api/restypes"
)

// addClone converts a clone. A clone of a group becomes a chain, in which each clone needs the one
// before it.
func (c *converter) addClone(e *element) {
	e.used = true
	e.get("description")
	parents := []*element{e}
	if groups := e.all("group"); len(groups) == 1 {
		parents = []*element{groups[0], e}
		meta := c.settingsOf("meta_attributes", groups[0])
		meta.accept("collocated", yes...)
		meta.accept("ordered", yes...)
	}
	t, primitives := &target{id: e.peek("id")}, parents[0].all("primitive")
	if own := c.settingsOf("meta_attributes", e); !own.accept("ordered", no...) {
		c.dropSetting(Setting, own, "ordered", "the instances may start and stop at the same time")
	}
	for _, p := range primitives {
		k := c.cloneOf(p, parents)
		if k == nil {
			t.lacks = cmp.Or(t.lacks, c.targets[p.peek("id")].lacks)
			continue
		}
		c.holdIfFlawed(&k.unit, k.primitive, t.lacks)
		if k.out.Promotable {
			c.addRole(k, t.chain)
		}
		if len(t.chain) > 0 {
			c.needClone(&k.unit, t.chain[len(t.chain)-1])
		}
		t.chain, c.clones = append(t.chain, k), append(c.clones, k)
		c.targets[k.name] = &target{id: k.name, chain: []*clone{k}}
	}
	for _, named := range parents {
		named.settled = t.chain == nil && primitives != nil // its primitives have their notes
		if id := named.peek("id"); c.targets[id] == nil {
			c.targets[id] = t
		}
	}
}

// cloneOf returns the clone of one primitive, or nil if it is left out. Agents build the names of
// attributes from the primitive's ID, so the clone takes that.
func (c *converter) cloneOf(p *element, parents []*element) *clone {
	r, meta := c.primitive(p, parents...)
	if r == nil {
		return nil
	}
	e := parents[len(parents)-1]
	k := &clone{unit: unit{name: r.Name, from: e, scores: scores{}}, primitive: r, meta: meta, interleave: oneOf(meta.take("interleave"), yes...)}
	k.out = Clone{Name: r.Name, Type: r.Type, Properties: r.Properties}
	k.out.Notify = oneOf(meta.take("notify"), yes...) && r.isAgent()
	k.out.Promotable = oneOf(meta.take("promotable"), yes...) || e.name == "master"
	if r.isDevice() { // any node can use a device, so one resource does the work of all instances
		for _, name := range []string{"clone-max", "clone-node-max", "globally-unique"} {
			meta.take(name)
		}
		r.group = c.newGroup(r.Name, e)
		r.group.resources = []*resource{r}
		c.groups, c.targets[r.Name] = append(c.groups, r.group), &target{id: r.Name}
		return nil
	}
	if why := c.againstClone(k); why != "" {
		c.leaveOut(p, "%s", why)
		return nil
	}
	for _, n := range c.nodes {
		c.names[names.Fold(clones.InstanceName(k.name, n.name))] = true
	}
	if r.isDisk() {
		c.addDisk(k)
	}
	if warning := restypes.Warning(r.Type, k.out.Promotable); warning != "" {
		c.note(Advice, p, "%s", warning)
	}
	for _, name := range []string{"clone-node-max", "promoted-node-max", "master-node-max"} {
		meta.accept(name, "1")
	}
	meta.accept("globally-unique", no...)
	meta.accept("clone-min", "0")
	c.dropSetting(Changed, meta, "globally-unique", "the instances have no numbers in their names")
	c.dropSetting(Changed, meta, "clone-node-max", "a node runs one instance")
	c.dropSetting(Changed, meta, "clone-min", "one instance is enough for what starts after the clone")
	if !k.out.Promotable {
		c.ignore(meta, "promoted-max", "master-max")
	}
	return k
}

// againstClone returns why clusd cannot have a clone, or "".
func (c *converter) againstClone(k *clone) string {
	if err := clones.CheckName(k.name); err != nil {
		return err.Error()
	}
	for _, n := range c.nodes {
		if name := clones.InstanceName(k.name, n.name); c.ids[names.Fold(name)] || c.names[names.Fold(name)] {
			return fmt.Sprintf("its instance would have the name of %q", name)
		}
	}
	switch a := c.agents.find(k.out.Type); {
	case len(c.clones) == clones.MaxClones:
		return fmt.Sprintf("a cluster has at most %d clones", clones.MaxClones)
	case k.primitive.isDisk():
		return againstDisk(k)
	case k.out.Promotable && (!k.primitive.isAgent() || a != nil && !a.actions["promote"]):
		return "its type has no action promote"
	case k.primitive.isAddress() && oneOf(k.meta.peek("globally-unique"), yes...):
		return "its instances share an address by their numbers, which those of clusd lack"
	}
	return ""
}

// addRole adds the primary role of a clone. The roles of a chain share one group.
func (c *converter) addRole(k *clone, before []*clone) {
	for _, name := range []string{"master-max", "promoted-max"} {
		if n, err := strconv.Atoi(k.meta.peek(name)); err == nil && n >= 1 && n <= clones.MaxPromoted {
			if k.meta.take(name); n > 1 {
				k.out.PromotedMax = strconv.Itoa(n)
			}
		} else if k.meta[name] != nil {
			c.hold(&k.unit, k.from, "clusd promotes 1 to %d instances", clones.MaxPromoted)
		}
	}
	if k.out.PromotedMax != "" {
		c.note(Changed, k.from, "the first instances that are ready are promoted, and no promotion waits for the power-off of a lost node")
		return
	}
	name, p := c.newName(clones.RoleName(k.name)), k.primitive
	k.role = &resource{
		Resource: Resource{Name: name, Type: clones.RoleType, Properties: properties{clones.RoleProperty: k.name}},
		from:     k.from, promotes: k, fenced: p.fenced, critical: p.critical, idle: p.idle,
	}
	if len(before) > 0 && before[len(before)-1].role != nil {
		previous := before[len(before)-1].role
		k.role.group, k.role.needs = previous.group, []*resource{previous}
		c.note(Changed, k.from, "each agent of the group must give a promotion score on the same node")
	} else {
		k.role.group = c.newGroup(name, k.from)
		c.groups = append(c.groups, k.role.group)
	}
	k.role.group.resources = append(k.role.group.resources, k.role)
}

// limitInstances applies clone-max, by a choice of nodes.
func (c *converter) limitInstances(k *clone) {
	limit, err := strconv.Atoi(k.meta.peek("clone-max"))
	if err != nil || limit < 0 {
		return
	}
	k.meta.take("clone-max")
	nodes := k.nodes
	for _, other := range k.clones {
		nodes = common(nodes, other.nodes)
	}
	switch {
	case limit >= len(nodes):
	case limit == 0:
		c.hold(&k.unit, k.from, "its clone-max is 0")
	case !subset(k.conditions, []string{heldAttribute}):
		c.note(Changed, k.from, "%q runs on every node that meets its conditions, although clone-max is %d", k.name, limit)
	default:
		k.nodes = k.scores.sorted(nodes)[:limit]
		c.note(Changed, k.from, "%q runs only on %s, because clone-max is %d; no other node replaces one of them", k.name, strings.Join(k.nodes, ", "), limit)
	}
}

var pingHost = regexp.MustCompile(`^[\w.:%-]+$`)

// connectivity converts the parameters of ping or pingd. It returns why that fails, or "".
func (c *converter) connectivity(r *resource, s settings) string {
	const maxHosts, maxMultiplier, maxDampening = 64, 1_000_000, 3_600_000
	hosts := strings.Fields(s.take("host_list"))
	name := strings.ToLower(cmp.Or(s.take("name"), attribute.DefaultCheckAttribute))
	switch {
	case len(hosts) == 0:
		return "it has no host_list; add one with the ping hosts of Heartbeat's ha.cf, and import again"
	case len(hosts) > maxHosts:
		return fmt.Sprintf("its host_list must have 1 to %d hosts", maxHosts)
	case slices.ContainsFunc(hosts, func(host string) bool { return !pingHost.MatchString(host) }):
		return "its host_list has something else than addresses and host names"
	case attribute.ValidateName(name) != nil || c.checks[name] != "":
		return "its attribute has an invalid name, or another check sets it"
	}
	r.Properties[attribute.CheckHosts], r.Properties[attribute.CheckAttribute], c.checks[name] = hosts, name, r.Name
	if n, err := strconv.ParseUint(s.peek("multiplier"), 10, 32); err == nil && n > 0 && n <= maxMultiplier {
		r.Properties[attribute.CheckMultiplier] = s.take("multiplier")
	}
	if delay, ok := parseTime(s.peek("dampen")); ok && delay <= maxDampening {
		s.take("dampen")
		r.Properties.setTime(attribute.CheckDampening, delay)
	}
	c.ignore(s, "pidfile", "debug", "use_fping", "user")
	return ""
}
