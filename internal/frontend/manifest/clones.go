package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/api/proptable"
	"clusd/internal/api/reason"

	"clusd/internal/api/attribute"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/restypes"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// This file plans, exports and restores the clones of a manifest.

// readClones returns no clones for a server that has none to offer.
func readClones(c *client.Client) ([]clones.Clone, error) {
	list, err := ops.Clones(c)
	if errors.Is(err, ops.ErrNoClones) {
		return nil, nil
	}
	return list, err
}

func (c *cloneSpec) promotedMax() uint32 {
	if !c.Promotable {
		return 0
	}
	return max(c.PromotedMax, 1)
}

// promotes returns the clone of a declared role, or "" for another resource.
func (r *resourceSpec) promotes() string {
	for key, v := range r.Properties {
		if name, _, _ := ops.CutType(key); fold(r.Type) == fold(clones.RoleType) && fold(name) == fold(clones.RoleProperty) {
			return v.text
		}
	}
	return ""
}

// declareRoles adds the default role of each clone that needs one and has no other. It returns the
// clones of the cluster.
func (m *Manifest) declareRoles(c *client.Client) ([]clones.Clone, error) {
	if len(m.Clones) == 0 {
		return nil, nil
	}
	now, err := ops.Clones(c)
	declared := map[string]bool{}
	for _, g := range m.Groups {
		for _, r := range g.Resources {
			declared[fold(r.promotes())] = true
		}
	}
	for _, spec := range m.Clones {
		role := clones.Member{Resource: clones.RoleName(spec.Name), Group: clones.RoleName(spec.Name)}
		if have := clones.Find(now, spec.Name); have != nil && len(have.Roles) > 0 {
			role = have.Roles[0]
		}
		if spec.promotedMax() == 1 && !declared[fold(spec.Name)] {
			m.declareRole(spec, role)
		}
	}
	return now, err
}

func (m *Manifest) declareRole(spec *cloneSpec, role clones.Member) {
	named := func(noun, name string) object {
		return object{Name: name, noun: noun, file: spec.file, line: spec.line}
	}
	at := slices.IndexFunc(m.Groups, func(g *groupSpec) bool { return fold(g.Name) == fold(role.Group) })
	if at < 0 {
		at, m.Groups = len(m.Groups), append(m.Groups, &groupSpec{object: named("group", role.Group)})
	}
	g := m.Groups[at]
	g.State = cmp.Or(g.State, spec.State)
	g.Resources = slices.Insert(g.Resources, 0, &resourceSpec{
		object: named("resource", role.Resource), Type: clones.RoleType, Properties: map[string]value{clones.RoleProperty: {text: spec.Name}},
	})
}

// clones plans the clones. They are created first, because groups may refer to their groups and
// sets.
func (p *planner) clones(m *Manifest, now []clones.Clone) {
	p.placeNewDisks(m, now)
	for _, spec := range checksFirst(m.Clones) {
		p.at = spec.Name
		have := clones.Find(now, spec.Name)
		switch {
		case have == nil && !p.now.typeNames[fold(spec.Type)]:
			p.of(&spec.object, "there is no resource type %q: %s", spec.Type, p.whyMissing(spec.Type))
		case have != nil && (fold(have.Type) != fold(spec.Type) || have.PromotedMax != spec.promotedMax()):
			p.of(&spec.object, "type, promotable and promotedMax cannot change: delete the clone first")
		default:
			p.cloneSettings(spec, have)
			p.cloneState(spec, have)
		}
	}
}

func cloneStep(change clones.Change, description string) Step {
	return Step{Action: string(change.Verb), Kind: cloneNoun, Name: change.Name, Description: description, do: ops.CloneChanger(change)}
}

// cloneSettings plans the creation of a clone, or the change of its settings. have is nil for a new
// clone.
func (p *planner) cloneSettings(spec *cloneSpec, have *clones.Clone) {
	change := clones.Change{Verb: clones.Update, Name: spec.Name, InstancesOnly: true}
	var shown []string
	if have == nil {
		change.Verb, change.Type, change.PromotedMax = clones.Create, spec.Type, spec.promotedMax()
		change.Restored = p.restores
		have, shown = &clones.Clone{Notify: notifiesByDefault(spec.Type, spec.Promotable)}, []string{"type=" + spec.Type, "promotable=" + strconv.FormatBool(spec.Promotable)}
	}
	if spec.Notify != nil && *spec.Notify != have.Notify {
		change.Notify, shown = spec.Notify, append(shown, "notify="+strconv.FormatBool(*spec.Notify))
	}
	if want := spec.PromoteByScore; want != nil && *want != promotesByScore(spec.Type, have) {
		change.PromoteByScore, shown = want, append(shown, "promoteByScore="+strconv.FormatBool(*want))
	}
	nodes := have.Nodes
	if want := p.nodes(&spec.object, spec.Nodes); spec.Nodes != nil && !maps.Equal(setOf(want, fold), setOf(nodes, fold)) {
		nodes = append([]string{}, want...)
		change.Nodes, shown = &nodes, append(shown, "nodes="+cmp.Or(strings.Join(nodes, ","), "all"))
	}
	if spec.NeedsAttributes != nil && !slices.Equal(spec.NeedsAttributes, have.NeedsAttributes) {
		change.NeedsAttributes, shown = &spec.NeedsAttributes, append(shown, "needsAttributes="+listOrNone(spec.NeedsAttributes))
	}
	stored := fromBulk(have.Stored)
	known := slices.Concat(stored, p.formatsFor(spec.Type, spec.Properties))
	for _, key := range slices.Sorted(maps.Keys(spec.Properties)) {
		want := p.typed(&spec.object, key, spec.Properties[key], known)
		if want == nil || p.hasSecret(spec.ref(), have.Concealed, want) {
			continue
		}
		old, given := find(stored, want), spec.Properties[key]
		if p.isRefused(spec.ref(), proptable.Lookup(client.Resources.Noun, spec.Type, want.Name, want.Private), want, old) {
			want.Data, given = nil, value{reset: true}
		}
		if old == nil && want.Data == nil || old != nil && want.Data != nil && sameValue(old, want) {
			continue
		}
		assigned := ops.ToBulk([]client.Property{*want})
		if sameDevices(spec.Type, assigned, have.Stored) { // the cluster keeps their order
			continue
		}
		change.Properties = append(change.Properties, assigned...)
		shown = append(shown, key+"="+display(key, given, want, have.Concealed))
		p.warnOfBareTime(spec.ref(), want, given)
	}
	p.warn(spec.ref(), proptable.Warnings(client.Resources.Noun, spec.Type, ops.Assigned(fromBulk(change.Properties)))...)
	p.noteCloneStart(spec, have, change.Properties)
	if len(shown) == 0 {
		return
	}
	if err := ops.CheckClone(p.c, change); errors.As(err, new(*reason.Error)) {
		p.of(&spec.object, "%v", err)
	} else if p.failure.err == nil {
		p.failure.err = err
		p.noteCloneClaims(spec, &change)
	}
	p.add(phaseRelease, cloneStep(change, fmt.Sprintf("%s clone %q: %s", change.Verb, spec.Name, strings.Join(shown, " "))))
	p.expectInstances(spec.Name, nodesOfCopies(spec.Type, &change, nodes))
}

// promotesByScore returns the setting of a clone, or the default of its type if it has none.
func promotesByScore(kind string, c *clones.Clone) bool {
	if c.PromoteByScore != nil {
		return *c.PromoteByScore
	}
	return restypes.Find(kind).PromoteByScore
}

// notifiesByDefault returns the setting notify of a new clone.
func notifiesByDefault(kind string, promotable bool) bool {
	return promotable && !restypes.Find(kind).KeepsRecord
}

// expectInstances lets the rest of the plan refer to the groups and the set that a clone's step
// creates. Their Stored is not read.
func (p *planner) expectInstances(clone string, nodes []string) {
	if len(nodes) == 0 {
		nodes = p.now.nodes
	}
	for _, node := range nodes {
		if name := clones.InstanceName(clone, node); p.now.groupNames[fold(name)] == "" {
			p.now.groupNames[fold(name)] = name
			p.now.groups[fold(name)] = &bulk.Group{Name: name, Type: ordinaryGroupType, State: groupOffline, Owner: node}
			p.expected[bulk.Ref{Class: bulk.ClassGroup, Name: fold(name)}] = true
		}
	}
	if p.now.sets[fold(clone)] == nil {
		p.now.sets[fold(clone)] = &bulk.Set{Name: clone}
		p.expected[bulk.Ref{Class: bulk.ClassSet, Name: fold(clone)}] = true
	}
}

const groupOffline = 1 // CLUSTER_GROUP_STATE

// cloneState plans the start or the stop of a clone's instances. The group of its role has a state
// of its own.
func (p *planner) cloneState(spec *cloneSpec, have *clones.Clone) {
	have = cmp.Or(have, &clones.Clone{})
	differs := func(wanted bool, states ...string) bool {
		return have.Wanted != wanted || slices.ContainsFunc(have.Instances, func(i clones.Instance) bool {
			return i.Wanted != wanted || i.Available && slices.Contains(states, i.State)
		})
	}
	change := clones.Change{Verb: clones.BringOnline, Name: spec.Name, InstancesOnly: spec.promotedMax() == 1}
	switch {
	case spec.State == online && differs(true, clones.Offline, clones.Failed):
		p.add(phaseState, cloneStep(change, fmt.Sprintf("bring clone %q online", spec.Name)))
	case spec.State == offline && differs(false, clones.Online, clones.OnlinePending):
		change.Verb = clones.TakeOffline
		p.add(phaseState, cloneStep(change, fmt.Sprintf("take clone %q offline", spec.Name)))
	}
}

// exportClone declares a clone without its state.
func exportClone(c *clones.Clone) *cloneSpec {
	spec := &cloneSpec{object: object{Name: c.Name, noun: cloneNoun, concealed: c.Concealed}, Type: c.Type, Promotable: c.Promotable, Properties: exportProperties(c.Stored)}
	spec.NeedsClones, spec.NeedsAttributes = c.NeedsClones, c.NeedsAttributes
	if c.PromotedMax > 1 {
		spec.PromotedMax = c.PromotedMax
	}
	if promotesByScore(c.Type, c) != promotesByScore(c.Type, &clones.Clone{}) {
		spec.PromoteByScore = c.PromoteByScore
	}
	if c.Notify != notifiesByDefault(c.Type, c.Promotable) {
		spec.Notify = &c.Notify
	}
	if len(c.Nodes) > 0 && !restypes.Find(c.Type).ReplicatesDisk {
		spec.Nodes = c.Nodes
	}
	return spec
}

// ownResources returns the folded names of the resources that a clone creates by itself.
func ownResources(c *clones.Clone) map[string]bool {
	own := map[string]bool{}
	for i := range c.Instances {
		own[fold(c.Instances[i].Resource)] = true
		for _, role := range c.Roles {
			if c.PromotedMax > 1 && role.Group == c.Instances[i].Group {
				own[fold(role.Resource)] = true
			}
		}
	}
	return own
}

// declareClones replaces the instances and the group set of each clone with its declaration. Unless
// all is set, it skips the clones that have no member in the manifest.
func (m *Manifest) declareClones(list []clones.Clone, all bool) {
	for i := range list {
		c, own, used := &list[i], ownResources(&list[i]), all
		m.Groups = slices.DeleteFunc(m.Groups, func(g *groupSpec) bool {
			before := len(g.Resources)
			g.Resources = slices.DeleteFunc(g.Resources, func(r *resourceSpec) bool {
				used = used || own[fold(r.Name)] || fold(r.promotes()) == fold(c.Name)
				return own[fold(r.Name)]
			})
			if len(g.Resources) == before {
				return false
			}
			if len(g.Resources) == 0 {
				g.State = ""
			}
			return len(g.Resources)+len(g.Properties)+len(g.concealed)+len(g.DependsOn)+len(g.NeedsAttributes) == 0 && g.DependsOnSet == nil
		})
		m.Sets = slices.DeleteFunc(m.Sets, func(s *setSpec) bool {
			if fold(s.Name) != fold(c.Name) {
				return false
			}
			s.Groups = nil
			usual := map[string]value{"StartupSetting": {text: "2"}, "StartupCount": {text: "1"}}
			return len(s.DependsOn) == 0 && maps.EqualFunc(s.Properties, usual, func(a, b value) bool { return a.text == b.text })
		})
		if spec := exportClone(c); used {
			if spec.State = offline; c.Wanted {
				spec.State = online
			}
			m.Clones = append(m.Clones, spec)
		}
	}
}

// readClones reads the clones of a saved registry. The layout is that of package clonestore.
func (r *registryReader) readClones(top *objectKey) {
	for _, key := range top.subKey("Clones").SubKeys {
		k := r.open(key, bulk.Ref{Class: cloneNoun, Name: key.Name})
		if err := clones.CheckName(key.Name); err != nil || len(r.clones) == clones.MaxClones {
			k.notef("left out, because its name is invalid or there are too many clones")
			continue
		}
		c := clones.Clone{
			Name: key.Name, Type: k.text("Type"), PromotedMax: min(k.number("PromotedMax", 0), clones.MaxPromoted), Notify: k.number("Notify", 0) != 0,
			Wanted: k.number("PersistentState", 0) != 0, Nodes: k.names("Nodes", r.nodeKeys),
		}
		c.Promotable, c.NeedsClones = c.PromotedMax > 0, k.list("NeedsClones")
		c.NeedsAttributes = k.list(attribute.NeedsProperty)
		if stored := k.number("PromoteByScore", math.MaxUint32); stored != math.MaxUint32 {
			c.PromoteByScore = new(stored != 0)
		}
		template := r.open(k.subKey("Template"), bulk.Ref{Class: bulk.ClassResource, Name: key.Name})
		c.Concealed = template.secrets()
		c.Stored = template.properties(resourceScope, typeScope(cmp.Or(c.Type, "?")))
		for _, line := range k.list("Instances") {
			ids := append(strings.Fields(line), "", "", "", "") // node, group, resource, role
			name := func(in container, id string) string { return cmp.Or(in.byID[fold(id)], &objectKey{}).Name }
			group := name(r.groupKeys, ids[1])
			c.Instances = append(c.Instances, clones.Instance{Member: clones.Member{Group: group, Resource: name(r.resourceKeys, ids[2])}})
			if ids[3] != "" {
				c.Roles = append(c.Roles, clones.Member{Group: group, Resource: name(r.resourceKeys, ids[3])})
			}
		}
		r.clones = append(r.clones, c)
	}
}

// declareClones restores a clone in place of its selected instances, and a deleted clone whose role
// is restored. It returns the folded names of the clones that groups names.
func (r *restorer) declareClones(groups map[string]bool) (named []string) {
	selected := &Manifest{Groups: r.manifest.Groups}
	selected.declareClones(r.saved.clones, false)
	r.manifest.Groups = selected.Groups
	now := read(&r.failure, func() ([]clones.Clone, error) { return readClones(r.c) })
	for i := range r.saved.clones {
		saved := &r.saved.clones[i]
		have := clones.Find(now, saved.Name)
		asked := groups[fold(saved.Name)] || slices.ContainsFunc(saved.Instances, func(i clones.Instance) bool { return groups[fold(i.Group)] })
		needed := have == nil && slices.ContainsFunc(selected.Clones, func(c *cloneSpec) bool { return c.Name == saved.Name })
		if !asked && !needed {
			continue
		}
		spec := exportClone(saved)
		spec.Notify, spec.Properties = &saved.Notify, withResets(saved.Stored, cmp.Or(have, &clones.Clone{}).Stored)
		spec.NeedsClones, spec.NeedsAttributes = append([]string{}, saved.NeedsClones...), append([]string{}, saved.NeedsAttributes...)
		spec.PromoteByScore = new(promotesByScore(saved.Type, saved))
		owner := bulk.CloneOwner(saved.Name)
		restorable := func(list []bulk.Concealed) []bulk.Concealed {
			return slices.DeleteFunc(slices.Clone(list), func(s bulk.Concealed) bool {
				return isGenerated(saved.Type, s.Name) && r.saved.sealedSecret(owner, s.Name) == nil
			})
		}
		r.declareSecrets(&spec.object, owner, spec.Properties, restorable(saved.Concealed), restorable(cmp.Or(have, &clones.Clone{}).Concealed))
		if restypes.Find(saved.Type).ReplicatesDisk {
			r.keepCopies(spec, saved, have)
			r.manifest.Clones = append(r.manifest.Clones, spec)
		} else if spec.Nodes = r.remainingNodes(&spec.object, saved.Nodes); len(spec.Nodes) == 0 && len(saved.Nodes) > 0 {
			r.notef(&spec.object, "left out, because none of its nodes is in the cluster")
		} else {
			r.manifest.Clones = append(r.manifest.Clones, spec)
		}
		named = append(named, fold(saved.Name))
	}
	r.manifest.Groups = slices.DeleteFunc(r.manifest.Groups, func(g *groupSpec) bool { return len(g.Resources) == 0 && r.saved.holdsInstance(g.Name) })
	return named
}

func (s *Saved) holdsInstance(group string) bool {
	return slices.ContainsFunc(s.clones, func(c clones.Clone) bool {
		return slices.ContainsFunc(c.Instances, func(i clones.Instance) bool { return fold(i.Group) == fold(group) })
	})
}

// observeClone compares a clone with its declared state.
func observeClone(want *cloneSpec, c *clones.Clone) observation {
	if c == nil {
		o := newObservation(want.State, false, true)
		o.text = fmt.Sprintf("clone %q was deleted", want.Name)
		return o
	}
	missing, failures := false, ""
	for i := range c.Instances {
		instance := &c.Instances[i]
		if fold(instance.State) == want.State || want.State == online && !instance.Available {
			continue
		}
		if missing = true; instance.State == clones.Failed && !instance.Retries {
			failures += fmt.Sprintf(", resource %q is Failed: %s", instance.Resource, instance.Reason)
		}
	}
	awaited := ""
	if want.State == online {
		awaited = awaitedInstances(c)
	}
	o := newObservation(want.State, !missing && awaited == "", failures != "")
	o.text = fmt.Sprintf("clone %q is %s%s%s", c.Name, c.State, failures, awaited)
	return o
}

// awaitedInstances describes the instances of a database that are online, but not yet in service.
// Without a primary role that is to run, they never get there.
func awaitedInstances(c *clones.Clone) (text string) {
	if !restypes.Find(c.Type).ReplicatesDatabase || !slices.ContainsFunc(c.Roles, func(r clones.Member) bool { return r.Wanted }) {
		return ""
	}
	for i := range c.Instances {
		if instance := &c.Instances[i]; instance.Available && instance.State == clones.Online && !instance.InService() {
			text += fmt.Sprintf(", resource %q is %s", instance.Resource, instance.ReportSummary())
		}
	}
	return text
}
