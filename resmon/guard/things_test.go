//go:build system || long

package guard

import (
	"context"
	"os"
	"os/exec"
	"testing"

	"clusd/internal/testkit/need"
)

// An unmount that waits for its device does not hold up the guardian, and proves nothing until it ends.
func TestUnmountHangs(t *testing.T) {
	need.Root(t, "mounts")
	if os.Getenv("PRIVATE_MOUNTS") == "" { // a copy of the mount in another test's namespace would end the wait
		again := exec.Command("unshare", "--mount", "env", "PRIVATE_MOUNTS=1", os.Args[0], "-test.run=^"+t.Name()+"$")
		if out, err := again.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	dir := t.TempDir()
	run := func(script string) {
		t.Helper()
		if out, err := exec.Command("sh", "-ec", "cd $0; "+script, dir).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", script, err, out)
		}
	}
	run(`mkdir outer inner; mkfs.ext4 -q disk 32M; mount -o loop disk outer
		mkfs.ext4 -q outer/disk 8M; mount -o loop outer/disk inner; fsfreeze --freeze outer`)
	defer run("umount --lazy outer")
	over, cancel := context.WithCancel(t.Context())
	cancel()
	for attempt := range 2 {
		if removeMount(over, dir+"/inner") == nil {
			t.Errorf("attempt %d reports success while the device is frozen", attempt)
		}
	}
	run("fsfreeze --unfreeze outer")
	if err := removeMount(t.Context(), dir+"/inner"); err != nil {
		t.Error(err)
	}
}
