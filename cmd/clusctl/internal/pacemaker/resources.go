package pacemaker

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/api/clones"
	"clusd/internal/api/names"
)

// resource is a primitive, or the primary role of a clone.
type resource struct {
	Resource
	group      *group // as declared; see group.root
	needs      []edge[*resource]
	stickiness int
}

// edge is a dependency, with the element that asks for it.
type edge[T any] struct {
	on   T
	from *element
}

// group is a Pacemaker group, or the group that a single resource gets. Mandatory colocation merges
// groups.
type group struct {
	name      string
	resources []*resource
	scores    scores
	after     []edge[*group]
	afterSet  string
	into      *group // the group that it was merged into
}

func (g *group) root() *group {
	for g.into != nil {
		g.into, g = cmp.Or(g.into.into, g.into), g.into
	}
	return g
}

type clone struct {
	Clone
	from   *element
	meta   settings
	scores scores
	role   *resource // nil unless it has exactly one primary
}

// target is what an ID in a constraint names: resources in their start order, or a clone.
type target struct {
	id      string
	members []*resource
	clone   *clone
}

func (c *converter) resources(section *element) {
	for _, e := range section.children {
		switch e.name {
		case "primitive":
			c.addGroup(e, []*element{e})
		case "group":
			e.used = true
			c.addGroup(e, e.all("primitive"), e)
		case "clone", "master":
			c.addClone(e)
		}
	}
}

func (c *converter) addGroup(e *element, primitives []*element, parent ...*element) {
	if err := names.Check(e.peek("id")); err != nil && parent != nil {
		c.lose(e, "%v", err)
		return
	}
	g, meta := &group{name: e.peek("id"), scores: scores{}}, c.settingsOf("meta_attributes", parent...)
	meta.accept("collocated", yes...)
	ordered := !oneOf(meta.take("ordered"), no...)
	for _, p := range primitives {
		r, _ := c.primitive(p, parent...)
		if r == nil {
			continue
		}
		if n := len(g.resources); n > 0 && ordered {
			r.needs = append(r.needs, edge[*resource]{g.resources[n-1], e})
		}
		r.group, g.resources = g, append(g.resources, r)
		c.targets[r.Name] = &target{id: r.Name, members: []*resource{r}}
	}
	switch {
	case g.resources != nil:
		c.groups, c.targets[g.name] = append(c.groups, g), &target{id: g.name, members: g.resources}
	case parent != nil:
		c.lose(e, "it has no resource that clusd can run")
	}
}

func (c *converter) addClone(e *element) {
	e.used = true
	parents := []*element{e}
	if groups := e.all("group"); len(groups) == 1 {
		parents = []*element{groups[0], e}
	}
	primitives := parents[0].all("primitive")
	if len(primitives) != 1 {
		c.lose(e, "a clone has exactly one resource")
		return
	}
	p := primitives[0]
	if err := clones.CheckName(p.peek("id")); err != nil {
		c.lose(e, "%v", err)
		return
	}
	r, meta := c.primitive(p, parents...)
	if r == nil {
		c.lose(e, "its resource is left out")
		return
	}
	// Agents build the names of attributes from the primitive's ID, so the clone takes that.
	k := &clone{Clone: Clone{Name: r.Name, Type: r.Type, Properties: r.Properties}, from: e, meta: meta, scores: scores{}}
	k.Notify = oneOf(meta.take("notify"), yes...)
	k.Promotable = oneOf(meta.take("promotable"), yes...) || e.name == "master"
	meta.accept("globally-unique", no...)
	meta.accept("ordered", no...)
	meta.take("interleave") // it affects only constraints between clones, which are reported
	for _, name := range []string{"clone-node-max", "promoted-node-max", "master-node-max"} {
		meta.accept(name, "1")
	}
	if k.Promotable {
		c.addRole(k)
	}
	c.clones = append(c.clones, k)
	for _, named := range append(parents, p) {
		c.targets[named.peek("id")] = &target{id: named.peek("id"), clone: k}
	}
}

func (c *converter) addRole(k *clone) {
	for _, name := range []string{"master-max", "promoted-max"} {
		if n, err := strconv.Atoi(k.meta.peek(name)); err == nil && n >= 1 && n <= clones.MaxPromoted {
			if k.meta.take(name); n > 1 {
				k.PromotedMax = strconv.Itoa(n)
			}
		}
	}
	name := k.Name + "-primary"
	if k.PromotedMax != "" || c.names[strings.ToLower(name)] {
		return
	}
	c.names[strings.ToLower(name)] = true
	g := &group{name: name, scores: scores{}}
	k.role = &resource{Resource: Resource{Name: name, Type: promotionType, Properties: properties{"Clone": k.Name}}, group: g}
	g.resources, c.groups = []*resource{k.role}, append(c.groups, g)
}

// primitive converts a primitive, which inherits settings from its parents. It returns nil if the
// primitive is left out.
func (c *converter) primitive(e *element, parents ...*element) (*resource, settings) {
	if e.used = true; !c.spend(1) {
		return nil, nil
	}
	owners := []*element{e}
	if t := c.byID[e.get("template")]; t != nil && t.name == "template" {
		t.used, owners = true, append(owners, t)
	}
	r := &resource{Resource: Resource{Name: e.peek("id"), Properties: properties{}}}
	if r.Name == "" || c.names[strings.ToLower(r.Name)] {
		c.lose(e, "its name is not unique in clusd, which ignores case")
		return nil, nil
	}
	if err := names.Check(r.Name); err != nil {
		c.lose(e, "%v", err)
		return nil, nil
	}
	if !c.setType(r, e, owners[len(owners)-1]) {
		return nil, nil
	}
	c.names[strings.ToLower(r.Name)] = true
	if text := e.get("description"); text != "" {
		r.Properties["Description"] = text
	}
	c.parameters(r, c.settingsOf("instance_attributes", slices.Concat(owners, parents)...))
	c.operations(r, owners)
	meta := c.settingsOf("meta_attributes", slices.Concat(owners, parents, c.defaults)...)
	c.metaAttributes(r, e, meta)
	return r, meta
}

// The types whose names have no prefix.
const (
	serviceType   = "Generic Service"
	promotionType = "OCF Promotion"
)

// setType sets the type of r from the element that defines it, and reports whether clusd has it.
func (c *converter) setType(r *resource, e, definition *element) bool {
	class, provider, agent := definition.get("class"), definition.get("provider"), definition.get("type")
	switch {
	case agent == "":
		c.lose(e, "it has no type")
	case class == "ocf" && provider == "pacemaker" && !oneOf(agent, "Dummy", "Stateful"):
		c.lose(e, "the agent ocf:pacemaker:%s needs Pacemaker", agent)
	case class == "ocf":
		r.Type = "ocf:" + provider + ":" + agent
		if provider == "pacemaker" {
			c.check(e, "its agent is part of Pacemaker's packages; ocf:heartbeat:%s is not", agent)
		}
		if oneOf(agent, "Filesystem", "LVM", "LVM-activate") {
			c.check(e, "a Physical Disk or Storage Pool is safer, because the cluster can cut off its writes")
		}
	case oneOf(class, "systemd", "lsb", "service"):
		r.Type, r.Properties["ServiceName"] = serviceType, agent
	case class == "stonith" && strings.HasPrefix(agent, "fence_"):
		r.Type = "stonith:" + agent
	default:
		c.lose(e, "clusd cannot run %s:%s", class, agent)
	}
	return r.Type != ""
}

func (c *converter) parameters(r *resource, s settings) {
	if r.Type == serviceType {
		return
	}
	fences := strings.HasPrefix(r.Type, "stonith:")
	if fences {
		c.plugs(r, s)
	}
	for _, name := range slices.Sorted(maps.Keys(s)) {
		switch {
		case fences && strings.HasPrefix(name, "pcmk_"), name == "", strings.Contains(name, ":"):
		case s.peek(name) == "lrm://":
			c.lose(s[name][0], "its value is in a file of cibsecret: set it with clusctl resource secret set, or clone secret set")
		case s.take(name) != "":
			r.Properties[name] = s.peek(name)
		}
	}
}

// plugs converts the list of the nodes that a fencing device can switch off.
func (c *converter) plugs(r *resource, s settings) {
	separator := func(r rune) bool { return strings.ContainsRune(" \t;", r) }
	var list []string
	mapped := map[string]bool{}
	for _, entry := range strings.FieldsFunc(s.take("pcmk_host_map"), separator) {
		uname, plug, _ := strings.Cut(strings.Replace(entry, "=", ":", 1), ":")
		list, mapped[uname] = append(list, cmp.Or(c.nodeNames[uname], uname)+"="+plug), true
	}
	for _, uname := range strings.FieldsFunc(strings.ReplaceAll(s.take("pcmk_host_list"), ",", " "), separator) {
		if !mapped[uname] {
			list = append(list, cmp.Or(c.nodeNames[uname], uname))
		}
	}
	if list != nil {
		s.accept("pcmk_host_check", "static-list")
		r.Properties["Plugs"] = list
	}
}

func (c *converter) metaAttributes(r *resource, e *element, meta settings) {
	meta.accept("is-managed", yes...)
	meta.accept("maintenance", no...)
	meta.accept("allow-migrate", no...)
	meta.accept("priority", "0")
	meta.accept("requires", "quorum", "fencing")
	meta.accept("target-role", "Started", "Promoted", "Master")
	if meta.accept("target-role", "Stopped") {
		c.check(e, "it is disabled in Pacemaker, and starts with its group in clusd")
	}
	var ok bool
	if r.stickiness, ok = parseScore(meta.peek("resource-stickiness")); ok && r.stickiness >= 0 {
		meta.take("resource-stickiness")
	}
	if failures, ok := parseScore(meta.peek("migration-threshold")); ok && failures >= 0 {
		meta.take("migration-threshold")
		r.Properties["RestartThreshold"] = strconv.Itoa(cmp.Or(failures, infinity) - 1)
	}
	if period, ok := parseTime(meta.peek("failure-timeout")); ok && period > 0 {
		meta.take("failure-timeout")
		r.Properties.setTime("RestartPeriod", period)
		r.Properties.setTime("RetryPeriodOnFailure", period)
	}
}
