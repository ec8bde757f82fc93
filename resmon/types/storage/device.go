package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"clusd/internal/api/disks"
	"clusd/internal/host/blockdev"
	"clusd/internal/host/mounts"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// foundDir holds a directory for each resource that has looked up a tag such as UUID=. In it, a
// link named after the tag leads to the device. The links exist from Online until the resource has
// stopped, so health checks and fresh hosts do not read other disks to find theirs.
const foundDir = "/run/clusd-devices"

// checkDevice returns an error if the value of Device is malformed, or may mean different disks on
// different nodes.
func checkDevice(device string) error {
	if device == "" {
		return nil
	}
	if err := disks.CheckName(device, "UUID="); err != nil {
		return fmt.Errorf("property Device: %w", err)
	}
	return nil
}

// deviceNames returns the values of Device or Devices.
func deviceNames(p types.Properties) []string {
	if name := p.Text("Device"); name != "" {
		return []string{name}
	}
	return p.Texts("Devices")
}

// missingDevice says which device of a resource this node does not see, or returns "". It skips
// tags, because finding one may read every disk.
func missingDevice(r types.Resource) string {
	for _, name := range deviceNames(r.Properties) {
		if _, err := os.Stat(name); filepath.IsAbs(name) && errors.Is(err, fs.ErrNotExist) {
			return "the device " + name + " does not exist"
		}
	}
	return ""
}

// devicesOf returns the paths on this node of the devices or files of a disk or a pool.
func devicesOf(r types.Resource) ([]string, error) {
	var paths []string
	for _, name := range deviceNames(r.Properties) {
		path, err := locate(r, name)
		if err != nil {
			return nil, err
		}
		paths = append(paths, path)
	}
	return paths, nil
}

// locate returns the path of a device on this node. It reads no disk: a tag means the device that
// findTags has recorded, or else the one that udev knows.
func locate(r types.Resource, device string) (string, error) {
	path := device
	if tag := disks.TagOf(device); tag != "" {
		path = filepath.Join(foundDir, r.ID, tag)
		if _, err := os.Lstat(path); err != nil {
			path = disks.UdevLink(tag)
		}
	}
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", notVisible(device, err)
	}
	s, err := os.Stat(path)
	switch {
	case err != nil:
		return "", err
	case s.Mode()&(os.ModeDevice|os.ModeCharDevice) != os.ModeDevice && !s.Mode().IsRegular():
		return "", fmt.Errorf("property Device: %s is neither a block device nor a file", path)
	}
	return path, nil
}

func notVisible(device string, cause error) error {
	return fmt.Errorf("property Device: this node does not see %s: connect it, or take the node out of the possible owners: %w", device, cause)
}

// findTags finds and records the device of each tag of a resource.
func findTags(ctx context.Context, env types.Env, r types.Resource) error {
	for _, name := range deviceNames(r.Properties) {
		tag := disks.TagOf(name)
		if tag == "" {
			continue
		}
		device, err := findTag(ctx, env, tag)
		if err != nil {
			return err
		}
		if err = recordTag(r, tag, device); err != nil {
			return err
		}
	}
	return nil
}

// findTag returns the one device that carries a tag.
func findTag(ctx context.Context, env types.Env, tag string) (string, error) {
	found, err := blockdev.FindTag(tag, blkid(ctx, env))
	switch {
	case err != nil:
		return "", err
	case len(found) == 0:
		return "", notVisible(tag, errors.New("no block device has this tag"))
	case len(found) > 1:
		return "", fmt.Errorf("property Device: %s is ambiguous on this node (%s): use a link in /dev/disk/by-id", tag, strings.Join(found, ", "))
	}
	return found[0], nil
}

// blkid runs that program in a resource's scope.
func blkid(ctx context.Context, env types.Env) blockdev.Blkid {
	return func(args ...string) (string, error) {
		out, err := tool.Run(ctx, env, "blkid", args...)
		if tool.ExitStatus(err) == blockdev.NoMatch {
			err = nil
		}
		return out, err
	}
}

// findMounted records the device that is mounted at the resource's mount point if it carries one of
// the resource's tags. A probe thus finds a mount made by hand, whatever udev knows.
func findMounted(ctx context.Context, env types.Env, r types.Resource) {
	m, there, err := mounts.At(r.Properties.Text("MountPoint"))
	if err != nil || !there || blockdev.Number(m.Source) == "" {
		return
	}
	if devices, _ := devicesOf(r); backs(m, devices) { // devices that are not visible back nothing
		return
	}
	for _, name := range deviceNames(r.Properties) {
		if tag := disks.TagOf(name); tag != "" {
			// A failure is ignored: a mount that is not known to be the resource's is left alone.
			if found, _ := blockdev.Tagged(tag, blkid(ctx, env), m.Source); len(found) > 0 {
				_ = recordTag(r, tag, m.Source)
			}
		}
	}
}

func recordTag(r types.Resource, tag, device string) error {
	link := filepath.Join(foundDir, r.ID, tag)
	if err := errors.Join(os.MkdirAll(filepath.Dir(link), 0o755), os.RemoveAll(link)); err != nil {
		return err
	}
	return os.Symlink(device, link)
}

// forgetTags removes the recorded devices of a resource that has stopped.
func forgetTags(r types.Resource) error { return os.RemoveAll(filepath.Join(foundDir, r.ID)) }
