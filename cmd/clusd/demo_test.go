package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/cmd/clusd/internal/exit"
	"clusd/conformance/documents"
	"clusd/internal/testkit/testnode"
)

// demoRun is a running clusd demo.
type demoRun struct {
	cmd     *exec.Cmd
	output  string // the file with its output
	temp    string // its TMPDIR
	address string
}

// startDemo runs clusd demo until it is ready. It finds no other program on its PATH.
func startDemo(t *testing.T, address string, args ...string) *demoRun {
	t.Helper()
	d := &demoRun{output: filepath.Join(t.TempDir(), "output"), temp: t.TempDir(), address: address}
	out, err := os.Create(d.output)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	d.cmd = exec.CommandContext(t.Context(), program, append([]string{"demo", "--addr", address}, args...)...)
	d.cmd.Env = []string{"TMPDIR=" + d.temp, "PATH=" + d.temp}
	d.cmd.Stdout, d.cmd.Stderr = out, out
	d.cmd.Cancel = func() error { return d.cmd.Process.Signal(syscall.SIGINT) }
	d.cmd.WaitDelay = time.Minute
	d.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	if err = d.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.cmd.Wait() })
	d.waitPrinted(t, "\nREADY ")
	return d
}

// waitPrinted waits for a text in which "…" matches anything. It reads the output as if the demo
// ran from a source tree, on the default address.
func (d *demoRun) waitPrinted(t *testing.T, want string) {
	t.Helper()
	asDisplayed := strings.NewReplacer(" --addr "+d.address, "", d.address, "127.0.0.1", program, "bin/clusd")
	for limit := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		got := asDisplayed.Replace(testnode.ReadFile(t, d.output))
		if documents.Shown("…"+want+"…", got) {
			return
		}
		if time.Now().After(limit) {
			t.Fatalf("the demo has printed\n%s\nbut not\n%s", got, want)
		}
	}
}

// step runs a command such as "bin/clusd demo ask", and checks its output.
func (d *demoRun) step(t *testing.T, command, want string) {
	t.Helper()
	args := strings.Fields(strings.TrimPrefix(command, "bin/clusd "))
	got, stderr, code := clusd(t, "", append(args, "--addr", d.address)...)
	if code != 0 || !documents.Shown(want, got) {
		t.Fatalf("%s: exit code %d\n%s%swant\n%s\nThe demo has printed\n%s", command, code, got, stderr, want, testnode.ReadFile(t, d.output))
	}
}

// interrupt ends the demo as Ctrl-C does, and checks that no file and no process is left.
func (d *demoRun) interrupt(t *testing.T) {
	t.Helper()
	d.cmd.Cancel()
	if err := d.cmd.Wait(); err != nil {
		t.Errorf("%v\n%s", err, testnode.ReadFile(t, d.output))
	}
	if left, err := os.ReadDir(d.temp); err != nil || len(left) > 0 {
		t.Errorf("files are left: %v, %v", left, err)
	}
	testnode.Wait(t, d.checkNoProcess) // a guardian removes its files just before it exits
}

func (d *demoRun) checkNoProcess() error {
	environments, _ := filepath.Glob("/proc/[0-9]*/environ")
	for _, file := range environments {
		if text, _ := os.ReadFile(file); slices.Contains(strings.Split(string(text), "\x00"), "TMPDIR="+d.temp) {
			command, _ := os.ReadFile(filepath.Join(filepath.Dir(file), "cmdline"))
			return fmt.Errorf("a process is left: %q", command)
		}
	}
	return nil
}

// TestTryIt follows the section "Try it" of the README.
func TestTryIt(t *testing.T) {
	t.Parallel()
	_, section, _ := strings.Cut(testnode.ReadFile(t, "../../README.md"), "\n## Try it\n")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := regexp.MustCompile("(?ms)^```[^\n]+\n(.*?)^```$").FindAllStringSubmatch(section, -1)
	if len(blocks) != 3 {
		t.Fatalf("the section has %d blocks; want the output of make run, the commands and the narration", len(blocks))
	}
	d := startDemo(t, testnode.Address(101))
	// A port differs where another program has it.
	d.waitPrinted(t, regexp.MustCompile(`:\d+/`).ReplaceAllString(strings.TrimSpace(blocks[0][1]), ":…/"))
	narration := regexp.MustCompile(`[\d:]+\.\d`).ReplaceAllString(blocks[2][1], "…") // without the times
	waitNarrated := func(lines string) {
		for line := range strings.Lines(lines) { // their order may differ
			d.waitPrinted(t, strings.TrimSpace(line))
		}
	}
	for _, step := range strings.Split(blocks[1][1], "$ ")[1:] {
		command, want, _ := strings.Cut(step, "\n")
		if strings.HasSuffix(command, "revive") { // the reader has watched the failover by now
			failover, _, _ := strings.Cut(narration, "process: NODE1 has started")
			waitNarrated(failover)
		}
		d.step(t, command, want)
	}
	waitNarrated(narration)
	d.interrupt(t)
}

// The demo avoids ports that are in use. Any HTTP client can ask its service. It ends cleanly right
// after a kill.
func TestDemoWithUsedPorts(t *testing.T) {
	t.Parallel()
	address := testnode.Address(111)
	for port := 3343; port <= 3348; port++ {
		if l, err := net.Listen("tcp", fmt.Sprint(address, ":", port)); err == nil { // or it is in use already
			defer l.Close()
		}
	}
	d := startDemo(t, address, "--nodes", "1", "--cluster", "mine")
	d.waitPrinted(t, "The console is at …READY cluster=MINE ")
	resp, err := http.Get(regexp.MustCompile(`http://\S+`).FindString(testnode.ReadFile(t, d.output)))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got, _ := io.ReadAll(resp.Body); string(got) != "Hello from NODE1\n" {
		t.Errorf("the service answers %q", got)
	}
	wantFailure(t, exit.InUse, "another demo runs on .*", "demo", "--addr", address)
	d.step(t, "demo revive", "All nodes are running.")
	d.step(t, "demo kill", "Killed NODE1.")
	d.interrupt(t)
	wantFailure(t, exit.Access, "no demo runs on .*", "demo", "ask", "--addr", address)
}

// A kept cluster starts again with its service and without new nodes. The demo outlives its nodes.
func TestDemoKeepsDirectory(t *testing.T) {
	t.Parallel()
	address, dir := testnode.Address(121), filepath.Join(t.TempDir(), "it's kept")
	startDemo(t, address, "--dir", dir, "--nodes", "1").interrupt(t)
	d := startDemo(t, address, "--dir", dir)
	d.step(t, "demo kill", "Killed NODE1.")
	d.waitPrinted(t, "service: no answer")
	d.step(t, "demo revive", "NODE1 is back.")
	d.step(t, "demo ask", "Hello from NODE1")
	d.interrupt(t)
	if _, err := os.Stat(filepath.Join(dir, "node2")); err == nil {
		t.Error("the cluster has got a second node")
	}
}
