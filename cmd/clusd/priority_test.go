//go:build system || long

package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
)

// All threads of a node have a higher priority than applications. Resource hosts run at application
// priority.
func TestPriority(t *testing.T) {
	need.Root(t, "to raise priorities")
	need.Programs(t, "ps")
	d := startDev(t, "--dir", t.TempDir(), "--addr", testnode.Address(61))
	wrong := "nobody has looked"
	for limit := time.Now().Add(time.Minute); wrong != "" && time.Now().Before(limit); { // a process sets its priority after it has started
		wrong = wrongPriority(t)
	}
	if wrong != "" {
		t.Error(wrong)
	}
	t.Run("autogroup", func(t *testing.T) { wantAutogroup(t, "guardian") })
	if err := d.Cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if code := d.end(); code != 0 {
		t.Errorf("exit code %d\n%s", code, &d.stderr)
	}
}

// ownThreads lists the threads of nodes, each with its id, nice value, program and command.
func ownThreads(t *testing.T) (list [][]string) {
	t.Helper()
	out, err := exec.Command("ps", "-eLo", "lwp,ni,args").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		if f := strings.Fields(line); len(f) > 3 && f[2] == program && f[3] != "dev" {
			list = append(list, f)
		}
	}
	return list
}

// wrongPriority describes a thread with the wrong priority or a missing process. It returns "" if
// there is none.
func wrongPriority(t *testing.T) string {
	t.Helper()
	seen := map[string]int{}
	for _, f := range ownThreads(t) {
		want := map[string]string{"run": "-10", "guardian": "-10", "resource-host": "0"}[f[3]]
		if f[1] != want {
			return fmt.Sprintf("a thread has nice %s, want %s: %s", f[1], want, f)
		}
		seen[f[3]]++
	}
	if seen["run"] == 0 || seen["guardian"] == 0 || seen["resource-host"] == 0 {
		return fmt.Sprintf("threads seen: %v", seen)
	}
	return ""
}

// wantAutogroup checks the nice value of the session that a process leads.
func wantAutogroup(t *testing.T, command string) {
	t.Helper()
	_, err := os.Stat("/proc/self/autogroup")
	need.Kernel(t, "autogroups", err)
	out, err := exec.Command("ps", "-eo", "pid,args").Output()
	if err != nil {
		t.Fatal(err)
	}
	found := false
	for line := range strings.Lines(string(out)) {
		f := strings.Fields(line)
		if len(f) < 3 || f[1] != program || f[2] != command {
			continue
		}
		group, err := os.ReadFile("/proc/" + f[0] + "/autogroup")
		if err != nil {
			continue // a process of an earlier test has exited
		}
		if found = true; !strings.HasSuffix(strings.TrimSpace(string(group)), "nice -10") {
			t.Errorf("the session of %s has %s", command, group)
		}
	}
	if !found {
		t.Errorf("no %s runs:\n%s", command, out)
	}
}
