package nodes

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// failedTest is a testing.TB that has failed. It records the log.
type failedTest struct {
	testing.TB
	logged strings.Builder
}

func (f *failedTest) Failed() bool            { return true }
func (f *failedTest) Helper()                 {}
func (f *failedTest) Error(args ...any)       { f.TB.Error(args...) }
func (f *failedTest) Logf(s string, a ...any) { fmt.Fprintf(&f.logged, s+"\n", a...) }

// childEnv is set in the processes that the test starts.
const childEnv = "CLUSD_TEST_CHILD"

// End saves the stacks of a running and of a paused process, and reports how a third one exited.
func TestEvidence(t *testing.T) {
	if os.Getenv(childEnv) != "" {
		fmt.Println("last log line")
		time.Sleep(time.Hour) // without cgo, the runtime ends a process that blocks forever
	}
	tb := &failedTest{TB: t}
	t.Cleanup(func() { _ = os.RemoveAll(Kept(tb)) })
	all := map[string]Process{}
	for _, name := range []string{"runs", "paused", "killed"} {
		dir := t.TempDir()
		log, err := os.Create(filepath.Join(dir, "log"))
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		cmd := exec.Command(os.Args[0], "-test.run=^TestEvidence$")
		cmd.Env = append(os.Environ(), childEnv+"=1")
		cmd.Stdout, cmd.Stderr = log, log
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		done := make(chan struct{})
		go func() {
			_ = cmd.Wait()
			close(done)
		}()
		all[name] = Process{Name: name, Cmd: cmd, Done: done, Log: log.Name(), Dir: dir, Kill: func() error { _ = cmd.Process.Kill(); <-done; return nil }}
		Wait(t, func() error {
			text, err := os.ReadFile(log.Name())
			if err == nil && !strings.Contains(string(text), "last log line") {
				err = errors.New("the process has not started yet")
			}
			return err
		})
	}
	if err := errors.Join(all["paused"].Cmd.Process.Signal(syscall.SIGSTOP), all["killed"].Kill()); err != nil {
		t.Fatal(err)
	}
	End(tb, []Process{all["runs"], all["paused"], all["killed"]})
	logged := tb.logged.String()
	for _, want := range []string{"runs: clusd runs as process ", "paused: clusd runs as process ", "killed: clusd exited: signal: killed", "last log line"} {
		if !strings.Contains(logged, want) {
			t.Errorf("no %q in\n%s", want, logged)
		}
	}
	for name, stacks := range map[string]bool{"runs": true, "paused": true, "killed": false} {
		log, err := os.ReadFile(filepath.Join(Kept(tb), name+".log"))
		if err != nil || strings.Contains(string(log), "nodes.TestEvidence(") != stacks {
			t.Errorf("%s: error %v, want stacks in the log: %t\n%s", name, err, stacks, log)
		}
	}
	if strings.Contains(logged, "goroutine") || strings.Contains(logged, "has not written") {
		t.Errorf("the test log has stacks or a timeout:\n%s", logged)
	}
}
