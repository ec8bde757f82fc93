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
	if err := unix.Mount("tmpfs", "/etc/init.d", "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount("/etc/init.d", unix.MNT_DETACH) })
	reg, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, reg)
	const name = "clusd-test"
	pidFile := filepath.Join(n.Dir, "pid")
	text := `#!/bin/sh
pid=$(cat ` + pidFile + ` 2>/dev/null)
case $1 in
start) setsid sleep 1000 >/dev/null 2>&1 & pid=$!; echo $pid >` + pidFile + `
	until test "$(cat /proc/$pid/comm)" = sleep; do :; done; echo "$CLUSD_SERVICE_PARAMETERS" >` + n.Dir + `/parameters;;
stop) test -e ` + n.Dir + `/stubborn || kill $pid; rm -f ` + pidFile + `;;
status) test -n "$pid" && test "$(cat /proc/$pid/comm 2>/dev/null)" = sleep || exit 3;;
esac
`
	if err = os.WriteFile("/etc/init.d/"+name, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
	r := types.Resource{ID: "svc", Name: "svc", Type: "Generic Service", Properties: types.Properties{"ServiceName": name, "StartupParameters": "a b"}}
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
	if err = os.WriteFile(filepath.Join(n.Dir, "stubborn"), nil, 0o600); err != nil {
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
	r.Properties["ServiceName"] = name + "-not-there"
	n.Run(resmon.Online, r, resmon.OnlineFailed)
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
