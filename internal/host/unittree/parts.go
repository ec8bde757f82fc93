package unittree

import (
	"context"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"clusd/internal/api/units"
)

// This file decides which units belong to a service. "What belongs to a service" in
// docs/reference/types-generic.md has the rules for users.

// tie says how a unit is joined to a service.
type tie int

const (
	noTie      tie = iota
	pulled         // the service starts it; it is a part unless anything else does too
	grouped        // a target starts it; it is a part unless another service does too
	declared       // it has PartOf=, or starts and stops with the service
	started        // a trigger of the service starts it
	trigger        // it starts a unit of the service
	connection     // a socket has started it for one client
)

// search is one attempt to collect the units of a service.
type search struct {
	*graph
	main    *unit
	known   []string          // its earlier units; systemd forgets one that is neither enabled nor active
	shared  map[string]string // the units that are left out, each with a unit that shares it
	members map[string]*unit
	ties    map[string]tie
	queue   []*unit
	guarded []string // Service.ClusterMounts
}

// service first takes every unit that may be a part. It then leaves out those that are shared, and
// starts again, because they may have brought in others.
func (g *graph) service(ctx context.Context, name string) (Service, error) {
	main, earlier, err := g.resolve(ctx, name)
	if err != nil {
		return Service{}, err
	}
	known := recall(name)
	for shared := map[string]string{}; ; {
		s := &search{graph: g, main: main, known: known, shared: shared, members: map[string]*unit{}, ties: map[string]tie{}}
		if err = s.collect(ctx, earlier); err != nil {
			return Service{}, err
		}
		before := len(shared)
		if err = s.findShared(ctx); err != nil {
			return Service{}, err
		}
		if len(shared) == before {
			return s.result(ctx)
		}
	}
}

func (s *search) add(u *unit, how tie) {
	if s.members[u.name] == nil {
		s.members[u.name] = u
		s.queue = append(s.queue, u)
	}
	s.ties[u.name] = max(s.ties[u.name], how)
}

func (s *search) collect(ctx context.Context, earlier []string) error {
	s.add(s.main, declared)
	for _, name := range earlier {
		u, err := s.unit(ctx, name)
		if err != nil {
			return err
		}
		if !s.taken[name] {
			s.add(u, declared)
		}
	}
	for ; len(s.queue) > 0; s.queue = s.queue[1:] {
		member := s.queue[0]
		related := slices.Concat(member.pulls, member.consistsOf, member.triggers, member.triggeredBy, member.connections)
		for _, name := range slices.Concat(related, unloadedTriggers(member), s.known) {
			if err := s.consider(ctx, member, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// consider adds a unit that a member refers to, if it may be a part.
func (s *search) consider(ctx context.Context, member *unit, name string) error {
	if name == s.main.name || s.shared[name] != "" || s.belongsToMachine(member, name) {
		return nil
	}
	if s.taken[name] && !IsMount(name) {
		return nil
	}
	u, err := s.unit(ctx, name)
	if err != nil || !u.loaded() && u.idle() {
		return err
	}
	switch how := tieOf(member, u); {
	case how == noTie:
	case s.taken[name]:
		s.guarded = append(s.guarded, name)
		s.guarded = append(s.guarded, slices.DeleteFunc(slices.Clone(u.pulls), func(n string) bool { return !preparesMount(n) })...)
	default:
		s.add(u, how)
	}
	return nil
}

// belongsToMachine reports whether the name of a unit shows that it is no part.
func (s *search) belongsToMachine(member *unit, name string) bool {
	switch {
	case units.Needed(s.main.name) != "": // such a resource can only have been stored by an earlier release
		return !slices.Contains(s.main.triggeredBy, name) && !slices.Contains(s.main.triggers, name)
	case IsMount(name):
		return isSystemMount(name)
	case IsMount(member.name) && preparesMount(name):
		return false
	case IsService(name), IsTrigger(name), IsTarget(name):
		return units.Needed(name) != ""
	}
	return true
}

func hasAnyPrefix(name string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

func isSystemMount(name string) bool {
	return hasAnyPrefix(name, "-.", "tmp.", "proc-", "sys-", "dev-") || strings.HasSuffix(name, "rpc_pipefs.mount")
}

// preparesMount reports whether a unit writes to the device of a mount that pulls it in.
func preparesMount(name string) bool {
	return hasAnyPrefix(name, "systemd-fsck@", "systemd-growfs@", "systemd-makefs@")
}

// tieOf says how a unit is joined to a member that refers to it.
func tieOf(member, u *unit) tie {
	switch {
	case slices.Contains(member.connections, u.name):
		return connection
	case slices.Contains(member.triggers, u.name) && IsService(u.name):
		return started
	case slices.Contains(u.triggers, member.name) && IsTrigger(u.name):
		return trigger
	case slices.Contains(u.partOf, member.name):
		return declared
	case !slices.Contains(member.pulls, u.name), IsMount(u.name) && u.file == "":
		return noTie
	case slices.Contains(member.takesDown, u.name):
		return declared
	case IsMount(u.name), preparesMount(u.name):
		return pulled
	case IsMount(member.name): // a daemon that file systems need
		return noTie
	case IsTarget(member.name) && units.Local(u.name) == "":
		return grouped
	// A package's unit that says nothing else may have users that systemd does not know.
	case !u.packaged(), u.unneeded, hasAnyPrefix(u.name, stem(member.name)+"-", stem(member.name)+"@"):
		return pulled
	}
	return noTie
}

func stem(name string) string { return strings.TrimSuffix(name, path.Ext(name)) }

// unloadedTriggers returns the triggers that have a service's name and a file. systemd forgets a
// trigger that is neither enabled nor active.
func unloadedTriggers(u *unit) (names []string) {
	if !IsService(u.name) || u.file == "" {
		return nil
	}
	for _, suffix := range triggerTypes {
		name := stem(u.name) + suffix
		for _, dir := range []string{path.Dir(u.file), "/etc/systemd/system"} {
			if _, err := os.Lstat(path.Join(dir, name)); err == nil {
				names = append(names, name)
			}
		}
	}
	return names
}

// findShared notes the members that something outside the service uses too.
func (s *search) findShared(ctx context.Context) error {
	for name, u := range s.members {
		if u == s.main {
			continue
		}
		for _, user := range s.usersOf(u) {
			if s.members[user] != nil || strings.HasPrefix(user, "clusd-") {
				continue
			}
			shares, err := s.shares(ctx, user, u)
			if err != nil {
				return err
			}
			if shares && (s.shared[name] == "" || startsAtBoot(user)) {
				s.shared[name] = user
			}
		}
	}
	return nil
}

// usersOf returns the units that could share a member.
func (s *search) usersOf(u *unit) []string {
	switch how := s.ties[u.name]; {
	case how > declared:
		return nil
	case how == declared:
		return u.partOf
	case IsMount(u.name):
		return slices.Concat(u.pulledBy, u.triggeredBy)
	}
	return u.pulledBy
}

// shares reports whether a unit outside the service keeps a member from being a part.
func (s *search) shares(ctx context.Context, user string, member *unit) (bool, error) {
	switch {
	case s.ties[member.name] != pulled: // a target may only be a handle for several services
		return !IsTarget(user) || s.taken[user] && s.ties[member.name] == grouped, nil
	case !IsMount(member.name), !IsMount(user) && (startsAtBoot(user) || s.taken[user]):
		return true, nil
	}
	// Neither a job such as a backup nor a mount made by hand may keep a file system on two nodes.
	u, err := s.unit(ctx, user)
	if err != nil {
		return false, err
	}
	if IsMount(user) {
		return slices.ContainsFunc(slices.Concat(u.pulledBy, u.triggeredBy), func(name string) bool { return !IsMount(name) }), nil
	}
	return u.enabled() || u.up() && len(u.triggeredBy) == 0, nil
}

// startsAtBoot reports whether the user of a mount is the machine itself, and no service.
func startsAtBoot(user string) bool {
	return !IsService(user) && !IsSocket(user) || units.Needed(user) != ""
}

func (s *search) result(ctx context.Context) (found Service, err error) {
	found = Service{Main: s.main.name, SharedMounts: map[string]string{}, units: s.members}
	for _, name := range slices.Sorted(maps.Keys(s.members)) {
		switch {
		case name == s.main.name:
		case s.ties[name] == connection, s.members[name].isPassing():
			found.Passing = append(found.Passing, name)
		case s.ties[name] == trigger:
			found.Triggers = append(found.Triggers, name)
		default:
			found.Parts = append(found.Parts, name)
		}
	}
	for name, user := range s.shared {
		if IsMount(name) && !startsAtBoot(user) {
			found.SharedMounts[name] = user
		}
	}
	slices.Sort(s.guarded)
	found.ClusterMounts = slices.Compact(s.guarded)
	found.Dependents, err = s.dependents(ctx, s.members)
	return found, err
}
