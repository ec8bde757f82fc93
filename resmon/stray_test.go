//go:build system || long

package resmon

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/need"
	"clusd/resmon/scope"
)

// strays creates the cgroup for programs that open a session, and returns a function that lists its
// processes.
func strays(t *testing.T) func() string {
	t.Helper()
	need.Root(t, "to create cgroups")
	dir, err := scope.NewCgroup(fmt.Sprintf("test-stray-%d", os.Getpid()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // the last one
		ctx := contextOf(t)
		if err := errors.Join(scope.Root{Cgroup: dir, Mark: "none"}.KillAll(ctx), scope.Root{Cgroup: dir}.RemoveAll()); err != nil {
			t.Error(err)
		}
	})
	list := filepath.Join(dir, "cgroup.procs")
	t.Setenv(strayEnv, list)
	return func() string {
		b, err := os.ReadFile(list)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(string(b)), " ")
	}
}

// started reports whether the child of su is among pids. A newly forked child still has the
// arguments of su.
func started(pids string) bool {
	return slices.ContainsFunc(strings.Fields(pids), func(pid string) bool {
		args, _ := os.ReadFile("/proc/" + pid + "/cmdline")
		return strings.HasSuffix(string(args), "test-app\x00sleep\x00")
	})
}

// withMark returns the process among pids that has a scope tag.
func withMark(t *testing.T, pids string) int {
	t.Helper()
	for pid := range strings.FieldsSeq(pids) {
		if env, _ := os.ReadFile("/proc/" + pid + "/environ"); strings.Contains(string(env), "CLUSD_SCOPE=") {
			n, _ := strconv.Atoi(pid)
			return n
		}
	}
	t.Fatalf("none of %s has a mark", pids)
	return 0
}

// su and sudo open a session, so systemd moves them and their children out of the resource's
// cgroup. They are still killed with the resource.
func TestLeftItsGroup(t *testing.T) {
	left := strays(t)
	n := newNode(t, nil)
	r := app("r", "su", "sleep")
	r.IsAlive = time.Hour
	for _, kind := range []Kind{Offline, Terminate} {
		n.run(Online, r, Onlined)
		until(t, "it has left its group", func() (string, bool) { return left(), started(left()) })
		n.run(kind, r, Stopped)
		if pids := left(); pids != "" {
			t.Errorf("stopped by command %d, while %s run", kind, pids)
		}
	}
	r.IsAlive = 20 * time.Millisecond
	n.run(Online, r, Onlined)
	e := n.wait("a failure", func(e Event) bool { return e.Kind == Failed })
	if pids := left(); !e.Proved || !strings.Contains(e.Reason, "setpriv") || pids != "" {
		t.Errorf("%+v, while %s run", e, pids)
	}
}

// The same holds after clusd's death and at the end of a lease, when only the guardian can still
// attribute them.
func TestLeftItsGroupAndClusdDies(t *testing.T) {
	for name, signal := range map[string]unix.Signal{"killed": unix.SIGKILL, "stopped": unix.SIGSTOP} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(leaseEnv, "10s") // nothing restarts the resource if the lease expires early
			left := strays(t)
			p := newProc(t, shortDir(t), nil)
			p.online(app("r", "su", "sleep"))
			until(t, "it has left its group", func() (string, bool) { return left(), started(left()) })
			p.signal(signal)
			until(t, "it has ended", func() (string, bool) { return left(), left() == "" })
		})
	}
}
