package manifest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"clusd/cmd/clusctl/internal/exit"
	"clusd/cmd/clusctl/internal/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// Step is one change to the cluster.
type Step struct {
	group   string // steps of different groups may run concurrently
	what    string
	do      func(c *client.Client) error
	phase   int
	offline bool         // takes something offline
	done    win32.Status // on a retry, means that the first attempt succeeded (as does "already exists")
	early   win32.Status // means that an earlier start is still pending, so the step is retried
}

// String describes the change for the user.
func (s *Step) String() string { return s.what }

// The phases of a plan. Each finishes before the next begins.
const (
	phaseDetach = iota - 1 // remove dependencies that would move other resources along
	phaseConfigure
	phaseState // change states, once every resource is in its group
)

// Plan compares a manifest with the cluster and returns the missing steps in a valid order.
func Plan(c *client.Client, m *Manifest) ([]Step, error) {
	groups, err := c.GroupList()
	if err != nil {
		return nil, err
	}
	resources, err := c.ResourceList("Type")
	if err != nil {
		return nil, err
	}
	wanted, err := ops.WantedOnline(c)
	if err != nil {
		return nil, err
	}
	p := &planner{c: c, in: map[string]string{}, wanted: map[string]bool{}, freed: map[string]bool{}, along: map[string]string{}}
	types := map[string]string{}
	for i := range resources {
		name := strings.ToLower(resources[i].Name)
		p.in[name], p.wanted[name] = resources[i].OwnerName, wanted[resources[i].Name]
		if types[name], err = client.Listed(&resources[i]); err != nil {
			return nil, err
		}
	}
	p.planMoves(m, resources)
	for _, g := range m.Groups {
		p.at = g.Name
		state := "" // empty if the group does not exist
		for i := range groups {
			if strings.EqualFold(groups[i].Name, g.Name) {
				state = client.Groups.StateName(groups[i].State)
			}
		}
		p.group(&g, state != "")
		for _, r := range g.Resources {
			name := strings.ToLower(r.Name)
			if kind := types[name]; kind != "" && !strings.EqualFold(kind, r.Type) {
				return nil, exit.Errorf(exit.Failure, "resource %q is a %s, not a %s: delete it first, or give the new one another name", r.Name, kind, r.Type)
			}
			p.resource(&g, &r, p.in[name])
		}
		for _, r := range g.Resources { // after all resources exist
			p.dependencies(&g, &r)
		}
		p.online(&g, state)
		p.states = slices.Concat(p.states, p.late, p.last)
		p.late, p.last = nil, nil
	}
	return append(p.steps, p.states...), p.err
}

// planner collects the steps of a plan.
type planner struct {
	c      *client.Client
	steps  []Step
	states []Step // steps that change states
	late   []Step // steps of the current group that follow its online steps
	last   []Step // steps of the current group that follow its offline steps
	at     string // the current group
	err    error

	// These maps are keyed by lower-case resource name.
	in     map[string]string // current group
	wanted map[string]bool   // the persistent state is online
	freed  map[string]bool   // a step removes its dependencies
	along  map[string]string // text that lists the undeclared resources that move with it
}

func (p *planner) add(do func(c *client.Client) error, format string, args ...any) {
	p.steps = append(p.steps, Step{group: p.at, what: fmt.Sprintf(format, args...), do: do})
}

// on returns a step function that opens an object and calls do.
func on(class *client.Class, name string, do func(o *client.Object) error) func(c *client.Client) error {
	return func(c *client.Client) error { return c.With(class, name, do) }
}

// inspect opens an existing object and calls fn. It does nothing after an error.
func (p *planner) inspect(class *client.Class, name string, fn func(o *client.Object) error) {
	if p.err == nil {
		p.err = p.c.With(class, name, fn)
	}
}

func (p *planner) group(g *groupSpec, exists bool) {
	if !exists {
		kind, _ := strconv.ParseUint(g.Type, 10, 32) // validated by check
		p.add(func(c *client.Client) error { return c.CreateGroup(g.Name, uint32(kind)) }, "make group %q", g.Name)
	}
	p.properties(client.Groups, g.Name, g.Properties, exists)
	var owners []string
	if exists {
		p.inspect(client.Groups, g.Name, func(o *client.Object) (err error) {
			owners, err = o.PreferredOwners()
			return err
		})
	}
	if g.PreferredOwners != nil && !slices.EqualFunc(owners, g.PreferredOwners, strings.EqualFold) {
		p.add(on(client.Groups, g.Name, func(o *client.Object) error { return o.SetPreferredOwners(g.PreferredOwners) }),
			"let group %q prefer %s", g.Name, strings.Join(g.PreferredOwners, ", "))
	}
}

func (p *planner) resource(g *groupSpec, r *resourceSpec, group string) {
	switch {
	case group == "":
		p.add(func(c *client.Client) error { return c.CreateResource(g.Name, r.Name, r.Type) }, "make resource %q of type %s in %q", r.Name, r.Type, g.Name)
	case !strings.EqualFold(group, g.Name):
		p.add(func(c *client.Client) error {
			err := c.With(client.Resources, r.Name, func(o *client.Object) error { return c.With(client.Groups, g.Name, o.ChangeGroup) })
			if errors.Is(err, win32.ErrAlreadyExists) {
				return nil // it already moved with a provider or a dependent
			}
			return err
		}, "move resource %q from group %q to %q%s", r.Name, group, g.Name, p.along[strings.ToLower(r.Name)])
	}
	p.properties(client.Resources, r.Name, r.Properties, group != "")
	if r.PossibleOwners != nil {
		p.owners(r, group != "")
	}
}

// owners adds and removes possible owners. A new resource has all nodes.
func (p *planner) owners(r *resourceSpec, exists bool) {
	if p.err != nil {
		return
	}
	have, err := p.c.Names(client.Nodes)
	p.err = err
	if exists {
		p.inspect(client.Resources, r.Name, func(o *client.Object) (err error) {
			have, err = o.Owners()
			return err
		})
	}
	has := func(list []string, name string) bool {
		return slices.ContainsFunc(list, func(s string) bool { return strings.EqualFold(s, name) })
	}
	change := func(node, what string, do func(o, n *client.Object) error) {
		p.add(func(c *client.Client) error {
			return c.With(client.Resources, r.Name, func(o *client.Object) error {
				return c.With(client.Nodes, node, func(n *client.Object) error { return do(o, n) })
			})
		}, what, r.Name, node)
	}
	for _, n := range r.PossibleOwners {
		if !has(have, n) {
			change(n, "let resource %q run on %s", (*client.Object).AddOwner)
		}
	}
	for _, n := range have {
		if !has(r.PossibleOwners, n) {
			change(n, "let resource %q not run on %s", (*client.Object).RemoveOwner)
			p.steps[len(p.steps)-1].done = win32.ErrClusterNodeNotFound
		}
	}
}

func (p *planner) properties(class *client.Class, name string, want map[string]string, exists bool) {
	ask := func(about func(o *client.Object) ([]client.Property, error)) (list []client.Property) {
		p.inspect(class, name, func(o *client.Object) (err error) {
			list, err = about(o)
			return err
		})
		return list
	}
	var have []client.Property
	if exists {
		have = ask((*client.Object).Properties)
	}
	stored := func() []client.Property { return ask((*client.Object).Stored) }
	var settings []ops.Setting
	var shown []string
	for _, key := range slices.Sorted(maps.Keys(want)) {
		if value := want[key]; !holds(have, stored, key, value) {
			settings, shown = append(settings, ops.Setting{Name: key, Value: value}), append(shown, key+"="+value)
		}
	}
	if len(settings) > 0 {
		p.add(on(class, name, func(o *client.Object) error {
			list, _, err := ops.TypedProperties(o, settings)
			if err != nil {
				return err
			}
			return o.SetProperties(list)
		}), "set of %s %q: %s", class.Noun, name, strings.Join(shown, " "))
	}
}

// holds reports whether a writable property already has the given value. It compares parsed values,
// so "high" equals 3000 for Priority. "default" matches a property that is not stored.
func holds(list []client.Property, stored func() []client.Property, key, value string) bool {
	name, kind, _ := ops.CutType(key)
	if _, err := client.SyntaxOf(kind); err != nil {
		name = key
	}
	named := func(p client.Property) bool { return !p.ReadOnly && strings.EqualFold(p.Name, name) }
	return slices.ContainsFunc(list, func(p client.Property) bool {
		now := p.Text()
		return named(p) && p.SetText(value) == nil && (p.Text() == now || p.Data == nil && !slices.ContainsFunc(stored(), named))
	})
}

// mayHaveLostWriter reports whether a group is waiting because a lost node may still write to its
// disks. Bringing it online overrides that protection, which only an administrator may decide. A
// group also has this status while none of its nodes is up.
func (p *planner) mayHaveLostWriter(group string) (yes bool) {
	p.inspect(client.Groups, group, func(o *client.Object) error {
		text, err := o.Told("StatusInformation")
		status, _ := strconv.ParseUint(text, 0, 64)
		yes = status&groupLacksNode != 0
		return err
	})
	return yes
}

// groupLacksNode is CLUSGRP_STATUS_PHYSICAL_RESOURCES_LACKING of clusapi.h, in a group's
// StatusInformation.
const groupLacksNode = 8

// online adds the steps that bring a group to its declared state.
func (p *planner) online(g *groupSpec, state string) {
	within := func(group string) bool { return strings.EqualFold(group, g.Name) }
	runs := state == "Online" || state == "Pending"
	partly := slices.ContainsFunc(g.Resources, func(r resourceSpec) bool {
		return r.State != "" || g.State == "online" && runs && !within(p.in[strings.ToLower(r.Name)]) // a resource added to a running group does not start by itself
	})
	switch {
	case len(g.Resources) == 0 && !slices.ContainsFunc(slices.Collect(maps.Values(p.in)), within): // an empty group has no state to change
	case state != "" && state != "Online" && (partly || g.State == "online") && p.mayHaveLostWriter(g.Name):
		p.add(func(*client.Client) error { return nil }, "leave group %q as it is: its disks may be in use on a lost node; see clusctl why %[1]q", g.Name)
	case partly:
		p.checkOfflineProviders(g)
		p.partly(g)
	default:
		p.state(g, state)
	}
}

// state brings a whole group online or takes it offline, if necessary.
func (p *planner) state(g *groupSpec, state string) {
	wanted := false // a stopped resource may still start later
	for name, group := range p.in {
		wanted = wanted || p.wanted[name] && strings.EqualFold(group, g.Name)
	}
	switch {
	case g.State == "online" && state != "Online" && state != "Pending":
		p.states = append(p.states, p.change(client.Groups, g.Name, "bring %s %q online", false, (*client.Object).OnlineAtBest))
	case g.State == "offline" && (state != "Offline" && state != "" || wanted):
		p.states = append(p.states, p.change(client.Groups, g.Name, "take %s %q offline", true, (*client.Object).Offline))
	}
}

// change returns a step that brings an object online or takes it offline.
func (p *planner) change(class *client.Class, name, format string, offline bool, do func(o *client.Object) error) Step {
	s := Step{group: p.at, what: fmt.Sprintf(format, class.Noun, name), do: on(class, name, do), phase: phaseState, offline: offline, done: win32.ErrInvalidState}
	if offline {
		s.early = win32.ErrInvalidState // it may just be starting with its group
	}
	return s
}

// checkOfflineProviders rejects a manifest in which an online resource needs an offline one. Every
// apply would otherwise stop or start that resource.
func (p *planner) checkOfflineProviders(g *groupSpec) {
	if !slices.ContainsFunc(g.Resources, func(r resourceSpec) bool { return r.State != "" }) {
		return
	}
	resources, known := slices.Clone(g.Resources), slices.Collect(maps.Keys(p.in))
	for i := range resources {
		r := &resources[i]
		known = append(known, r.Name)
		if r.DependsOn == nil && p.in[strings.ToLower(r.Name)] != "" {
			on := p.dependsOn(r.Name)
			r.DependsOn = &on
		}
	}
	if needed, by := findOfflineProvider(resources, known); needed != nil && p.err == nil {
		p.err = exit.Usagef("resource %q: state: offline, but resource %q, which is to be online, depends on it: set state: offline on both or on neither", needed.Name, by.Name)
	}
}

// partly brings the resources of a group online one by one, because some must stay offline. It sets
// the persistent states explicitly, because a resource that starts as another's provider does not
// get one.
func (p *planner) partly(g *groupSpec) {
	first := true
	for _, r := range g.Resources {
		running := p.runs(r.Name)
		want := func(o *client.Object) error { return ops.SetProperties(o, []string{"PersistentState=1"}) }
		switch {
		case r.State == "offline" && (running || p.wanted[strings.ToLower(r.Name)]):
			s := p.change(client.Resources, r.Name, "take %s %q offline", true, (*client.Object).Offline)
			if len(p.late) == 0 {
				p.states = append(p.states, s)
				continue
			}
			s.offline = false // skip after a failure: other resources may still depend on it
			p.late = append(p.late, s)
		case r.State == "" && !running:
			if first {
				p.states = append(p.states, p.change(client.Groups, g.Name, "want %s %q online", false, want))
			}
			first = false
			p.states = append(p.states, p.change(client.Resources, r.Name, "bring %s %q online", false, func(o *client.Object) error {
				err := want(o)
				if err == nil {
					err = o.OnlineAtBest()
				}
				if errors.Is(err, win32.ErrInvalidState) {
					return nil // the resource or its group is already pending
				}
				return err
			}))
		}
	}
}

// runs reports whether a resource is online or coming online.
func (p *planner) runs(name string) (yes bool) {
	if p.in[strings.ToLower(name)] != "" {
		p.inspect(client.Resources, name, func(o *client.Object) error {
			state, _, err := o.State()
			yes = strings.HasPrefix(state, "Online") // or OnlinePending
			return err
		})
	}
	return yes
}
