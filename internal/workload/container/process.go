package container

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"clusd/internal/workload/tool"
)

// podman answers from its records, which can be wrong, and it can hang. This file finds a
// container's processes in the kernel.

// containerProcesses returns the live processes of the containers with the given IDs, including
// their monitors (conmon).
func containerProcesses(ids []string) ([]int, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	all, err := procfs.AllProcs()
	if err != nil {
		return nil, fmt.Errorf("list processes: %w", err)
	}
	var pids []int
	var errs []error
	for _, p := range all {
		found, failed := inContainer(p, ids)
		if found {
			pids = append(pids, p.PID)
		}
		if !errors.Is(failed, fs.ErrNotExist) && !errors.Is(failed, unix.ESRCH) { // it has exited
			errs = append(errs, failed)
		}
	}
	return pids, errors.Join(errs...)
}

// inContainer reads only the command line of conmon, because that read can hang for a process that
// waits for a device.
func inContainer(p procfs.Proc, ids []string) (bool, error) {
	stat, err := p.Stat()
	if err != nil || tool.HasEnded(stat) {
		return false, err
	}
	if stat.Comm == "conmon" {
		args, _ := p.CmdLine() // it may have exited
		if slices.ContainsFunc(ids, func(id string) bool { return slices.Contains(args, id) }) {
			return true, nil
		}
	}
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", p.PID))
	groups := string(b)
	return slices.ContainsFunc(ids, func(id string) bool {
		return strings.Contains(groups, "/libpod-"+id) || strings.Contains(groups, "/libpod-payload-"+id)
	}), err
}
