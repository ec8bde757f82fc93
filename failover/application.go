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

// OtherOwners returns the names of the nodes that the configuration allows for a group, without its owner.
func (x *Inspector) OtherOwners(g string) (names []string) {
	s := &x.s
	for _, n := range s.index.nodes {
		if n != s.Live.Groups[g].Owner && s.couldHost(g, n) && s.againstAttributes(g, n) == "" {
			names = append(names, s.nodeName(n))
		}
	}
	return names
}

// Service returns State.Service.
func (x *Inspector) Service(g string) Service { return x.s.Service(g) }

// Service says which of the resources serve that an administrator expects of a group.
type Service struct {
	Running []string      // they are online, and serve
	Missing []string      // without those that have a substitute
	Since   time.Duration // when one of them last changed its state, or began or ceased to serve
	// Cutoff is set if clients certainly cannot reach the owner.
	Cutoff *Outage
	// Refusing is a missing resource that is online, and has failed to serve. It is empty if such
	// resources are only starting.
	Refusing string
}

// Wanted reports whether the group should serve.
func (v Service) Wanted() bool { return len(v.Running)+len(v.Missing) > 0 }

// Serves reports whether the group serves its clients.
func (v Service) Serves() bool { return v.Wanted() && len(v.Missing) == 0 && v.Cutoff == nil }

// Service returns the service of a group. That includes the instances of the clones that it needs.
func (s *State) Service(g string) (v Service) {
	l := s.Live.Groups[g]
	if l == nil || l.Deleting != "" || l.State == GroupOffline && l.Unmet != nil && l.Unmet.Excluded {
		return v
	}
	for _, r := range s.servingParts(g) {
		live, verdict := s.Live.Resources[r], s.presentVerdict(r)
		migrates := live.Ticket != nil && live.Ticket.Kind == migration.Live // it only pauses briefly
		switch {
		case live.State == ResourceOnline && verdict.Serves(), migrates:
			v.Running = append(v.Running, r)
		case s.spared(r):
			continue
		default:
			v.Missing = append(v.Missing, r)
			if v.Refusing == "" && !verdict.Serves() && verdict.State != VerdictStarting {
				v.Refusing = r
			}
		}
		v.Since = max(v.Since, live.Since, live.VerdictSince)
	}
	if l.Outage != nil && l.Outage.State == LinkDown {
		v.Cutoff = l.Outage
	}
	return v
}
