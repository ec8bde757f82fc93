package resmon

import (
	"slices"
	"strings"

	"clusd/resmon/guard"
)

// starting reports whether an Online is running. m.mu is held.
func (s *slot) starting() bool { return s.current != nil && s.current.Kind == Online }

// halt records that the guardian has stopped the resource. An earlier failure stays the resource's
// own. m.mu is held.
func (s *slot) halt(reason string) {
	if s.starting() || s.online && s.failure == "" {
		s.blameless = true
	}
	s.fail(reason)
}

// markHalted records that the guardian begins to stop all resources but the spared ones. A host may
// report the death of a program before the guardian reports the end of that stop. m.mu is held.
func (m *Monitor) markHalted(spared []string) {
	sorted := slices.Sorted(slices.Values(spared))
	for id, s := range m.slots {
		if _, found := slices.BinarySearch(sorted, id); !found {
			s.halted = true
		}
	}
}

// refused records that the run lease forbids the starts of resources. The notice arrives before a
// start is reported as failed: it precedes the reply to OpStart, and the reply to the OpForget that
// follows a refused OpThing.
func (m *Monitor) refused(ids []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range ids {
		if s := m.slots[id]; s != nil && s.starting() {
			s.blameless = true
		}
	}
}

// olderGuardianRefused recognizes the refusal of a guardian that was adopted from a release, which
// sends no OpRefused. m.mu is held.
func (m *Monitor) olderGuardianRefused(reason string) bool {
	return m.guardian != nil && !m.guardian.welcome.Refusals && strings.Contains(reason, guard.LeaseOver)
}
