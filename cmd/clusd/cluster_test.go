//go:build system || long

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/testkit/testnode"
)

// statusUntil polls a node until its status matches, and returns the match and its groups.
func statusUntil(t *testing.T, config, want string) []string {
	t.Helper()
	re := regexp.MustCompile(want)
	var found []string
	testnode.Wait(t, func() error {
		stdout, stderr, _ := clusd(t, "", "status", "--config", config)
		if found = re.FindStringSubmatch(stdout); found == nil {
			return fmt.Errorf("status does not match %q:\n%s%s", want, stdout, stderr)
		}
		return nil
	})
	return found
}

// clusd dev makes three nodes; a killed one is seen as down, and a stopped cluster comes up again.
func TestDevThreeNodes(t *testing.T) {
	dir := t.TempDir()
	config := func(i string) string { return filepath.Join(dir, "node"+i, "clusd.yaml") }
	d := startDev(t, "--nodes", "3", "--dir", dir, "--addr", testnode.Address(31))
	// With the votes of all three one may die.
	statusUntil(t, config("3"), `(?s)NODE3: active,.*1 +NODE1 +1 +up +true +yes.*2 +NODE2 +2 +up +true +yes.*3 +NODE3 +3 +up +true +yes`)
	statusUntil(t, config("1"), `(?m)^unfenced: NODE1 NODE2 NODE3 \(.*set fence\.watchdog\)$`)
	wantFailure(t, exit.Database, `.*this node is a member of a cluster already.*`, "join", testnode.Address(31), "--token", "x", "--config", config("2"))
	if err := syscall.Kill(d.nodePID(t), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	statusUntil(t, config("3"), `(?s)NODE3: active,.*1 +NODE1 +1 +down \((lease over|all stopped)\) +false`)
	if err := d.Cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	d.end() // it fails because a node was killed
	// A single node has no majority, so all existing nodes are started.
	d = startDev(t, "--dir", dir, "--addr", testnode.Address(31))
	statusUntil(t, config("1"), `(?s)NODE1: active,.*1 +NODE1 +1 +up +true.*2 +NODE2 +2 +up +true.*3 +NODE3 +3 +up +true`)
	if err := d.Cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if code := d.end(); code != 0 {
		t.Errorf("exit code %d\n%s", code, &d.stderr)
	}
}

// A node keeps sending gossip while it slowly stops its resources, so no network appears to fail.
func TestHeardWhileStopping(t *testing.T) {
	dir, clusctl := t.TempDir(), testnode.Program(t, "clusctl")
	slow := filepath.Join(dir, "slow")
	script := "#!/bin/sh\ntrap 'sleep 8; exit' TERM\nwhile :; do sleep 0.1; done\n"
	if err := os.WriteFile(slow, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	startDev(t, "--nodes", "2", "--dir", dir, "--addr", testnode.Address(35))
	file := func(node, name string) string { return filepath.Join(dir, "node"+node, name) }
	run := func(args ...string) error {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Env = append(os.Environ(), "CLUSCTL_PROFILE="+filepath.Join(dir, "clusctl.yaml"))
		out, err := cmd.CombinedOutput()
		if err != nil {
			err = fmt.Errorf("%q: %w\n%s", args, err, out)
		}
		return err
	}
	// A busy machine may delay gossip for a second, and may make all nodes refuse calls.
	patient := []string{clusctl, "cluster", "set", "SameSubnetThreshold=12"}
	testnode.Wait(t, func() error { return run(patient...) })
	statusUntil(t, file("2", "clusd.yaml"), `lease 3s`)
	leaver := statusUntil(t, file("1", "clusd.yaml"), `(?s)lease 3s.*\n(\d) +NODE\d [^\n]* member `)[1]
	leader := map[string]string{"1": "2", "2": "1"}[leaver]
	for _, args := range [][]string{
		{clusctl, "group", "create", "Slow"},
		{clusctl, "resource", "create", "slow", "--group", "Slow", "--type", "Generic Application", "CommandLine=" + slow},
		{clusctl, "group", "move", "Slow", "NODE" + leaver, "--wait", "--yes"},
		{clusctl, "group", "online", "Slow", "--wait"},
	} {
		if err := run(args...); err != nil {
			t.Fatal(err)
		}
	}
	before := len(testnode.ReadFile(t, file(leader, "clusd.log")))
	pid, err := strconv.Atoi(strings.TrimSpace(testnode.ReadFile(t, file(leaver, "clusd.pid"))))
	if err == nil {
		err = syscall.Kill(pid, syscall.SIGTERM)
	}
	if err != nil {
		t.Fatal(err)
	}
	statusUntil(t, file(leader, "clusd.yaml"), `(?m)^`+leaver+` .* down `)
	if log := testnode.ReadFile(t, file(leader, "clusd.log"))[before:]; strings.Contains(log, "is Failed") {
		t.Errorf("the leader says\n%s", log)
	}
}
