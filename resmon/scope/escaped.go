package scope

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"golang.org/x/sys/unix"
)

// A process that has left its scope is in a cgroup that belongs to no resource. The search for it
// reads only those cgroups, so its cost does not depend on the number of resources.

// rootName matches the cgroup of any node's Root. Several nodes may share a machine.
var rootName = regexp.MustCompile(`^clusd-\d+-[0-9a-f]+$`)

// candidates returns the processes that may belong to the scope: those in its cgroup, those found
// earlier, and those in no resource's cgroup. A process may appear twice.
func (s *Scope) candidates() ([]proc, error) {
	// The scope's cgroup comes first, so that a process that is just leaving is in one of the lists.
	pids, err := s.contained()
	if err != nil {
		return nil, err
	}
	var r tagReader
	var all []proc
	own := map[int]bool{}
	for _, pid := range append(pids, s.strays.pids()...) {
		own[pid] = true
		p, _, failed := r.process(pid)
		if failed != nil {
			return nil, failed
		}
		if p.pid != 0 {
			all = append(all, p)
		}
	}
	outside, err := s.launcher.scanner.take(s.root)
	all = slices.Grow(all, len(outside))
	for _, p := range outside {
		if p.remembered && own[p.pid] {
			continue
		}
		if p.remembered && own[p.session] { // it may have left an earlier session of that number
			p.session, _ = unix.Getsid(p.pid)
		}
		all = append(all, p)
	}
	return all, err
}

// listOutside lists the processes that are in no resource's cgroup. It lists all processes if there
// are no cgroups, or if a part of the hierarchy cannot be read.
func (r Root) listOutside() (listing, error) {
	if r.Cgroup == "" {
		return listProc()
	}
	top, ok := hierarchyTop(r.Cgroup)
	if !ok {
		return listProc()
	}
	pids, err := r.outside(top)
	if err != nil {
		return listProc()
	}
	all, err := listProc()
	list := make(listing, len(pids))
	for _, pid := range pids {
		list[pid] = all[pid]
	}
	return list, err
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
