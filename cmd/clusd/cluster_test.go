package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/testnode"
)

// statusUntil polls a node until its status matches, and returns the match and its groups.
func statusUntil(t *testing.T, config, want string) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	re := regexp.MustCompile(want)
	var stdout, stderr string
	for ctx.Err() == nil {
		stdout, stderr, _ = clusd(t, "", "status", "--config", config)
		if found := re.FindStringSubmatch(stdout); found != nil {
			return found
		}
	}
	t.Fatalf("status never matches %q:\n%s%s", want, stdout, stderr)
	return nil
}

// clusd dev makes three nodes; a killed one is seen as down, and a stopped cluster comes up again.
func TestDevThreeNodes(t *testing.T) {
	testnode.SkipIfShort(t)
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
	if err := d.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	d.end() // it fails because a node was killed
	// A single node has no majority, so all existing nodes are started.
	d = startDev(t, "--dir", dir, "--addr", testnode.Address(31))
	statusUntil(t, config("1"), `(?s)NODE1: active,.*1 +NODE1 +1 +up +true.*2 +NODE2 +2 +up +true.*3 +NODE3 +3 +up +true`)
	if err := d.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if code := d.end(); code != 0 {
		t.Errorf("exit code %d\n%s", code, &d.stderr)
	}
}

// A node keeps sending gossip while it slowly stops its resources, so no network appears to fail.
func TestHeardWhileStopping(t *testing.T) {
	testnode.SkipIfShort(t)
	dir, clusctl := t.TempDir(), filepath.Join(filepath.Dir(program), "clusctl")
	slow := filepath.Join(dir, "slow")
	script := "#!/bin/sh\ntrap 'trap \"\" TERM; sleep 8; exit' TERM\nwhile :; do sleep 0.1; done\n"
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
	if err := run("go", "build", "-o", clusctl, "../clusctl"); err != nil {
		t.Fatal(err)
	}
	// A busy machine may delay gossip for a second, and may make all nodes refuse calls.
	patient := []string{clusctl, "cluster", "set", "SameSubnetThreshold=12"}
	limit := time.Now().Add(time.Minute)
	for err := run(patient...); err != nil; err = run(patient...) {
		if time.Now().After(limit) {
			t.Fatal(err)
		}
	}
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

// --node and --addr must match the configuration file, and create it if it is missing.
func TestNodeFlags(t *testing.T) {
	enter := func(*config.Config) error { return nil }
	configPath, dir := testNode(t, testnode.Address(33))
	form := []string{"form", "--name", "c1", "--config", configPath}
	wantFailure(t, exit.Config, `--node: n2 is not node.name of `+configPath+`, N1`, append(form, "--node", "n2")...)
	wantFailure(t, exit.Config, `--addr: 127.0.0.9 is not node.address of `+configPath+`, .*`, append(form, "--addr", "127.0.0.9")...)
	if _, stderr, code := clusd(t, "", append(form, "--node", "n1", "--addr", testnode.Address(33))...); code != 0 {
		t.Fatal(stderr)
	}
	wantFailure(t, exit.Access, `the node with its state in `+dir+` is not running: systemctl restart clusd, or clusd run`, "status", "--config", configPath)
	missing := filepath.Join(t.TempDir(), "etc", "clusd.yaml")
	wantFailure(t, exit.Usage, `(?s).*node.name: "-x" is not allowed.*`, "form", "--name", "c1", "--config", missing, "--node", "-x", "--addr", "127.0.0.9")
	// A failed command leaves no file behind that would conflict with the corrected command.
	made := []string{"form", "--config", missing, "--node", "n7", "--addr"}
	wantFailure(t, exit.Usage, `--name: "" is not allowed.*`, append(made, "127.0.0.9")...)
	wantFailure(t, exit.Config, `192.0.2.1 is not an address of this machine .*`, append(made, "192.0.2.1", "--name", "c1")...)
	if _, err := os.Stat(missing); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a configuration is left: %v", err)
	}
	if err := withNodeConfig(missing, "n7", "127.0.0.9", enter); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(missing)
	if err != nil || c.NodeName != "N7" || c.NodeAddress.String() != "127.0.0.9" || c.NodePort != 3344 {
		t.Errorf("made %+v, %v", c, err)
	}
}
