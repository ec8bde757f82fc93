package failover

import (
	"errors"
	"slices"
	"testing"
)

// This file adds the checks of notices to the simulation of a clone.

var (
	errLists   = errors.New("the lists of a notice are false")
	errDelayed = errors.New("a promotion waits for a start elsewhere")
)

// cloneHistory is what an agent would conclude from true lists. It covers one primary.
type cloneHistory struct {
	promoted uint32 // the node on which a role was last online
	demoted  uint32 // that node, if its role has stopped, and its instance has served ever since
	run      uint64 // of that instance
	checked  uint64 // the number of the last notice
}

// checkNotices checks the notice that a step has sent, if any, and that no start delays a promotion.
func (w *cloneWorld) checkNotices() {
	s, h := w.s, &w.history
	t := s.cloneLive("db").Transition
	if w.followPrimary(); t == nil {
		return
	}
	if t.Operation == OperationStart && t.Open && len(s.asks["db"][OperationPromote]) > 0 && !s.Live.Cluster.Unfinished {
		w.fail("%w: %+v", errDelayed, t)
	}
	if t.Number == h.checked || t.Done || t.Operation != OperationPromote {
		return
	}
	h.checked = t.Number
	c := t.Change
	for _, n := range union(without(c.Active, c.Stop), c.Start) {
		if node := w.nodes[n]; node.runs[instanceID(n)] == 0 && !node.cut && s.Live.Resources[instanceID(n)].Op != nil {
			w.fail("%w: the candidate would wait for n%d: %v", errLists, n, *c)
		}
	}
	if w.max > 1 {
		return
	}
	if old := []uint32{h.demoted}; h.demoted != NodeNone && (!slices.Equal(c.Promoted, old) || !slices.Equal(c.Demote, old) || slices.Contains(c.Stop, h.demoted)) {
		w.fail("%w: they hide the switchover from n%d: %v", errLists, h.demoted, *c)
	}
	if slices.Equal(c.Promoted, c.Promote) && h.promoted != NodeNone && c.Promote[0] != h.promoted {
		w.fail("%w: they show a recovery in place, but the last primary was n%d: %v", errLists, h.promoted, *c)
	}
}

// followPrimary updates the history after a step.
func (w *cloneWorld) followPrimary() {
	s, h := w.s, &w.history
	l := s.cloneLive("db")
	switch {
	case !s.Config.Clones["db"].Notify:
		*h = cloneHistory{}
	case len(l.Promoted) == 1:
		h.promoted, h.demoted, h.run = l.Promoted[0], l.Promoted[0], s.Live.Resources[instanceID(l.Promoted[0])].Run
	case h.demoted != NodeNone && (s.vacantRoles("db") == nil || !s.servesOn("db", h.demoted) || s.Live.Resources[instanceID(h.demoted)].Run != h.run):
		h.demoted = NodeNone
	}
}

// TestCloneNoticeMutants shows that the simulation notices a missing rule for notices.
func TestCloneNoticeMutants(t *testing.T) {
	for name, mutant := range map[string]struct {
		want  error
		blind func(*State)
	}{
		"a notice describes one operation": {errLists, func(s *State) {
			if l := s.cloneLive("db"); l.Progress != nil && l.Progress.Last.Done {
				l.Progress = nil
			}
		}},
		"a stop counts as a demotion": {errLists, func(s *State) {
			if p := s.cloneLive("db").Progress; p != nil {
				p.Stopped = union(p.Stopped, p.Promoted)
			}
		}},
		"a promotion ignores a repair": {errPrimaries, func(s *State) { s.cloneLive("db").Repairing = "" }},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range mutantSeeds(t, 0, 1000) {
				w := newCloneWorld(seed)
				if w.blind = mutant.blind; errors.Is(w.run(), mutant.want) {
					return
				}
			}
			t.Error("1000 seeds went well without the rule")
		})
	}
}
