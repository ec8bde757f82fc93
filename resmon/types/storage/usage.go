package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"clusd/internal/api/disks"
	"clusd/internal/host/blockdev"
	"clusd/internal/host/mounts"
)

// usage records which block devices this node uses, or is configured to use.
type usage struct {
	mounts []mounts.Mount
	open   map[string]string // the ID of a process that has the device open, by path
	named  map[string]string // what names the device, by tag in lower case or by major:minor
}

// readUsage collects the usage. resources is disks.ScanRequest.Named.
func readUsage(resources map[string]string) (*usage, error) {
	all, err := mounts.Of("self")
	if err != nil {
		return nil, err
	}
	u := &usage{mounts: all, open: openDevices(), named: map[string]string{}}
	fstab, _ := os.ReadFile("/etc/fstab") // a node need not have one
	for line := range strings.Lines(string(fstab)) {
		entry, _, _ := strings.Cut(line, "#")
		for _, name := range disks.DeviceNames(entry) {
			u.add(name, "it is listed in /etc/fstab")
		}
	}
	for name, resource := range resources {
		u.add(name, fmt.Sprintf("resource %q uses it", resource))
	}
	return u, nil
}

func (u *usage) add(name, problem string) {
	if tag := disks.TagOf(name); tag != "" {
		u.named[strings.ToLower(tag)] = problem
	} else if number := blockdev.Number(name); number != "" {
		u.named[number] = problem
	}
}

// openDevices finds the devices that processes have open. QEMU and databases use a disk in this
// way, without claiming it. Other scans and udev do not count.
func openDevices() map[string]string {
	open := map[string]string{}
	files, _ := filepath.Glob("/proc/[0-9]*/fd/*") // only a bad pattern is an error
	for _, file := range files {
		target, _ := os.Readlink(file) // it may have been closed
		if !strings.HasPrefix(target, "/dev/") || open[target] != "" || blockdev.Number(target) == "" {
			continue
		}
		process := filepath.Dir(filepath.Dir(file))
		switch name, pid := blockdev.Attribute(process, "comm"), filepath.Base(process); name {
		case "", "blkid", "systemd-udevd", "(udev-worker)", "multipathd":
		default:
			if pid != fmt.Sprint(os.Getpid()) {
				open[target] = fmt.Sprintf("%s (%s)", pid, name)
			}
		}
	}
	return open
}

// active says how the node uses a disk or one of its partitions now, or returns "".
func (u *usage) active(d linkedDisk) string {
	for _, device := range d.devices() {
		for _, m := range u.mounts {
			if backs(m, []string{device.path}) {
				return "it is mounted at " + m.Point
			}
		}
		switch dir := blockdev.SysfsDir(device.path); {
		case len(blockdev.StackedOn(dir)) > 0:
			return "another device, such as an LVM volume, is built on it"
		case blockdev.Attribute(dir, "ro") == "1":
			return "it is write-protected"
		case u.open[device.path] != "":
			return "process " + u.open[device.path] + " has it open"
		}
	}
	return ""
}

// configured says what names a disk, one of its partitions or one of its tags, or returns "".
func (u *usage) configured(d linkedDisk, tags []string) string {
	var keys []string
	for _, device := range d.devices() {
		keys = append(keys, blockdev.Number(device.path))
	}
	for _, key := range append(keys, tags...) {
		if problem := u.named[strings.ToLower(key)]; problem != "" {
			return problem
		}
	}
	return ""
}
