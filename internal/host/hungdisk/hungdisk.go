// Package hungdisk records the block devices of this machine that were given up while they hang. A
// process that waits for such a device cannot exit, and its file system cannot be unmounted. The record
// lets their resources count as stopped. "A disk that hangs" in internal/workload/drbd/DESIGN.md has the
// proof.
package hungdisk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"clusd/internal/host/atomicfile"
)

// records has one file for each device, with the IDs of its resources. It ends with the boot.
const records = "/run/clusd-hung"

func recordOf(device string) string {
	if target, err := filepath.EvalSymlinks(device); err == nil {
		device = target
	}
	return filepath.Join(records, filepath.Base(device))
}

// GiveUp records a device, and the resources that may wait for it. The caller has shut down the file
// systems of the device, and guarantees that its writes cannot reach the data of another node's run.
func GiveUp(device string, resources []string) error {
	if err := os.MkdirAll(records, 0o755); err != nil {
		return err
	}
	return atomicfile.WriteVolatile(recordOf(device), []byte(strings.Join(resources, "\n")), 0o644)
}

// Forget removes the record of a device, if there is one.
func Forget(device string) error {
	if err := os.Remove(recordOf(device)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// GivenUp reports whether a device has a record.
func GivenUp(device string) bool {
	info, err := os.Stat(recordOf(device))
	return err == nil && info.Mode().IsRegular()
}

// covers reports whether the record of any device names a resource.
func covers(resource string) bool {
	files, _ := os.ReadDir(records) // most machines never have it
	return slices.ContainsFunc(files, func(f fs.DirEntry) bool {
		text, _ := os.ReadFile(filepath.Join(records, f.Name())) // it may have been removed
		return slices.ContainsFunc(strings.Fields(string(text)), func(id string) bool { return strings.EqualFold(id, resource) })
	})
}
