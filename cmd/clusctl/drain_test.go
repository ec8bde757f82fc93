//go:build system || long

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"clusd/internal/host/hangup"
	"clusd/internal/testkit/testnode"
)

// The wait of a drain or resume ends when the moved groups run, and fails if one does not.
func TestDrainAwaitsGroups(t *testing.T) {
	b := newBench(t)
	api := b.api(t)
	shows := func(command, pattern string) {
		t.Helper()
		if out := b.must(t, command); !regexp.MustCompile(pattern).MatchString(out) {
			t.Fatalf("clusctl %s does not print %s:\n%s", command, pattern, out)
		}
	}
	fails := func(out string, err error) {
		t.Helper()
		if err == nil || !regexp.MustCompile(`group \\?"Picky\\?" is `).MatchString(out) {
			t.Fatalf("the drain has ended with %v:\n%s", err, out)
		}
	}

	b.must(t, "node drain NODE2 -y --wait")
	shows("clone show db", `db-NODE1 +Online +primary`)
	b.must(t, "node resume NODE2 --wait")
	shows("clone show db", `db-NODE2 +Online +primary`)
	if out, err := api("POST /nodes/NODE2/drain?wait=60 {}"); err != nil {
		t.Fatal(err, out)
	}
	shows("clone show db", `db-NODE1 +Online +primary`)
	b.must(t, "node resume NODE2 --wait; resource set picky RestartThreshold=0; group set Picky FailoverThreshold=0")

	fails(b.clusctl("node drain NODE1 -y --wait"))
	fails(api("GET /nodes/NODE1/outcome?wait=60"))
	b.must(t, "node resume NODE1 --wait; group wait db-primary")
	b.await(t, "group list", `Picky +\w+ +NODE1`)
	b.must(t, "group online Picky --wait")
	fails(api("POST /nodes/NODE1/drain?wait=60 {}"))
}

// A closed terminal ends an update as Ctrl-C does, although the reader of its output is gone too.
func TestUpdateAfterHangup(t *testing.T) {
	hangup.Survive() // under nohup, clusctl would inherit that the signal is ignored
	b := &bench{dir: t.TempDir(), devCluster: startCluster(t, testnode.Program(t, "clusd"))}
	b.await(t, "status", "all is well")
	cmd := exec.CommandContext(t.Context(), "clusctl", "cluster", "update", "--yes", "--node", "NODE3", "--run", `touch "$NODE"; exec sleep 600`)
	cmd.Dir, cmd.Env = b.dir, append(os.Environ(), b.environment(b.dir)...)
	output, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err = cmd.Start(); err != nil {
		t.Fatal(err)
	}
	testnode.Wait(t, func() error { return os.Remove(filepath.Join(b.dir, "NODE3")) })
	_ = output.Close()
	if err = cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	if err = cmd.Wait(); cmd.ProcessState.ExitCode() != 1 {
		t.Errorf("clusctl has ended with %v", err)
	}
	if out, _ := b.clusctl("status"); !strings.Contains(out, "cluster update has stopped") {
		t.Errorf("the status after the hangup:\n%s", out)
	}
}
