//go:build system || long

package storage

import (
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/guard"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// unsynced brings a disk online, optionally mounted by hand first, and writes a file that stays
// only in memory.
func unsynced(t *testing.T, n *typetest.Node, byHand bool) (r types.Resource, device, point string) {
	t.Helper()
	device, point = tooltest.Image(t, n, "ext4"), filepath.Join(n.Dir, "mnt")
	r = tooltest.Resource(1, "Physical Disk", types.Properties{"Device": device, "MountPoint": point, "MountOptions": "commit=3600"})
	r.LooksAlive, r.IsAlive = time.Hour, time.Hour
	if byHand {
		tooltest.Shell(t, "mkdir %s && mount -o loop,commit=3600 %s %[1]s", point, device)
	}
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "echo synced >%s/old && sync -f %s && echo late >%s/new", point, point, point)
	return r, device, point
}

// Once the incarnation has ended, another node may have mounted the disk, so dirty data, as on a
// paused machine, is not written. It is written if the file system is also mounted elsewhere on the
// node, or if there is no other node.
func TestDiskIsCutOff(t *testing.T) {
	for _, c := range []struct {
		name                  string
		byHand, shared, alone bool
		want                  string
	}{
		{name: "alone on this node", want: "same"},
		{name: "mounted by hand before", byHand: true, want: "same"},
		{name: "mounted elsewhere, too", shared: true, want: "changed"},
		{name: "in a cluster of one", alone: true, want: "changed"},
	} {
		n := start(t)
		if err := n.Peers(t.Context(), guard.Peers{Alone: c.alone}); err != nil {
			t.Fatal(err)
		}
		other := filepath.Join(n.Dir, "other")
		r, device, point := unsynced(t, n, c.byHand)
		tooltest.Shell(t, "cp %s %s/then", device, n.Dir)
		if c.shared {
			tooltest.Shell(t, "mkdir %s && mount --bind %s %s", other, point, other)
		}
		n.Lease(1, 0)
		n.Failure(r)
		if got := tooltest.Shell(t, "cmp -s %s %s/then && echo same || echo changed", device, n.Dir); got != c.want {
			t.Errorf("%s: the disk is %s", c.name, got)
		}
		tooltest.Shell(t, "mkdir -p %[2]s && mount -o loop %[1]s %[2]s && grep -q synced %[2]s/old; umount %[2]s", device, other)
	}
}

// If the guardian is replaced while the node keeps its lease, a slow unmount is not shut down at
// the end of the old lease.
func TestDiskOfLostGuardian(t *testing.T) {
	const length = 5 * time.Second
	n := start(t)
	r, device, point := unsynced(t, n, false)
	loop := tooltest.Shell(t, "truncate -s 1M %[1]s/busy && losetup -f --show %[1]s/busy", point)
	end := guard.Now() + int64(length)
	n.Lease(2, end)
	if err := unix.Kill(n.Status().Guardian, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	typetest.Until(t, "that lease is over", func() (string, bool) {
		n.Lease(2, guard.Now()+int64(length))
		return "", guard.Now() > end+int64(length)/4
	})
	n.Lease(2, guard.Now()+int64(time.Hour))
	tooltest.Shell(t, "losetup -d %s", loop)
	n.Failure(r)
	if got := tooltest.Shell(t, "mount -o loop %[1]s %[2]s && cat %[2]s/new; umount %[2]s", device, point); got != "late" {
		t.Errorf("the file holds %q", got)
	}
}
