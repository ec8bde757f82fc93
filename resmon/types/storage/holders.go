package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/singleflight"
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
		places[i] = placesOf(dir)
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
		pid, err := strconv.Atoi(filepath.Base(dir))
		if err != nil || pid == os.Getpid() || pid == os.Getppid() || pid == 1 {
			continue
		}
		holds := slices.ContainsFunc(places[i], func(p string) bool { return ours[p] })
		if !holds {
			// A copy of a mount in another namespace, as with PrivateTmp=, has an ID of its own.
			holds = slices.ContainsFunc(copies.of(dir, devices), func(m mounts.Mount) bool {
				return len(here) == 0 || slices.Contains(places[i], m.ID)
			})
		}
		if holds && !isOtherHost(dir) {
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

// placesOf returns the mount ID and the device number of each file that a process uses. Both are
// needed: btrfs has a device number for each subvolume, and Linux before 5.8 reports no mount ID.
// Open block devices are listed too.
func placesOf(dir string) []string {
	links := []string{"cwd", "root", "exe"}
	entries, _ := os.ReadDir(filepath.Join(dir, "fd")) // it may have exited
	for _, e := range entries {
		links = append(links, "fd/"+e.Name())
	}
	var places []string
	for _, l := range links {
		var s unix.Statx_t
		if err := unix.Statx(unix.AT_FDCWD, filepath.Join(dir, l), unix.AT_STATX_DONT_SYNC, unix.STATX_TYPE|unix.STATX_MNT_ID, &s); err != nil {
			if errors.Is(err, unix.EIO) { // XFS after a shutdown
				places = append(places, mountIDOf(filepath.Join(dir, l))...)
			}
			continue
		}
		places = append(places, strconv.FormatUint(s.Mnt_id, 10), fmt.Sprintf("%d:%d", s.Dev_major, s.Dev_minor))
		if s.Mode&unix.S_IFMT == unix.S_IFBLK {
			places = append(places, fmt.Sprintf("file %d:%d", s.Rdev_major, s.Rdev_minor))
		}
	}
	for line := range strings.Lines(mappingsOf(dir)) {
		var major, minor uint32
		if f := strings.Fields(line); len(f) > 5 {
			if n, _ := fmt.Sscanf(f[3], "%x:%x", &major, &minor); n == 2 && major+minor > 0 {
				places = append(places, fmt.Sprintf("%d:%d", major, minor))
			}
		}
	}
	return slices.Compact(places)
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

// isOtherHost reports whether a directory of /proc is that of a resource host of the same guardian.
// Such a host uses a disk only to check or stop it, and its death would fail all its resources.
func isOtherHost(dir string) bool {
	status, _ := os.ReadFile(filepath.Join(dir, "status")) // it may have exited
	if !strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", os.Getppid())) {
		return false
	}
	command, _ := os.ReadFile(filepath.Join(dir, "cmdline"))
	return strings.Contains(string(command), "\x00resource-host\x00")
}

var mountIDLine = regexp.MustCompile(`(?m)^mnt_id:\s*(\d+)`)

// mountIDOf returns the mount ID of a file without asking its file system, or nothing.
func mountIDOf(path string) []string {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer unix.Close(fd)                                         //nolint:errcheck // nothing is written
	info, _ := os.ReadFile(fmt.Sprint("/proc/self/fdinfo/", fd)) // then there is no match
	if match := mountIDLine.FindStringSubmatch(string(info)); match != nil {
		return match[1:]
	}
	return nil
}

var mappingReads singleflight.Group

// mappingsOf returns the memory map of a process, or "" if that does not come within a second. A page
// fault that waits for a device can block the map.
func mappingsOf(dir string) string {
	select {
	case read := <-mappingReads.DoChan(dir, func() (any, error) { return os.ReadFile(filepath.Join(dir, "maps")) }):
		text, _ := read.Val.([]byte) // empty if the process has exited
		return string(text)
	case <-time.After(time.Second):
		return ""
	}
}
