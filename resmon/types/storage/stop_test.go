//go:build system || long

package storage

import (
	"fmt"
	"os/exec"
	"testing"
	"time"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/guard"
	"clusd/resmon/types"
)

// A unit with PrivateTmp= has its own copy of each mount. A forced stop kills a process that uses
// the copy, even on a subvolume, and spares one that only has it.
func TestDiskInPrivateNamespace(t *testing.T) {
	shared := t.TempDir()
	tooltest.Replace(t, shared, shared)
	tooltest.Shell(t, "mount --make-shared %s", shared) // as systemd does with all mounts
	n := start(t)
	r := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": tooltest.Image(t, n, "btrfs"), "MountPoint": shared + "/mnt"})
	r.DeadlockTimeout = 10 * time.Second
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "btrfs subvolume create %s/mnt/sub", shared)
	var pids []string
	for _, dir := range []string{shared + "/mnt/sub", shared} {
		unit := exec.Command("unshare", "--mount", "--propagation=slave", "sh", "-c", ": >ready; exec sleep 1000")
		unit.Dir = dir
		if err := unit.Start(); err != nil {
			t.Fatal(err)
		}
		defer unit.Wait()
		defer unit.Process.Kill()
		tooltest.AwaitFile(t, dir+"/ready")
		pids = append(pids, fmt.Sprint(unit.Process.Pid))
	}
	n.Run(resmon.Terminate, r, resmon.Stopped)
	if tooltest.Lives(pids[0]) || !tooltest.Lives(pids[1]) {
		t.Errorf("the user lives: %v; the bystander lives: %v", tooltest.Lives(pids[0]), tooltest.Lives(pids[1]))
	}
}

// A witness has no process, which does not keep its group from being suspended.
func TestWitnessIsSuspended(t *testing.T) {
	const budget = 4 * time.Second
	n := start(t)
	r := tooltest.Resource(1, "File Share Witness", types.Properties{"SharePath": n.Dir})
	r.Group = "core"
	n.Run(resmon.Online, r, resmon.Onlined)
	n.StopBudget(budget)
	n.Lease(2, guard.Now()+int64(budget))
	e := n.Wait("the end of the lease", func(e resmon.Event) bool { return e.Kind == resmon.Suspended || e.Kind == resmon.Failed })
	if e.Kind != resmon.Suspended {
		t.Errorf("%+v", e)
	}
}
