package main

import (
	"bufio"
	"context"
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
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"
)

// fitting is how many lines of these tests logQueueSize has room for.
const fitting = 1024

func queuedLineOf(n int) string {
	return fmt.Sprintf("%04d %s\n", n, strings.Repeat("x", logQueueSize/fitting-len("0000 \n")))
}

// TestLogQueue: a line is written when Write returns, unless nobody reads. Then two waits are all that it costs, and what does not fit is counted.
func TestLogQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, file := io.Pipe() // has no buffer
		q := &logQueue{file: file}
		q.tellWith(zerolog.New(file))
		write := func(first, last int, want time.Duration) {
			t.Helper()
			began := time.Now()
			for n := first; n <= last; n++ {
				_, _ = io.WriteString(q, queuedLineOf(n))
			}
			if took := time.Since(began); took != want {
				t.Errorf("lines %d to %d took %s, want %s", first, last, took, want)
			}
		}
		in := bufio.NewReaderSize(out, 16)
		read := func(want string) {
			t.Helper()
			if line, err := in.ReadString('\n'); err != nil || !strings.HasPrefix(line, want) {
				t.Fatalf("read %.80q, %v, want %.40q", line, err, want)
			}
		}
		write(0, 0, logPatience)
		write(1, fitting-1, 0)
		write(fitting, fitting, logPatience)
		write(fitting+1, fitting+300, 0)
		began := time.Now()
		if q.flush(logEnd); time.Since(began) != logEnd {
			t.Errorf("the end took %s", time.Since(began))
		}

		for n := range fitting + 1 {
			if n == fitting/2+8 { // there is room again
				synctest.Wait()
				write(fitting+301, fitting+301, 0)
			}
			read(queuedLineOf(n))
		}
		read(`{"level":"warn","lines":300,`)
		read(queuedLineOf(fitting + 301))

		synctest.Wait() // the reader has caught up, and is waited for again
		written := make(chan struct{})
		go func() {
			write(1, 1, 0)
			close(written)
		}()
		synctest.Wait()
		select {
		case <-written:
			t.Error("Write returns before the line is written")
		default:
		}
		read(queuedLineOf(1))
		<-written
	})
}

// TestLogQueueLosesNothing: a reader that was away for a moment gets all, however much is logged.
func TestLogQueueLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, file := io.Pipe()
		q := &logQueue{file: file}
		const lines = 5 * fitting
		go func() {
			for n := range lines {
				_, _ = io.WriteString(q, queuedLineOf(n))
			}
			_ = file.Close()
		}()
		<-time.After(logPatience * 3 / 2)
		in := bufio.NewReader(out)
		for n := range lines {
			if line, err := in.ReadString('\n'); line != queuedLineOf(n) {
				t.Fatalf("line %d: %.80q, %v", n, line, err)
			}
		}
	})
}

// TestLogQueueEnd: a process may end just when its last line was written.
func TestLogQueueEnd(t *testing.T) {
	q := &logQueue{file: io.Discard}
	for range 20_000 {
		if _, err := io.WriteString(q, "x\n"); err != nil {
			t.Fatal(err)
		}
		q.flush(logEnd)
	}
}

// fullPipe makes one that takes nothing before it is read.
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

// TestErrorNobodyReads: what fails ends all the same.
func TestErrorNobodyReads(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "run", "--config", filepath.Join(t.TempDir(), "no.yaml"))
	_, cmd.Stderr = fullPipe(t)
	if err := cmd.Run(); cmd.ProcessState.ExitCode() != exitConfig {
		t.Error(err)
	}
}

// TestLogNobodyReads: a node lives, runs its groups and is reloaded while nobody reads its log, and does not end with the reader.
func TestLogNobodyReads(t *testing.T) {
	long(t)
	m := newMachine(t, "n1", testAddress(53))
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
		if err == nil && len(line) > 1 { // else it is of what filled the pipe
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

// BenchmarkLog says what a line costs whoever logs it, when it is read.
func BenchmarkLog(b *testing.B) {
	read, write, err := os.Pipe()
	if err != nil {
		b.Fatal(err)
	}
	defer read.Close()
	defer write.Close()
	go io.Copy(io.Discard, read)
	line := []byte(strings.Repeat("x", 199) + "\n")
	for name, out := range map[string]io.Writer{"file": write, "queue": &logQueue{file: write}} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				_, _ = out.Write(line)
			}
		})
	}
}
