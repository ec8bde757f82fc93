package pacemaker

import (
	"cmp"
	"slices"
	"strconv"

	"clusd/internal/api/attribute"
	"clusd/internal/api/names"
	"clusd/internal/api/restypes"
	"clusd/internal/api/units"
)

const serviceType = "Generic Service"

func (c *converter) resources(section *element) {
	for _, e := range section.children {
		switch e.name {
		case "primitive":
			c.addMembers(e, []*element{e})
		case "group":
			c.addGroup(e)
		case "clone", "master":
			c.addClone(e)
		case "template":
			e.settled = e.settled || !e.used // see primitive
			continue
		default:
			c.leaveOut(e, "it has no counterpart")
		}
		if t := c.targets[e.peek("id")]; t != nil {
			c.declared = append(c.declared, t)
		}
	}
	if len(c.groups)+len(c.clones) > 0 {
		c.note(Setting, section, "clusd checks every resource, also one without a monitor operation. Unless migration-threshold is 1 to 1000, "+
			"a group moves at the second failure in 15 minutes; Pacemaker restarts it without limit, and moves it after a failed start")
	}
}

// leaveOut reports a resource as left out, with all that it contains.
func (c *converter) leaveOut(e *element, format string, args ...any) {
	c.drop(LeftOut, e, format, args...)
	parts := reachable(c, func(x *element) []*element { return x.children }, e)
	parts[e] = true // also beyond the limit of work
	for inner := range parts {
		if id := inner.peek("id"); c.targets[id] == nil && (inner == e || oneOf(inner.name, "primitive", "group")) {
			c.targets[id] = &target{id: id, lacks: id}
		}
	}
}

// checkName reports whether a group or resource can have the ID of e as its name. It reserves the
// name of a resource.
func (c *converter) checkName(e *element) bool {
	name := e.peek("id")
	switch err := names.Check(name); {
	case err != nil:
		c.leaveOut(e, "%v", err)
	case e.name == "group":
		return true
	case c.names[names.Fold(name)]:
		c.leaveOut(e, "its name is not unique in clusd, which ignores case")
	default:
		c.names[names.Fold(name)] = true
		return true
	}
	return false
}

func (c *converter) addGroup(e *element) {
	if e.used = true; !c.checkName(e) {
		return
	}
	e.get("description")
	meta, primitives := c.settingsOf("meta_attributes", e), e.all("primitive")
	ordered := !oneOf(meta.take("ordered"), no...)
	if !oneOf(meta.take("collocated"), no...) {
		t := c.addMembers(e, primitives, e)
		if t.unordered = !ordered; !ordered && len(t.members) > 1 {
			c.note(Detail, e, "its members start together, and each keeps running when an earlier one cannot")
		}
		for i := 1; ordered && i < len(t.members); i++ {
			t.members[i].needs = []*resource{t.members[i-1]}
		}
		return
	}
	var previous *target
	for _, p := range primitives {
		t := c.addMembers(p, []*element{p}, e)
		if c.aliases[e.peek("id")] = append(c.aliases[e.peek("id")], t.id); ordered && previous != nil {
			c.addOrder(&order{from: e, first: end{target: previous}, then: end{target: t}, start: true, stop: true})
		}
		previous = t
	}
}

// addMembers makes a group of primitives, under the name of e.
func (c *converter) addMembers(e *element, primitives []*element, parents ...*element) *target {
	g, t := c.newGroup(e.peek("id"), e), &target{id: e.peek("id")}
	for _, p := range primitives {
		r, _ := c.primitive(p, parents...)
		if r == nil {
			t.lacks = cmp.Or(t.lacks, c.targets[p.peek("id")].lacks)
			continue
		}
		c.holdIfFlawed(&g.unit, r, t.lacks)
		r.group, g.resources = g, append(g.resources, r)
		c.targets[r.Name] = &target{id: r.Name, members: []*resource{r}}
	}
	if t.members = slices.Clone(g.resources); t.members != nil {
		c.groups = append(c.groups, g)
	}
	if c.targets[t.id] == nil {
		c.targets[t.id] = t
	}
	return t
}

// holdIfFlawed holds the unit of a resource that lacks a parameter or an earlier member.
func (c *converter) holdIfFlawed(u *unit, r *resource, missing string) {
	if missing != "" && !slices.Contains(u.conditions, heldAttribute) {
		c.hold(u, r.from, "it needs %.100q, which is left out", missing)
	}
	for _, flaw := range r.flaws {
		c.hold(u, r.from, "%s", flaw)
	}
}

// primitive converts a primitive, which inherits settings from its parents. If it is left out, the
// result is nil and its ID has an empty target.
func (c *converter) primitive(e *element, parents ...*element) (*resource, settings) {
	e.used = true
	r, owners := &resource{Resource: Resource{Name: e.peek("id"), Properties: properties{}}, from: e}, []*element{e}
	if t := c.byID[e.get("template")]; t != nil && t.name == "template" {
		t.used, t.settled, owners = true, false, append(owners, t)
		c.aliases[t.peek("id")] = append(c.aliases[t.peek("id")], r.Name)
	}
	cloned := len(parents) > 0 && parents[len(parents)-1].name != "group"
	if !c.checkName(e) || !c.setType(r, owners[len(owners)-1], cloned) {
		return nil, nil
	}
	if text := e.get("description"); text != "" {
		r.Properties["Description"] = text
	}
	if why := c.parameters(r, slices.Concat(owners, parents)); why != "" {
		if r.isDisk() {
			c.leaveOut(e, "%s", why)
		} else {
			c.leaveOutHarmless(r, why)
		}
		return nil, nil
	}
	meta := c.settingsOf("meta_attributes", slices.Concat(owners, parents, c.defaults)...)
	c.metaAttributes(r, meta)
	if r.isDisk() {
		c.dropDiskOperations(r, owners)
	} else {
		c.operations(r, owners, cloned, meta)
	}
	return r, meta
}

// leaveOutHarmless reports a resource as left out that no other relies on for its data.
func (c *converter) leaveOutHarmless(r *resource, why string) {
	kind := LeftOut
	if r.isDevice() {
		kind = Fencing
	}
	c.drop(kind, r.from, "%s", why)
	c.targets[r.Name] = &target{id: r.Name}
}

// setType sets the type of r from the element that defines it, and reports whether clusd has it.
func (c *converter) setType(r *resource, definition *element, cloned bool) bool {
	class, provider, name := definition.get("class"), definition.get("provider"), definition.get("type")
	r.Type = class + ":" + name
	if class == "ocf" {
		r.Type = "ocf:" + provider + ":" + name
	}
	pings := oneOf(r.Type, "ocf:pacemaker:ping", "ocf:pacemaker:pingd", "ocf:heartbeat:pingd")
	watches := oneOf(name, "ClusterMon", "SysInfo", "NodeUtilization", "HealthCPU", "HealthIOWait", "HealthSMART")
	switch refusal := restypes.Refusal(r.Type); {
	case c.refused[r.Name] != "":
		c.leaveOut(r.from, "%s", c.refused[r.Name])
	case name == "" || names.CheckTopology(r.Type) != nil:
		c.leaveOut(r.from, "it has no valid type")
	case class == "stonith":
		c.fencing.configured = true
		return true
	case oneOf(r.Type, "ocf:linbit:drbd", "ocf:heartbeat:drbd"), name == "drbddisk":
		return c.setDiskType(r, name, cloned)
	case pings && cloned:
		r.Type = attribute.CheckType
		return true
	case pings:
		c.leaveOutHarmless(r, "a connectivity check must be a clone")
	case refusal != "" && watches:
		c.leaveOutHarmless(r, refusal)
	case refusal != "":
		c.leaveOut(r.from, "%s", refusal)
	case class == "ocf":
		if provider == "pacemaker" {
			c.note(Advice, r.from, "its agent is part of Pacemaker's packages, so keep those installed")
		}
		if !cloned && oneOf(name, "Filesystem", "LVM", "LVM-activate") {
			c.note(Advice, r.from, "a Physical Disk or Storage Pool is safer, because the cluster can cut off its writes")
		}
		if warning := restypes.Warning(r.Type, false); warning != "" {
			c.note(Advice, r.from, "%s", warning)
		}
		return true
	case oneOf(class, "systemd", "lsb", "service"):
		return c.setServiceType(r, name, cloned)
	default:
		c.leaveOut(r.from, "clusd cannot run %s", r.Type)
	}
	return false
}

// setServiceType makes a primitive a Generic Service. It reports false if the server would refuse
// that.
func (c *converter) setServiceType(r *resource, name string, cloned bool) bool {
	if err := units.CheckNew(name); err != nil {
		c.leaveOut(r.from, "%v", err)
		return false
	}
	r.Type = serviceType
	r.Properties[units.PropertyName] = name
	if cloned {
		return true
	}
	for _, warning := range units.Warnings(r.Type, units.PropertyName, name) {
		c.note(Advice, r.from, "%s", warning)
	}
	return true
}

func (c *converter) metaAttributes(r *resource, meta settings) {
	const maxThreshold = 1000 // a higher RestartThreshold would keep a resource that cannot start on its node
	if oneOf(meta.take("target-role"), "Stopped", "Unpromoted", "Slave") {
		r.idle = true
		c.note(Setting, r.from, "its target-role is %s, but in clusd it starts fully with its group or clone", meta.peek("target-role"))
	}
	if unmanaged, paused := oneOf(meta.take("is-managed"), no...), oneOf(meta.take("maintenance"), yes...); unmanaged || paused {
		r.idle = true
		c.note(Setting, r.from, "Pacemaker does not manage it, but clusd does until you use clusctl resource maintenance")
	}
	r.critical = !oneOf(meta.take("critical"), no...)
	r.fenced = !r.isDevice() && !oneOf(meta.peek("requires"), "quorum", "nothing")
	meta.accept("requires", "quorum", "fencing")
	meta.accept("allow-migrate", no...)
	meta.accept("priority", "0")
	meta.accept("multiple-active", "stop_start")
	c.ignore(meta, "description", "record-pending")
	c.dropSetting(Setting, meta, "requires", "every resource needs quorum, and no device unfences a node")
	c.dropSetting(Setting, meta, "allow-migrate", "a move stops the resource and starts it again")
	c.dropSetting(Setting, meta, "priority", "all groups have the same Priority")
	if score, ok := parseScore(meta.peek("resource-stickiness")); ok && score >= 0 {
		meta.take("resource-stickiness")
		r.stickiness = score
	}
	if failures, ok := parseScore(meta.peek("migration-threshold")); ok && failures >= 0 {
		if meta.take("migration-threshold"); failures >= 1 && failures <= maxThreshold {
			r.Properties["RestartThreshold"] = strconv.Itoa(failures - 1)
		}
	}
	if period, ok := parseTime(meta.peek("failure-timeout")); ok {
		if meta.take("failure-timeout"); period > 0 {
			r.Properties.setTime("RestartPeriod", period)
			r.Properties.setTime("RetryPeriodOnFailure", period)
		}
	}
}
