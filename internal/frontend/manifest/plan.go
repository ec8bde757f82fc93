package manifest

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// Plan validates a manifest against the cluster and returns the missing steps in a valid order. It
// changes nothing. Its error lists the problems with their files and lines.
func Plan(c *client.Client, m *Manifest) ([]Step, error) { return planSteps(c, m, false) }

// planSteps is Plan. A restore accepts incomplete resources, because the backup cannot be corrected.
func planSteps(c *client.Client, m *Manifest, restores bool) ([]Step, error) {
	existing, err := m.declareRoles(c)
	if err != nil {
		return nil, err
	}
	now, err := readCluster(c, m)
	if err != nil {
		return nil, err
	}
	p := &planner{
		c: c, now: now, groups: map[string]*groupSpec{}, resources: map[string]declared{}, objects: map[bulk.Ref]*object{},
		types: map[string]*resourceType{}, needs: map[string][][]string{}, arrivals: map[string][]*bulk.Resource{}, along: map[string]string{},
		leaves: map[*bulk.Resource]bool{}, expected: map[bulk.Ref]bool{}, isClusd: sync.OnceValue(func() bool { return ops.IsClusd(c) }),
		restores: restores,
	}
	for _, g := range m.Groups {
		p.groups[fold(g.Name)], p.objects[g.ref()] = g, &g.object
		for _, r := range g.Resources {
			p.resources[fold(r.Name)], p.objects[r.ref()] = declared{r, g}, &r.object
		}
	}
	for _, spec := range m.Clones {
		p.objects[spec.ref()] = &spec.object
	}
	for _, s := range m.Sets {
		p.objects[s.ref()] = &s.object
	}
	p.attributes(m)
	p.clones(m, existing)
	p.parseDependencies(m)
	p.planMoves(m)
	for _, g := range m.Groups {
		p.group(g)
	}
	p.startOrder(m)
	p.topology(m)
	if restores {
		p.check.Starts = nil
	}
	p.askServer()
	if err = cmp.Or(p.failure.err, p.err()); err != nil {
		return nil, err
	}
	steps := slices.Concat(p.steps[:]...)
	if m.warnings = p.warnings; len(steps) > 0 && !restores {
		m.warnings = append(m.agentWarnings(), p.warnings...)
	}
	return steps, nil
}

// declared is a declared resource with its group.
type declared struct {
	*resourceSpec
	group *groupSpec
}

// planner collects the steps and the problems of a plan. Its maps are keyed by folded name.
type planner struct {
	problems
	c       *client.Client
	failure reads // the first call that failed
	now     *cluster

	isClusd  func() bool // asks the server once
	restores bool        // the values come from a backup, so none is a slip of the hand
	warnings []string

	groups    map[string]*groupSpec
	resources map[string]declared
	objects   map[bulk.Ref]*object

	created      map[bulk.Ref]*bulk.Object // the new objects of the group that is being planned
	types        map[string]*resourceType
	groupFormats []client.Property
	waitChecked  bool                        // checkServerWaits has run
	needs        map[string][][]string       // dependencies of resources when the plan is done
	arrivals     map[string][]*bulk.Resource // by group: the resources that move into it
	leaves       map[*bulk.Resource]bool     // the resources that move
	along        map[string]string           // by resource: a text that lists the undeclared resources that move with it
	check        bulk.CheckRequest           // the changes that the server validates
	expected     map[bulk.Ref]bool           // the objects in now that a clone has yet to create; names are folded

	steps [phases][]Step
	at    string // the current group
	late  []Step // steps of the current group that follow its online steps
	last  []Step // steps of the current group that follow its offline steps
}

func (o *object) ref() bulk.Ref { return bulk.Ref{Class: bulk.Class(o.noun), Name: o.Name} }

// add appends steps of the current group to a phase.
func (p *planner) add(to phase, steps ...Step) {
	for _, s := range steps {
		s.group, s.phase = p.at, to
		p.steps[to] = append(p.steps[to], s)
	}
}

// inspect opens an existing object and calls fn. It does nothing after a call has failed.
func (p *planner) inspect(class *client.Class, name string, fn func(o *client.Object) error) {
	if p.failure.err == nil {
		p.failure.err = p.c.With(class, name, fn)
	}
}

// askServer has the server validate the planned changes, so that its rules need no copy here.
func (p *planner) askServer() {
	requests := []bulk.CheckRequest{{Checkpoints: p.check.Checkpoints, StartOrder: p.check.StartOrder, Relations: p.check.Relations}}
	for part := range slices.Chunk(p.check.Objects, bulk.MaxObjects) {
		requests = append(requests, bulk.CheckRequest{Objects: part, ClaimsApart: true})
	}
	for part := range slices.Chunk(p.check.Starts, bulk.MaxObjects) {
		requests = append(requests, bulk.CheckRequest{Starts: part})
	}
	requests = append(requests, p.claimRequests()...)
	releases := map[bulk.Ref]bool{}
	for i := 0; i < len(requests) && p.failure.err == nil; i++ {
		var found []bulk.Problem
		err := ops.Call(p.c, control.CheckObjects, requests[i], &found)
		if errors.Is(err, ops.ErrNoBulk) {
			return
		}
		p.failure.err = err
		for _, problem := range found {
			if problem.Release {
				releases[problem.Ref] = true
				continue
			}
			p.of(cmp.Or(p.objects[problem.Ref], &object{Name: problem.Name, noun: string(problem.Class)}), "%s", problem.Reason)
		}
	}
	for i := range p.check.Claims {
		if o := &p.check.Claims[i]; releases[o.Ref] {
			p.release(o)
		}
	}
}

// group plans a group with its resources.
func (p *planner) group(g *groupSpec) {
	p.at, p.created = g.Name, map[bulk.Ref]*bulk.Object{}
	have := p.now.groups[fold(g.Name)]
	change := bulk.Object{Ref: g.ref()}
	var preferred []string
	if have == nil {
		change.GroupType = g.Type
		// An election, and not the load, decides where the primary of a clone runs.
		change.Spread = !slices.ContainsFunc(g.Resources, func(r *resourceSpec) bool { return r.promotes() != "" })
		s := newStep("create", client.Groups, g.Name, func(c *client.Client) error { return c.CreateGroup(g.Name, g.Type) }, "create %s %q")
		s.creates, p.created[change.Ref] = &change, &change
		p.add(phaseConfigure, s)
		p.placeNewGroup(g)
	} else if preferred = have.PreferredOwners; g.Type != 0 && g.Type != have.Type {
		p.of(&g.object, "its type is %d, not %d: delete it first, or omit the type", have.Type, g.Type)
	}
	p.add(phaseConfigure, p.properties(&change, client.Groups, p.withConditions(g, p.groupProperties(g)), p.formatsOfGroups)...)
	if nodes := p.nodes(&g.object, g.PreferredOwners); g.PreferredOwners != nil && !slices.Equal(nodes, preferred) {
		s := objectStep("update", client.Groups, g.Name, func(o *client.Object) error { return o.SetPreferredOwners(nodes) },
			"set the preferred owners of %s %q: %s", listOrNone(nodes))
		s.initializes, change.Owners = have == nil, nodes
		p.add(phaseConfigure, s)
	}
	for _, r := range g.Resources {
		p.resource(g, r)
	}
	p.checkSingletons(g)
	p.dependencies(g)
	p.state(g, have)
	p.add(phaseState, slices.Concat(p.late, p.last)...)
	p.late, p.last = nil, nil
}

func listOrNone(names []string) string { return cmp.Or(strings.Join(names, ", "), "none") }

// nodes returns the names of nodes as the cluster writes them, without repetitions.
func (p *planner) nodes(of *object, names []string) (nodes []string) {
	for _, name := range names {
		switch node, ok := p.now.nodeNames[fold(name)]; {
		case !ok:
			p.of(of, "there is no node %q; the nodes are %s", name, listOrNone(p.now.nodes))
		case !slices.Contains(nodes, node):
			nodes = append(nodes, node)
		}
	}
	return nodes
}

func (p *planner) resource(g *groupSpec, r *resourceSpec) {
	have, from := p.now.resources[fold(r.Name)], p.now.groupOf[fold(r.Name)]
	change := bulk.Object{Ref: r.ref()}
	switch {
	case have != nil && fold(have.Type) != fold(r.Type):
		p.of(&r.object, "it is a %s, not a %s: delete it first, or give the new one another name", have.Type, r.Type)
		return
	case have == nil && !p.now.typeNames[fold(r.Type)]:
		p.of(&r.object, "there is no resource type %q: %s", r.Type, p.whyMissing(r.Type))
		return
	case have == nil:
		have = &bulk.Resource{PossibleOwners: p.now.nodes}
		change.Type, change.Group = r.Type, g.Name
		change.Restored = p.restores
		p.now.typeCounts[fold(r.Type)]++
		s := newStep("create", client.Resources, r.Name, func(c *client.Client) error { return c.CreateResource(g.Name, r.Name, r.Type) },
			"create %s %q of type %q in group %q", r.Type, g.Name)
		s.creates, p.created[change.Ref] = &change, &change
		p.add(phaseConfigure, s)
	case fold(from) != fold(g.Name):
		p.add(phaseConfigure, p.moveStep(r.Name, from, g.Name))
	}
	problemsBefore := p.count
	set := p.properties(&change, client.Resources, withSplitAddress(r), func() []client.Property { return p.formatsFor(r.Type, r.Properties) })
	if p.count == problemsBefore { // a refused value would count as missing too
		p.noteStart(g, r, &change)
	}
	if !p.noteClaims(g, r, &change) {
		p.add(phaseConfigure, set...)
		set = nil
	}
	if r.PossibleOwners != nil {
		p.owners(g, r, have)
	}
	p.add(phaseConfigure, set...) // whether a claim conflicts depends on the possible owners
	if r.Checkpoints != nil {
		p.checkpoints(r, have)
	}
}

// owners replaces the possible owners. The node on which the resource runs stays one until it stops.
func (p *planner) owners(g *groupSpec, r *resourceSpec, have *bulk.Resource) {
	want := p.nodes(&r.object, r.PossibleOwners)
	for _, node := range want {
		if !slices.Contains(have.PossibleOwners, node) &&
			!slices.Contains(read(&p.failure, func() ([]string, error) { return p.c.TypeOwners(r.Type) }), node) {
			p.of(&r.object, "node %s cannot run resources of type %q", node, r.Type)
		}
	}
	if p.now.runs(r.Name) {
		switch host := p.now.groups[fold(p.now.groupOf[fold(r.Name)])].Owner; {
		case slices.Contains(want, host) || !slices.Contains(have.PossibleOwners, host):
		case g.State == offline || r.State == offline:
			p.last = append(p.last, ownersStep(r.Name, want))
			want = append(slices.Clone(want), host)
		default:
			p.of(&r.object, "it runs on %s, which possibleOwners omits: move its group first with clusctl group move", host)
		}
	}
	if maps.Equal(setOf(want, fold), setOf(have.PossibleOwners, fold)) {
		return
	}
	s := ownersStep(r.Name, want)
	if created := p.created[r.ref()]; created != nil {
		s.initializes, created.Owners = true, want
	}
	p.add(phaseConfigure, s)
}

func ownersStep(name string, nodes []string) Step {
	s := newStep("update", client.Resources, name, func(c *client.Client) error { return ops.SetPossibleOwners(c, name, nodes) },
		"set the possible owners of %s %q: %s", listOrNone(nodes))
	s.early = win32.ErrInvalidState
	return s
}

// checkpoints removes and adds checkpoints. All removals come first, because a path may pass to
// another resource.
func (p *planner) checkpoints(r *resourceSpec, have *bulk.Resource) {
	old, kept := setOf(have.Checkpoints, checkpointKey), setOf(r.Checkpoints, checkpointKey)
	for _, name := range have.Checkpoints {
		if kept[checkpointKey(name)] {
			continue
		}
		p.check.Checkpoints = append(p.check.Checkpoints, bulk.Checkpoint{Resource: r.Name, Path: name, Remove: true})
		s := objectStep("update", client.Resources, r.Name, func(o *client.Object) error { return o.RemoveCheckpoint(name) }, "remove checkpoint %[3]q from %[1]s %[2]q", name)
		s.done = win32.ErrFileNotFound
		p.add(phaseRelease, s)
	}
	for _, name := range r.Checkpoints {
		if old[checkpointKey(name)] {
			continue
		}
		old[checkpointKey(name)] = true
		if err := ops.CheckCheckpoint(name); err != nil {
			p.of(&r.object, "%v", err)
		} else if !path.IsAbs(name) && p.isClusd() { // older versions stored it, so their exports have it
			p.warn(r.ref(), fmt.Sprintf("checkpoint %#q has no effect: nodes have no Windows registry", name))
			continue
		} else if have.Name != "" && path.IsAbs(name) {
			p.inspect(client.Resources, r.Name, func(o *client.Object) error {
				why, failed := o.CheckpointObjection(name)
				if why != "" {
					p.of(&r.object, "checkpoint %q: %s", name, why)
				}
				return failed
			})
		}
		p.check.Checkpoints = append(p.check.Checkpoints, bulk.Checkpoint{Resource: r.Name, Path: name})
		p.add(phaseConfigure, objectStep("update", client.Resources, r.Name,
			func(o *client.Object) error { return o.AddCheckpoint(client.AddRegistryCheckpoint, name) }, "add checkpoint %[3]q to %[1]s %[2]q", name))
	}
}

// checkpointKey is equal for two names of one checkpoint. Only paths are case-sensitive.
func checkpointKey(name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return fold(name)
}

// setOf returns the keys of names as a set.
func setOf(names []string, key func(string) string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[key(name)] = true
	}
	return set
}

// resourceType is what a plan needs to know about a type.
type resourceType struct {
	formats         []client.Property
	characteristics uint32
	reread          bool // the server has read the description again
}

func (p *planner) typeOf(name string) *resourceType {
	const getCharacteristics = 0x5
	if t := p.types[fold(name)]; t != nil {
		return t
	}
	t := &resourceType{}
	p.types[fold(name)] = t
	p.inspect(client.Types, name, func(o *client.Object) (err error) {
		if t.formats, err = o.ResourceFormats(); err != nil {
			return err
		}
		b, err := o.Control(getCharacteristics, nil)
		if len(b) >= 4 {
			t.characteristics = binary.LittleEndian.Uint32(b)
		}
		if errors.Is(err, win32.ErrInvalidFunction) {
			return nil
		}
		return err
	})
	return t
}

// whyMissing returns the reason why the node cannot use its file for a type, or else general advice.
func (p *planner) whyMissing(kind string) string {
	missing := client.Status(win32.ErrClusterResourceTypeNotFound)
	if p.count < maxProblems {
		if why, found := strings.CutSuffix(p.c.ExplainType(kind, missing).Error(), ": "+missing.Error()); found {
			return why
		}
	}
	return "see clusctl type list"
}

// checkSingletons reports the resources whose type allows only one in a cluster or in a group.
func (p *planner) checkSingletons(g *groupSpec) {
	const onePerCluster, onePerGroup = 0x40, 0x80 // CLUS_CHAR_SINGLE_{CLUSTER,GROUP}_INSTANCE
	count := map[string]int{}
	for _, r := range p.undeclaredMembers(g) {
		count[fold(r.Type)]++
	}
	for _, r := range g.Resources {
		count[fold(r.Type)]++
	}
	for _, r := range g.Resources {
		from := p.now.groupOf[fold(r.Name)]
		if fold(from) == fold(g.Name) || !p.now.typeNames[fold(r.Type)] {
			continue
		}
		switch traits := p.typeOf(r.Type).characteristics; {
		case traits&onePerCluster != 0 && from == "" && p.now.typeCounts[fold(r.Type)] > 1:
			p.of(&r.object, "a cluster can have only one resource of type %q", r.Type)
		case traits&onePerGroup != 0 && count[fold(r.Type)] > 1:
			p.of(&r.object, "a group can have only one resource of type %q", r.Type)
		}
	}
}
