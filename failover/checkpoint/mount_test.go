//go:build system || long

package checkpoint

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/clusdb/registry"
	"clusd/internal/testkit/need"
	"clusd/resmon"
)

// TestNotMounted checks that the files hidden under a mount point are never mistaken for the
// resource's, whether the volume disappears while it is online or before a restart. When the volume
// returns, its files may be older, so the newer ones must be backed up.
func TestNotMounted(t *testing.T) {
	need.Root(t, "to mount")
	for _, left := range []string{"", "old"} {
		n := newNode(t)
		dir := filepath.Dir(n.file)
		n.name(dir)
		if left != "" {
			n.write(left)
		}
		volume := t.TempDir() // on the same disk
		n.must(unix.Mount(volume, dir, "", unix.MS_BIND, ""))
		n.write("one")
		n.do(resmon.Online)
		n.must(unix.Unmount(dir, unix.MNT_DETACH))
		n.status(func(e resmon.Event) bool { return strings.Contains(e.Text, "mount the one that it was on") })
		n.dies()
		n.do(resmon.Online)
		if b, _ := os.ReadFile(dir + ".clusd-1/conf"); n.began[1] != "one" || string(b) != left {
			t.Errorf("it came online with %q; the backup has %q, want %q", n.began[1], b, left)
		}
		n.write("two") // from now on it does not need the volume
		n.do(resmon.Offline)
		n.do(resmon.Online)
		if n.began[2] != "two" {
			t.Errorf("the later change is %q", n.began[2])
		}
		n.must(unix.Mount(volume, dir, "", unix.MS_BIND, ""))
		t.Cleanup(func() { n.must(unix.Unmount(dir, unix.MNT_DETACH)) })
		n.do(resmon.Offline)
		copied := dir + ".clusd-1/conf"
		if left != "" {
			copied = dir + ".clusd-2/conf"
		}
		if b, err := os.ReadFile(copied); string(b) != "two" {
			t.Errorf("the copy of the newer file has %q: %v", b, err)
		}
	}
}

// TestMountPointKept checks that a mount point, which cannot be renamed, is backed up by copying.
// If its files cannot be read, the resource must not start.
func TestMountPointKept(t *testing.T) {
	need.Root(t, "to mount")
	for _, c := range []struct{ large, copied string }{{"", "mine"}, {strings.Repeat("x", maxBytes), ""}} {
		n := newNode(t)
		dir := filepath.Dir(n.file)
		n.must(unix.Mount("tmpfs", dir, "tmpfs", 0, ""))
		t.Cleanup(func() { n.must(unix.Unmount(dir, unix.MNT_DETACH)) })
		n.name(dir)
		n.write("mine")
		n.must(os.WriteFile(dir+"/more", []byte(c.large), 0o600))
		n.edit(func(tx *registry.Tx) error {
			return write(tx, id, 7, []contents{{path: dir, files: []file{{Name: ".", Mode: fs.ModeDir | 0o700}}}}, 7)
		})
		want := resmon.Onlined
		if c.copied == "" {
			want = resmon.OnlineFailed
		}
		e := n.do(resmon.Online)
		kept, _ := os.ReadFile(n.file)
		copied, _ := os.ReadFile(dir + ".clusd-1/conf")
		if e.Kind != want || string(copied) != c.copied || string(kept)+c.copied != "mine" {
			t.Errorf("%+v; the path has %q, and the backup has %q", e, kept, copied)
		}
	}
}

// TestMountedBelow checks that a file system mounted below a path is neither stored nor emptied.
func TestMountedBelow(t *testing.T) {
	need.Root(t, "to mount")
	n := newNode(t)
	dir := filepath.Dir(n.file)
	below := filepath.Join(dir, "shared")
	n.must(os.Mkdir(below, 0o700))
	n.must(unix.Mount("tmpfs", below, "tmpfs", 0, ""))
	t.Cleanup(func() { n.must(unix.Unmount(below, unix.MNT_DETACH)) })
	n.must(os.WriteFile(below+"/only", []byte("copy"), 0o600))
	n.name(dir)
	n.edit(func(tx *registry.Tx) error {
		return write(tx, id, 7, []contents{{path: dir, files: []file{{Name: ".", Mode: fs.ModeDir | 0o700}}}}, 7)
	})
	if e := n.do(resmon.Online); e.Kind != resmon.OnlineFailed || !strings.Contains(e.Reason, below+": another file system is mounted there") {
		t.Errorf("%+v", e)
	}
	if err := restore(t.Context(), dir, []file{{Name: ".", Mode: fs.ModeDir | 0o700}}); !errors.Is(err, errMounted) {
		t.Errorf("restored over it: %v", err)
	}
	if b, err := os.ReadFile(below + "/only"); string(b) != "copy" {
		t.Errorf("the mounted file system has %q: %v", b, err)
	}
	// The path itself may be a mount point. It keeps its name, and its files are copied.
	n.must(os.WriteFile(below+"/only", []byte("copy"), 0o600))
	to, err := setAside(t.Context(), below, take(t, below))
	if b, _ := os.ReadFile(below + ".clusd-1/only"); err != nil || to != below+".clusd-1" || string(b) != "copy" {
		t.Errorf("backup at %q: %q, %v", to, b, err)
	}
}

// TestCopiedOnce checks the same for a mount point, which keeps its files until they are replaced.
func TestCopiedOnce(t *testing.T) {
	need.Root(t, "to mount")
	n := newNode(t)
	dir := filepath.Dir(n.file)
	n.must(unix.Mount("tmpfs", dir, "tmpfs", 0, ""))
	t.Cleanup(func() { n.must(unix.Unmount(dir, unix.MNT_DETACH)) })
	n.name(dir)
	n.write("mine")
	n.must(unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	n.edit(func(tx *registry.Tx) error {
		return write(tx, id, 7, []contents{{path: dir, files: []file{{Name: ".", Mode: fs.ModeDir | 0o700}}}}, 7)
	})
	for range 3 {
		if e := n.do(resmon.Online); e.Kind != resmon.OnlineFailed {
			t.Errorf("%+v", e)
		}
	}
	if copies, _ := filepath.Glob(dir + ".clusd-*"); len(copies) != 1 {
		t.Errorf("backups: %q", copies)
	}
}

// dies simulates a crash: it stops the follower and starts new monitors.
func (n *node) dies() {
	n.t.Helper()
	n.m.mu.Lock()
	f := n.m.at[id]
	n.m.mu.Unlock()
	f.cancel()
	<-f.over
	n.start()
}
