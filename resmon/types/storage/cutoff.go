package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/blockdev"
	"clusd/internal/host/grace"
	"clusd/internal/host/hungdisk"
	"clusd/internal/host/mounts"
)

// This file finds and removes the users of a block device that another type provides. It reads
// nothing from the device, whose I/O may be frozen.

// stack returns a device and all that are built on it: mapped volumes, arrays and loop devices.
func stack(device string) []string {
	devices := []string{device}
	loops, _ := filepath.Glob("/sys/block/loop*") // only a bad pattern is an error
	for i := 0; i < len(devices); i++ {
		above, _ := filepath.Glob(filepath.Join(blockdev.SysfsDir(devices[i]), "holders/*"))
		for _, loop := range loops {
			if backing(loop) == devices[i] {
				above = append(above, loop)
			}
		}
		for _, dir := range above {
			if path := "/dev/" + filepath.Base(dir); !slices.Contains(devices, path) {
				devices = append(devices, path)
			}
		}
	}
	return devices
}

// Users names the devices, mounts and processes that hold a block device, or returns "".
func Users(device string) string {
	devices := stack(device)
	var names []string
	for _, d := range devices[1:] {
		dir := blockdev.SysfsDir(d)
		if name := blockdev.Attribute(dir, "dm/name"); name != "" {
			d = "/dev/mapper/" + name
		}
		if strings.HasPrefix(blockdev.Attribute(dir, "dm/uuid"), "mpath-") {
			d += " of multipath (blacklist the device in multipath.conf)"
		}
		names = append(names, d)
	}
	all, _ := mountsOf("self", devices) // the text is only shown
	if rest := describe(holders(devices, opened(devices)...), all...); rest != "" {
		names = append(names, strings.TrimPrefix(rest, " by "))
	}
	return strings.Join(names, ", ")
}

// CutOff makes sure that no user of a block device learns the result of its I/O in flight. It kills
// the processes without waiting, and shuts the file systems down for the kernel's own servers.
func CutOff(device string) error {
	devices := stack(device)
	all, err := mountsOf("self", devices)
	for _, m := range all {
		shutDown(m)
	}
	grace.Kill(holders(devices, opened(devices)...))
	if len(all) == 0 && hungdisk.GivenUp(device) {
		releaseNFS(device)
	}
	return err
}

// shutdownWait limits the wait for a sign that a shutdown has taken effect.
const shutdownWait = time.Second

// shutDown returns once a file system fails all calls, or has refused that. The shutdown itself then
// writes to the device, so its goroutine lasts until the device answers.
func shutDown(m mounts.Mount) {
	root, err := os.OpenFile(m.Point, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return // it is unmounted, or shut down already
	}
	effective, returned := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(returned)
		defer root.Close() //nolint:errcheck // only read
		var s unix.Stat_t
		if unix.Fstat(int(root.Fd()), &s) == nil && fmt.Sprintf("%d:%d", unix.Major(s.Dev), unix.Minor(s.Dev)) == m.Device {
			_ = blockdev.ShutDown(root) // not all file systems can
		}
	}()
	go func() {
		for {
			select {
			case <-returned:
			case <-time.After(time.Millisecond):
				if !isShutDown(m) {
					continue
				}
			}
			close(effective)
			return
		}
	}()
	select {
	case <-effective:
	case <-time.After(shutdownWait):
	}
}

// isShutDown reports whether a file system fails all calls. It may wait for the device if not.
func isShutDown(m mounts.Mount) bool {
	_, err := unix.Lgetxattr(m.Point, "trusted.clusd", nil)
	return errors.Is(err, unix.EIO)
}
