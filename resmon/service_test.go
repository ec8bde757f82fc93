package resmon

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Without systemd, a service is a script with the verbs of the Linux Standard Base.
func TestInitScript(t *testing.T) {
	if _, err := os.Stat("/run/systemd/system"); err == nil {
		t.Log("systemd runs here, so this does not test what it should")
		return
	}
	n := newNode(t, nil)
	name := fmt.Sprintf("clusd-test-%d", os.Getpid())
	pidFile := filepath.Join(n.dir, "pid")
	text := `#!/bin/sh
pid=$(cat ` + pidFile + ` 2>/dev/null)
case $1 in
start) setsid sleep 1000 >/dev/null 2>&1 & pid=$!; echo $pid >` + pidFile + `
	until test "$(cat /proc/$pid/comm)" = sleep; do :; done; echo "$CLUSD_SERVICE_PARAMETERS" >` + n.dir + `/parameters;;
stop) test -e ` + n.dir + `/stubborn || kill $pid; rm -f ` + pidFile + `;;
status) test -n "$pid" && test "$(cat /proc/$pid/comm 2>/dev/null)" = sleep || exit 3;;
esac
`
	path := filepath.Join("/etc/init.d", name)
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Fatalf("the tests run as root, with /etc/init.d: %v", err)
	}
	t.Cleanup(func() { os.Remove(path) })
	r := Resource{ID: "svc", Name: "svc", Type: "Generic Service", Properties: Properties{"ServiceName": name, "StartupParameters": "a b"}}
	n.run(Check, r, Stopped)
	n.run(Online, r, Onlined)
	if b, _ := os.ReadFile(filepath.Join(n.dir, "parameters")); strings.TrimSpace(string(b)) != "a b" {
		t.Errorf("parameters: %q", b)
	}
	n.run(Check, r, Active)
	if e := n.run(Offline, r, Stopped); e.Reason != "" || len(n.inScope("svc")) > 0 {
		t.Errorf("%+v", e)
	}
	// Processes that the script does not stop are killed through the scope.
	if err := os.WriteFile(filepath.Join(n.dir, "stubborn"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	n.run(Online, r, Onlined)
	n.run(Terminate, r, Stopped)
	if p := n.inScope("svc"); len(p) > 0 {
		t.Errorf("%v run", p)
	}
	// Its exit is a failure.
	r.IsAlive = 20e6
	n.run(Online, r, Onlined)
	for _, pid := range n.inScope("svc") {
		_ = unix.Kill(pid, unix.SIGKILL)
	}
	n.wait("failure", func(e Event) bool { return e.Kind == Failed && e.Proved })
	r.Properties["ServiceName"] = name + "-not-there"
	n.run(Online, r, OnlineFailed)
}
