package engine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"clusd/failover"
	"clusd/internal/api/forecast"
	"clusd/internal/api/units"
)

// unitWarnings words what the nodes have answered about the units of a dry run.
type unitWarnings struct {
	changes []*serviceChange
	answers map[uint32]*units.Survey
	config  *failover.Config

	list   []string
	copies []string // those of list about the copies that a start stops
}

func (w *unitWarnings) addf(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(w.list, text) { // the instances of a clone agree
		w.list = append(w.list, text)
	}
}

func (w *unitWarnings) state(node uint32, unit string) units.State {
	if answer := w.answers[node]; answer != nil {
		return answer.Found[unit]
	}
	return units.State{}
}

func (w *unitWarnings) all() []string {
	for _, s := range w.changes {
		w.addNeeded(s)
		w.addDependents(s.was, s.stopOn)
		if s.reserves() || s.takesOver() {
			w.addCopies(s)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(w.answers)) {
		if fault := w.answers[node].Fault; fault != "" {
			w.addf("Further units may stop on %s: %s.", nodeName(w.config, node), fault)
		}
	}
	return w.list
}

// addNeeded warns if a unit that every node needs would run on none.
func (w *unitWarnings) addNeeded(s *serviceChange) {
	unit := cmp.Or(w.state(s.stopOn, s.was).Main, s.was)
	ends := s.stopOn != 0 || s.is == ""
	if ends && !s.online && units.Needed(unit) != "" {
		w.addf("Take care: %s.", units.StopWarning(s.name, unit))
	}
}

// addDependents names what the stop of a unit on a node takes down, except for the resources that
// the cluster stops there anyway.
func (w *unitWarnings) addDependents(unit string, node uint32) {
	others := slices.DeleteFunc(slices.Clone(w.state(node, unit).Dependents), func(dependent string) bool {
		return slices.ContainsFunc(w.changes, func(s *serviceChange) bool {
			return s.stopOn == node && slices.Contains(w.state(node, s.was).Running, dependent)
		})
	})
	if len(others) > 0 {
		w.addf("The stop of %s on %s would also stop %s.", unit, nodeName(w.config, node), forecast.Some(others))
	}
}

// addCopies names the running copies of a unit that is new to the cluster. The node of the start
// keeps its copy.
func (w *unitWarnings) addCopies(s *serviceChange) {
	for _, node := range s.owners {
		found, name := w.state(node, s.is), nodeName(w.config, node)
		if found.Main != s.is && units.Needed(found.Main) != "" {
			w.addf("On %s, %s is another name of %s, which every node needs.", name, s.is, found.Main)
		}
		if len(found.Running) == 0 || node == s.startOn {
			continue
		}
		if s.reserves() {
			w.addf("Resource %q would reserve %s on %s: that copy keeps running, but does not return from a restart or a boot.",
				s.name, forecast.Some(found.Running), name)
			continue
		}
		first := len(w.list)
		w.addf("The start of resource %q would stop the copy on %s: %s.", s.name, name, forecast.Some(found.Running))
		w.addDependents(s.is, node)
		w.copies = append(w.copies, w.list[first:]...)
	}
}
