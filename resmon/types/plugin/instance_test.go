//go:build system || long

package plugin

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// lateScope is a scope that reports the exit of killed processes very late.
type lateScope struct {
	t       *testing.T
	running map[*exec.Cmd]func(error)
	started int
	failed  chan string
}

func (s *lateScope) Empty() (bool, error) { return len(s.running) == 0, nil }

func (s *lateScope) Signal(...syscall.Signal) error { return nil }

func (s *lateScope) Start(c types.Command, exited func(error)) (types.Process, error) {
	cmd := exec.Command(c.Path, c.Args...)
	cmd.Env, cmd.Dir = c.Env, c.Dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	s.running[cmd] = exited
	s.started++
	return nil, nil //nolint:nilnil // nobody signals it
}

func (s *lateScope) Kill(context.Context) error {
	for cmd, exited := range s.running {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // Wait gives the result
		how := cmd.Wait()
		s.t.Cleanup(func() { exited(how) })
		delete(s.running, cmd)
	}
	return nil
}

// lateEnv ignores most of what the type reports.
type lateEnv struct{ *lateScope }

func (e lateEnv) Scope() types.Scope            { return e.lateScope }
func (e lateEnv) Environ() []string             { return nil }
func (e lateEnv) Input() []byte                 { return nil }
func (e lateEnv) Progress(string)               {}
func (e lateEnv) Status(string, uint64)         {}
func (e lateEnv) Failed(reason string)          { e.failed <- reason }
func (e lateEnv) Publish(types.Properties)      {}
func (e lateEnv) PollLooksAlive(bool)           {}
func (e lateEnv) Register(string, string) error { return nil }

// Every call after a stop gets a running plugin process, whether or not the previous one's exit has
// been seen.
func TestCallsAfterEnd(t *testing.T) {
	build(t)
	k, err := Folder(folderOfTests, cacheOfTests).Find("Example Beacon")
	if err != nil {
		t.Fatal(err)
	}
	scope := &lateScope{t: t, running: map[*exec.Cmd]func(error){}, failed: make(chan string, 1)}
	i, err := k.Code.Open(lateEnv{scope}, beacon("b1", filepath.Join(t.TempDir(), "beacon")))
	if err != nil {
		t.Fatal(err)
	}
	for _, stop := range []func(context.Context) error{i.Offline, i.Terminate} {
		if err := i.Online(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		if active, err := i.Active(t.Context()); active || err != nil {
			t.Errorf("after a stop: active %v, %v", active, err)
		}
	}
	if err := i.Online(t.Context()); err != nil {
		t.Fatal(err)
	}
	for cmd, exited := range scope.running {
		delete(scope.running, cmd)
		_ = cmd.Process.Kill() // Wait gives the result
		exited(cmd.Wait())
	}
	// A later poll gives the same reason as the failure that the exit caused.
	reason := <-scope.failed
	if err := i.IsAlive(t.Context()); err == nil || err.Error() != reason || !strings.Contains(reason, "killed") {
		t.Errorf("the program was killed: failed %q, is alive: %v", reason, err)
	}
	if scope.started < 4 || len(scope.running) > 0 {
		t.Errorf("%d programs were started, and %d run", scope.started, len(scope.running))
	}
}

// A plugin that hangs in a control code is abandoned before the caller's deadline, and a new
// process stops the resource.
func TestHangsInTerminate(t *testing.T) {
	defer func(was time.Duration) { silence = was }(silence)
	silence = 2 * time.Second
	build(t)
	k, err := Folder(folderOfTests, cacheOfTests).Find("Example Beacon")
	if err != nil {
		t.Fatal(err)
	}
	scope, path := &lateScope{t: t, running: map[*exec.Cmd]func(error){}}, filepath.Join(t.TempDir(), "beacon")
	i, err := k.Code.Open(lateEnv{scope}, beacon("b1", path))
	if err != nil {
		t.Fatal(err)
	}
	if err := i.Online(t.Context()); err != nil {
		t.Fatal(err)
	}
	for cmd := range scope.running {
		if err := cmd.Process.Signal(syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		if _, err := syscall.Wait4(cmd.Process.Pid, nil, syscall.WUNTRACED, nil); err != nil { // until all of its threads have stopped
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	if _, status := i.(types.Controller).Control(ctx, 0x01200001, nil); status == 0 || ctx.Err() != nil {
		t.Errorf("a control code that hangs: %d, %v", status, ctx.Err())
	}
	ctx, cancel = context.WithTimeout(t.Context(), typetest.Patience)
	defer cancel()
	if err := i.Terminate(ctx); err != nil {
		t.Error(err)
	}
	holds(t, path, "")
}

// A plugin that never serves cannot run its resource on this node, and that is reported before the
// timeout.
func TestMute(t *testing.T) {
	defer func(was time.Duration) { serveTimeout = was }(serveTimeout)
	serveTimeout = 100 * time.Millisecond
	file := filepath.Join(t.TempDir(), "mute")
	if err := os.WriteFile(file, []byte("#!/bin/sh\nexec sleep 1000\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	scope := &lateScope{t: t, running: map[*exec.Cmd]func(error){}, failed: make(chan string, 1)}
	defer scope.Kill(context.Background())
	i := &instance{code: &code{file: file}, env: lateEnv{scope}, resource: types.Resource{ID: "m"}}
	if err := i.Online(t.Context()); !errors.Is(err, types.ErrNotBegun) || types.RetryAfter(err) != types.RetryElsewhere {
		t.Errorf("online: %v", err)
	}
	if _, err := i.Active(t.Context()); types.RetryAfter(err) != types.RetryElsewhere {
		t.Errorf("active: %v", err)
	}
}
