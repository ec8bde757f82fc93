package failover

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"
)

// twins feeds the same history to two states. full gets whole configurations and derives its index
// and agenda again before each step. partial gets only the changed groups and keeps both.
type twins struct {
	full, partial *State
	partials      int // configuration events that named groups
}

func (p *twins) step(e Event) error {
	p.full.index, p.full.agenda = nil, nil
	short := e
	if e.Kind == EventConfig && p.partial.Config.Groups != nil {
		if short.Only, short.Config = changedGroups(&p.partial.Config, e.Config); short.Only == nil {
			return nil
		}
		p.partials++
	}
	want, got := Step(p.full, e), Step(p.partial, short)
	wantAt, _ := p.full.Next()
	gotAt, _ := p.partial.Next()
	switch {
	case !reflect.DeepEqual(got, want):
		return fmt.Errorf("actions:\n%+v, want\n%+v", got, want)
	case !reflect.DeepEqual(p.partial.Live, p.full.Live):
		return fmt.Errorf("records:\n%v, want\n%v", encodeRecords(p.partial), encodeRecords(p.full))
	case !reflect.DeepEqual(p.partial.Config, p.full.Config):
		return fmt.Errorf("the configurations differ after a change of %v", short.Only)
	case !slices.Equal(p.partial.index.groups, p.full.index.groups) || !reflect.DeepEqual(p.partial.index.members, p.full.index.members) ||
		!reflect.DeepEqual(p.partial.index.dependents, p.full.index.dependents):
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

// A step for one group leaves the records of settled groups alone. They are removed here, so that a
// visit panics.
func TestStepVisitsOneGroup(t *testing.T) {
	s := threeNodes(100, 2)
	const g = "G050"
	whole := s.Config.clone()
	for other := range s.Live.Groups {
		if other != g {
			s.Live.Groups[other] = nil
			for _, r := range s.members(other) {
				s.Live.Resources[r] = nil
			}
		}
	}
	run := func(e Event) {
		for queue := []Event{e}; len(queue) > 0; queue = queue[1:] {
			queue[0].At = s.Now + time.Millisecond
			for _, a := range Step(s, queue[0]) {
				outcome := OutcomeStopped
				if a.Kind == ActionOnline {
					outcome = OutcomeOnline
				}
				if a.Number != 0 { // the action has a result
					queue = append(queue, Event{Kind: EventResult, Resource: a.Resource, Number: a.Number, Node: a.Place.Node, Incarnation: 1, Outcome: outcome})
				}
			}
			if len(s.candidates()) > 1 {
				t.Fatalf("a step for %s considers %d groups", queue[0].Kind, len(s.candidates()))
			}
		}
	}
	for _, c := range []struct {
		kind         RequestKind
		state, owner uint32
	}{{RequestOfflineGroup, GroupOffline, 1}, {RequestOnlineGroup, GroupOnline, 1}, {RequestMoveGroup, GroupOnline, 2}} {
		run(Event{Kind: EventRequest, Request: &Request{ID: "q", Kind: c.kind, Object: g}})
		if l := s.Live.Groups[g]; l.State != c.state || l.Owner != c.owner {
			t.Fatalf("after %s: %+v", c.kind, l)
		}
	}
	run(Event{Kind: EventConfig, Only: []string{g}, Config: &Config{}})
	if _, left := s.Live.Resources[g+"r0"]; left {
		t.Error("the resource of a deleted group still has a record")
	}
	run(Event{Kind: EventConfig, Only: []string{g}, Config: &Config{Groups: map[string]*GroupConfig{g: whole.Groups[g]}}})
	if l := s.Live.Groups[g]; l == nil || l.Owner == NodeNone {
		t.Errorf("a new group was not placed: %+v", l)
	}
}
