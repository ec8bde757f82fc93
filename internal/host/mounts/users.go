package mounts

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
)

// UsersOf returns the processes that have a file or a directory open through one of the mounts,
// except for the spared ones.
func UsersOf(busy []Mount) (pids []int) {
	isBusy := func(place string) bool {
		return slices.ContainsFunc(busy, func(m Mount) bool { return m.ID == place })
	}
	dirs, _ := filepath.Glob("/proc/[0-9]*") // only a bad pattern is an error
	for _, dir := range dirs {
		if slices.ContainsFunc(PlacesOf(dir), isBusy) && !Spared(dir) {
			pid, _ := strconv.Atoi(filepath.Base(dir)) // the pattern begins with a digit
			pids = append(pids, pid)
		}
	}
	return pids
}

// Spared reports whether a resource host must not kill a process in order to free a mount. dir is
// its directory in /proc.
func Spared(dir string) bool {
	pid, err := strconv.Atoi(filepath.Base(dir))
	return err != nil || slices.Contains([]int{1, os.Getpid(), os.Getppid()}, pid) || isOtherHost(dir)
}

// PlacesOf returns the mount ID and the device number of each file that a process uses. dir is its
// directory in /proc. Both are needed: btrfs has a device number for each subvolume, and Linux
// before 5.8 reports no mount ID. Open block devices are listed too.
func PlacesOf(dir string) []string {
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

// mappingsOf returns the memory map of a process, or "" if that does not come within a second. A
// page fault that waits for a device can block the map.
func mappingsOf(dir string) string {
	select {
	case read := <-mappingReads.DoChan(dir, func() (any, error) { return os.ReadFile(filepath.Join(dir, "maps")) }):
		text, _ := read.Val.([]byte) // empty if the process has exited
		return string(text)
	case <-time.After(time.Second):
		return ""
	}
}
