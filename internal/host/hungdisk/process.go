package hungdisk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// OnlyStuck reports whether a resource's disk was given up, and none of its processes can run code
// of its own again. list returns those processes. The result is false if there are none.
func OnlyStuck(resource string, list func() ([]int, error)) bool {
	if !covers(resource) {
		return false
	}
	pids, err := list()
	if err != nil || len(pids) == 0 || slices.ContainsFunc(pids, mayRun) {
		return false
	}
	// A process may have forked between the first list and its death.
	later, err := list()
	return err == nil && !slices.ContainsFunc(later, func(pid int) bool { return !slices.Contains(pids, pid) })
}

// mayRun reports whether any thread of a process may return from the kernel.
func mayRun(pid int) bool {
	dir := filepath.Join("/proc", strconv.Itoa(pid), "task")
	threads, err := os.ReadDir(dir)
	if err != nil {
		return !exited(err)
	}
	return slices.ContainsFunc(threads, func(thread fs.DirEntry) bool {
		stat, failed := os.ReadFile(filepath.Join(dir, thread.Name(), "stat"))
		return !exited(failed) && !threadEnds(string(stat))
	})
}

func exited(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESRCH) }

// threadEnds reports whether a stat file shows a thread that has exited, or that sleeps
// uninterruptibly and exits when it wakes.
func threadEnds(stat string) bool {
	const (
		// The fields are counted from behind the name.
		stateField   = 0
		flagsField   = 6
		pendingField = 28

		exiting = 0x4 // PF_EXITING of Linux
		killed  = 1 << (unix.SIGKILL - 1)
	)
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) <= pendingField {
		return false
	}
	flags, _ := strconv.ParseUint(fields[flagsField], 10, 64)     // 0 proves nothing
	pending, _ := strconv.ParseUint(fields[pendingField], 10, 64) // likewise
	state := fields[stateField]
	return state == "Z" || state == "X" || state == "D" && (flags&exiting != 0 || pending&killed != 0)
}
