// Package blockdev finds and inspects the block devices of this machine.
package blockdev

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"clusd/internal/api/disks"
)

// NoMatch is the exit status with which blkid(8) says that it has found nothing.
const NoMatch = 2

// Blkid runs blkid(8) and returns its output. NoMatch is not an error.
type Blkid func(args ...string) (string, error)

// FindTag returns the devices that carry a tag. udev does not notice what another node writes to a
// shared disk, so its link may be missing or stale. The link is tried first all the same, because a
// search reads every disk and waits for a dead one.
func FindTag(tag string, blkid Blkid) ([]string, error) {
	if device, err := filepath.EvalSymlinks(disks.UdevLink(tag)); err == nil && len(StackedOn(SysfsDir(device))) == 0 {
		if found, failed := Tagged(tag, blkid, device); failed != nil || len(found) > 0 {
			return []string{device}, failed
		}
	}
	all, err := Tagged(tag, blkid)
	// Each path of a multipath device shows the tag, too.
	return slices.DeleteFunc(slices.Clone(all), func(device string) bool {
		above := StackedOn(SysfsDir(device))
		return slices.ContainsFunc(all, func(other string) bool { return slices.Contains(above, Number(other)) })
	}), err
}

// Tagged returns those of the devices that carry a tag. Without devices it reads all of the node.
func Tagged(tag string, blkid Blkid, devices ...string) ([]string, error) {
	out, err := blkid(append([]string{"-c", os.DevNull, "-o", "device", "-t", tag}, devices...)...)
	if err != nil {
		return nil, fmt.Errorf("look for %s: %w", tag, err)
	}
	return slices.DeleteFunc(strings.Split(out, "\n"), func(line string) bool { return Number(line) == "" }), nil
}

// Number returns the major:minor of a block device, or "".
func Number(path string) string {
	var s unix.Stat_t
	if unix.Stat(path, &s) != nil || s.Mode&unix.S_IFMT != unix.S_IFBLK {
		return ""
	}
	return fmt.Sprintf("%d:%d", unix.Major(s.Rdev), unix.Minor(s.Rdev))
}

// Resolved follows the symbolic links in a path, as mount(8) does. Paths in the mount table contain
// none.
func Resolved(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	return path
}

// Attribute reads a sysfs file. It returns "" on failure.
func Attribute(dir, name string) string {
	b, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return ""
	}
	return strings.TrimRight(string(b), " \n\x00")
}

// SysfsDir returns the sysfs directory of a block device. For any other file it has no attributes.
func SysfsDir(device string) string {
	return Resolved(filepath.Join("/sys/dev/block", Number(device)))
}

// StackedOn returns the major:minor numbers of the devices that are built on the one in a sysfs
// directory. For a partition it includes those built on its disk.
func StackedOn(dir string) []string {
	holders, _ := filepath.Glob(filepath.Join(dir, "holders/*")) // only a bad pattern is an error
	var numbers []string
	for _, holder := range holders {
		numbers = append(append(numbers, Attribute(holder, "dev")), StackedOn(Resolved(holder))...)
	}
	if Attribute(dir, "partition") != "" {
		numbers = append(numbers, StackedOn(filepath.Dir(dir))...)
	}
	return numbers
}
