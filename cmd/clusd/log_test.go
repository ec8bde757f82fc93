//go:build system || long

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/testkit/testnode"
)

// fullPipe returns a pipe that is full, so that writes block until it is read.
func fullPipe(t *testing.T) (read, write *os.File) {
	t.Helper()
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = read.Close(), write.Close() })
	size, err := unix.FcntlInt(write.Fd(), unix.F_SETPIPE_SZ, os.Getpagesize())
	if err == nil {
		_, err = write.WriteString(strings.Repeat("\n", size))
	}
	if err != nil {
		t.Fatal(err)
	}
	return read, write
}

// A failing command exits even if standard error is blocked.
func TestErrorWithBlockedStderr(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "run", "--config", filepath.Join(t.TempDir(), "no.yaml"))
	_, cmd.Stderr = fullPipe(t)
	if err := cmd.Run(); cmd.ProcessState.ExitCode() != exit.Config {
		t.Error(err)
	}
}

// A node runs its groups and reloads while its log is blocked, and survives the exit of the reader.
func TestNodeWithBlockedStderr(t *testing.T) {
	m := newMachine(t, "n1", testnode.Address(53))
	m.do("form", "--name", "c1", "--timing", "fast")
	started := filepath.Join(t.TempDir(), "started")
	m.application(fmt.Sprintf(`/bin/sh -c "echo >>%s; exec sleep 3600"`, started))
	read, write := fullPipe(t)
	m.stderr = write
	m.start("run")
	m.until(`N1: active`)
	for end := time.Now().Add(time.Minute); ; <-time.After(10 * time.Millisecond) {
		if _, err := os.Stat(started); err == nil {
			break
		}
		if time.Now().After(end) {
			t.Fatal("the application is not started")
		}
	}
	if out := m.do("reload"); !strings.Contains(out, "its groups ran on") {
		t.Error(out)
	}
	if err := write.Close(); err != nil {
		t.Fatal(err)
	}
	if err := read.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	for in, msg := bufio.NewReader(read), ""; msg != "serving"; {
		line, err := in.ReadBytes('\n')
		var l struct{ Message string }
		if err == nil && len(line) > 1 { // skip the filler
			err = json.Unmarshal(line, &l)
		}
		if err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		msg = l.Message
	}
	if err := errors.Join(read.Close(), m.cmd.Process.Signal(syscall.SIGTERM)); err != nil { // "stopping" has no reader any more
		t.Fatal(err)
	}
	m.wait(m.done)
	if !m.cmd.ProcessState.Success() {
		t.Error(m.cmd.ProcessState)
	}
}
