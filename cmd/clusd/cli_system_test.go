//go:build system || long

package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
)

// A disk mounted directly on db/ is refused at setup, while it is still easy to mount it elsewhere.
func TestMountedDatabase(t *testing.T) {
	need.Root(t, "to mount")
	need.Programs(t, "unshare", "mount")
	config, dir := testNode(t, testnode.Address(1))
	db := filepath.Join(dir, "db")
	if err := os.MkdirAll(db, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"form", "--name", "c1"}, {"join", testnode.Address(1), "--token", "x"}} {
		args = append([]string{"--mount", "sh", "-c", `mount -t tmpfs none "$0" && mkdir "$0/lost+found" && exec "$@"`, db, program}, args...)
		out, err := exec.CommandContext(t.Context(), "unshare", append(args, "--config", config)...).CombinedOutput()
		if exitErr := (*exec.ExitError)(nil); !errors.As(err, &exitErr) || exitErr.ExitCode() != exit.Database ||
			!strings.Contains(string(out), db+" is a mount point, where a database cannot be set aside: mount that disk at "+dir) {
			t.Errorf("%v: %s", err, out)
		}
	}
}

// A node started as a service waits for its address, as after a power failure, and can be stopped
// while it waits.
func TestAddressComes(t *testing.T) {
	const absent, advice = "no adapter has node.address: waiting for it", "set node.address in clusd.yaml"
	need.Root(t, "to create a network namespace")
	need.Programs(t, "ip", "unshare", "nsenter")
	for _, last := range []string{absent, "serving"} {
		config := moved(t)
		cmd := exec.Command(program, "run", "--config", config)
		if last != absent {
			cmd = exec.Command("unshare", append([]string{"--net", "sh", "-c", `ip link set lo up && exec "$0" "$@"`}, cmd.Args...)...)
		}
		socket := filepath.Join(t.TempDir(), "notify")
		manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
		if err != nil {
			t.Fatal(err)
		}
		defer manager.Close()
		cmd.Env = append(os.Environ(), node.NotifySocket+"="+socket)
		said := map[string]int{}
		follow(t, cmd, func(line logLine) {
			said[line.Message]++
			switch line.Message {
			case last:
				_ = cmd.Process.Signal(syscall.SIGTERM)
			case absent:
				if !strings.Contains(line.Error, advice) {
					t.Errorf("logged %+v", line)
				}
				if out, _, _ := clusd(t, "", "status", "--config", config); !strings.Contains(out, "waiting, because 192.0.2.1 is not an address") {
					t.Errorf("the status is %q", out)
				}
				add := []string{"--net", "--target", strconv.Itoa(cmd.Process.Pid), "ip", "addr", "add", "192.0.2.1/32", "dev", "lo"}
				if out, addErr := exec.Command("nsenter", add...).CombinedOutput(); addErr != nil {
					t.Errorf("%v: %s", addErr, out)
				}
			}
		})
		if said[absent] != 1 || said[last] != 1 {
			t.Errorf("logged %v", said)
		}
		status := make([]byte, 4096)
		if err = manager.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		if n, err := manager.Read(status); err != nil || !strings.HasPrefix(string(status[:n]), "STATUS=waiting: 192.0.2.1 ") {
			t.Errorf("first notified %q, %v", status[:n], err)
		}
	}
}

// A user without permission gets a permission error, not a claim that the database is missing.
func TestForceQuorumUnprivileged(t *testing.T) {
	need.Root(t, "to drop capabilities")
	need.Programs(t, "setpriv")
	config, dir := formedNode(t, testnode.Address(1))
	if err := os.Chmod(dir, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Chmod(dir, 0o700) }) // to be removed
	out, err := exec.Command("setpriv", "--bounding-set=-dac_override,-dac_read_search",
		program, "run", "--force-quorum", "--confirm", "n1", "--config", config).CombinedOutput()
	want := "clusd: only root may read the database in " + dir + "/db: use sudo\n"
	if exitErr := (*exec.ExitError)(nil); !errors.As(err, &exitErr) || exitErr.ExitCode() != exit.Access || string(out) != want {
		t.Errorf("%v\n%s\nwant %d\n%s", err, out, exit.Access, want)
	}
}

// logLine is a line of the log as JSON.
type logLine struct{ Level, Time, Node, Sub, Message, Error string }

// follow runs a node, which must exit successfully within a minute, and passes each log line to
// see.
func follow(t *testing.T, cmd *exec.Cmd, see func(logLine)) {
	t.Helper()
	out, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	kill := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
	defer kill.Stop()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var line logLine
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			t.Errorf("%v: %s", err, lines.Text())
		}
		if line.Level == "" || line.Time == "" || line.Node != "N1" || line.Sub == "" {
			t.Errorf("not all of a line: %s", lines.Text())
		}
		see(line)
	}
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}

// Without a terminal the log is JSON and names the subsystem of each line. A node runs without a
// service manager.
func TestRunLogsJSON(t *testing.T) {
	config, _ := formedNode(t, testnode.Address(8))
	cmd := exec.Command(program, "run", "--config", config)
	seen := map[string]bool{}
	follow(t, cmd, func(line logLine) {
		seen[line.Sub+": "+line.Message] = true
		if line.Message == "serving" {
			_ = cmd.Process.Signal(syscall.SIGTERM)
		}
	})
	if !seen["msrpc: serving"] || !seen["msrpc: stopping"] {
		t.Errorf("logged only %v", seen)
	}
}
