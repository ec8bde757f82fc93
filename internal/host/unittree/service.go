// Package unittree asks systemd which units make up a service.
package unittree

import (
	"context"
	"maps"
	"path"
	"slices"

	"github.com/coreos/go-systemd/v22/dbus"
)

// Service is a unit with all that belongs to it on this machine. The lists are sorted.
type Service struct {
	Main     string   // systemd's own name for the unit, which is no alias
	Parts    []string // the units that run for it alone, including mounts
	Triggers []string // the sockets, timers and paths that start it or a part

	// Passing are parts that come and go, and are not worth a reservation: the connections of a socket
	// with Accept=yes, transient units, and idle instances that nothing starts.
	Passing []string
	// Dependents are the running units outside the service that its stop takes down.
	Dependents []string
	// ClusterMounts are the mounts that it needs and another resource makes, with their checks.
	ClusterMounts []string
	// SharedMounts maps each mount that is made on demand, but is no part, to a unit that shares it.
	SharedMounts map[string]string

	units map[string]*unit // of Units and Passing
}

// Units returns the main unit, the parts and the triggers.
func (s Service) Units() []string { return slices.Concat([]string{s.Main}, s.Parts, s.Triggers) }

// Running reports whether one of the service's units was active when it was read.
func (s Service) Running(name string) bool { return s.units[name] != nil && s.units[name].up() }

// Loaded reports whether systemd could load one of the service's units.
func (s Service) Loaded(name string) bool { return s.units[name] != nil && s.units[name].loaded() }

// Enabled reports whether one of the service's units is enabled.
func (s Service) Enabled(name string) bool { return s.units[name] != nil && s.units[name].enabled() }

// TriggersOf returns the units that start one of the service's units on demand.
func (s Service) TriggersOf(name string) []string {
	if u := s.units[name]; u != nil {
		return u.triggeredBy
	}
	return nil
}

// Pulled returns the units of the service that a start of its main unit starts, beginning with
// that.
func (s Service) Pulled() []string {
	found := []string{s.Main}
	for i := 0; i < len(found) && s.units[found[i]] != nil; i++ {
		for _, name := range s.units[found[i]].pulls {
			if s.units[name] != nil && !slices.Contains(found, name) {
				found = append(found, name)
			}
		}
	}
	return found
}

// Outdated reports whether a file of the service has changed since systemd read it.
func (s Service) Outdated() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(s.units)), func(u *unit) bool { return u.outdated })
}

// StopOrder splits units of the service into steps. A unit comes in an earlier step than those that
// it starts after.
func (s Service) StopOrder(names []string) (steps [][]string) {
	depths := map[string]int{}
	var depth func(name string) int
	depth = func(name string) int {
		if _, seen := depths[name]; seen || s.units[name] == nil {
			return depths[name]
		}
		depths[name] = 0 // ends a cycle
		for _, earlier := range s.units[name].after {
			if s.units[earlier] != nil {
				depths[name] = max(depths[name], depth(earlier)+1)
			}
		}
		return depths[name]
	}
	byDepth := map[int][]string{}
	for _, name := range names {
		byDepth[depth(name)] = append(byDepth[depth(name)], name)
	}
	for _, d := range slices.Backward(slices.Sorted(maps.Keys(byDepth))) {
		steps = append(steps, byDepth[d])
	}
	return steps
}

// IsService reports whether a unit has the type service.
func IsService(name string) bool { return path.Ext(name) == ".service" }

// IsMount reports whether a unit has the type mount.
func IsMount(name string) bool { return path.Ext(name) == ".mount" }

// IsSocket reports whether a unit has the type socket.
func IsSocket(name string) bool { return path.Ext(name) == ".socket" }

// IsTarget reports whether a unit has the type target.
func IsTarget(name string) bool { return path.Ext(name) == ".target" }

var triggerTypes = []string{".socket", ".timer", ".path"}

// IsTrigger reports whether a unit is a socket, a timer or a path.
func IsTrigger(name string) bool { return slices.Contains(triggerTypes, path.Ext(name)) }

// Read returns the service that a unit's name stands for. While systemd cannot load that unit, it
// adds what Remember has stored. A name that systemd does not accept stands for itself alone.
func Read(ctx context.Context, conn *dbus.Conn, name string) (Service, error) {
	return newGraph(conn, readTaken()).service(ctx, name)
}

// ReadAll returns the services of all resources that may run on this machine, by name. It records
// their main units and the mount points of other resources, which are then no parts of any service.
func ReadAll(ctx context.Context, conn *dbus.Conn, names, mountPoints []string) (map[string]Service, error) {
	g := newGraph(conn, map[string]bool{})
	for _, point := range mountPoints {
		g.taken[mountUnit(point)] = true
	}
	for _, name := range names {
		main, _, err := g.resolve(ctx, name)
		if err != nil {
			return nil, err
		}
		g.taken[main.name] = true
	}
	all := map[string]Service{}
	for _, name := range names {
		s, err := g.service(ctx, name)
		if err != nil {
			return nil, err
		}
		all[name] = s
	}
	return all, writeTaken(g.taken)
}
