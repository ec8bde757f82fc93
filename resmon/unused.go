package resmon

import (
	"maps"
	"reflect"
	"slices"

	"clusd/resmon/guard"
	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// A host reports the changed properties that wait for a restart. But one of an earlier release
// omits those that it does not know, and before 0.5.0 it reports none. So for such a host the
// monitor compares the configuration with the one that the host has last taken.

// noteAllUnused calls noteUnused for the resources that this clusd has adopted.
func (m *Monitor) noteAllUnused() {
	m.mu.Lock()
	slots := slices.Collect(maps.Values(m.slots))
	m.mu.Unlock()
	for _, s := range slots {
		s.noteUnused()
	}
}

// noteUnused reports a change in the properties that an earlier host does not use.
func (s *slot) noteUnused() {
	s.m.mu.Lock()
	earlier, typeName := s.mayRunInEarlierHost(), s.spec.Type
	s.m.mu.Unlock()
	if !earlier {
		return
	}
	info, _ := s.m.FindType(typeName) // nothing is known of a type that this node lacks
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if !s.mayRunInEarlierHost() {
		return
	}
	unused := unusedProperties(info, s.ran.Properties, s.spec.Properties, s.facts != "")
	if slices.Equal(unused, s.unused) {
		return
	}
	s.unused = unused
	s.m.events.add(Event{
		Kind: StatusText, Number: s.eventNumber(), Resource: s.id, Host: s.host.process, Text: s.text, StatusInformation: s.information,
		Facts: s.allFacts(),
	})
}

// mayRunInEarlierHost reports whether the resource is online in a host that may be of an earlier
// release. Only the name of a shared host tells its generation. m.mu is held.
func (s *slot) mayRunInEarlierHost() bool {
	adopted := s.online && s.adopted
	if !adopted || s.host == nil || s.ran == nil {
		return false
	}
	return s.host.name != s.m.common(guard.Shared) && s.host.name != s.m.common(clonesHost)
}

// unusedProperties returns the settable properties that differ. A host that reports facts also
// makes health checks, and applies their properties even if it does not take the rest of a change.
func unusedProperties(info types.Info, taken, stored Properties, reportsFacts bool) (names []string) {
	taken, stored = info.Adapt(taken), info.Adapt(stored)
	for _, p := range info.Properties {
		ofCheck := p.Name == types.HealthCheck || p.Name == types.HealthCheckStartTime
		if p.ReadOnly || ofCheck && reportsFacts {
			continue
		}
		if !reflect.DeepEqual(p.ValueIn(taken), p.ValueIn(stored)) {
			names = append(names, p.Name)
		}
	}
	return names
}

// allFacts returns the facts of the host, with the properties that it does not use. m.mu is held.
func (s *slot) allFacts() *types.Facts {
	facts := pb.ToFacts(s.facts)
	if s.unused == nil || !s.mayRunInEarlierHost() {
		return facts
	}
	if facts == nil {
		facts = &types.Facts{}
	}
	for _, name := range s.unused {
		if !slices.Contains(facts.Pending, name) {
			facts.Pending = append(facts.Pending, name)
		}
	}
	return facts
}
