//go:build system || long

package typetest_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/resmon"
	"clusd/resmon/guard"
	"clusd/resmon/scope"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// Without systemd, a service is a script with the verbs of the Linux Standard Base. The tests have
// an empty /run, so clusd sees no systemd even if the machine runs one.
func TestInitScript(t *testing.T) {
	n, r := initService(t, `start) setsid sleep 1000 >/dev/null 2>&1 & echo $! >pid
	until test "$(cat /proc/$!/comm)" = sleep; do :; done; echo "$CLUSD_SERVICE_PARAMETERS" >parameters;;
stop) test -e stubborn || kill $(cat pid); rm -f pid;;
status) test -e pid && test "$(cat /proc/$(cat pid)/comm)" = sleep || exit 3;;`)
	r.Properties["StartupParameters"] = "a b"
	n.Run(resmon.Check, r, resmon.Stopped)
	n.Run(resmon.Online, r, resmon.Onlined)
	if b, _ := os.ReadFile(filepath.Join(n.Dir, "parameters")); strings.TrimSpace(string(b)) != "a b" {
		t.Errorf("parameters: %q", b)
	}
	n.Run(resmon.Check, r, resmon.Active)
	if e := n.Run(resmon.Offline, r, resmon.Stopped); e.Reason != "" || len(inScope(t, n, "svc")) > 0 {
		t.Errorf("%+v", e)
	}
	// Processes that the script does not stop are killed through the scope.
	if err := os.WriteFile(filepath.Join(n.Dir, "stubborn"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	n.Run(resmon.Online, r, resmon.Onlined)
	n.Run(resmon.Terminate, r, resmon.Stopped)
	if p := inScope(t, n, "svc"); len(p) > 0 {
		t.Errorf("%v run", p)
	}
	// Its exit is a failure.
	r.IsAlive = 20e6
	n.Run(resmon.Online, r, resmon.Onlined)
	for _, pid := range inScope(t, n, "svc") {
		_ = unix.Kill(pid, unix.SIGKILL)
	}
	n.Failure(r)
	r.Properties["ServiceName"] = "not-there"
	n.Run(resmon.Online, r, resmon.OnlineFailed)
}

// initService returns a node, and a service whose script has the given cases and runs in n.Dir.
func initService(t *testing.T, cases string) (*typetest.Node, types.Resource) {
	t.Helper()
	if err := unix.Mount("tmpfs", "/etc/init.d", "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount("/etc/init.d", unix.MNT_DETACH) })
	reg, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, reg)
	if err = os.WriteFile("/etc/init.d/svc", []byte("#!/bin/sh\ncd "+n.Dir+"\ncase $1 in\n"+cases+"\nesac\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	return n, types.Resource{ID: "svc", Name: "svc", Type: "Generic Service", Properties: types.Properties{"ServiceName": "svc"}}
}

// A stop that fails halfway does not prove a service outside the scope stopped, whatever status says.
func TestInitScriptStopFails(t *testing.T) {
	n, r := initService(t, `start) touch lock;; stop) rm -f lock; test -e repaired;; status) test -e lock || exit 3;;`)
	n.Run(resmon.Online, r, resmon.Onlined)
	n.Run(resmon.Terminate, r, resmon.NotStopped)
	n.Run(resmon.Check, r, resmon.Active)
	if err := os.WriteFile(filepath.Join(n.Dir, "repaired"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	n.Run(resmon.Terminate, r, resmon.Stopped)
}

// A service outside the scope still stops after its package has removed the script.
func TestInitScriptRemoved(t *testing.T) {
	n, r := initService(t, `start) touch lock;; stop) rm -f lock;; status) test -e lock || exit 3;;`)
	r.LooksAlive = 20e6
	n.Run(resmon.Online, r, resmon.Onlined)
	if err := os.Remove("/etc/init.d/svc"); err != nil {
		t.Fatal(err)
	}
	n.AwaitTrouble(types.InDanger, "script")
	n.Run(resmon.Offline, r, resmon.Stopped)
	if _, err := os.Stat(filepath.Join(n.Dir, "lock")); err == nil {
		t.Error("called stopped, but it runs")
	}
}

// A daemon may write its PID file after start-stop-daemon has returned.
func TestInitScriptLatePIDFile(t *testing.T) {
	n, r := initService(t, `start) /sbin/start-stop-daemon --start --background --chdir . --pidfile $PWD/pid --startas /bin/sh -- \
	-c 'until test -e asked; do sleep 0.01; done; echo $$ >pid; exec sleep 1000';;
stop) /sbin/start-stop-daemon --stop --oknodo --remove-pidfile --pidfile $PWD/pid;;
status) /sbin/start-stop-daemon --status --pidfile $PWD/pid || { touch asked; exit 3; };;`)
	n.Run(resmon.Online, r, resmon.Onlined)
	n.Run(resmon.Offline, r, resmon.Stopped)
}

// inScope returns the processes in the scope of a resource.
func inScope(t *testing.T, n *typetest.Node, id string) (pids []int) {
	t.Helper()
	var root scope.Root
	b, err := os.ReadFile(filepath.Join(n.Dir, guard.RootOf))
	if err = errors.Join(err, json.Unmarshal(b, &root)); err != nil || root.Cgroup == "" {
		t.Fatalf("the node has no cgroup: %s, %v", b, err)
	}
	b, _ = os.ReadFile(filepath.Join(root.Cgroup, id, "cgroup.procs")) // an empty scope may be gone
	for f := range strings.FieldsSeq(string(b)) {
		pid, err := strconv.Atoi(f)
		if err != nil {
			t.Fatal(err)
		}
		pids = append(pids, pid)
	}
	return pids
}
