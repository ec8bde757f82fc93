//go:build system || long

package failover

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"clusd/conformance/soak"
)

// Steps that visit only the changed and the waiting groups decide the same as steps that start from
// the whole configuration. The events are those of the simulation, with more changes in between.
func TestPartialEqualsFull(t *testing.T) {
	partials := 0
	for round := range soak.Rounds(t, 120, 3000) {
		seed := uint64(round)
		w := newWorld(4*seed + 1 + seed%3) // the steps of these seeds have no low limit
		if err := w.run(1); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		p := &twins{full: &State{}, partial: &State{}}
		for i, e := range w.trace {
			step := func(next Event) {
				next.At, next.Local = e.At, e.Local
				if err := p.step(next); err != nil {
					t.Fatalf("seed %d, event %d, %s: %v", seed, i, next.Kind, err)
				}
			}
			if i == 0 || e.Kind != EventConfig {
				step(e)
			}
			if w.r.IntN(3) == 0 {
				step(Event{Kind: EventConfig, Config: w.editGroups(&p.full.Config)})
			}
			if w.r.IntN(4) == 0 {
				step(Event{Kind: EventConfig, Config: w.editShared(&p.full.Config)})
			}
			if result, ok := goodResult(p.full); ok && w.r.IntN(4) > 0 {
				step(result)
			}
		}
		partials += p.partials
	}
	if partials < 1000 {
		t.Errorf("only %d events were partial", partials)
	}
}

// The same holds for the histories of clones, relations and attributes, while clients change,
// delete and create the clones.
func TestPartialClonesEqualFull(t *testing.T) {
	partials := 0
	for round := range soak.Rounds(t, 6, 2000) {
		seed := uint64(round)
		clone, record, needs, attributes := newCloneWorld(seed), newRecordWorld(seed), newNeedsWorld(seed, nil), newAttributeWorld(seed, nil)
		if err := errors.Join(clone.run(), record.run(), needs.run(), attributes.run()); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for world, trace := range [][]Event{clone.trace, record.trace, needs.trace, attributes.trace} {
			p, r := &twins{full: &State{}, partial: &State{}, anyOrder: true}, rand.New(rand.NewPCG(seed, 4))
			for i, e := range trace {
				err := p.step(e)
				if was := p.full.Config.clone(); err == nil && len(was.Clones) > 0 && r.IntN(20) == 0 {
					err = errors.Join(p.step(Event{Kind: EventConfig, At: e.At, Config: editClone(r, &was)}), p.step(Event{Kind: EventConfig, At: e.At, Config: &was}))
				}
				if err != nil {
					t.Fatalf("seed %d, world %d, event %d, %s: %v", seed, world, i, e.Kind, err)
				}
			}
			partials += p.partials
		}
	}
	if partials < 200 {
		t.Errorf("only %d events were partial", partials)
	}
}

// editClone returns a configuration in which a clone was changed or deleted.
func editClone(r *rand.Rand, from *Config) *Config {
	c := from.clone()
	name := pick(r, sortedKeys(c.Clones)...)
	clone := c.Clones[name]
	pick(r,
		func() { delete(c.Clones, name) },
		func() { clone.Notify = !clone.Notify },
		func() { clone.PromotedMax = r.IntN(3) },
		func() { clone.PromoteByScore = !clone.PromoteByScore },
		func() { delete(clone.Instances, 1+r.Uint32N(3)) },
		func() { clone.Check = pick(r, nil, &CheckConfig{Attribute: "ready", Dampening: 500}) },
	)()
	if len(c.Clones) == 0 {
		c.Clones = nil
	}
	return &c
}

// An expired timer of one resource does not make the step visit the other groups.
func TestTimerTouchesItsGroup(t *testing.T) {
	s := threeNodes(100, 1)
	g := s.index.groups[7]
	r := s.members(g)[0]
	Step(s, Event{Kind: EventRequest, At: s.Now, Request: &Request{Kind: RequestFailResource, Object: r}})
	for e, ok := goodResult(s); ok; e, ok = goodResult(s) {
		Step(s, e)
	}
	at, ok := s.Next()
	if actions := Step(s, Event{Kind: EventTick, At: at}); !ok || len(actions) == 0 || s.all || !slices.Equal(s.candidates(), []string{g}) {
		t.Errorf("the tick at %v gave %d actions, and visited %d groups", at, len(actions), len(s.candidates()))
	}
}

// The record of a group that waits for higher-priority groups is not rewritten each time one of
// them comes online.
func TestWaitingRecords(t *testing.T) {
	s := threeNodes(1000, 1)
	c := s.Config.clone()
	for _, id := range s.index.groups[:500] {
		c.Groups[id].Priority = 3000
	}
	Step(s, Event{Kind: EventConfig, Config: &c})
	Step(s, Event{Kind: EventNodeDown, Node: 1, Incarnation: 1})
	if changed := settle(s); changed > 20_000 {
		t.Errorf("%d records of groups were changed", changed)
	}
}

// twins feeds the same history to two states. full gets whole configurations and derives its index
// and agenda again before each step, and an expired timer makes it visit all groups. partial gets
// only the changed objects and keeps both.
type twins struct {
	full, partial *State
	partials      int // configuration events that were partial

	// A partial step reaches the end of a chain of relations in a later pass, so independent actions
	// may come in another order.
	anyOrder bool
}

// unordered describes actions without their numbers, sorted.
func unordered(actions []Action) (list []string) {
	for _, a := range actions {
		list = append(list, fmt.Sprint(a.Kind, a.Place, a.Resource, a.Group, a.Node, len(a.After), a.Reason.Rule))
	}
	slices.Sort(list)
	return list
}

func (p *twins) step(e Event) error {
	p.full.index, p.full.agenda = nil, nil
	short := e
	if e.Kind == EventConfig && !e.Partial() && p.partial.Config.Groups != nil {
		short.Only, short.Config = changedGroups(&p.partial.Config, e.Config)
		if short.Shared = changedShared(&p.partial.Config, e.Config, short.Config); !short.Partial() {
			return nil
		}
		short.Config.Attributes = e.Config.Attributes
		p.partials++
	}
	if at, ok := p.full.Next(); ok && at <= e.At {
		p.full.Live.Cluster.Unfinished = true // the step visits all groups
		e.Backlog, short.Backlog = false, false
	}
	want, got := Step(p.full, e), Step(p.partial, short)
	if p.anyOrder && !reflect.DeepEqual(got, want) && slices.Equal(unordered(got), unordered(want)) {
		p.partial = p.full.Clone() // the numbers of the actions differ
		return nil
	}
	for _, s := range []*State{p.full, p.partial} { // an empty record of a clone equals none
		maps.DeleteFunc(s.Live.Clones, func(_ string, l *CloneLive) bool { return reflect.DeepEqual(l, &CloneLive{}) })
		if len(s.Live.Clones) == 0 {
			s.Live.Clones = nil
		}
	}
	wantAt, _ := p.full.Next()
	gotAt, _ := p.partial.Next()
	switch {
	case !reflect.DeepEqual(got, want):
		return fmt.Errorf("actions:\n%+v, want\n%+v", got, want)
	case !reflect.DeepEqual(p.partial.Live, p.full.Live):
		all, records := encodeRecords(p.partial), encodeRecords(p.full)
		differing := maps.Clone(all)
		maps.DeleteFunc(differing, func(name, record string) bool { return records[name] == record })
		maps.DeleteFunc(records, func(name, record string) bool { return all[name] == record })
		return fmt.Errorf("records:\n%v, want\n%v", differing, records)
	case !reflect.DeepEqual(p.partial.Config, p.full.Config):
		return fmt.Errorf("the configurations differ after a change of %v", short.Only)
	case !slices.Equal(p.partial.index.groups, p.full.index.groups) || !reflect.DeepEqual(p.partial.index.members, p.full.index.members) ||
		!reflect.DeepEqual(p.partial.index.dependents, p.full.index.dependents) ||
		!reflect.DeepEqual(p.partial.index.rules, p.full.index.rules) || !reflect.DeepEqual(p.partial.index.sets, p.full.index.sets) ||
		!slices.Equal(p.partial.index.globalSets, p.full.index.globalSets) || !slices.Equal(p.partial.inClass("x"), p.full.inClass("x")):
		return fmt.Errorf("index:\n%+v, want\n%+v", p.partial.index, p.full.index)
	case gotAt != wantAt:
		return fmt.Errorf("next tick at %v, want %v", gotAt, wantAt)
	}
	return checkAgenda(p.partial)
}

// checkAgenda compares what the agenda says with a scan of all records.
func checkAgenda(s *State) error {
	load := map[uint32]int{}
	for g, l := range s.Live.Groups {
		load[s.whereabouts(g)]++
		timed := false
		s.nextOfGroup(g, l, func(at time.Duration) { timed = timed || at > s.Now })
		if l.Waits != s.agenda.disks[g] {
			return fmt.Errorf("the agenda is wrong about whether %s waits for a disk", g)
		}
		if timed && !s.agenda.groups[g] {
			return fmt.Errorf("%s has a timer and is not on the agenda", g)
		}
	}
	for n, count := range s.agenda.load {
		if count != load[n] {
			return fmt.Errorf("node %d has %d groups, and %d on the agenda", n, load[n], count)
		}
	}
	return nil
}

// changedGroups returns Event.Only and Event.Config for a change of groups and resources.
func changedGroups(was, now *Config) ([]string, *Config) {
	changed := map[string]bool{}
	for _, pair := range [][2]*Config{{was, now}, {now, was}} {
		for id, g := range pair[0].Groups {
			if !reflect.DeepEqual(g, pair[1].Groups[id]) {
				changed[id] = true
			}
		}
		for id, r := range pair[0].Resources {
			if !reflect.DeepEqual(r, pair[1].Resources[id]) {
				changed[r.Group] = true
			}
		}
	}
	part := &Config{Groups: maps.Clone(now.Groups), Resources: maps.Clone(now.Resources)}
	maps.DeleteFunc(part.Groups, func(id string, _ *GroupConfig) bool { return !changed[id] })
	maps.DeleteFunc(part.Resources, func(_ string, r *ResourceConfig) bool { return !changed[r.Group] })
	return sortedKeys(changed), part
}

// editGroups returns a configuration in which groups and resources were created, changed, moved or
// deleted.
func (w *world) editGroups(from *Config) *Config {
	c := from.clone()
	for range 1 + w.r.IntN(2) {
		g := fmt.Sprintf("G%d", w.r.IntN(6))
		r := fmt.Sprintf("G%dr%d", w.r.IntN(6), w.r.IntN(3))
		switch p := w.r.IntN(10); {
		case c.Groups[g] == nil:
			group := DefaultGroup()
			group.Name, c.Groups[g] = g, &group
			w.randomResources(&c, g, w.r.IntN(4))
		case p == 0:
			delete(c.Groups, g)
			maps.DeleteFunc(c.Resources, func(_ string, x *ResourceConfig) bool { return x.Group == g })
		case p < 4 || c.Resources[r] == nil:
			w.changeGroup(&c, c.Groups[g])
		case p == 4:
			delete(c.Resources, r)
		case p == 5:
			c.Resources[r].Group = g
		case p == 6:
			c.Resources[r].Online = !c.Resources[r].Online
		default:
			w.changeResource(&c, c.Resources[r])
		}
	}
	return &c
}

// changedShared returns Event.Shared for a change, and adds the changed objects to part.
func changedShared(was, now, part *Config) *Shared {
	shared := &Shared{Cluster: was.Cluster != now.Cluster || !reflect.DeepEqual(was.Nodes, now.Nodes)}
	shared.Sets, part.Sets = changedIn(was.Sets, now.Sets)
	shared.Rules, part.Rules = changedIn(was.Rules, now.Rules)
	shared.Clones, part.Clones = changedIn(was.Clones, now.Clones)
	if shared.Cluster {
		part.Cluster, part.Nodes = now.Cluster, now.Nodes
	} else if len(shared.Sets)+len(shared.Rules)+len(shared.Clones) == 0 {
		return nil
	}
	return shared
}

// changedIn returns the keys whose values differ, and their new values.
func changedIn[V any](was, now map[string]*V) ([]string, map[string]*V) {
	same := func(id string, _ *V) bool { return reflect.DeepEqual(was[id], now[id]) }
	both, part := map[string]*V{}, maps.Clone(now)
	maps.Copy(both, was)
	maps.Copy(both, now)
	maps.DeleteFunc(both, same)
	maps.DeleteFunc(part, same)
	return sortedKeys(both), part
}

// editShared returns a configuration in which something that groups share has changed, at times
// together with groups.
func (w *world) editShared(from *Config) *Config {
	r := w.r
	if r.IntN(4) == 0 {
		from = w.editGroups(from)
	}
	c := from.clone()
	some := func(list ...string) []string {
		return slices.DeleteFunc(list, func(string) bool { return r.IntN(2) == 0 })
	}
	groups, set, name, on := some(sortedKeys(c.Groups)...), pick(r, "S", "T"), pick(r, "R", "R0", "R1"), r.IntN(2) == 0
	node, number, site := c.Nodes[w.someNodes(&c)[0]], pick[uint32](r, 0, 1, 30, 600), pick(r, "", "a", "b")
	group := &GroupConfig{}
	if len(groups) > 0 {
		group = c.Groups[pick(r, groups...)]
	}
	pick(r,
		func() { c.Cluster.QuarantineThreshold, c.Cluster.QuarantineDuration = number, number },
		func() {
			c.Cluster.GroupDependencyTimeout, c.Cluster.GroupWaitDelay, c.Cluster.ShutdownTimeout = number, number, number
		},
		func() {
			c.Cluster.IgnorePersistentState, c.Cluster.DrainOnShutdown, c.Cluster.PreferredSite = on, on, site
		},
		func() { c.Cluster.EnforcedAntiAffinity = on },
		func() { c.Cluster.UnfencedDiskTakeover = on },
		func() { c.Cluster.QuorumResource = pick(r, append(sortedKeys(c.Resources), "")...) },
		func() { node.Site = site },
		func() { node.FaultDomain = site },
		func() { node.Paused = on && number == 0 },
		func() { delete(c.Sets, set) },
		func() {
			c.Sets[set] = &SetConfig{
				Name: set, Groups: groups, DependsOn: some("S"), Global: on, StartupSetting: pick(r, SetDelay, SetOnline), StartupDelay: number,
			}
		},
		func() { delete(c.Rules, name) },
		func() {
			c.Rules[name] = &RuleConfig{Type: r.Uint32N(5), Groups: groups, Enabled: number > 0, Soft: number == 1}
		},
		func() { group.AntiAffinity = some("x", "y", "x") },
		func() { group.DependsOn, group.DependsOnSet = some("G0", "G1"), pick(r, "", set) },
	)()
	return &c
}
