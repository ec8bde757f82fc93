//go:build system || long

package resmon

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// Resources can be stopped, even by fresh hosts, when the disk is full or the kernel has made it
// read-only.
func TestDiskTakesNothing(t *testing.T) {
	for name, spoil := range map[string]string{
		"full": `cat /dev/zero >"$0/fill"; i=0; while mkdir "$0/$i"; do i=$((i+1)); done`,
		// The rest has open files, so only the kernel could make it read-only.
		"read-only": `mount -t tmpfs -o ro none "$0/h"`,
	} {
		t.Run(name, func(t *testing.T) { stopOnDisk(t, spoil) })
	}
}

func stopOnDisk(t *testing.T, spoil string) {
	t.Helper()
	dir, beside := shortDir(t), shortDir(t)
	mount := []string{"sh", "-c", `mount -t tmpfs -o size=1m,nr_inodes=100 none "$0" && exec "$@"`, dir}
	p := newProcIn(t, dir, &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNS}, mount, func(o *Options) { o.Peers = beside })
	p.online(faultyResource("slow", "Terminate", "wait", "Once", filepath.Join(beside, "once"))) // it works in a fresh host
	fill := exec.Command("nsenter", fmt.Sprintf("--mount=/proc/%d/ns/mnt", p.cmd.Process.Pid), "sh", "-c", spoil, dir)
	if out, err := fill.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	p.signal(unix.SIGKILL)
	until(t, "all is stopped", func() (string, bool) {
		_, err := os.Stat(filepath.Join(beside, "stopped"))
		return "", !errors.Is(err, os.ErrNotExist)
	})
}
