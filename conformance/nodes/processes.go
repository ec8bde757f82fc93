package nodes

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// This file finds the processes that a node has started.

// Arguments that identify the helper processes of clusd, for Host.Signal.
const (
	Guardian     = "guardian"
	ResourceHost = "resource-host"
)

// Signal sends a signal to each process in the host's cgroup that has the given argument in its
// command line. It returns their number.
func (h *Host) Signal(argument string, s syscall.Signal) (count int, err error) {
	pids, err := h.ProcessesWith(argument)
	for _, pid := range pids {
		if failed := unix.Kill(pid, s); !errors.Is(failed, unix.ESRCH) {
			err = errors.Join(err, failed)
		}
	}
	return len(pids), err
}

// ProcessesWith returns the processes that Signal would reach.
func (h *Host) ProcessesWith(argument string) (pids []int, err error) {
	err = filepath.WalkDir(h.Group, func(dir string, entry fs.DirEntry, gone error) error {
		if gone != nil || !entry.IsDir() {
			return nil //nolint:nilerr // the cgroup of a resource is removed when the resource stops
		}
		procs, _ := os.ReadFile(filepath.Join(dir, "cgroup.procs")) // likewise
		for field := range strings.FieldsSeq(string(procs)) {
			line, _ := os.ReadFile("/proc/" + field + "/cmdline") // it may have exited
			if !slices.Contains(strings.Split(string(line), "\x00"), argument) {
				continue
			}
			pid, failed := strconv.Atoi(field)
			if failed != nil {
				return failed
			}
			pids = append(pids, pid)
		}
		return nil
	})
	return pids, err
}

// Inode returns the inode of the host's network namespace, by which a process can tell where it runs.
func (h *Host) Inode() (int64, error) {
	var st unix.Stat_t
	err := unix.Stat(netns(h.Namespace), &st)
	return int64(st.Ino), err
}
