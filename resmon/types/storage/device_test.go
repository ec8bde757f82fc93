//go:build system || long

package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"clusd/internal/api/disks"
	"clusd/internal/host/blockdev"
	"clusd/internal/host/mounts"
	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// labeled returns a loop device with an ext4 file system of a label.
func labeled(t *testing.T, n *typetest.Node, name, label string) string {
	t.Helper()
	file := filepath.Join(n.Dir, name)
	loop := tooltest.Shell(t, "truncate -s 16M %s; mkfs.ext4 -q -L %s %[1]s; losetup -f --show %[1]s", file, label)
	t.Cleanup(func() { tooltest.Shell(t, "losetup -d %s", loop) })
	return loop
}

// hideUdev replaces udev's links with an empty directory.
func hideUdev(t *testing.T) {
	t.Helper()
	tooltest.Shell(t, "mkdir -p /dev/disk; mount -t tmpfs none /dev/disk; mkdir /dev/disk/by-label")
	t.Cleanup(func() { tooltest.Shell(t, "umount /dev/disk; rmdir --ignore-fail-on-non-empty /dev/disk") })
}

// A tag means the device that carries it, whether udev's link is missing, stale or right.
func TestDiskByTag(t *testing.T) {
	n := start(t)
	hideUdev(t)
	label, point := fmt.Sprint("tag", os.Getpid()), filepath.Join(n.Dir, "mnt")
	right, wrong := labeled(t, n, "right", label), labeled(t, n, "wrong", "other")
	link, uuid := disks.UdevLink("LABEL="+label), tooltest.Shell(t, "blkid -p -o value -s UUID %s", right)
	for i, c := range []struct{ device, linked string }{
		{"UUID=" + uuid, ""},
		{"LABEL=" + label, ""},
		{"LABEL=" + label, wrong},
		{link, wrong},
		{"LABEL=" + label, right},
	} {
		if c.linked != "" {
			tooltest.Shell(t, "ln -sfn %s %s", c.linked, link)
		}
		r := tooltest.Resource(i, "Physical Disk", types.Properties{"Device": c.device, "MountPoint": point})
		n.Run(resmon.Online, r, resmon.Onlined)
		if m, _, err := mounts.At(point); err != nil || m.Source != right {
			t.Errorf("%+v: %q is mounted, want %s: %v", c, m.Source, right, err)
		}
		if got, err := locate(r, c.device); got != right {
			t.Errorf("%+v: health checks read %q, want %s: %v", c, got, right, err)
		}
		n.Run(resmon.Offline, r, resmon.Stopped)
	}

	tooltest.Shell(t, "rm %s; mount %s %s", link, right, point)
	r := tooltest.Resource(9, "Physical Disk", types.Properties{"Device": "LABEL=" + label, "MountPoint": point})
	n.Run(resmon.Check, r, resmon.Active)
	n.Run(resmon.Terminate, r, resmon.Stopped)
	if _, there, err := mounts.At(point); there || err != nil {
		t.Errorf("the disk that was mounted by hand is still mounted: %v", err)
	}
	if left, _ := os.ReadDir(foundDir); len(left) > 0 {
		t.Errorf("stopped resources left %v", left)
	}
}

// A tag that no device carries, or that two carry, mounts nothing.
func TestDiskByTagRefused(t *testing.T) {
	n := start(t)
	hideUdev(t)
	label := fmt.Sprint("two", os.Getpid())
	tooltest.Shell(t, "ln -s %s %s", labeled(t, n, "first", label), disks.UdevLink("LABEL=gone"+label))
	labeled(t, n, "second", label)
	for i, c := range [][2]string{{"LABEL=gone" + label, "does not see"}, {"LABEL=" + label, "is ambiguous"}} {
		r := tooltest.Resource(i, "Physical Disk", types.Properties{"Device": c[0], "MountPoint": filepath.Join(n.Dir, "mnt")})
		if e := n.Run(resmon.Online, r, resmon.OnlineFailed); !strings.Contains(e.Reason, c[1]) || !e.Proved {
			t.Errorf("%s: %+v", c[0], e)
		}
	}
}

// The partition of a multipath device is built on the same partition of each path.
func TestStackedOn(t *testing.T) {
	dir := t.TempDir()
	tooltest.Shell(t, `cd %s; mkdir -p sda/sda1 sda/holders dm-0/holders dm-1; echo 1 >sda/sda1/partition
		echo 254:0 >dm-0/dev; echo 254:1 >dm-1/dev; ln -s ../../dm-0 sda/holders; ln -s ../../dm-1 dm-0/holders`, dir)
	if got := blockdev.StackedOn(filepath.Join(dir, "sda/sda1")); !slices.Equal(got, []string{"254:0", "254:1"}) {
		t.Errorf("got %q", got)
	}
}
