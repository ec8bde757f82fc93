package failover

import (
	"maps"
	"slices"
)

// This file says what to expect of instances that have no promotion score. It serves advice and
// forecasts, and no decision of the planner reads it.

// Prospect says what becomes of an instance of a clone with a record. The zero value means that it
// waits, and that an administrator could name it as the primary.
type Prospect string

// The prospects.
const (
	ProspectBusy  Prospect = "busy"  // it works on something that may end the wait for a primary
	ProspectEmpty Prospect = "empty" // it has no data that could be promoted
)

// setProspects replaces the prospects of a node's instances.
func (s *State) setProspects(n uint32, prospects map[string]Prospect) {
	for name := range s.Config.Clones {
		if s.cloneLive(name).Prospects[n] == prospects[name] {
			continue
		}
		l := s.editClone(name)
		delete(l.Prospects, n)
		if prospects[name] != "" {
			if l.Prospects == nil {
				l.Prospects = map[uint32]Prospect{}
			}
			l.Prospects[n] = prospects[name]
		}
	}
}

// needsChoice reports whether an instance could be named as the primary, and none is doing work that
// may make that unnecessary.
func (s *State) needsChoice(name string) (could bool) {
	for _, n := range s.index.nodes {
		instance := s.instanceOn(name, n)
		if instance == "" {
			continue
		}
		l, prospect := s.Live.Resources[instance], s.cloneLive(name).Prospects[n]
		if l.State == ResourceOnlinePending && l.FailedStarts == 0 || s.serves(instance) && prospect == ProspectBusy {
			return false
		}
		could = could || s.serves(instance) && prospect == ""
	}
	return could
}

// scoresLate reports whether the instance on a node lacks its score only because its agent gives none
// while there is a primary. Such an agent hears all other instances before it chooses.
func (s *State) scoresLate(name string, n uint32) bool {
	c := s.Config.Clones[name]
	if c == nil || !c.ScoresLate {
		return false
	}
	_, scored := s.cloneLive(name).Scores[n]
	serving := slices.DeleteFunc(s.instances(name), func(r string) bool { return !s.serves(r) || s.roleOn(name, r) != "" })
	return !scored && slices.Contains(serving, s.instanceOn(name, n)) && len(serving) >= len(c.Instances)-1
}

// withLateScores returns a view of the state with the scores that agents would give if their
// primaries were lost. It shares all other records with s.
func (s *State) withLateScores() *State {
	view := s
	for name, c := range s.Config.Clones {
		if !c.ScoresLate || s.Live.Clones[name] == nil {
			continue
		}
		for _, n := range s.index.nodes {
			if !s.scoresLate(name, n) {
				continue
			}
			if view == s {
				view = s.withOwnClones()
			}
			view.Live.Clones[name].Scores[n] = 1
		}
	}
	return view
}

func (s *State) withOwnClones() *State {
	view := *s
	view.Live.Clones = cloneMap(s.Live.Clones, func(l *CloneLive) {
		scores := map[uint32]int32{}
		maps.Copy(scores, l.Scores)
		l.Scores = scores
	})
	return &view
}

// lateScore returns the event with which an agent chooses the successor of a lost primary, or nil.
func (s *State) lateScore() *Event {
	for _, name := range sortedKeys(s.Live.Clones) {
		if c, l := s.Config.Clones[name], s.cloneLive(name); c == nil || !c.ScoresLate || len(l.Roles) > 0 || len(l.Scores) > 0 {
			continue
		}
		for _, n := range s.index.nodes {
			if s.scoresLate(name, n) {
				return new(s.scoreEvent(name, n))
			}
		}
	}
	return nil
}

// scoreEvent returns the event that gives the instance on a node the lowest usable score, unless it
// has a score.
func (s *State) scoreEvent(clone string, n uint32) Event {
	e := Event{Kind: EventScores, Node: n, Incarnation: s.Live.Nodes[n].Incarnation, Scores: map[string]int32{clone: 1}, Objections: map[string]string{}}
	for name, l := range s.Live.Clones {
		if score, has := l.Scores[n]; has {
			e.Scores[name] = score
		}
		if objection := l.Objections[n]; objection != "" && name != clone {
			e.Objections[name] = objection
		}
	}
	return e
}
