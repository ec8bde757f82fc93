package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"clusd/internal/host/blockdev"
	"clusd/internal/host/mounts"
)

// escapeMount escapes a path as the kernel does in its mount table.
func escapeMount(s string) string {
	return strings.NewReplacer(`\`, `\134`, " ", `\040`, "\t", `\011`, "\n", `\012`).Replace(s)
}

// mountsOf returns the mounts of the given devices or files.
func mountsOf(pid string, devices []string) ([]mounts.Mount, error) {
	all, err := mounts.Of(pid)
	return slices.DeleteFunc(all, func(m mounts.Mount) bool { return !backs(m, devices) }), err
}

// on returns the foreign mounts on top of ours, oldest first. They block an unmount although no
// process uses them. It follows parent IDs, not paths, because older mounts may be hidden under
// ours.
func on(ours []mounts.Mount) ([]mounts.Mount, error) {
	all, err := mounts.Of("self")
	parents, are := map[string]string{}, map[string]bool{}
	for _, m := range all {
		parents[m.ID] = m.Parent
	}
	for _, m := range ours {
		are[m.ID] = true
	}
	return slices.DeleteFunc(all, func(m mounts.Mount) bool {
		at := m.Parent
		// The root mount is its own parent, or its parent is not in the table.
		for at != parents[at] && !are[at] {
			at = parents[at]
		}
		return are[m.ID] || !are[at]
	}), err
}

// backs reports whether a mount is of one of the devices, or of a loop device for one of the
// files.
func backs(m mounts.Mount, devices []string) bool {
	return slices.ContainsFunc(devices, func(d string) bool {
		if d == "" { // "" would match any device without a backing file
			return false
		}
		n := blockdev.Number(d)
		return m.Source == d || backing(m.Source) == d || n != "" && (n == m.Device || n == blockdev.Number(m.Source)) // btrfs has its own numbers
	})
}

// backing returns the file behind a loop device, or "".
func backing(device string) string {
	b, err := os.ReadFile(filepath.Join("/sys/block", filepath.Base(device), "loop/backing_file"))
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(strings.TrimSpace(string(b)), " (deleted)")
}

// place creates a mount point and returns its resolved path.
func place(point string) (string, error) {
	if err := os.MkdirAll(point, 0o755); err != nil {
		return "", fmt.Errorf("property MountPoint: %w", err)
	}
	return filepath.EvalSymlinks(point)
}
