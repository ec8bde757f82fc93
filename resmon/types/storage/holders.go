package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"clusd/internal/host/blockdev"
	"clusd/internal/host/mounts"
)

// holders returns the processes that have an open file, working directory or root directory on the
// devices. If the devices are no longer mounted here, it also returns those that have them mounted
// in another namespace. others are further mounts, or results of opened, whose users count too.
func holders(devices []string, others ...mounts.Mount) []int {
	dirs, _ := filepath.Glob("/proc/[0-9]*") // only a bad pattern is an error
	places := make([][]string, len(dirs))
	for i, dir := range dirs {
		places[i] = mounts.PlacesOf(dir)
	}
	// After the scan, because the ID of a removed mount is soon reused.
	here, err := mountsOf("self", devices)
	if err != nil {
		return nil
	}
	ours := map[string]bool{}
	for _, m := range here {
		ours[m.ID] = true
		// A mount has another ID in other namespaces, and btrfs has its own device number, so match
		// that number too. Check the mount ID first, since m may be gone.
		var s unix.Statx_t
		if unix.Statx(unix.AT_FDCWD, m.Point, unix.AT_STATX_DONT_SYNC, unix.STATX_MNT_ID, &s) == nil && strconv.FormatUint(s.Mnt_id, 10) == m.ID {
			ours[fmt.Sprintf("%d:%d", s.Dev_major, s.Dev_minor)] = true
		}
	}
	// Not by device: all processes share pseudo file systems such as proc.
	for _, m := range others {
		ours[m.ID] = true
	}
	for _, d := range devices {
		ours[blockdev.Number(d)] = true
	}
	var pids []int
	copies := mountTables{}
	for i, dir := range dirs {
		holds := slices.ContainsFunc(places[i], func(p string) bool { return ours[p] })
		if !holds {
			// A copy of a mount in another namespace, as with PrivateTmp=, has an ID of its own.
			holds = slices.ContainsFunc(copies.of(dir, devices), func(m mounts.Mount) bool {
				return len(here) == 0 || slices.Contains(places[i], m.ID)
			})
		}
		if holds && !mounts.Spared(dir) {
			pid, _ := strconv.Atoi(filepath.Base(dir)) // the pattern begins with a digit
			pids = append(pids, pid)
		}
	}
	return pids
}

// mountTables caches the mounts of some devices by mount namespace and root directory.
type mountTables map[[2]string][]mounts.Mount

// of returns the mounts of the devices as the process with the given directory in /proc sees them.
func (t mountTables) of(dir string, devices []string) []mounts.Mount {
	namespace, unknown := os.Readlink(filepath.Join(dir, "ns/mnt"))
	root, _ := os.Readlink(filepath.Join(dir, "root")) // it may have exited
	if found, ok := t[[2]string{namespace, root}]; ok {
		return found
	}
	found, err := mountsOf(filepath.Base(dir), devices)
	if err == nil && unknown == nil {
		t[[2]string{namespace, root}] = found
	}
	return found
}

// opened returns entries for holders that match the device nodes themselves. An open device node,
// as with dd, does not block an unmount, but does block LVM.
func opened(devices []string) []mounts.Mount {
	files := make([]mounts.Mount, len(devices))
	for i, d := range devices {
		files[i].ID = "file " + blockdev.Number(d)
	}
	return files
}

// describe lists processes and foreign mounts for an error message.
func describe(pids []int, others ...mounts.Mount) string {
	var names []string
	for _, pid := range pids[:min(len(pids), 5)] {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		if err == nil {
			names = append(names, fmt.Sprintf("%s (%d)", strings.TrimSpace(string(b)), pid))
		}
	}
	for _, m := range others[:min(len(others), 5)] {
		names = append(names, "what is mounted at "+m.Point)
	}
	if len(names) == 0 {
		return ""
	}
	return " by " + strings.Join(names, ", ")
}
