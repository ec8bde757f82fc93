//go:build system || long

package storage

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/tooltest"
	"clusd/internal/workload/tool"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// lvm holds stand-ins for three LVM commands, with the output of LVM 2.03, for one volume without
// autoactivation. Files in their directory control them:
//   - "unlisted": the disk is not in the devices file.
//   - "grown": one of two disks is in it. Without either file, a disk outside it is dead.
//   - "unused": a script that says whether the volume can be deactivated.
//   - "systemid": the ID of the only machine that may use the group.
//   - "fails": how lvs fails.
var lvm = map[string]string{
	"vgchange": listed + `[ "$1 $3" = "--activate --" ] || { echo "  Invalid argument $*" >&2; exit 3; }
[ "$4" = "$group" ] || { echo "  Volume group \"$4\" not found" >&2; exit 5; }
case $2 in
y)
	[ "$all" ] || [ ! -e %[1]s/grown ] || { echo "  Refusing activation of partial LV $4/data." >&2; exit 5; }
	mkdir -p /sys/block/dm-0/dm; cd /sys/block/dm-0/dm; echo LVM-x >uuid; echo "$4-data" >name ;;
n) [ ! -e %[1]s/unused ] || sh %[1]s/unused || { echo "  Can't deactivate volume group \"$4\" with 1 open logical volume(s)" >&2; exit 5; }; rm -rf /sys/block/dm-0 ;;
*) exit 3 ;;
esac
`,
	"dmsetup": `[ "$*" = "remove %[2]s-data" ] && rm -r /sys/block/dm-0
`,
	"lvs": listed + `[ ! -e %[1]s/fails ] || . %[1]s/fails
foreign=; if [ "$1" = --foreign ]; then foreign=1; shift; fi
[ "$*" = "--noheadings --nameprefixes -o lv_active,vg_systemid --select vg_name=$group" ] || exit 0
[ -z "$all" ] || [ -e %[1]s/unlisted ] || exit 5
[ "$foreign" ] || [ ! -e %[1]s/systemid ] || exit 0
active=; [ ! -e /sys/block/dm-0 ] || active=active
echo "  LVM2_LV_ACTIVE='$active' LVM2_VG_SYSTEMID='$(cat %[1]s/systemid 2>/dev/null)'"
`,
}

const listed = `group=%[2]s
if [ "$1 $2" = '--config devices/use_devicesfile=0 devices/hints="none"' ]; then all=1; shift 2; elif [ -e %[1]s/unlisted ]; then group=; fi
`

// createVolumeGroup creates a real volume group with an inactive volume.
func createVolumeGroup(t *testing.T, dir, group string) {
	t.Helper()
	_, err := os.Stat("/dev/mapper/control")
	need.Kernel(t, "the device mapper", err)
	need.Programs(t, "vgcreate")
	file := filepath.Join(dir, "disk")
	loop := tooltest.Shell(t, "truncate -s 64M %s && losetup -f --show %s", file, file)
	t.Cleanup(func() { tooltest.Shell(t, "vgremove -ff -y %s; losetup -d %s", group, loop) })
	tooltest.Shell(t, "vgcreate %s %s && lvcreate -an -Wn --setautoactivation n -n data -l 100%%FREE %s", group, loop, group)
}

// playLVM replaces LVM with the stand-ins, and /sys/block with an ordinary directory.
func playLVM(t *testing.T, dir, group string) {
	t.Helper()
	tooltest.Shell(t, "mount -t tmpfs none /sys/block")
	t.Cleanup(func() { tooltest.Shell(t, "umount /sys/block") })
	scripts := map[string]string{}
	for name, script := range lvm {
		scripts[name] = fmt.Sprintf(script, dir, group)
	}
	standIns(t, dir, scripts)
}

// standIns puts shell scripts into /usr/sbin while the test runs.
func standIns(t *testing.T, dir string, scripts map[string]string) {
	t.Helper()
	programs := filepath.Join(dir, "programs")
	if err := os.Mkdir(programs, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, script := range scripts {
		if err := os.WriteFile(filepath.Join(programs, name), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := unix.Mount("programs", "/usr/sbin", "overlay", 0, "lowerdir="+programs+":/usr/sbin"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount("/usr/sbin", unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
}

// A group's volumes are active while its resource is online, including those without
// autoactivation.
func TestVolumeGroup(t *testing.T) {
	t.Run("real LVM", func(t *testing.T) { testVolumeGroup(t, createVolumeGroup) })
	t.Run("stand-in LVM", func(t *testing.T) { testVolumeGroup(t, playLVM) })
}

func testVolumeGroup(t *testing.T, create func(t *testing.T, dir, group string)) {
	t.Helper()
	n, group := start(t), fmt.Sprint("clusdtest", os.Getpid())
	create(t, n.Dir, group)
	r := tooltest.Resource(1, "Storage Pool", types.Properties{"VolumeGroup": group})
	n.Run(resmon.Check, r, resmon.Stopped)
	for _, end := range []resmon.Kind{resmon.Offline, resmon.Terminate} {
		n.Run(resmon.Online, r, resmon.Onlined)
		if got := mapped(group); !slices.Equal(got, []string{group + "-data"}) {
			t.Errorf("online, the kernel has %q", got)
		}
		n.Run(resmon.Check, r, resmon.Active)
		n.Run(end, r, resmon.Stopped)
		if got := mapped(group); got != nil {
			t.Errorf("offline, the kernel has %q", got)
		}
		n.Run(resmon.Check, r, resmon.Stopped)
	}
	for _, replacement := range []string{"/dev/null", "/bin/false"} { // LVM is missing or broken
		n.Run(resmon.Online, r, resmon.Onlined)
		tooltest.Shell(t, "mount --bind %s /usr/sbin/lvs", replacement)
		e := n.End(resmon.Offline, r)
		tooltest.Shell(t, "umount /usr/sbin/lvs")
		if got := mapped(group); e.Kind != resmon.Stopped || got != nil {
			t.Fatalf("without LVM, the stop ended with %+v, and the kernel has %q", e, got)
		}
	}
	tooltest.WithoutTool(n, r, "/usr/sbin/dmsetup")
	missing := tooltest.Resource(2, "Storage Pool", types.Properties{"VolumeGroup": "clusdnone"})
	if e := n.Run(resmon.Online, missing, resmon.OnlineFailed); !e.Proved {
		t.Errorf("%+v", e)
	}
}

// A group comes online and is proved stopped on a node whose devices file lacks some or all of its
// disks.
func TestVolumeGroupNotListed(t *testing.T) {
	n := start(t)
	playLVM(t, n.Dir, "vg0")
	r := tooltest.Resource(1, "Storage Pool", types.Properties{"VolumeGroup": "vg0"})
	for _, list := range []string{"unlisted", "grown"} {
		tooltest.Shell(t, "touch %s/%s", n.Dir, list)
		n.Run(resmon.Online, r, resmon.Onlined)
		n.Run(resmon.Check, r, resmon.Active)
		n.Run(resmon.Offline, r, resmon.Stopped)
		n.Run(resmon.Check, r, resmon.Stopped)
		tooltest.Shell(t, "rm %s/%s", n.Dir, list)
	}
}

// A failure of LVM, for another group or in general, does not fail a group that is active in the
// kernel.
func TestVolumeGroupLVMFails(t *testing.T) {
	n := start(t)
	playLVM(t, n.Dir, "vg0")
	r := tooltest.Resource(1, "Storage Pool", types.Properties{"VolumeGroup": "vg0"})
	r.LooksAlive, r.IsAlive = 20*time.Millisecond, 20*time.Millisecond
	n.Run(resmon.Online, r, resmon.Onlined)
	for _, how := range []string{"exit 5", "trap 'exit 5' EXIT"} {
		asked := filepath.Join(n.Dir, "asked")
		tooltest.Shell(t, `echo "echo >>%s; %s" >%s/how; mv %[3]s/how %[3]s/fails`, asked, how, n.Dir)
		typetest.Until(t, "it was asked three times", func() (string, bool) {
			b, _ := os.ReadFile(asked)
			return string(b), len(b) > 2
		})
		n.Run(resmon.Check, r, resmon.Active)
		tooltest.Shell(t, "rm %s", asked)
	}
	n.Run(resmon.Offline, r, resmon.Stopped)
}

// useVolume mounts the volume of vg0, as a backup does with a snapshot, and starts a process that
// has it open, like dd. The volume can be deactivated when both are gone.
func useVolume(t *testing.T, dir string) (reader *exec.Cmd, at string) {
	t.Helper()
	at = filepath.Join(dir, "snapshot")
	tooltest.Shell(t, "mkdir %s; mount -t ext4 /dev/mapper/vg0-data %[1]s", at)
	device, err := os.Open("/dev/mapper/vg0-data")
	if err != nil {
		t.Fatal(err)
	}
	reader = exec.Command("sleep", "7777")
	reader.Stdin = device
	if err = errors.Join(reader.Start(), device.Close()); err != nil {
		t.Fatal(err)
	}
	tooltest.Shell(t, "echo '! mountpoint -q %s && ! grep -q sleep /proc/%d/cmdline' >%s/unused", at, reader.Process.Pid, dir)
	return reader, at
}

// playVolume is playLVM for vg0 with a volume that can be mounted.
func playVolume(t *testing.T, n *typetest.Node) {
	t.Helper()
	loop := loopOf(t, n, tooltest.Image(t, n, "ext4"))
	tooltest.Shell(t, "[ -d /dev/mapper ] || mkdir /dev/mapper; mount -t tmpfs none /dev/mapper; ln -s $(readlink %s) /dev/mapper/vg0-data", loop)
	t.Cleanup(func() { tooltest.Shell(t, "umount /dev/mapper; rmdir --ignore-fail-on-non-empty /dev/mapper") })
	playLVM(t, n.Dir, "vg0")
}

// LVM does not deactivate a volume that is in use. Offline waits for the process, and a forced stop
// kills it.
func TestVolumeGroupInUse(t *testing.T) {
	n := start(t)
	playVolume(t, n)
	r := tooltest.Resource(1, "Storage Pool", types.Properties{"VolumeGroup": "vg0"})
	r.PendingTimeout = time.Second
	n.Run(resmon.Online, r, resmon.Onlined)
	reader, _ := useVolume(t, n.Dir)
	ended := make(chan error, 1)
	go func() { ended <- reader.Wait() }()
	if e := n.Run(resmon.Offline, r, resmon.Stopped); e.Reason != "terminated: PendingTimeout has expired" {
		t.Errorf("%+v", e)
	}
	<-ended
}

// A group that the machine itself activated does not belong to the resource of that name. Online
// takes it over only if it is unused, and no command harms its users. A group with a system ID
// cannot fail over, so it is refused even on its own machine.
func TestVolumeGroupOfTheMachine(t *testing.T) {
	n := start(t)
	playVolume(t, n)
	r := tooltest.Resource(1, "Storage Pool", types.Properties{"VolumeGroup": "vg0"})
	old := "/sys/block/dm-0/old"
	tooltest.Shell(t, "vgchange --activate y -- vg0; touch %s", old)
	reader, at := useVolume(t, n.Dir)
	refused := func(want string) {
		t.Helper()
		n.Run(resmon.Check, r, resmon.Stopped)
		n.Run(resmon.Terminate, r, resmon.Stopped)
		if e := n.Run(resmon.Online, r, resmon.OnlineFailed); !strings.Contains(e.Reason, want) || e.Retry != types.RetryNowhere || !e.Proved {
			t.Errorf("%+v, want %q", e, want)
		}
		tooltest.Shell(t, "mountpoint %s; grep sleep /proc/%d/cmdline; ls %s", at, reader.Process.Pid, old)
	}
	refused(fmt.Sprintf("this node uses vg0 already by sleep (%d), what is mounted at %s: ", reader.Process.Pid, at))
	tooltest.Shell(t, "echo NODE1 >%s/systemid", n.Dir)
	refused(`ID NODE1 may use vg0: run vgchange --setautoactivation n vg0 there, then vgchange --systemid "" vg0`)

	tooltest.Shell(t, "rm %s/systemid; umount %s", n.Dir, at)
	if err := reader.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = reader.Wait() // it was killed
	n.Run(resmon.Check, r, resmon.Stopped)
	n.Run(resmon.Terminate, r, resmon.Stopped)
	tooltest.Shell(t, "ls %s", old)
	n.Run(resmon.Online, r, resmon.Onlined)
	if _, err := os.Stat(old); err == nil {
		t.Error("the volume is as it was before another node may have changed it")
	}
	n.Run(resmon.Offline, r, resmon.Stopped)
}

// LVM lists no volumes of a group whose disks are lost, but the kernel still has them, and writes
// when the disks return.
func TestVolumeGroupLost(t *testing.T) {
	n := start(t)
	standIns(t, n.Dir, map[string]string{
		"lvs": "exit 0\n",
		"dmsetup": `[ "$1" = remove ] && [ ! -e ` + n.Dir + `/busy ] || exit 1
case $2 in *-pool) [ ! -e /sys/block/dm-1 ] || exit 1 ;; esac
rm -r "$(dirname "$(dirname "$(grep -lx -e "$2" /sys/block/dm-*/dm/name)")")"
`,
	})
	tooltest.Shell(t, "mount -t tmpfs none /sys/block; touch %s/busy", n.Dir)
	t.Cleanup(func() { tooltest.Shell(t, "umount /sys/block") })
	for i, name := range []string{"vg--0-pool", "vg--0-thin", "vg--0--other-data"} {
		tooltest.Shell(t, "mkdir -p /sys/block/dm-%d/dm; cd /sys/block/dm-%[1]d/dm; echo LVM-x >uuid; echo %s >name", i, name)
	}
	r := tooltest.Resource(1, "Storage Pool", types.Properties{"VolumeGroup": "vg-0"})
	n.Run(resmon.Check, r, resmon.Stopped) // it was not started here
	if err := (tool.Marker{Program: "dmsetup", Resource: r.ID}).Begin(); err != nil {
		t.Fatal(err)
	}
	n.Run(resmon.Check, r, resmon.Active)
	n.Run(resmon.Terminate, r, resmon.NotStopped)
	tooltest.Shell(t, "rm %s/busy", n.Dir)
	n.Run(resmon.Terminate, r, resmon.Stopped)
	if left := tooltest.Shell(t, "cat /sys/block/dm-*/dm/name"); left != "vg--0--other-data" {
		t.Errorf("the kernel has %q", left)
	}
}
