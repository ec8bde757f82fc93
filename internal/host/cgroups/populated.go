// Package cgroups tells whether a control group of the unified hierarchy has processes.
package cgroups

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// Gone reports whether err means that a cgroup is missing or being removed.
func Gone(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) }

// Populated reports whether the kernel counts a process in dir or below it. That may be one that has
// just exited, so a caller that asks only once needs PopulatedAfterExits.
func Populated(dir string) (bool, error) {
	events, err := os.ReadFile(filepath.Join(dir, "cgroup.events"))
	if err != nil {
		return false, err
	}
	if !bytes.Contains(events, []byte("populated ")) {
		return false, fmt.Errorf("%s/cgroup.events does not say whether it is populated", dir)
	}
	return !bytes.Contains(events, []byte("populated 0")), nil
}

// maxExitWait limits the wait for an exited process to get the CPU for the last time.
const maxExitWait = time.Second

// PopulatedAfterExits is like Populated, but waits while list returns no process. Linux (7.3, for one)
// can still count a process after its parent has reaped it.
//
// An empty list proves nothing by itself: it can miss a process that forks or changes its cgroup, and
// those of another PID namespace.
func PopulatedAfterExits(dir string, list func() ([]int, error)) (bool, error) {
	for began := time.Now(); ; time.Sleep(time.Millisecond) {
		late := time.Since(began) >= maxExitWait
		populated, err := Populated(dir)
		if err != nil || !populated || late {
			return populated, err
		}
		if pids, err := list(); err != nil || len(pids) > 0 {
			return true, err
		}
	}
}
