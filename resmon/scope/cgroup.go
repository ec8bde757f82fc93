package scope

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"clusd/internal/host/cgroups"
	"clusd/internal/host/mounts"
)

// NewCgroup creates the cgroup for a Root below this process's own cgroup. It fails if the unified
// hierarchy is missing or read-only.
func NewCgroup(name string) (string, error) {
	mount, err := unifiedMount()
	if err != nil {
		return "", err
	}
	own, err := ownCgroup()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(mount, own, name)
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return dir, nil
}

// RemoveAll removes the root's empty cgroups.
func (r Root) RemoveAll() error {
	if r.Cgroup == "" {
		return nil
	}
	return removeTree(r.Cgroup)
}

// Cgroups returns the IDs of the scopes that have a cgroup.
func (r Root) Cgroups() (ids []string, err error) {
	if r.Cgroup == "" {
		return nil, nil
	}
	entries, err := os.ReadDir(r.Cgroup)
	if cgroups.Gone(err) {
		return nil, nil
	}
	for _, e := range entries {
		if e.IsDir() && validID.MatchString(e.Name()) {
			ids = append(ids, e.Name())
		}
	}
	return ids, err
}

func unifiedMount() (string, error) {
	table, err := mounts.Of("self")
	if err != nil {
		return "", err
	}
	for _, m := range table {
		if m.Type == "cgroup2" {
			return m.Point, nil
		}
	}
	return "", errors.New("no unified control group hierarchy (cgroup v2) is mounted")
}

func ownCgroup() (string, error) {
	b, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(b)) {
		if path, ok := strings.CutPrefix(strings.TrimSpace(line), "0::"); ok {
			return path, nil
		}
	}
	return "", errors.New("this process is in no unified control group")
}

func (s *Scope) dir() string { return filepath.Join(s.root.Cgroup, s.id) }

// openDir creates and opens the scope's cgroup.
func (s *Scope) openDir() (*os.File, error) {
	if err := s.renewKilled(); err != nil {
		return nil, err
	}
	// This also creates the root's cgroup, which is removed whenever it is empty.
	if err := os.MkdirAll(s.dir(), 0o755); err != nil {
		return nil, fmt.Errorf("create a control group: %w", err)
	}
	return os.OpenFile(s.dir(), unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
}

func cgroupEmpty(dir string) (bool, error) { return emptyUnless(cgroups.Populated(dir)) }

// emptyUnless negates whether a cgroup is populated. A missing cgroup is empty.
func emptyUnless(populated bool, err error) (bool, error) {
	if cgroups.Gone(err) {
		return true, nil
	}
	return !populated && err == nil, err
}

// killCgroup kills all processes below dir and removes the cgroups.
func killCgroup(ctx context.Context, dir string) error { return until(ctx, cgroupKilled(dir)) }

// cgroupKilled returns the step for until that killCgroup repeats.
func cgroupKilled(dir string) func() (bool, error) {
	return func() (bool, error) {
		empty, err := cgroupEmpty(dir)
		switch {
		case err != nil:
			return false, err
		case empty:
			// A busy cgroup is harmless: the next Kill or RemoveAll removes it.
			return true, ignoreBusy(removeTree(dir))
		}
		err = os.WriteFile(filepath.Join(dir, "cgroup.kill"), []byte("1"), 0)
		if cgroups.Gone(err) { // Linux before 5.14, or the cgroup is gone
			err = killEach(dir)
		}
		return false, err
	}
}

func ignoreBusy(err error) error {
	if errors.Is(err, unix.EBUSY) {
		return nil
	}
	return err
}

// killEach kills the processes in dir and its child cgroups one by one.
func killEach(dir string) error {
	pids, err := within(dir)
	for _, pid := range pids {
		_ = unix.Kill(pid, unix.SIGKILL) // it may have exited
	}
	return err
}

// contained returns the processes in the scope's cgroup, if it has one.
func (s *Scope) contained() ([]int, error) {
	if s.root.Cgroup == "" {
		return nil, nil
	}
	return within(s.dir())
}

// Processes returns the processes of the scope that need no search. Without a cgroup there are none.
func (s *Scope) Processes() ([]int, error) { return s.contained() }

// within returns the processes in dir and its child cgroups.
func within(dir string) ([]int, error) { return collect(dir, func(string) bool { return true }) }

// collect returns the processes in dir, and in the children of each cgroup for which descend is true.
func collect(dir string, descend func(path string) bool) (pids []int, err error) {
	var r procReader
	for todo := []string{dir}; len(todo) > 0; todo = todo[1:] {
		// A threaded cgroup refuses the read. One of its ancestors lists its processes.
		list, err := r.read(todo[0] + "/cgroup.procs")
		if err != nil && !cgroups.Gone(err) && !errors.Is(err, unix.EOPNOTSUPP) {
			return nil, err
		}
		for line := range bytes.FieldsSeq(list) {
			if pid, bad := strconv.Atoi(string(line)); bad == nil && pid > 1 {
				pids = append(pids, pid)
			}
		}
		if !descend(todo[0]) {
			continue
		}
		below, err := children(todo[0])
		if err != nil && !cgroups.Gone(err) {
			return nil, err
		}
		todo = append(todo, below...)
	}
	return pids, nil
}

// children returns the cgroups directly below dir. Most have none, but dozens of files. A directory
// has two links, and one more for each child.
func children(dir string) (paths []string, err error) {
	var info unix.Stat_t
	if err = unix.Stat(dir, &info); err == nil && info.Nlink == 2 {
		return nil, nil
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, err
}

// left reports whether a process has left the root's cgroup, whose name is unique.
func (r Root) left(pid int) bool {
	b, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	_, path, unified := strings.Cut("\n"+string(b), "\n0::")
	path, _, _ = strings.Cut(path, "\n")
	return err == nil && unified && !slices.Contains(strings.Split(path, "/"), filepath.Base(r.Cgroup))
}

// removeTree removes the cgroups at and below dir, deepest first.
func removeTree(dir string) error {
	entries, err := os.ReadDir(dir)
	if cgroups.Gone(err) {
		return nil
	}
	if err != nil {
		return err
	}
	var errs []error // a busy cgroup does not block its siblings
	for _, e := range entries {
		if e.IsDir() {
			errs = append(errs, removeTree(filepath.Join(dir, e.Name())))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if err := unix.Rmdir(dir); err != nil && !cgroups.Gone(err) {
		return fmt.Errorf("remove control group %s: %w", dir, err)
	}
	return nil
}
