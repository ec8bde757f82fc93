//go:build system || long

package storage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/host/mounts"
	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

func TestMain(m *testing.M) { typetest.Main(m, registry) }

func registry() (*types.Registry, error) {
	return types.NewRegistry(append(Kinds(), types.Generic()...))
}

// start starts a node with a directory for disks.
func start(t *testing.T) *typetest.Node {
	t.Helper()
	return tooltest.Start(t, Kinds()...)
}

// A disk with each file system is mounted, keeps its data, is unmounted, and fails if it is
// unmounted by hand.
func TestDisk(t *testing.T) {
	for i, kind := range []string{"ext4", "btrfs"} {
		t.Run(kind, func(t *testing.T) {
			n := start(t)
			point := filepath.Join(n.Dir, "mnt")
			r := tooltest.Resource(i, "Physical Disk", types.Properties{"Device": tooltest.Image(t, n, kind), "MountPoint": point})
			r.LooksAlive, r.IsAlive = 50*time.Millisecond, 100*time.Millisecond
			n.Run(resmon.Check, r, resmon.Stopped)
			n.Run(resmon.Online, r, resmon.Onlined)
			if m, ok, err := mounts.At(point); err != nil || !ok || m.Type != kind {
				t.Fatalf("%+v %v %v", m, ok, err)
			}
			tooltest.Shell(t, "echo kept >%s/file", point)
			n.Run(resmon.Check, r, resmon.Active)
			n.Run(resmon.Offline, r, resmon.Stopped)
			if _, ok, _ := mounts.At(point); ok {
				t.Fatal("it is mounted still")
			}
			n.Run(resmon.Online, r, resmon.Onlined)
			if got := tooltest.Shell(t, "cat %s/file", point); got != "kept" {
				t.Errorf("the file holds %q", got)
			}
			tooltest.Shell(t, "umount --lazy %s", point) // IsAlive may have a file open there
			if e := n.Failure(r); !strings.Contains(e.Reason, "nothing is mounted") {
				t.Errorf("%+v", e)
			}
			n.Run(resmon.Close, r, resmon.Closed)
		})
	}
}

// A user-space file system driver runs in the disk's scope, and may finish writing after the
// unmount.
func TestDiskDriver(t *testing.T) {
	n := start(t)
	written := filepath.Join(n.Dir, "written")
	standIns(t, n.Dir, map[string]string{"mount.clusdtest": `mount -i -t ext4 "$1" "$2"
while mountpoint -q "$2"; do sleep 0.01; done >/dev/null && seq 900000 >` + written + ` && echo all >` + written + ` &
`})
	r := tooltest.Resource(1, "Physical Disk", types.Properties{
		"Device": loopOf(t, n, tooltest.Image(t, n, "ext4")), "MountPoint": filepath.Join(n.Dir, "mnt"), "FileSystem": "clusdtest",
	})
	n.Run(resmon.Online, r, resmon.Onlined)
	n.Run(resmon.Offline, r, resmon.Stopped)
	if b, err := os.ReadFile(written); string(b) != "all\n" {
		t.Errorf("the driver was killed when it had written %d bytes: %v", len(b), err)
	}
}

// A file system that the kernel has aborted has failed, even if it is readable and not shown as
// read-only.
func TestDiskGivenUp(t *testing.T) {
	n := start(t)
	point := filepath.Join(n.Dir, "mnt")
	device := tooltest.Image(t, n, "ext4")
	r := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": device, "MountPoint": point, "MountOptions": "errors=remount-ro"})
	r.LooksAlive, r.IsAlive = time.Hour, 100*time.Millisecond
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "echo test >/sys/fs/ext4/%s/trigger_fs_error", filepath.Base(loopsOf(device)[0]))
	if e := n.Failure(r); !strings.Contains(e.Reason, "read-only") {
		t.Errorf("%+v", e)
	}
	n.Run(resmon.Terminate, r, resmon.Stopped)
}

// A disk that is mounted elsewhere, or a mount point that has another disk, is refused and left
// unchanged. The disk is not tried on another node.
func TestDiskRefused(t *testing.T) {
	n := start(t)
	point := filepath.Join(n.Dir, "mnt")
	file := tooltest.Image(t, n, "ext4")
	n.Run(resmon.Online, tooltest.Resource(1, "Physical Disk", types.Properties{"Device": file, "MountPoint": point}), resmon.Onlined)
	for i, c := range []struct {
		device, point, want string
		retry               types.Retry
	}{
		{file, point + "2", "is mounted at " + point + " already", types.RetryNowhere},
		{tooltest.Image(t, n, "btrfs"), point, "is mounted at " + point + ": unmount it", types.RetryHere},
	} {
		r := tooltest.Resource(i+2, "Physical Disk", types.Properties{"Device": c.device, "MountPoint": c.point})
		if e := n.Run(resmon.Online, r, resmon.OnlineFailed); !strings.Contains(e.Reason, c.want) || !e.Proved || e.Retry != c.retry {
			t.Errorf("%+v", e)
		}
		if m, ok, err := mounts.At(point); err != nil || !ok || m.Type != "ext4" {
			t.Fatalf("%+v %v %v", m, ok, err)
		}
	}
}

// A write-protected device is refused unless it is mounted read-only.
func TestDiskWriteProtected(t *testing.T) {
	n := start(t)
	link := loopOf(t, n, "--read-only "+tooltest.Image(t, n, "ext4"))
	r := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": link, "MountPoint": filepath.Join(n.Dir, "mnt")})
	if e := n.Run(resmon.Online, r, resmon.OnlineFailed); !strings.Contains(e.Reason, "write-protected") || !e.Proved {
		t.Errorf("%+v", e)
	}
	r.Properties["MountOptions"] = "ro"
	n.Run(resmon.Configure, r, resmon.Configured)
	n.Run(resmon.Online, r, resmon.Onlined)
}

// Each DiskRunChkDsk policy handles a file system that was not cleanly unmounted.
func TestDiskDirty(t *testing.T) {
	n := start(t)
	file := tooltest.Image(t, n, "ext4")
	dirty := func() {
		tooltest.Shell(t, "debugfs -w -R 'set_super_value state 0' %s", file)
	}
	dirty()
	if s, err := readSuper(file); err != nil || !s.dirty || s.kind != "ext4" {
		t.Fatalf("%+v %v", s, err)
	}
	r := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": file, "MountPoint": filepath.Join(n.Dir, "mnt"), "DiskRunChkDsk": uint32(refuseDirty)})
	if e := n.Run(resmon.Online, r, resmon.OnlineFailed); !strings.Contains(e.Reason, "was not unmounted") {
		t.Errorf("%+v", e)
	}
	other := tooltest.Resource(2, "Physical Disk", types.Properties{"Device": tooltest.Image(t, n, "btrfs"), "MountPoint": filepath.Join(n.Dir, "mnt"), "DiskRunChkDsk": uint32(refuseDirty)})
	if e := n.Run(resmon.Online, other, resmon.OnlineFailed); !strings.Contains(e.Reason, "set another policy") {
		t.Errorf("nobody knows whether it was unmounted: %+v", e)
	}
	for _, policy := range []uint32{checkDirty, checkForced, checkNever} {
		dirty()
		r.Properties = types.Properties{"Device": file, "MountPoint": filepath.Join(n.Dir, "mnt"), "DiskRunChkDsk": policy}
		n.Run(resmon.Configure, r, resmon.Configured)
		n.Run(resmon.Online, r, resmon.Onlined)
		n.Run(resmon.Offline, r, resmon.Stopped)
		if s, err := readSuper(file); err != nil || s.dirty && policy != checkNever {
			t.Errorf("policy %d: %+v %v", policy, s, err)
		}
	}
}

// A disk is unmounted when the lease ends, by a fresh host or the guardian if its own host was
// killed.
func TestDiskAtTheEndOfTheLease(t *testing.T) {
	n := start(t)
	point := filepath.Join(n.Dir, "mnt")
	r := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": tooltest.Image(t, n, "ext4"), "MountPoint": point})
	e := n.Run(resmon.Online, r, resmon.Onlined)
	p, err := os.FindProcess(e.Host)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Kill(); err != nil {
		t.Fatal(err)
	}
	n.Lease(1, 0)
	n.Failure(r)
	if _, ok, _ := mounts.At(point); ok {
		t.Error("it is mounted still")
	}
}

// loopOf attaches a loop device to a file for the duration of the test. It returns a link, because
// kernel names are not valid for Device.
func loopOf(t *testing.T, n *typetest.Node, file string) (link string) {
	t.Helper()
	loop := tooltest.Shell(t, "losetup -f --show %s", file)
	t.Cleanup(func() { tooltest.Shell(t, "losetup -d %s", loop) })
	link = filepath.Join(n.Dir, "disk")
	tooltest.Shell(t, "ln -s %s %s", loop, link)
	return link
}

// A device without reservations is refused with a clear reason.
func TestReservation(t *testing.T) {
	n := start(t)
	file := tooltest.Image(t, n, "ext4")
	link := loopOf(t, n, file)
	r := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": link, "PersistentReservations": uint32(1)})
	if e := n.Run(resmon.Online, r, resmon.OnlineFailed); !strings.Contains(e.Reason, "no persistent reservations") {
		t.Errorf("%+v", e)
	}
	r.Properties = types.Properties{"Device": link}
	n.Run(resmon.Configure, r, resmon.Configured)
	n.Run(resmon.Online, r, resmon.Onlined)
	n.Run(resmon.Offline, r, resmon.Stopped)
}

// poolOfFiles makes two files that hold one btrfs.
func poolOfFiles(t *testing.T, n *typetest.Node) []string {
	t.Helper()
	a, b := filepath.Join(n.Dir, "a"), filepath.Join(n.Dir, "b")
	tooltest.Shell(t, "truncate -s 128M %s %s; la=$(losetup -f --show %s); lb=$(losetup -f --show %s); mkfs.btrfs -q -d raid1 -m raid1 $la $lb; losetup -d $la $lb", a, b, a, b)
	return []string{a, b}
}

// A pool of two files is one btrfs while it is online, and has no loop devices afterwards.
func TestPool(t *testing.T) {
	n := start(t)
	files, point := poolOfFiles(t, n), filepath.Join(n.Dir, "mnt")
	r := tooltest.Resource(1, "Storage Pool", types.Properties{"Devices": files, "MountPoint": point})
	n.Run(resmon.Online, r, resmon.Onlined)
	if got := tooltest.Shell(t, "btrfs filesystem show %s | grep -c devid", point); got != "2" {
		t.Errorf("%s devices", got)
	}
	n.Run(resmon.Check, r, resmon.Active)
	n.Run(resmon.Offline, r, resmon.Stopped)
	if l := append(loopsOf(files[0]), loopsOf(files[1])...); len(l) != 0 {
		t.Errorf("left: %v", l)
	}
	n.Run(resmon.Online, r, resmon.Onlined)
	n.Run(resmon.Terminate, r, resmon.Stopped)
	other := tooltest.Shell(t, "mount -t tmpfs none %s; losetup -f --show %s", point, files[0])
	n.Run(resmon.Online, r, resmon.OnlineFailed)
	tooltest.Shell(t, "umount %s; losetup %s; losetup -d %[2]s", point, other) // which is not the resource's
	group := tooltest.Resource(2, "Storage Pool", types.Properties{"VolumeGroup": "nosuchgroup"})
	if e := n.Run(resmon.Online, group, resmon.OnlineFailed); e.Reason == "" {
		t.Errorf("%+v", e)
	}
}

// A witness is a directory that can be written.
func TestWitness(t *testing.T) {
	n := start(t)
	dir := filepath.Join(n.Dir, "w")
	r := tooltest.Resource(1, "File Share Witness", types.Properties{"SharePath": dir})
	if e := n.Run(resmon.Online, r, resmon.OnlineFailed); !strings.Contains(e.Reason, "mount the share") {
		t.Errorf("%+v", e)
	}
	tooltest.Shell(t, "mkdir %s", dir)
	r.LooksAlive = 50 * time.Millisecond
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "mv %s %s.gone", dir, dir) // it may be written to at this moment
	n.Failure(r)
}

// A type that is not installed or does not apply to Linux says so, and can be stopped.
func TestAbsent(t *testing.T) {
	n := start(t)
	for i, c := range []struct {
		r    types.Resource
		want string
	}{
		{tooltest.Resource(1, "DHCP Service", types.Properties{}), "ocf:heartbeat:dhcpd"},
		{tooltest.Resource(2, "Virtual Machine Configuration", types.Properties{}), "libvirt"},
		{tooltest.Resource(3, "Physical Disk", types.Properties{"Device": "UUID=none"}), "does not see"},
		{tooltest.Resource(4, "NFS Share", types.Properties{"Path": "/nowhere", "Options": "rw"}), "not a directory"},
	} {
		n.Run(resmon.Check, c.r, resmon.Stopped)
		if e := n.Run(resmon.Online, c.r, resmon.OnlineFailed); !strings.Contains(e.Reason, c.want) || !e.Proved {
			t.Errorf("%d: %+v", i, e)
		}
	}
}
