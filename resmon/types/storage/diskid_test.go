//go:build system || long

package storage

import (
	"encoding/binary"
	"path/filepath"
	"testing"

	"clusd/internal/api/disks"
	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
)

// A disk publishes the ID that its control code returns. Each image file has a number of its own,
// the same in both control codes.
func TestDiskIdentity(t *testing.T) {
	n := start(t)
	numbers := map[uint32]bool{0: true}
	for i, point := range []string{filepath.Join(n.Dir, "mnt"), ""} {
		file := filepath.Join(t.TempDir(), "disk")
		tooltest.Shell(t, "truncate -s 16M %s && mkfs.ext4 -q %s", file, file)
		d := &disk{resource: tooltest.Resource(i+1, "Physical Disk", types.Properties{"Device": file, "MountPoint": point})}
		out, _ := d.Control(t.Context(), getDiskInfoEx, nil)
		info, err := disks.ParseInfo(out)
		out, _ = d.Control(t.Context(), getDiskNumberInfo, nil)
		if err != nil || numbers[info.Number] || binary.LittleEndian.Uint32(out) != info.Number {
			t.Errorf("number %d and % x, after %v: %v", info.Number, out, numbers, err)
		}
		numbers[info.Number] = true
		n.Run(resmon.Online, d.resource, resmon.Onlined)
		e := n.Wait("the ID", func(e resmon.Event) bool { return e.Kind == resmon.Published && e.Resource == d.resource.ID })
		if e.Published[disks.DetectedID] != info.ID.String() || e.Published[disks.DetectedDevice] != file {
			t.Errorf("published %v, want the ID %s", e.Published, info.ID)
		}
		n.Run(resmon.Offline, d.resource, resmon.Stopped)
	}
}
