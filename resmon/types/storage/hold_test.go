//go:build system || long

package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/mounts"
	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// The MountPoint of a disk or pool is behind a symbolic link. If the link changes, the resource
// fails, and counts as stopped once it is not mounted anywhere.
func TestMountPointBehindLink(t *testing.T) {
	n := start(t)
	count := func() string { return tooltest.Shell(t, "grep -c %s/ /proc/self/mountinfo || true", n.Dir) }
	for i, r := range []types.Resource{
		tooltest.Resource(1, "Physical Disk", types.Properties{"Device": tooltest.Image(t, n, "ext4")}),
		tooltest.Resource(2, "Storage Pool", types.Properties{"Devices": poolOfFiles(t, n)}),
	} {
		link := fmt.Sprintf("%s/srv%d", n.Dir, i)
		tooltest.Shell(t, "mkdir -p %s/old %s/new; ln -s old %s", n.Dir, n.Dir, link)
		r.Properties["MountPoint"] = link + "/web"
		r.LooksAlive, r.IsAlive = 50*time.Millisecond, time.Hour
		n.Run(resmon.Online, r, resmon.Onlined)
		if err := (&disk{resource: r}).LooksAlive(t.Context()); err != nil || count() != "1" {
			t.Errorf("%s: %s mounts: %v", r.Name, count(), err)
		}
		n.Run(resmon.Check, r, resmon.Active)
		tooltest.Shell(t, "ln -sfn new %s", link)
		if e := n.Failure(r); !strings.Contains(e.Reason, "nothing is mounted") || count() != "0" {
			t.Errorf("%s mounts after %+v", count(), e)
		}
	}
}

// The kernel's NFS server releases a disk when it is given the mount point or, before Linux 6.9,
// when the NFSv4 clients are expired. A process that reads the control files stands in for it.
func TestNFSState(t *testing.T) {
	n := start(t)
	device, point := tooltest.Image(t, n, "ext4"), filepath.Join(n.Dir, "my data")
	defer func(was string) { nfsd = was }(nfsd)
	nfsd = filepath.Join(n.Dir, "nfsd")
	tooltest.Shell(t, `mkdir -p '%s' %s/clients/3 %[2]s/clients/4; touch %[2]s/clients/4/ctl`, point, nfsd)
	ctx, cancel := context.WithTimeout(t.Context(), typetest.Patience)
	defer cancel()
	const state = `- 0x01: { type: open, access: r-, deny: --, superblock: "%02x:%02x:12", filename: "open", owner: "a" }` + "\n"
	for file, freed := range map[string]string{"unlock_filesystem": strings.ReplaceAll(point, " ", `\040`), "clients/3/ctl": "expire"} {
		tooltest.Shell(t, "mkfifo %s/%s; mount -o loop %s '%s'", nfsd, file, device, point)
		here, _, err := mounts.At(point)
		if err != nil {
			t.Fatal(err)
		}
		open, err := os.Create(filepath.Join(point, "open"))
		if err != nil {
			t.Fatal(err)
		}
		var major, minor int
		if _, err = fmt.Sscanf(here.Device, "%d:%d", &major, &minor); err != nil {
			t.Fatal(err)
		}
		for client, minor := range map[string]int{"3": minor, "4": minor + 1} {
			if err = os.WriteFile(filepath.Join(nfsd, "clients", client, "states"), fmt.Appendf(nil, state, major, minor), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		told := make(chan string, 1)
		go func() {
			b, _ := os.ReadFile(filepath.Join(nfsd, file))
			open.Close()
			told <- string(b)
		}()
		h := hold{resource: tooltest.Resource(1, "Physical Disk", types.Properties{"Device": device, "MountPoint": point})}
		if err := h.release(ctx, false); err != nil {
			t.Fatal(err)
		}
		if got := <-told; got != freed+"\n" {
			t.Errorf("%s was told %q, want %q", file, got, freed)
		}
		tooltest.Shell(t, "rm %s/%s", nfsd, file)
	}
	if other := tooltest.Shell(t, "cat %s/clients/4/ctl", nfsd); other != "" {
		t.Errorf("a client of another disk was told %q", other)
	}
}

// A client that the NFS server cannot expire, because it is waiting for another disk, does not
// block releasing this one. Here its control file has no reader.
func TestNFSClientHangs(t *testing.T) {
	n := start(t)
	device, point := tooltest.Image(t, n, "ext4"), filepath.Join(n.Dir, "data")
	defer func(was string) { nfsd = was }(nfsd)
	nfsd = filepath.Join(n.Dir, "nfsd")
	tooltest.Shell(t, "mkdir -p %s %s/clients/3; mkfifo %[2]s/clients/3/ctl; mount -o loop %s %[1]s", point, nfsd, device)
	here, _, err := mounts.At(point)
	if err != nil {
		t.Fatal(err)
	}
	var major, minor int
	if _, err = fmt.Sscanf(here.Device, "%d:%d", &major, &minor); err != nil {
		t.Fatal(err)
	}
	if err = os.WriteFile(filepath.Join(nfsd, "clients/3/states"), fmt.Appendf(nil, `superblock: "%02x:%02x:12"`, major, minor), 0o600); err != nil {
		t.Fatal(err)
	}
	user := exec.Command("sleep", "1000")
	user.Dir = point
	if err = user.Start(); err != nil {
		t.Fatal(err)
	}
	go user.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), typetest.Patience)
	defer cancel()
	h := hold{resource: tooltest.Resource(1, "Physical Disk", types.Properties{"Device": device, "MountPoint": point})}
	if err = errors.Join(h.claim(device), h.release(ctx, true)); err != nil {
		t.Error(err)
	}
	reader, err := os.OpenFile(filepath.Join(nfsd, "clients/3/ctl"), os.O_RDWR, 0) // which ends the wait
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	// The blocked call reads nfsd, so it must end before the test restores that variable.
	if err = h.expiring.ask(ctx, "the NFS server", func() error { return nil }); err != nil {
		t.Error(err)
	}
}

// A forced stop kills exactly the processes that use the disk, however they use it, before it
// counts as stopped.
func TestDiskUsers(t *testing.T) {
	for i, c := range []struct {
		name, kind, before, dir, after string
		flags                          uintptr // of unshare
		library                        bool    // it has only mapped a library
	}{
		{name: "directory", kind: "ext4"},
		{name: "unmounted lazily", kind: "ext4", after: "umount -l ."},
		{name: "subvolume", kind: "btrfs", before: "btrfs subvolume create sub", dir: "sub"},
		{name: "library", kind: "ext4", before: "cp $(ldd /bin/sleep | grep -o '/[^ ]*libc[^ ]*') lib.so", dir: "..", library: true},
		{name: "bound elsewhere", kind: "ext4", before: "mkdir sub ../bound; mount --bind sub ../bound", dir: "../bound"},
		{name: "mounted on it", kind: "ext4", before: "mkdir sub; mount -t tmpfs none sub", dir: "sub"},
		{name: "mounted in a container", kind: "ext4", dir: "..", flags: unix.CLONE_NEWNS},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := start(t)
			point := filepath.Join(n.Dir, "mnt")
			device := tooltest.Image(t, n, c.kind)
			r := tooltest.Resource(i, "Physical Disk", types.Properties{"Device": device, "MountPoint": point})
			r.LooksAlive, r.IsAlive = time.Hour, time.Hour
			n.Run(resmon.Online, r, resmon.Onlined)
			loops := loopsOf(device)
			tooltest.Shell(t, "cd %s; %s", point, c.before)
			user := exec.Command("sleep", "7777")
			user.Dir, user.SysProcAttr = filepath.Join(point, c.dir), &syscall.SysProcAttr{Unshareflags: c.flags, Pdeathsig: unix.SIGKILL}
			if c.library {
				user.Env = []string{"LD_PRELOAD=" + point + "/lib.so"}
			}
			if err := user.Start(); err != nil {
				t.Fatal(err)
			}
			typetest.Until(t, "it has what it uses", func() (string, bool) {
				maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", user.Process.Pid))
				return string(maps), err == nil && strings.Contains(string(maps), "/lib.so") == c.library
			})
			ended := make(chan error, 1)
			go func() { ended <- user.Wait() }()
			tooltest.Shell(t, "cd %s; %s", point, c.after)
			if c.flags == 0 {
				here, err := mountsOf("self", loops)
				if err != nil {
					t.Fatal(err)
				}
				others, err := on(here)
				if err != nil {
					t.Fatal(err)
				}
				if pids := holders(loops, others...); !slices.Equal(pids, []int{user.Process.Pid}) || !strings.Contains(describe(pids), "sleep") {
					t.Errorf("held by %v: %s, want %d", pids, describe(pids), user.Process.Pid)
				}
			}
			n.Run(resmon.Check, r, resmon.Active)
			n.Run(resmon.Terminate, r, resmon.Stopped)
			select {
			case <-ended:
			case <-time.After(typetest.Patience):
				t.Fatal("who used the disk lives on")
			}
		})
	}
}

// A mount that is hidden under the disk does not count as using the disk.
func TestHiddenMount(t *testing.T) {
	n := start(t)
	device, point := tooltest.Image(t, n, "ext4"), filepath.Join(n.Dir, "mnt")
	tooltest.Shell(t, "mkdir -p %s/iso; mount -t tmpfs none %[1]s/iso; mount -o loop %s %[1]s; mkdir %[1]s/sub; mount -t tmpfs none %[1]s/sub", point, device)
	defer tooltest.Shell(t, "umount %s/sub %[1]s %[1]s/iso", point)
	here, err := mountsOf("self", loopsOf(device))
	if err != nil {
		t.Fatal(err)
	}
	if others, err := on(here); err != nil || len(others) != 1 || others[0].Point != point+"/sub" {
		t.Errorf("mounted on it: %+v, %v", others, err)
	}
}

// A disk that does not answer is a failure, whether it is mounted or not.
func TestDiskDoesNotAnswer(t *testing.T) {
	n := start(t)
	file := tooltest.Image(t, n, "ext4")
	r := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": loopOf(t, n, file)})
	r.IsAlive = 50 * time.Millisecond
	n.Run(resmon.Online, r, resmon.Onlined)
	if err := os.Truncate(file, 0); err != nil {
		t.Fatal(err)
	}
	if e := n.Failure(r); !strings.Contains(e.Reason, "read /dev/loop") {
		t.Errorf("%+v", e)
	}
}

// A claim without a device matches no mount.
func TestNoDevice(t *testing.T) {
	if backs(mounts.Mount{Source: "/dev/sda1"}, []string{""}) {
		t.Error("a disk of the node is that of a claim without devices")
	}
	h := hold{resource: tooltest.Resource(1, "Physical Disk", types.Properties{"Device": "/nowhere"})}
	if err := h.note([]string{"/dev/sda1"}); err != nil {
		t.Fatal(err)
	}
	if claim, err := os.ReadFile(h.file()); err == nil {
		t.Errorf("claims %q without a device", claim)
	}
}
