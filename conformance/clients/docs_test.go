//go:build system || long

package clients

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"clusd/conformance/documents"
	"clusd/internal/testkit/testnode"
)

// The commands in the documentation behave as documented. Blocks that name no machine run in order
// against the shared cluster.
func TestDocuments(t *testing.T) {
	files, err := documents.Pages("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := documentsDir(t)
	t.Setenv("DIR3", filepath.Dir(startMembers(t)[0].dir))
	demo.settled(t)
	checked := 0
	for _, file := range files {
		var steps []documents.Step
		if steps, err = documents.Read(file); err != nil {
			t.Fatal(err)
		}
		for _, step := range steps {
			if step.Machine == "" {
				checked++
				checkStep(t, dir, step)
			}
		}
	}
	if checked < 10 {
		t.Errorf("only %d commands found in the documents", checked)
	}
}

// `make run` behaves as README.md says: it builds clusd, starts a cluster and prints how to use it.
// Ctrl-C stops the cluster and removes its files.
func TestDocumentedRun(t *testing.T) {
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?ms)^```text clusd demo\n(.*?)^```$").FindSubmatch(readme)
	if block == nil {
		t.Fatal("README.md does not show what make run prints")
	}
	ctx, interrupt := context.WithTimeout(t.Context(), patience)
	defer interrupt()
	address, files := loopback(61), t.TempDir()
	cmd := exec.CommandContext(ctx, "make", "-C", "../..", "run", "ARGS=--addr "+address)
	cmd.Env = append(os.Environ(), "TMPDIR="+files)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) } // as a terminal does
	cmd.WaitDelay = patience
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	said := ""
	for lines := bufio.NewScanner(out); !strings.Contains(said, "\nREADY ") && lines.Scan(); {
		said += lines.Text() + "\n"
	}
	want := strings.ReplaceAll(string(block[1]), "127.0.0.1", address)
	want = regexp.MustCompile(`clusd demo \w+`).ReplaceAllString(want, "$0 --addr "+address)
	if !documents.Shown("…"+want, said) {
		t.Errorf("make run prints\n%s\nbut README.md says\n%s", said, want)
	}
	first := regexp.MustCompile(`(?m)^  export CLUSCTL_.*\n.*`).FindString(said)
	testnode.Wait(t, func() error {
		try := exec.CommandContext(ctx, "bash", "-c", first)
		try.Dir = "../.."
		try.Env = append(os.Environ(), "CLUSCTL_HOST=192.0.2.1", "CLUSCTL_USER=somebody", "CLUSCTL_PASSWORD=else")
		status, tryErr := try.CombinedOutput()
		if !strings.Contains(string(status), "DEMO") {
			return fmt.Errorf("%s prints\n%s%w", first, status, tryErr)
		}
		return nil
	})
	interrupt()
	_ = cmd.Wait() // make reports the interrupt as an error
	if left, dirErr := os.ReadDir(files); dirErr != nil || len(left) > 0 {
		t.Errorf("make run left files behind: %v, %v", left, dirErr)
	}
}

// documentsDir returns a directory with the bin/ and docs/ that the documentation refers to.
func documentsDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "bin"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(demo.cmd.Path, filepath.Join(dir, "bin", "clusd")); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("go", "build", "-o", filepath.Join(dir, "bin", "clusctl"), "../../cmd/clusctl").CombinedOutput(); err != nil {
		t.Fatalf("build clusctl: %v\n%s", err, out)
	}
	docs, err := filepath.Abs("../../docs")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(docs, filepath.Join(dir, "docs")); err != nil {
		t.Fatal(err)
	}
	return dir
}

func checkStep(t *testing.T, dir string, step documents.Step) {
	t.Helper()
	command := strings.ReplaceAll(step.Command, "127.0.0.1", demo.address)
	testnode.Wait(t, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		cmd := exec.CommandContext(ctx, "bash", "-c", command)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "DIR="+demo.dir, "PASSWORD="+password, "LC_ALL=C.UTF-8", "HOME="+dir)
		out, err := cmd.CombinedOutput()
		wrong := step.Wrong(strings.ReplaceAll(string(out), demo.address, "127.0.0.1"), err)
		if wrong != "" && step.Looks() {
			return errors.New(wrong)
		}
		if wrong != "" {
			t.Error(wrong)
		}
		return nil
	})
}
