//go:build system || long

package storage

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/internal/host/blockdev"
	"clusd/internal/host/hungdisk"
	"clusd/internal/host/mounts"
	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// stopLimit ends a stop that hangs, so that a failed test still thaws its file system.
const stopLimit = 20 * time.Second

// hangingDevice returns a loop device with a file system. Its writes hang from the call of hang to
// that of answer, because its file is on a frozen file system.
func hangingDevice(t *testing.T) (device string, hang, answer func()) {
	t.Helper()
	below := t.TempDir()
	tooltest.Shell(t, "truncate -s 64M %s; mkfs.ext4 -q %[1]s; mount -o loop %[1]s %s", filepath.Join(t.TempDir(), "below"), below)
	device = tooltest.Shell(t, "truncate -s 16M %s/disk; mkfs.ext4 -q %[1]s/disk; losetup -f --show %[1]s/disk", below)
	answer = sync.OnceFunc(func() { tooltest.Shell(t, "fsfreeze --unfreeze %s || true", below) })
	t.Cleanup(func() {
		answer()
		if err := hungdisk.Forget(device); err != nil {
			t.Error(err)
		}
		tooltest.Shell(t, "losetup -d %s; umount --lazy %s", device, below)
	})
	return device, func() { tooltest.Shell(t, "fsfreeze --freeze %s", below) }, answer
}

// linkTo returns a name that a Physical Disk accepts for a loop device.
func linkTo(t *testing.T, device string) string {
	t.Helper()
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(device, link); err != nil {
		t.Fatal(err)
	}
	return link
}

// A program and its disk stop while the device hangs, but only after it was given up. Both start
// again when it answers.
func TestGiveUp(t *testing.T) {
	n := tooltest.Start(t, append(Kinds(), types.Generic()...)...)
	device, hang, answer := hangingDevice(t)
	defer answer()
	point := filepath.Join(n.Dir, "mnt")
	disk := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": linkTo(t, device), "MountPoint": point})
	disk.PendingTimeout, disk.DeadlockTimeout = stopLimit, stopLimit
	n.Run(resmon.Online, disk, resmon.Onlined)
	tooltest.Shell(t, "head -c 4096 /dev/zero >%s/file; sync %[1]s/file", point)
	hang()
	startWriter := func(number int) resmon.Resource {
		pidFile := filepath.Join(t.TempDir(), "pid")
		r := tooltest.Resource(number, "Generic Application", types.Properties{
			"CommandLine": `/bin/sh -c "echo $$ >` + pidFile + `; exec dd if=/dev/zero of=` + point + `/file bs=4k count=1 oflag=direct conv=notrunc"`,
		})
		n.Run(resmon.Online, r, resmon.Onlined)
		r.DeadlockTimeout = time.Second // for the calls that must fail
		n.Run(resmon.Configure, r, resmon.Configured)
		typetest.Until(t, "the writer hangs", func() (string, bool) {
			pid, _ := os.ReadFile(pidFile)
			stat, _ := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/stat")
			files, _ := os.Readlink("/proc/" + strings.TrimSpace(string(pid)) + "/fd/1")
			return string(stat), strings.Contains(string(stat), "(dd) D ") && files == point+"/file"
		})
		return r
	}
	writer, stranger := startWriter(2), startWriter(3)
	n.Run(resmon.Terminate, writer, resmon.NotStopped)

	if err := GiveUp(device, []string{disk.ID, writer.ID}); err != nil {
		t.Fatal(err)
	}
	writer.DeadlockTimeout = stopLimit
	n.Run(resmon.Terminate, writer, resmon.Stopped)
	n.Run(resmon.Terminate, stranger, resmon.NotStopped)
	n.Run(resmon.Offline, disk, resmon.Stopped)
	if _, there, err := mounts.At(point); there || err != nil || !blockdev.Taken(device) {
		t.Errorf("while it hangs: mounted %t, in use %t, %v", there, blockdev.Taken(device), err)
	}

	answer()
	typetest.Until(t, "the device is free", func() (string, bool) { return Users(device), !blockdev.Taken(device) })
	if err := hungdisk.Forget(device); err != nil {
		t.Fatal(err)
	}
	stranger.DeadlockTimeout = stopLimit
	n.Run(resmon.Terminate, stranger, resmon.Stopped)
	n.Run(resmon.Online, disk, resmon.Onlined)
	writer.Properties = types.Properties{"CommandLine": `/bin/sh -c "touch ` + point + `/again; exec sleep 1000"`}
	n.Run(resmon.Online, writer, resmon.Onlined)
	tooltest.AwaitFile(t, point+"/again")
	n.Run(resmon.Offline, writer, resmon.Stopped)
	n.Run(resmon.Offline, disk, resmon.Stopped)
}

// An unmount that already waits for the device does not keep the stop waiting.
func TestGiveUpDuringUnmount(t *testing.T) {
	n := start(t)
	device, hang, answer := hangingDevice(t)
	defer answer()
	point := filepath.Join(n.Dir, "mnt")
	disk := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": linkTo(t, device), "MountPoint": point})
	disk.PendingTimeout, disk.DeadlockTimeout = stopLimit, stopLimit
	n.Run(resmon.Online, disk, resmon.Onlined)
	hang()
	var giving sync.WaitGroup
	defer giving.Wait()
	giving.Go(func() {
		for t.Context().Err() == nil && !t.Failed() {
			if _, there, _ := mounts.At(point); !there {
				break
			}
			time.Sleep(time.Millisecond)
		}
		if err := GiveUp(device, nil); err != nil {
			t.Error(err)
		}
	})
	n.Run(resmon.Offline, disk, resmon.Stopped)
	if !blockdev.Taken(device) {
		t.Error("the unmount has not waited for the device")
	}
}

func TestGiveUpRefusesStackedDevice(t *testing.T) {
	start(t)
	device, _, _ := hangingDevice(t)
	above := tooltest.Shell(t, "losetup -f --show %s", device)
	defer tooltest.Shell(t, "losetup -d %s", above)
	if err := GiveUp(device, nil); err == nil || !strings.Contains(err.Error(), above) || hungdisk.GivenUp(device) {
		t.Errorf("got %v, and given up is %t", err, hungdisk.GivenUp(device))
	}
}
