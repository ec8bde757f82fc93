//go:build system || long

package probe

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
	"clusd/internal/testkit/tooltest"
	"clusd/resmon/types"
)

// loopDisk returns a blank block device.
func loopDisk(t *testing.T) string {
	t.Helper()
	need.Root(t, "loop devices")
	device := tooltest.Shell(t, "truncate -s 16M %s/disk; losetup -f --show %[1]s/disk", t.TempDir())
	t.Cleanup(func() { tooltest.Shell(t, "losetup -d %s", device) })
	return device
}

// A disk is recognized under another name, whether or not udev knows its tags.
func TestDiskInFstabUnderAnotherName(t *testing.T) {
	const uuid = "0f0e0d0c-0b0a-4908-8706-050403020100"
	root, shared, own := t.TempDir(), loopDisk(t), loopDisk(t)
	link := filepath.Join(root, "link")
	tooltest.Shell(t, "mkfs.ext4 -q -U %s -L 'my data' %s; mkfs.ext4 -q -L own %s; ln -s %[2]s %[4]s", uuid, shared, own, link)
	check := func(device, source string, reported bool) (disksRead int) {
		t.Helper()
		w := NewBootWatch()
		writeFiles(t, root, map[string]string{"etc/fstab": source + " /mnt ext4 defaults\n"})
		if got := mountCauses(t, w, root, "Physical Disk", types.Properties{"Device": device}); (got != "") != reported {
			t.Errorf("the device %s with %s in fstab: %q", device, source, got)
		}
		return len(w.tags.known)
	}
	check(link, shared, true)
	check(link, "UUID="+strings.ToUpper(uuid), true)
	check(link, `LABEL=my\040data`, true)
	check("UUID="+uuid, link, true)
	check(link, own, false)
	check(link, "LABEL=own", false)
	check("UUID="+uuid, own, false)
	check(loopDisk(t), "LABEL=own", false)

	tooltest.Shell(t, "cd %s; mkdir -p dev/disk; cd dev/disk; mkdir by-label by-partuuid; ln -s %s by-label/own; ln -s %s by-partuuid/1a-01", root, own, shared)
	if read := check(link, "PARTUUID=1a-01", true) + check(link, "LABEL=own", false); read > 0 {
		t.Errorf("%d disks were read, although udev knows the tags", read)
	}
}

// The real LVM creates volumes without the device mapper, and sees only the test's disk.
func TestPoolActivatedAtBoot(t *testing.T) {
	need.Programs(t, "vgcreate")
	dir, disk, group := t.TempDir(), loopDisk(t), fmt.Sprint("clusdtest", os.Getpid())
	t.Setenv("LVM_SYSTEM_DIR", dir)
	configure := func(more string) {
		writeFiles(t, dir, map[string]string{"lvm.conf": fmt.Sprintf(`devices { global_filter = ["a|^%s$|", "r|.*|"] }
global { activation = 0 locking_dir = "%s/lock" }
%s
`, disk, dir, more)})
	}
	check := func(when string, reported bool) (advice string) {
		t.Helper()
		list, err := NewBootWatch().poolFindings(t.Context(), []storageOf{{resource: "Data", volumeGroup: group}})
		if err != nil || (len(list) > 0) != reported {
			t.Fatalf("%s: %+v, %v", when, list, err)
		}
		if reported {
			return list[0].Advice
		}
		return ""
	}
	configure("")
	check("without the group", false)
	tooltest.Shell(t, "vgcreate %s %s; lvcreate -an -Zn -Wn -L4M --setautoactivation n -n off %[1]s; lvcreate -an -Zn -Wn -L4M -ky -n skipped %[1]s", group, disk)
	check("with volumes that opt out", false)
	tooltest.Shell(t, "lvcreate -an -Zn -Wn -L4M --addtag web -n data %s", group)
	advice := check("by default", true)
	for setting, reported := range map[string]bool{
		`activation { auto_activation_volume_list = [] }`:                       false,
		`activation { auto_activation_volume_list = ["own", "GROUP/off"] }`:     false,
		`activation { auto_activation_volume_list = ["own", "GROUP"] }`:         true,
		`activation { auto_activation_volume_list = ["GROUP/data"] }`:           true,
		`activation { auto_activation_volume_list = ["@web"] }`:                 true,
		`activation { volume_list = ["@*"] }`:                                   false,
		`activation { volume_list = ["@*"] } tags { web { } }`:                  true,
		`activation { read_only_volume_list = ["own"] volume_list = ["@web"] }`: true,
	} {
		configure(strings.ReplaceAll(setting, "GROUP", group))
		check(setting, reported)
	}
	configure("")
	command, _, _ := strings.Cut(strings.TrimPrefix(advice, "run "), " on the pool's owner")
	tooltest.Shell(t, "%s", command)
	check("after the advice", false)
	tooltest.Shell(t, "vgchange --setautoactivation y %s; vgchange --yes --systemid other --config 'global/system_id_source=\"uname\"' %[1]s", group)
	check("with the system ID of another machine", false)
}

// A program that outlasts its kill, as one on a dead disk does, delays one check and runs only
// once.
func TestHungProgramIsNotStartedAgain(t *testing.T) {
	dir := t.TempDir()
	tooltest.Shell(t, "mkfifo %s/answer", dir)
	var p program
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_ = testnode.Poll(ctx, time.Minute, func() error { _, err := os.Stat(dir + "/begun"); return err })
		cancel()
	}()
	// The child keeps the output open.
	if _, err := p.run(ctx, "sh", "-c", `(touch "$0/begun"; cat "$0/answer") & wait`, dir); err == nil || !strings.Contains(err.Error(), "does not answer") {
		t.Errorf("the first run: %v", err)
	}
	if _, err := p.run(t.Context(), "true"); err == nil || !strings.Contains(err.Error(), "earlier run") {
		t.Errorf("the second run: %v", err)
	}
	tooltest.Shell(t, "echo >%s/answer", dir)
	if err := testnode.Poll(t.Context(), time.Minute, func() error { _, err := p.run(t.Context(), "true"); return err }); err != nil {
		t.Errorf("after the answer: %v", err)
	}
}
