package clustersim

import (
	"cmp"
	"slices"

	"clusd/internal/host/guardrules"
	"clusd/resmon"
)

// This file models the guests and disks that outlast the end of a lease, or their resource host.

func partOf(r resmon.Resource) guardrules.Part {
	if r.Type == typeDisk {
		return guardrules.Disk
	}
	return guardrules.PartOf(r.Type)
}

// atRest reports whether a resource is online, and no command acts on it.
func (g *guardian) atRest(id string) bool {
	mon := cmp.Or(g.monitor, g.lastMonitor)
	return mon != nil && mon.slot(id).online && !mon.slot(id).busy
}

// drain reports whether a resource has nothing in flight. Only a guest or a disk may have.
func (g *guardian) drain(id string) bool {
	w := g.m.w
	switch {
	case g.journal[id].Part == "":
		return true
	case !g.atRest(id):
		return false
	case w.guests == nil:
		return true
	}
	inFlight := w.guests.slowDisks || w.mishap()
	g.m.programs[id].writes = inFlight
	return !inFlight || w.mutant == NoDrain
}

// checkThaw checks that no other node has started a guest or a disk that continues.
func (m *machine) checkThaw(p *program) {
	if last := m.w.lastRan[p.ID]; partOf(p.Resource) != "" && last != m {
		m.w.violate(FreshMemory, "%s continues on %s, but %s has started it since", p.Name, m.name, last.name)
	}
}

// outlivesHost reports whether a new resource host takes a running resource over.
func (m *machine) outlivesHost(id string) bool {
	g := m.guardian
	if g == nil || g.journal[id] == nil {
		return false
	}
	e := g.journal[id]
	hasGuest := slices.ContainsFunc(m.programIDs(), func(other string) bool {
		return m.programs[other].Type == typeGuest && m.programs[other].Group == e.Group
	})
	runs := e.State == guardrules.Running && g.atRest(id)
	return e.Part != "" && hasGuest && runs
}
