//go:build system || long

package atomicfile

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"clusd/internal/host/blockdev"
	"clusd/internal/testkit/need"
)

func run(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", program, err, out)
	}
}

// afterPowerLoss calls change in a new file system, and drops all that was not synced. It returns
// the mount point.
func afterPowerLoss(t *testing.T, change func(dir string) error) string {
	t.Helper()
	need.Root(t, "for a loop device")
	need.Programs(t, "mkfs.ext4", "mount")
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	run(t, "mkfs.ext4", "-q", image, "16M")
	// With these options, ext4 writes nothing of its own accord.
	run(t, "mount", "-o", "loop,commit=600,noauto_da_alloc", image, dir)
	t.Cleanup(func() { run(t, "umount", dir) })
	must(t, change(dir))
	top, err := os.Open(dir)
	must(t, err)
	must(t, blockdev.ShutDown(top), top.Close())
	run(t, "umount", dir)
	run(t, "mount", "-o", "loop", image, dir)
	return dir
}

func TestPowerLoss(t *testing.T) {
	for name, o := range map[string]Options{"replaced": {Mode: 0o600}, "exclusive": {Mode: 0o600, Exclusive: true}} {
		t.Run(name, func(t *testing.T) {
			dir := afterPowerLoss(t, func(dir string) error { return o.Write(filepath.Join(dir, "file"), []byte("new")) })
			wantContent(t, filepath.Join(dir, "file"), "new")
			wantNames(t, dir, "file", "lost+found")
		})
	}
	t.Run("directory", func(t *testing.T) {
		dir := afterPowerLoss(t, func(dir string) error { return MkdirAll(filepath.Join(dir, "a", "b"), 0o700) })
		wantNames(t, filepath.Join(dir, "a"), "b")
	})
	t.Run("volatile", func(t *testing.T) { // the loss shows that the write has not waited for the disk
		dir := afterPowerLoss(t, func(dir string) error { return WriteVolatile(filepath.Join(dir, "file"), []byte("new"), 0o600) })
		wantNames(t, dir, "lost+found")
	})
}
