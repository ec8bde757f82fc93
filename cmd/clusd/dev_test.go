//go:build system || long

package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/host/hangup"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
	"clusd/opnums/client"
)

// devRun is a running clusd dev.
type devRun struct {
	*testnode.Cluster
	stderr bytes.Buffer
}

// startDev runs clusd dev and returns when it is ready.
func startDev(t *testing.T, args ...string) *devRun {
	t.Helper()
	return startDevAs(t, exec.Command(program, append([]string{"dev"}, args...)...))
}

func startDevAs(t *testing.T, cmd *exec.Cmd) *devRun {
	t.Helper()
	d := &devRun{}
	cmd.Stderr = &d.stderr
	cmd.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
	var err error
	if d.Cluster, err = testnode.Launch(cmd); err != nil {
		t.Fatalf("%v\n%s", err, &d.stderr)
	}
	t.Cleanup(func() { _ = d.Stop() }) // the tests kill nodes, and check the exit code with end
	return d
}

// end waits for the process and returns its exit code.
func (d *devRun) end() int {
	_ = d.Wait() // the exit code carries the same information
	return d.Cmd.ProcessState.ExitCode()
}

// nodePID is the process of node 1, from its file.
func (d *devRun) nodePID(t *testing.T) int {
	t.Helper()
	pid, err := d.Nodes[0].PID()
	if err != nil {
		t.Fatal(err)
	}
	return pid
}

func TestDevStops(t *testing.T) {
	hangup.Survive() // under nohup, clusd would inherit that the signal is ignored
	for _, sig := range []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
		d := startDev(t, "--addr", testnode.Address(3))
		pid := d.nodePID(t)
		if err := d.Cmd.Process.Signal(sig); err != nil {
			t.Fatal(err)
		}
		if code := d.end(); code != 0 || d.stderr.Len() > 0 {
			t.Errorf("%s: exit code %d\n%s", sig, code, &d.stderr)
		}
		if _, err := os.Stat(d.Dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: the temporary directory is still there (%v)", sig, err)
		}
		if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) {
			t.Errorf("%s: the node is still there (%v)", sig, err)
		}
	}
}

// Without permission for port 135, clusd dev uses another port and prints it.
func TestDevWithoutPrivilege(t *testing.T) {
	need.Root(t, "to create a network namespace")
	need.Programs(t, "ip", "unshare", "setpriv")
	// In a new network namespace, port 135 is privileged whatever the machine's setting.
	const script = `ip link set lo up && exec setpriv --bounding-set=-net_bind_service "$0" "$@"`
	d := startDevAs(t, exec.Command("unshare", "--net", "sh", "-c", script, program, "dev", "--addr", testnode.Address(7)))
	if port := d.Nodes[0].EPM; port == "" || port == "135" || !strings.Contains(d.Printed, "the endpoint mapper is on port "+port) {
		t.Errorf("got\n%s", d.Printed)
	}
}

// A directory given with --dir is kept, and its cluster can be started again.
func TestDevKeepsDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "demo")
	d := startDev(t, "--addr", testnode.Address(4), "--dir", dir, "--cluster", "mine", "--password", "p")
	if d.Name != "MINE" {
		t.Errorf("got %s", d.Printed)
	}
	// The running node has locked the database.
	config := filepath.Join(dir, "node1", "clusd.yaml")
	wantFailure(t, exit.InUse, fmt.Sprintf(`the database in %s/node1/db is open in process %d: stop that first`, dir, d.nodePID(t)),
		"run", "--config", config)
	_ = d.Cmd.Process.Signal(syscall.SIGTERM)
	if code := d.end(); code != 0 {
		t.Fatalf("exit code %d\n%s", code, &d.stderr)
	}
	for _, file := range []string{"clusd.yaml", "clusd.log", "users.json", "db"} {
		if _, err := os.Stat(filepath.Join(dir, "node1", file)); err != nil {
			t.Error(err)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "node1", "clusd.pid")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("clusd.pid is still there (%v)", err)
	}
	wantFailure(t, exit.Usage, `--dir: `+dir+` holds a cluster already: leave out --cluster and --persona, or name another directory`,
		"dev", "--addr", testnode.Address(4), "--dir", dir, "--cluster", "other")
	d = startDev(t, "--addr", testnode.Address(4), "--dir", dir)
	if d.Name != "MINE" {
		t.Errorf("run again: %s", d.Printed)
	}
}

// When a node dies, clusd dev prints the end of its log. The cluster can be started again.
func TestDevNodeDies(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "demo")
	d := startDev(t, "--addr", testnode.Address(5), "--dir", dir)
	log := filepath.Join(dir, "node1", "clusd.log")
	earlier := strings.TrimSpace(testnode.ReadFile(t, log))
	if err := syscall.Kill(d.nodePID(t), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if code := d.end(); code != exit.Failure {
		t.Errorf("exit code %d, want %d", code, exit.Failure)
	}
	want := `clusd: the node in ` + dir + `/node1 has ended (signal: killed); the end of its log:`
	_, quoted, _ := strings.Cut(strings.TrimSpace(d.stderr.String()), want+"\n")
	// The guardian may write after the node's death, so the quote need only reach the earlier end.
	if head, _, found := strings.Cut(testnode.ReadFile(t, log), quoted); !found || len(head+quoted) < len(earlier) {
		t.Errorf("got\n%s\nwant\n%s\nand at least the end of\n%s", d.stderr.String(), want, earlier)
	}
	if again := startDev(t, "--addr", testnode.Address(5), "--dir", dir); again.Name != "DEMO" {
		t.Errorf("after kill -9: %s", again.Printed)
	}
}

// Nodes must not outlive the process that started them.
func TestDevDies(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "demo")
	d := startDev(t, "--addr", testnode.Address(6), "--dir", dir)
	node, err := unix.PidfdOpen(d.nodePID(t), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(node)
	if err := d.Cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	d.end()
	// A pidfd is readable once the process has ended.
	if n, err := unix.Poll([]unix.PollFd{{Fd: int32(node), Events: unix.POLLIN}}, 30_000); n != 1 {
		t.Errorf("the node lives on (%v)", err)
	}
	for limit := time.Now().Add(time.Minute); os.RemoveAll(dir) != nil && time.Now().Before(limit); { // its guardian may write there yet
	}
}

// TestDevAsAsked: clients see the account and the version of Windows that were asked for.
func TestDevAsAsked(t *testing.T) {
	address := testnode.Address(3)
	startDev(t, "--addr", address, "--user", "bob", "--password", "Of-bob's-own", "--persona", "2016")
	c, err := client.Dial(t.Context(), client.Config{Nodes: []string{address}, User: "bob", Password: "Of-bob's-own"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if v, err := c.Version(); err != nil || v.BuildNumber != 14393 {
		t.Errorf("%+v, %v, want the build of Windows Server 2016", v, err)
	}
}

// The log is in console format on a terminal, and JSON elsewhere.
func TestLogFormat(t *testing.T) {
	config, _ := formedNode(t, testnode.Address(3))
	for _, onTerminal := range []bool{true, false} {
		keys, tty := terminal(t)
		read, write, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		cmd, out := exec.CommandContext(t.Context(), program, "run", "--config", config), read
		if cmd.Stderr = write; onTerminal {
			cmd.Stderr, out = tty, keys
		}
		if err = errors.Join(cmd.Start(), tty.Close(), write.Close()); err != nil {
			t.Fatal(err)
		}
		line, err := bufio.NewReader(out).ReadString('\n')
		if json.Valid([]byte(line)) == onTerminal || !strings.Contains(line, "node") {
			t.Errorf("on a terminal %v: %q, %v", onTerminal, line, err)
		}
		_ = cmd.Process.Signal(syscall.SIGTERM)
		go io.Copy(io.Discard, out) // otherwise the node blocks on its log
		_ = cmd.Wait()
		_ = read.Close()
	}
}

// Without root, make deps names the missing packages.
func TestMissingPackages(t *testing.T) {
	need.Programs(t, "make")
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "id"), []byte("#!/bin/sh\necho 1000\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "make", "-C", "../..", "deps", "DEBS=no-such-package")
	cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "as root: apt-get install -y no-such-package") {
		t.Errorf("%v\n%s", err, out)
	}
}
