package sandbox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"clusd/internal/host/mounts"
)

// sharedCache is where clusd stores the descriptions of OCF agents. Without it, each job would ask
// some hundred agents to describe themselves. Its files are named after their content.
const sharedCache = "/var/cache/clusd"

// sourceLayer names the overlay on the source tree.
const sourceLayer = "source"

// mountAll builds the job's file systems. The changes of its overlays go to the directory own.
func (s settings) mountAll(own string) error {
	machine, err := mounts.Of("self")
	if err != nil {
		return err
	}
	if err = unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("keep mounts private: %w", err)
	}
	// These two are prepared first, because the overlay on /var may cover them.
	source, cache := filepath.Join(own, "source"), filepath.Join(own, "cache")
	if err = errors.Join(os.MkdirAll(sharedCache, 0o755), bind(sharedCache, cache), overlay(own, sourceLayer, s.Source, source)); err != nil {
		return err
	}
	return errors.Join(
		overlay(own, "etc", "/etc", "/etc"),
		overlay(own, "var", "/var", "/var"),
		bind(cache, sharedCache),
		bind(source, s.Source),
		unix.Unmount(cache, unix.MNT_DETACH),
		unix.Unmount(source, unix.MNT_DETACH),
		mount("tmpfs", "/run", "tmpfs", "mode=755"),
		mount("tmpfs", "/run/lock", "tmpfs", "mode=1777"),
		mount("tmpfs", "/dev/shm", "tmpfs", "mode=1777"),
		mount("proc", "/proc", "proc", ""),
		remountSys(machine),
	)
}

// mount creates the directory point if it is missing, and mounts a file system there.
func mount(source, point, kind, options string) error {
	return mountWith(0, source, point, kind, options)
}

func bind(source, point string) error { return mountWith(unix.MS_BIND, source, point, "", "") }

func mountWith(flags uintptr, source, point, kind, options string) error {
	if err := errors.Join(os.MkdirAll(point, 0o755), unix.Mount(source, point, kind, flags, options)); err != nil {
		return fmt.Errorf("mount %s on %s: %w", source, point, err)
	}
	return nil
}

func upperDirectory(own, layer string) string { return filepath.Join(own, layer+"-changes") }

// overlay shows the directory lower at point, and keeps all changes in the directory own.
func overlay(own, layer, lower, point string) error {
	upper, work := upperDirectory(own, layer), filepath.Join(own, layer+"-work")
	if err := errors.Join(os.Mkdir(upper, 0o755), os.Mkdir(work, 0o755)); err != nil {
		return err
	}
	escaped := strings.NewReplacer(`\`, `\\`, ",", `\,`, ":", `\:`).Replace(lower)
	// Without volatile, each unmount would sync the whole disk, and stall the nodes of other jobs.
	return mount("overlay", point, "overlay", "volatile,lowerdir="+escaped+",upperdir="+upper+",workdir="+work)
}

// remountSys mounts sysfs and the cgroup hierarchies again. They show the network interfaces and the
// cgroups of the namespaces in which they were mounted.
func remountSys(machine []mounts.Mount) error {
	errs := []error{unix.Unmount("/sys", unix.MNT_DETACH), mount("sysfs", "/sys", "sysfs", "")}
	for _, m := range machine {
		if m.Point == "/sys/fs/cgroup" || strings.HasPrefix(m.Point, "/sys/fs/cgroup/") {
			errs = append(errs, mount(m.Source, m.Point, m.Type, hierarchyOptions(m)))
		}
	}
	return errors.Join(errs...)
}

// hierarchyOptions returns the options that select a hierarchy of cgroup v1. Only the machine may
// set any others.
func hierarchyOptions(m mounts.Mount) string {
	if m.Type != "cgroup" {
		return ""
	}
	options, _, _ := strings.Cut(m.Options, ",release_agent=")
	return options
}

// thawBelow thaws the file systems below dir. A process cannot be killed while it waits for a frozen
// one, and the sandbox would never end.
func thawBelow(dir string) {
	const ioctlThaw = 0xc0045878  // FITHAW
	table, _ := mounts.Of("self") // without it, nothing can be done
	for _, m := range table {
		if !strings.HasPrefix(m.Point, dir+"/") || !strings.HasPrefix(m.Source, "/dev/") {
			continue
		}
		if fd, err := unix.Open(m.Point, unix.O_RDONLY|unix.O_DIRECTORY, 0); err == nil {
			_ = unix.IoctlSetInt(fd, ioctlThaw, 0) // most are not frozen
			_ = unix.Close(fd)
		}
	}
}
