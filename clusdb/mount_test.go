//go:build system || long

package clusdb

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"testing"

	"clusd/clusdb/internal/disk"
	"clusd/internal/testkit/need"
)

// run runs a system command, which must succeed.
func run(t *testing.T, name string, args ...string) {
	t.Helper()
	need.Root(t, "for "+name)
	need.Programs(t, name)
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
}

// mounted mounts a file system until the test ends.
func mounted(t *testing.T, args ...string) string {
	t.Helper()
	dir := t.TempDir()
	run(t, "mount", append(args, dir)...)
	t.Cleanup(func() { exec.Command("umount", "-l", dir).Run() })
	return dir
}

// A database directory that is a mount point cannot be renamed. That is reported before anything is
// copied.
func TestMountPoint(t *testing.T) {
	t.Parallel()
	dir := mounted(t, "-t", "tmpfs", "tmpfs")
	if err := Form(dir, FormOptions{Cluster: "CLUS1", Node: "NODE1", Interfaces: loopback()}); err != nil {
		t.Fatal(err)
	}
	_, aside := SetAside(dir, "evicted")
	_, forced := ForceQuorum(dir, testLog(t))
	for _, err := range []error{aside, forced} {
		if err == nil || !strings.Contains(err.Error(), "is a mount point") {
			t.Error(err)
		}
	}
	if _, err := os.Stat(disk.FreshDir(dir)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a copy was made: %v", err)
	}
}
