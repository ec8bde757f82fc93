//go:build system || long

package storage

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/tooltest"
)

// The users of a file system on a stacked device are named and killed. This process stands for the
// kernel's NFS server: it survives, and its sync must fail.
func TestCutOff(t *testing.T) {
	need.Root(t, "loop devices")
	for _, kind := range []string{"ext4", "xfs"} {
		t.Run(kind, func(t *testing.T) { testCutOff(t, kind) })
	}
}

func testCutOff(t *testing.T, kind string) {
	t.Helper()
	point := t.TempDir()
	lower := tooltest.Shell(t, "truncate -s 300M %s; mkfs.%s -q %[1]s; losetup -f --show %[1]s", filepath.Join(t.TempDir(), "disk"), kind)
	defer tooltest.Shell(t, "losetup -d %s", lower)
	tooltest.Shell(t, "mount -o loop %s %s", lower, point)
	defer tooltest.Shell(t, "umount %s", point)
	user := exec.Command("sleep", "60")
	user.Dir = point
	file, err := os.Create(filepath.Join(point, "file"))
	if err = errors.Join(err, user.Start()); err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if got := Users(lower); !strings.Contains(got, "sleep") || !strings.Contains(got, point) {
		t.Errorf("the users are %q", got)
	}
	if err = CutOff(lower); err != nil {
		t.Error(err)
	}
	if err = file.Sync(); !errors.Is(err, unix.EIO) {
		t.Errorf("a sync gives %v", err)
	}
	if user.Wait() == nil {
		t.Error("the user was not killed")
	}
}
