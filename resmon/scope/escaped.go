package scope

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// A process that has left its scope is in a cgroup that belongs to no resource. The search for it
// reads only those cgroups, so its cost does not depend on the number of resources.

// rootName matches the cgroup of any node's Root. Several nodes may share a machine.
var rootName = regexp.MustCompile(`^clusd-\d+-[0-9a-f]+$`)

// candidates returns the processes that may belong to a Whole scope: those in its cgroup, those
// found earlier, and those in no resource's cgroup. A process may appear twice.
func (s *Scope) candidates() ([]proc, error) {
	// The scope's cgroup comes first, so that a process that is just leaving is in one of the lists.
	pids, err := within(s.dir())
	if err != nil {
		return nil, err
	}
	own, err := withMarks(describe(append(pids, s.strays.pids()...)))
	if err != nil {
		return nil, err
	}
	outside, err := s.launcher.sharedScans.take(s.root.scanOutside)
	return append(own, outside...), err
}

// scanOutside returns the processes that are in no resource's cgroup. It returns all processes if
// a part of the hierarchy cannot be read.
func (r Root) scanOutside() ([]proc, error) {
	top, ok := hierarchyTop(r.Cgroup)
	if !ok {
		return scan()
	}
	pids, err := r.outside(top)
	if err != nil {
		return scan()
	}
	slices.Sort(pids)
	return withMarks(describe(slices.Compact(pids)))
}

// hierarchyTop returns the machine's top cgroup, which is the only one without cgroup.events. ok is
// false in a container that sees only a subtree.
func hierarchyTop(dir string) (top string, ok bool) {
	for top = filepath.Dir(dir); ; top = filepath.Dir(top) {
		if _, err := os.Stat(filepath.Join(top, "cgroup.procs")); err != nil {
			return "", false
		}
		if _, err := os.Stat(filepath.Join(top, "cgroup.events")); err != nil {
			return top, errors.Is(err, fs.ErrNotExist)
		}
	}
}

// outside returns the processes at and below dir, except those below the cgroup of a Root.
func (r Root) outside(dir string) ([]int, error) {
	return collect(dir, func(path string) bool {
		return path != r.Cgroup && !rootName.MatchString(filepath.Base(path))
	})
}
