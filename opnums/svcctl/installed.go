package svcctl

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// installed is a service of the machine that a Generic Service resource could run. Clients look a
// service up before they create a role for it. They can query it, but not start or stop it.
type installed struct {
	name, path string
	running    bool
}

// Directories of systemd's units, in order of precedence.
var unitDirs = []string{"etc/systemd/system", "run/systemd/system", "usr/local/lib/systemd/system", "usr/lib/systemd/system", "lib/systemd/system"}

// installedServices lists the services below a root directory, sorted by name. It reads only
// directories, and runs nothing. An init script counts as running if it has a PID file.
func installedServices(root string) []installed {
	exists := func(path string) bool {
		_, err := os.Lstat(filepath.Join(root, path))
		return err == nil
	}
	dirs, suffix, active := []string{"etc/init.d"}, "", func(name string) string { return "run/" + name + ".pid" }
	if exists("run/systemd/system") {
		dirs, suffix, active = unitDirs, ".service", func(name string) string { return "run/systemd/units/invocation:" + name + ".service" }
	}
	found, seen := map[string]installed{}, map[string]bool{strings.ToLower(serviceName): true}
	for _, dir := range dirs {
		entries, _ := os.ReadDir(filepath.Join(root, dir)) // most of the directories are optional
		for _, e := range entries {
			name, ok := strings.CutSuffix(e.Name(), suffix)
			if !ok || !validName(name) || strings.HasSuffix(name, "@") || seen[strings.ToLower(name)] {
				continue
			}
			seen[strings.ToLower(name)] = true
			// A masked unit is a link to /dev/null.
			if s, err := os.Stat(filepath.Join(root, dir, e.Name())); err == nil && s.Mode().IsRegular() && (suffix != "" || s.Mode()&0o111 != 0) {
				found[name] = installed{name, "/" + dir + "/" + e.Name(), exists(active(name))}
			}
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b installed) int { return strings.Compare(a.name, b.name) })
}

// others returns the services besides ClusSvc that clients may see.
func (s *Service) others() []installed {
	if s.ServicesRoot == "" {
		return nil
	}
	return installedServices(s.ServicesRoot)
}

// other finds one of those services by its name in any case, or returns nil.
func (s *Service) other(name string) *installed {
	for _, o := range s.others() {
		if strings.EqualFold(o.name, name) || strings.EqualFold(o.name+".service", name) {
			return &o
		}
	}
	return nil
}

// statusOf returns the status and the process ID of a service. nil is ClusSvc.
func (s *Service) statusOf(o *installed) (ServiceStatus, uint32) {
	switch {
	case o == nil:
		st := s.status()
		if st.State == stopped {
			return st, 0
		}
		return st, s.Process
	case o.running:
		return ServiceStatus{Type: ownProcess, State: running}, 0
	}
	return ServiceStatus{Type: ownProcess, State: stopped}, 0
}

// namesOf returns the key name and the display name of a service. nil is ClusSvc.
func namesOf(o *installed) (key, display string) {
	if o == nil {
		return serviceName, displayName
	}
	return o.name, o.name
}
