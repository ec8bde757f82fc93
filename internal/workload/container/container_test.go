//go:build system || long

package container

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/tooltest"
	"clusd/internal/workload/tool"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// podman's warnings are not mistaken for containers.
func TestContainerStates(t *testing.T) {
	id := strings.Repeat("0a", 32)
	got := containerStates("time=\"2026\" level=warning msg=\"cgroups-v1 will be removed in a future version\"\n" + id + " Up 2 seconds ago\nbe careful\n")
	if len(got) != 1 || got[id] != "up" {
		t.Errorf("%q", got)
	}
}

// sleeperContainer gives the test a podman of its own, and returns a Container that sleeps.
func sleeperContainer(t *testing.T) types.Resource {
	t.Helper()
	dir := t.TempDir()
	conf := `[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
[containers]
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
`
	storage := fmt.Sprintf("[storage]\ndriver = \"vfs\"\ngraphroot = %q\nrunroot = %q\n", dir+"/all", dir+"/run")
	for name, text := range map[string]string{"CONTAINERS_CONF": conf, "CONTAINERS_STORAGE_CONF": storage} {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv(name, file)
	}
	tooltest.Shell(t, "tar -chf - /bin/sleep $(ldd /bin/sleep | grep -o '/[^ ]*') 2>/dev/null | podman import - clusd-test")
	return tooltest.Resource(1, "Container", types.Properties{
		"Name": "sleeper", "Image": "clusd-test", "Command": []string{"/bin/sleep", "7777"}, "Options": []string{"--network=none"}, "StopTimeout": uint32(1),
	})
}

// A container of a real podman runs while its resource is online, and is gone afterwards.
func TestContainer(t *testing.T) {
	r := sleeperContainer(t)
	n := tooltest.Start(t, Kind())
	r.LooksAlive, r.IsAlive = 500*time.Millisecond, 500*time.Millisecond
	there := func() string { return tooltest.Shell(t, "podman ps --all --format '{{.Names}}' 2>/dev/null") }
	n.Run(resmon.Check, r, resmon.Stopped)
	for _, end := range []resmon.Kind{resmon.Offline, resmon.Terminate} {
		n.Run(resmon.Online, r, resmon.Onlined)
		if got := there(); got != "sleeper" {
			t.Fatalf("podman has %q", got)
		}
		n.Run(resmon.Check, r, resmon.Active)
		n.Run(end, r, resmon.Stopped)
		if got := there(); got != "" {
			t.Fatalf("podman has %q", got)
		}
	}
	// A backup may pause a container. It continues afterwards, and is not killed if it is stopped
	// meanwhile.
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "podman pause sleeper")
	n.Run(resmon.Check, r, resmon.Active)
	if e := n.Run(resmon.Offline, r, resmon.Stopped); e.Reason != "" {
		t.Errorf("%+v", e)
	}
	n.Wait("StopTimeout to count, however short PendingTimeout is", func(e resmon.Event) bool {
		return e.Kind == resmon.Progress && e.Text == "waiting for the container to stop"
	})
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "podman pause sleeper")
	n.Run(resmon.Terminate, r, resmon.Stopped)
	n.Run(resmon.Online, r, resmon.Onlined)
	if !tool.AnyCommandLineHas("\x00-n\x00sleeper\x00") {
		t.Error("the container's monitor does not tell its name")
	}
	tooltest.Shell(t, "podman kill sleeper")
	n.Failure(r)
	n.Run(resmon.Terminate, r, resmon.Stopped)

	// A foreign container of the same name is left alone.
	tooltest.Shell(t, "podman create --name sleeper --network=none clusd-test /bin/sleep 7777")
	n.Run(resmon.Online, r, resmon.OnlineFailed)
	n.Run(resmon.Terminate, r, resmon.Stopped)
	if got := there(); got != "sleeper" {
		t.Errorf("the administrator's container is gone: podman has %q", got)
	}
}

// A container stops without podman, and gets its grace in an orderly stop.
func TestContainerWithoutPodman(t *testing.T) {
	r := sleeperContainer(t)
	r.LooksAlive, r.IsAlive = time.Hour, time.Hour
	dir := t.TempDir()
	tooltest.Shell(t, "cp /bin/busybox %s", dir)
	r.Properties["Options"] = []string{"--network=none", "--volume=" + dir + ":/data"}
	r.Properties["Command"] = []string{
		"/data/busybox", "sh", "-c", "trap 'sleep 0.2; echo >/data/saved; exit' TERM; echo >/data/ready; while :; do sleep 0.05; done",
	}
	r.Properties["StopTimeout"] = uint32(600)
	n := tooltest.Start(t, Kind())
	for _, end := range []resmon.Kind{resmon.Terminate, resmon.Offline} {
		n.Run(resmon.Online, r, resmon.Onlined)
		typetest.Until(t, "it handles SIGTERM", func() (string, bool) { return "", os.Remove(dir+"/ready") == nil })
		_, program := sleeperPIDs(t)
		tooltest.Shell(t, "mount --bind /dev/null /usr/bin/podman")
		n.Run(resmon.Check, r, resmon.Active)
		n.Run(end, r, resmon.Stopped)
		if saved := tool.Exists(dir + "/saved"); tooltest.Lives(program) || saved != (end == resmon.Offline) {
			t.Errorf("after %v, the program lives: %t, and has saved: %t", end, tooltest.Lives(program), saved)
		}
		n.Run(resmon.Check, r, resmon.Stopped)
		if e := n.Run(resmon.Online, r, resmon.OnlineFailed); !e.Proved || e.Retry != types.RetryElsewhere {
			t.Errorf("%+v", e)
		}
		tooltest.Shell(t, "umount /usr/bin/podman")
	}
	n.Run(resmon.Online, r, resmon.Onlined) // podman still has a record of the last one
	n.Run(resmon.Terminate, r, resmon.Stopped)
}

// sleeperPIDs returns the PIDs of the container's monitor and of its program.
func sleeperPIDs(t *testing.T) (conmon, program string) {
	t.Helper()
	conmon, program, _ = strings.Cut(tooltest.Shell(t, "podman inspect --format '{{.State.ConmonPid}} {{.State.Pid}}' sleeper 2>/dev/null"), " ")
	if !tooltest.Lives(program) {
		t.Fatalf("the container has no process %q", program)
	}
	return conmon, program
}

// podman lists a container as running that has died together with its monitor.
func TestContainerDiesUnnoticed(t *testing.T) {
	r := sleeperContainer(t)
	r.LooksAlive = 500 * time.Millisecond
	n := tooltest.Start(t, Kind())
	n.Run(resmon.Online, r, resmon.Onlined)
	conmon, program := sleeperPIDs(t)
	tooltest.Shell(t, "kill -9 %s %s", conmon, program)
	n.Failure(r)
}

// A forced stop ends the container while podman hangs, but is proved only once podman answers.
func TestContainerWhilePodmanHangs(t *testing.T) {
	r := sleeperContainer(t)
	dir := tooltest.Intercept(t, "/usr/bin/podman", `while test -e $dir/hangs; do sleep 0.05; done; test ! -e $dir/fails || exit 125`)
	n := tooltest.Start(t, Kind())
	n.Run(resmon.Online, r, resmon.Onlined)
	_, program := sleeperPIDs(t)
	tooltest.Shell(t, "touch %s/hangs %[1]s/fails", dir)
	number := n.Do(resmon.Terminate, r)
	typetest.Until(t, "the container has ended", func() (string, bool) { return program, !tooltest.Lives(program) })
	tooltest.Shell(t, "rm %s/hangs", dir)
	n.Wait("an unproved stop", func(e resmon.Event) bool { return e.Number == number && e.Kind == resmon.NotStopped })
	tooltest.Shell(t, "rm %s/fails", dir)
	n.Run(resmon.Terminate, r, resmon.Stopped)
}

// A podman that is killed during a start has not recorded what the runtime has done.
func TestContainerStartInterrupted(t *testing.T) {
	for _, step := range []string{"create", "start"} {
		t.Run(step, func(t *testing.T) {
			r := sleeperContainer(t)
			dir := tooltest.Intercept(t, "/usr/sbin/runc", `case " $* " in *" `+step+` "*) test -e $dir/pid || {
	for id; do :; done
	$real "$@"; $real state $id | sed -n 's/.*"pid": \(.*\),/\1/p' >$dir/new; mv $dir/new $dir/pid
	exec sleep 2
} ;; esac`)
			n := tooltest.Start(t, Kind())
			n.Do(resmon.Online, r)
			tooltest.AwaitFile(t, dir+"/pid")
			pid := tooltest.Shell(t, "cat %s/pid", dir)
			if !tooltest.Lives(pid) {
				t.Fatalf("the container has no process %q", pid)
			}
			n.Run(resmon.Terminate, r, resmon.Stopped)
			if tooltest.Lives(pid) {
				t.Error("called stopped, but the container has a process")
				tooltest.Shell(t, "kill -9 %s", pid)
			}
			n.Run(resmon.Online, r, resmon.Onlined)
		})
	}
}

// podman does not restart an unhealthy container, so the cluster counts the failure.
func TestContainerUnhealthy(t *testing.T) {
	r := sleeperContainer(t)
	r.LooksAlive = 500 * time.Millisecond
	r.Properties["Options"] = []string{
		"--network=none", `--health-cmd=["/bin/sleep"]`, "--health-interval=disable", "--health-retries=1", "--health-on-failure=restart",
	}
	n := tooltest.Start(t, Kind())
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "! podman healthcheck run sleeper")
	n.Failure(r)
}

// A container has stopped if podman has removed it, even if "podman stop" fails, as that of version
// 5 does after conmon was killed.
func TestContainerRemovedAfterFailedStop(t *testing.T) {
	r := sleeperContainer(t)
	tooltest.Intercept(t, "/usr/bin/podman", `case $1 in stop) $real "$@"; exit 125 ;; esac`)
	n := tooltest.Start(t, Kind())
	n.Run(resmon.Online, r, resmon.Onlined)
	if e := n.Run(resmon.Offline, r, resmon.Stopped); e.Reason != "" {
		t.Errorf("it took a second attempt: %s", e.Reason)
	}
}

// The failure of a container says how it has ended.
func TestContainerExitStatus(t *testing.T) {
	r := sleeperContainer(t)
	r.LooksAlive = 500 * time.Millisecond
	n := tooltest.Start(t, Kind())
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "podman kill sleeper")
	if got := n.Failure(r).Reason; !strings.HasSuffix(got, "exit status 137") {
		t.Errorf("the reason is %q", got)
	}
}

// A podman that hangs while it reads the log holds up neither the failure nor a stop.
func TestContainerLogHangs(t *testing.T) {
	r := sleeperContainer(t)
	r.LooksAlive = 500 * time.Millisecond
	dir := tooltest.Intercept(t, "/usr/bin/podman", `case $2 in logs) echo >$dir/reading; exec sleep 1000 ;; esac`)
	n := tooltest.Start(t, Kind())
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "podman kill sleeper")
	n.Failure(r)
	n.Run(resmon.Terminate, r, resmon.Stopped)

	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "rm %s/reading && podman kill sleeper", dir)
	tooltest.AwaitFile(t, dir+"/reading")
	if e := n.Run(resmon.Offline, r, resmon.Stopped); e.Reason != "" {
		t.Errorf("it took a second attempt: %s", e.Reason)
	}
}

// A container stays online while it is paused, and while podman fails, but only as long as it runs.
func TestContainerTroubles(t *testing.T) {
	r := sleeperContainer(t)
	r.LooksAlive = 100 * time.Millisecond
	dir := tooltest.Intercept(t, "/usr/bin/podman", `test ! -e $dir/fails || exit 125`)
	n := tooltest.Start(t, Kind())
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

// A stop removes the anonymous volumes that are empty or belong to a failed start, and no others.
func TestContainerVolumes(t *testing.T) {
	r := sleeperContainer(t)
	r.LooksAlive = 300 * time.Millisecond
	r.Properties["Image"] = "clusd-volume"
	tooltest.Shell(t, "tar -chf - /bin/sleep $(ldd /bin/sleep | grep -o '/[^ ]*') 2>/dev/null | podman import --change 'VOLUME /data' - clusd-volume")
	n := tooltest.Start(t, Kind())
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

	with("/bin/sleep 7777", "--volume=named:/data")
	if e := n.Run(resmon.Online, r, resmon.Onlined); e.Facts == nil || !strings.Contains(e.Facts.Troubles["volumes"].Text, "so a move leaves") {
		t.Errorf("a named volume has the facts %+v", e.Facts)
	}
	n.Run(resmon.Terminate, r, resmon.Stopped)
	want("a named volume", 2)
}
