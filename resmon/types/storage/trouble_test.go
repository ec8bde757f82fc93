//go:build system || long

package storage

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
)

// A container stays online while it is paused, and while podman fails, but only as long as it runs.
func TestContainerTroubles(t *testing.T) {
	r := sleeperContainer(t)
	r.LooksAlive = 100 * time.Millisecond
	dir := tooltest.Intercept(t, "/usr/bin/podman", `test ! -e $dir/fails || exit 125`)
	n := start(t)
	n.Run(resmon.Online, r, resmon.Onlined)
	conmon, program := sleeperPIDs(t)
	tooltest.Shell(t, "podman pause sleeper")
	tooltest.FollowAdvice(n, "container")

	tooltest.Shell(t, "touch %s/fails", dir)
	n.AwaitTrouble(types.CannotCheck, "tool")
	if !tooltest.Lives(program) {
		t.Error("the container was killed")
	}
	tooltest.Shell(t, "kill -9 %s %s", conmon, program)
	n.Wait("the failure", func(e resmon.Event) bool {
		return (e.Kind == resmon.Failing || e.Kind == resmon.Failed) && strings.Contains(e.Reason, "has no process")
	})
	tooltest.Shell(t, "rm %s/fails", dir)
	n.Run(resmon.Terminate, r, resmon.Stopped)
}

func TestDiskFull(t *testing.T) {
	n := start(t)
	point := filepath.Join(n.Dir, "mnt")
	r := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": image(t, n, "ext4"), "MountPoint": point})
	r.LooksAlive = 50 * time.Millisecond
	if e := n.Run(resmon.Online, r, resmon.Onlined); e.Facts != nil && len(e.Facts.Troubles) > 0 {
		t.Errorf("an empty disk has %+v", e.Facts.Troubles)
	}
	tooltest.Shell(t, "! cat /dev/zero >%s/large", point)
	n.AwaitTrouble(types.InDanger, "space")
	tooltest.Shell(t, "rm %s/large", point)
	n.AwaitNoTrouble()
	n.Run(resmon.Check, r, resmon.Active)
}

// A stop removes the anonymous volumes that are empty or belong to a failed start, and no others.
func TestContainerVolumes(t *testing.T) {
	r := sleeperContainer(t)
	r.LooksAlive = 300 * time.Millisecond
	r.Properties["Image"] = "clusd-volume"
	tooltest.Shell(t, "tar -chf - /bin/sleep $(ldd /bin/sleep | grep -o '/[^ ]*') 2>/dev/null | podman import --change 'VOLUME /data' - clusd-volume")
	n := start(t)
	want := func(when string, count int) []string {
		t.Helper()
		volumes := strings.Fields(tooltest.Shell(t, "podman volume ls --quiet 2>/dev/null"))
		if len(volumes) != count {
			t.Fatalf("%s: the volumes are %q, want %d", when, volumes, count)
		}
		return volumes
	}
	write := func() {
		tooltest.Shell(t, "echo 1 >$(podman inspect --format '{{(index .Mounts 0).Source}}' sleeper 2>/dev/null)/file")
	}
	for _, end := range []resmon.Kind{resmon.Offline, resmon.Terminate} {
		n.Run(resmon.Online, r, resmon.Onlined)
		n.Run(end, r, resmon.Stopped)
		want("an empty volume", 0)
	}
	if _, trouble := n.AwaitTrouble(types.InDanger, "volumes"); !strings.Contains(trouble.Advice, "--tmpfs=/data ") {
		t.Errorf("%+v", trouble)
	}

	n.Run(resmon.Online, r, resmon.Onlined)
	write()
	n.Run(resmon.Terminate, r, resmon.Stopped)
	kept := want("a volume with a file", 1)[0]

	n.Run(resmon.Online, r, resmon.Onlined)
	write()
	tooltest.Shell(t, "podman kill sleeper")
	n.Failure(r)
	want("a crash during the start", 1)

	with := func(command string, options ...string) {
		r.Properties["Command"], r.Properties["Options"] = []string{command}, append(options, "--network=none")
		n.Run(resmon.Configure, r, resmon.Configured)
	}
	with("/bin/missing 7777")
	n.Run(resmon.Online, r, resmon.OnlineFailed)
	want("a refused start", 1)

	with("/bin/missing", "--volume="+kept+":/data")
	n.Run(resmon.Online, r, resmon.OnlineFailed)
	want("a volume that the user has taken back", 1)

	for _, advised := range []string{"--tmpfs=/data", "--volume=" + t.TempDir() + ":/data"} {
		with("/bin/sleep 7777", advised)
		if e := n.Run(resmon.Online, r, resmon.Onlined); e.Facts != nil && len(e.Facts.Troubles) > 0 {
			t.Errorf("%s: %+v", advised, e.Facts.Troubles)
		}
		want(advised, 1)
		n.Run(resmon.Terminate, r, resmon.Stopped)
	}
}
