//go:build system || long

package storage

import (
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/blockdev"
	"clusd/internal/host/mounts"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// An unmounted disk is in use until the kernel has written all its data, also as seen by a later
// host. A frozen file system stands in for a slow device: the kernel keeps it, and writes when it
// thaws.
func TestDiskStillWritten(t *testing.T) {
	n := start(t)
	point := filepath.Join(n.Dir, "mnt")
	device := tooltest.Image(t, n, "ext4")
	r := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": device, "MountPoint": point})
	r.LooksAlive, r.IsAlive = time.Hour, time.Hour
	host := n.Run(resmon.Online, r, resmon.Onlined).Host
	r.DeadlockTimeout = time.Second // for the calls that must fail
	n.Run(resmon.Configure, r, resmon.Configured)
	loop := loopsOf(device)[0]
	tooltest.Shell(t, "echo new >%s/file; fsfreeze --freeze %s; umount %s", point, point, point)
	thaw := sync.OnceFunc(func() { tooltest.Shell(t, "mount %s %s; fsfreeze --unfreeze %s; umount %s", loop, point, point, point) })
	t.Cleanup(thaw)
	if _, there, err := mounts.At(point); err != nil || there {
		t.Fatalf("after umount: mounted %t, %v", there, err)
	}
	if !blockdev.Taken(loop) {
		need.Kernel(t, "frozen file systems that outlive their mount", fmt.Errorf("%s is free", loop))
	}
	if err := unix.Kill(host, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if e := n.Wait("the failure", func(e resmon.Event) bool { return e.Kind == resmon.Failed }); e.Proved {
		t.Errorf("called stopped, but %s is in use: %+v", loop, e)
	}
	n.Run(resmon.Check, r, resmon.Active)
	thaw()
	typetest.Until(t, "the device is free", func() (string, bool) { return loop, !blockdev.Taken(loop) })
	r.DeadlockTimeout = 0
	n.Run(resmon.Terminate, r, resmon.Stopped)
}
