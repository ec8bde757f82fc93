package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/claims"
	"clusd/internal/api/disks"
	"clusd/internal/api/health"
	"clusd/internal/api/names"
	"clusd/internal/api/restypes"
	"clusd/internal/host/blockdev"
)

// This file finds the disks of resources among the file systems that a machine mounts at boot.

// storageOf is the storage of a resource, as one node names it.
type storageOf struct {
	resource    string
	devices     []string // paths and tags
	volumeGroup string
	mountPoint  string
}

// storageOn returns the storage of a resource on a node. ok is false if it has none.
func (r *resource) storageOn(node string) (s storageOf, ok bool) {
	p := r.properties
	s = storageOf{resource: r.name, mountPoint: p.Text("MountPoint")}
	switch kind := strings.ToLower(r.kind); {
	case kind == "physical disk":
		s.devices = []string{p.Text("Device")}
	case kind == "storage pool":
		s.devices = slices.Clone(p.Texts("Devices"))
		s.volumeGroup = p.Text("VolumeGroup")
	case strings.HasSuffix(kind, ":filesystem"): // the OCF agent
		s.devices = disks.DeviceNames(p.Text("device"))
		s.mountPoint = p.Text("directory")
	case restypes.Find(r.kind).ReplicatesDisk:
		s.devices = []string{fmt.Sprint("/dev/drbd", p.Number("Minor"))}
		for _, placement := range p.Texts("Devices") {
			if host, device, _ := strings.Cut(placement, "="); names.Equal(host, node) {
				s.devices = append(s.devices, device)
			}
		}
	}
	s.devices = slices.DeleteFunc(s.devices, func(name string) bool { return name == "" })
	return s, len(s.devices) > 0 || s.volumeGroup != ""
}

// device is what a name means on this node.
type device struct {
	key  string // equal for the spellings of one name
	tag  string // as in "UUID=...", if the name is one
	path string // of its block device, or "" if this node has none by that name
}

// find looks a name up without reading a disk.
func (m *machine) find(name string) device {
	d := device{key: claims.Device(name), tag: disks.TagOf(name)}
	if tagName.MatchString(name) {
		d.tag = name
		name = filepath.Join(m.root, disks.UdevLink(name))
	}
	if s, err := m.stat(name); err == nil && s.Mode()&(fs.ModeDevice|fs.ModeCharDevice) == fs.ModeDevice {
		d.path = blockdev.Resolved(name)
	}
	return d
}

// inVolumeGroup reports whether a device is a logical volume of a group.
func (d device) inVolumeGroup(group string) bool {
	name, mapped := strings.CutPrefix(d.key, "/dev/mapper/")
	if d.path != "" {
		name = blockdev.Attribute(blockdev.SysfsDir(d.path), "dm/name")
		mapped = true
	}
	volume, ours := strings.CutPrefix(name, strings.ReplaceAll(group, "-", "--")+"-")
	return mapped && ours && !strings.HasPrefix(volume, "-")
}

// overlaps reports whether two block devices are the same, or one is a part of the other or built
// on it.
func overlaps(a, b string) bool {
	within := func(upper, lower string) bool {
		dir := blockdev.SysfsDir(lower)
		return filepath.Dir(blockdev.SysfsDir(upper)) == dir || slices.Contains(blockdev.StackedOn(dir), blockdev.Number(upper))
	}
	return blockdev.Number(a) == blockdev.Number(b) || within(a, b) || within(b, a)
}

// mountFindings returns a finding for each boot mount that uses the storage of a resource. The
// error is that of a disk that could not be read. The findings are valid all the same.
func (w *BootWatch) mountFindings(ctx context.Context, m *machine, all []storageOf) (list []health.Condition, err error) {
	w.tags.expire()
	devices := make([][]device, len(all))
	for i, s := range all {
		for _, name := range s.devices {
			devices[i] = append(devices[i], m.find(name))
		}
	}
	for _, mount := range m.bootMounts() {
		source := m.find(mount.source)
		same := func(d device) bool {
			found, failed := w.same(ctx, source, d)
			err = cmp.Or(err, failed)
			return found
		}
		for i, s := range all {
			inPool := s.volumeGroup != "" && source.inVolumeGroup(s.volumeGroup)
			// Only the owner can see the tags on a logical volume or on a replicated disk.
			inItsPlace := source.path == "" && s.mountPoint != "" && mount.point == filepath.Clean(s.mountPoint)
			if inPool || inItsPlace || slices.ContainsFunc(devices[i], same) {
				list = append(list, health.Condition{
					Kind: health.UsedAtBoot, Text: fmt.Sprintf("the disk of resource %q is mounted at boot", s.resource),
					Cause: shorten(fmt.Sprintf("%s mounts %s, even while another node uses it", mount.origin, mount.source)), Advice: mount.remedy,
				})
				break
			}
		}
	}
	return list, err
}

// same reports whether two names mean one disk. udev does not notice a file system that another
// node has created, so a tag that it does not know is looked for on the other device.
func (w *BootWatch) same(ctx context.Context, a, b device) (bool, error) {
	switch {
	case a.key == b.key:
		return true, nil
	case a.path != "" && b.path != "":
		return overlaps(a.path, b.path), nil
	case a.path != "" && b.tag != "":
		return w.tags.has(ctx, a.path, b.tag)
	case b.path != "" && a.tag != "":
		return w.tags.has(ctx, b.path, a.tag)
	}
	return false, nil
}

// tagLifetime is how long the tags that were read from disks are trusted.
const tagLifetime = 10 * time.Minute

// tagReader reads the tags of disks, and remembers them.
type tagReader struct {
	blkid program
	known map[string][]string // by device: the results of claims.Device for its tags
	since time.Time
}

func (r *tagReader) expire() {
	if time.Since(r.since) > tagLifetime {
		r.known = map[string][]string{}
		r.since = time.Now()
	}
}

// has reports whether a block device carries a tag.
func (r *tagReader) has(ctx context.Context, device, tag string) (bool, error) {
	// An open device of LVM or DRBD cannot stop. udev reads those whenever this node starts them.
	dir := blockdev.SysfsDir(device)
	if strings.HasPrefix(blockdev.Attribute(dir, "dm/uuid"), "LVM-") || strings.HasPrefix(filepath.Base(dir), "drbd") {
		return false, nil
	}
	tags, known := r.known[device]
	if !known {
		out, err := r.blkid.run(ctx, "blkid", "-c", "/dev/null", "-o", "export", device)
		exit, exited := errors.AsType[*exec.ExitError](err)
		if blank := exited && exit.ExitCode() == blockdev.NoMatch; err != nil && !blank {
			return false, fmt.Errorf("read %s: %w", device, err)
		}
		for line := range strings.Lines(strings.ReplaceAll(out, `\`, "")) { // blkid escapes for a shell
			if tagName.MatchString(line) {
				tags = append(tags, claims.Device(strings.TrimSuffix(line, "\n")))
			}
		}
		r.known[device] = tags
	}
	return slices.Contains(tags, claims.Device(tag)), nil
}
