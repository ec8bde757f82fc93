package failover

import (
	"maps"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/application"
	"clusd/internal/api/migration"
	"clusd/internal/api/restypes"
)

// This file derives applications from groups and clones. No decision depends on it.

// Application is what a user sees of a group or a clone.
type Application struct {
	ID, Name string
	// Fronts are the groups that clients use. The application serves while one of them does.
	Fronts []string
	Clones []string // keys of Config.Clones; the groups of their instances are parts of it
}

// ApplicationsOf returns the IDs of the applications of which a group may be a front. The cluster's
// own groups, fencing devices and connectivity checks are none.
func (s *State) ApplicationsOf(g string) (ids []string) {
	if c := s.Config.Groups[g]; c == nil || c.Core || c.Special {
		return nil
	}
	devices, instance := 0, false
	for _, r := range s.members(g) {
		c := s.Config.Resources[r]
		clone := s.Config.Clones[c.Clone]
		instance = instance || clone != nil && !c.Role
		if clone != nil && s.isApplication(c.Clone) && !slices.Contains(ids, application.ClonePrefix+c.Clone) {
			ids = append(ids, application.ClonePrefix+c.Clone)
		}
		if restypes.IsFenceAgent(c.Type) {
			devices++
		}
	}
	if ids != nil || instance || devices > 0 && devices == len(s.members(g)) {
		return ids
	}
	return []string{g}
}

// isApplication reports whether a clone is an application of its own.
func (s *State) isApplication(clone string) bool {
	c := s.Config.Clones[clone]
	return c != nil && c.Check == nil && (!c.Disk || s.groupsOfClone(clone, true) == nil)
}

// groupsOfClone returns the groups of the roles of a clone, or those of its instances.
func (s *State) groupsOfClone(clone string, roles bool) (groups []string) {
	for _, r := range s.index.cloned[clone] {
		if c := s.Config.Resources[r]; c.Role == roles && !slices.Contains(groups, c.Group) {
			groups = append(groups, c.Group)
		}
	}
	return groups
}

// Application returns the application with an ID. ok is false if there is none.
func (s *State) Application(id string) (a Application, ok bool) {
	if key, isClone := strings.CutPrefix(id, application.ClonePrefix); isClone {
		if !s.isApplication(key) {
			return a, false
		}
		a = Application{ID: id, Name: s.Config.Clones[key].Name, Fronts: s.groupsOfClone(key, true), Clones: []string{key}}
		if a.Fronts == nil {
			a.Fronts = s.groupsOfClone(key, false)
		}
		return a, true
	}
	if !slices.Contains(s.ApplicationsOf(id), id) {
		return a, false
	}
	a = Application{ID: id, Name: s.groupName(id), Fronts: []string{id}}
	for _, r := range s.members(id) {
		if key := s.Config.Resources[r].Clone; s.Config.Clones[key] != nil {
			a.Clones = append(a.Clones, key)
		}
	}
	return a, true
}

// Applications returns all applications, in the order of their IDs.
func (x *Inspector) Applications() (list []Application) {
	ids := map[string]bool{}
	for _, g := range x.Groups() {
		for _, id := range x.s.ApplicationsOf(g) {
			ids[id] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		a, _ := x.s.Application(id)
		list = append(list, a)
	}
	return list
}

// InstanceGroups returns the groups of the instances of a clone.
func (x *Inspector) InstanceGroups(clone string) []string { return x.s.groupsOfClone(clone, false) }

// Service returns State.Service.
func (x *Inspector) Service(g string) Service { return x.s.Service(g) }

// Service says which of the resources run that an administrator expects of a group.
type Service struct {
	Running []string
	Missing []string      // without those that have a substitute
	Since   time.Duration // when one of them last changed its state
	// Cutoff is set if clients certainly cannot reach the owner.
	Cutoff *Outage
}

// Wanted reports whether the group should serve.
func (v Service) Wanted() bool { return len(v.Running)+len(v.Missing) > 0 }

// Service returns the service of a group.
func (s *State) Service(g string) (v Service) {
	l := s.Live.Groups[g]
	if l == nil || l.Deleting != "" || l.State == GroupOffline && l.Unmet != nil && l.Unmet.Excluded {
		return v
	}
	for _, r := range s.members(g) {
		live := s.Live.Resources[r]
		switch {
		case live == nil || !s.Config.Resources[r].Online && live.Wish != WishOnline:
			continue
		case live.State == ResourceOnline, live.Ticket != nil && live.Ticket.Kind == migration.Live: // it only pauses briefly
			v.Running = append(v.Running, r)
		case s.spared(r):
			continue
		default:
			v.Missing = append(v.Missing, r)
		}
		v.Since = max(v.Since, live.Since)
	}
	if l.Outage != nil && l.Outage.State == LinkDown {
		v.Cutoff = l.Outage
	}
	return v
}
