//go:build system || long

package scope

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/resmon/types"
)

// stopScript starts a shell script, and stops its scope when the script has printed a line. It
// returns how the script ended, once the scope is empty.
func stopScript(t *testing.T, s *Scope, script string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	starting, ready := context.WithCancel(ctx)
	defer ready()
	ended := make(chan error, 1)
	command := types.Command{Path: "/bin/sh", Args: []string{"-c", script}, Env: os.Environ(), Output: func(string) { ready() }}
	if _, err := s.Start(command, func(err error) { ended <- err }); err != nil {
		t.Fatal(err)
	}
	<-starting.Done()
	if err := s.AskToExit(ctx); err != nil {
		t.Error(err)
	}
	if err := until(ctx, s.Empty); err != nil {
		t.Fatalf("%s: SIGTERM missed a process (killing it: %v)", script, s.Kill(t.Context()))
	}
	return <-ended
}

// inEachScope runs a test with cgroups and without. It repeats the test, which provokes a race.
func inEachScope(t *testing.T, test func(*testing.T, *Scope)) {
	t.Helper()
	for name, root := range roots(t) {
		t.Run(name, func(t *testing.T) {
			s, err := root.Scope("r1", launcher(t, 0))
			if err != nil {
				t.Fatal(err)
			}
			for range 20 {
				test(t, s)
			}
			if root.Cgroup == "" {
				return
			}
			for range 20 {
				test(t, s.Whole())
			}
		})
	}
}

// A program may answer SIGTERM by running a command that saves its data. The other processes keep
// AskToExit busy until that command has started.
func TestExitSparesCleanUp(t *testing.T) {
	const script = `for i in $(seq 40); do sleep 1000 & done; trap '%s; exit $?' TERM; echo ready; wait`
	inEachScope(t, func(t *testing.T, s *Scope) {
		t.Helper()
		for _, save := range []string{"sleep 0.05", "timeout 100 sleep 0.05"} { // timeout makes a new group
			if err := stopScript(t, s, fmt.Sprintf(script, save)); err != nil {
				t.Errorf("%s %v", save, err)
			}
		}
	})
}

func TestExitReachesForks(t *testing.T) {
	const script = `for i in $(seq 500); do %s & test $i = 3 && echo ready; done; exec sleep 1000`
	inEachScope(t, func(t *testing.T, s *Scope) {
		t.Helper()
		children := []string{"sleep 1000"}
		if s.root.Cgroup != "" { // otherwise an orphan in a new session is invisible during its exec
			children = append(children, "setsid sleep 1000", "setsid --fork sleep 1000")
		}
		for _, child := range children {
			if stopScript(t, s, fmt.Sprintf(script, child)) == nil {
				t.Errorf("the parent of %s survived", child)
			}
		}
	})
}

// A daemon may start a process with the environment of a resource, and so with its tag.
func TestExitSparesForeignGroup(t *testing.T) {
	s, err := roots(t)["walk"].Scope("r1", nil)
	if err != nil {
		t.Fatal(err)
	}
	daemon, tagged := exec.Command("sleep", "1000"), exec.Command("sleep", "1000")
	daemon.SysProcAttr = &unix.SysProcAttr{Setpgid: true}
	if err = daemon.Start(); err != nil {
		t.Fatal(err)
	}
	tagged.Env, tagged.SysProcAttr = []string{s.mark()}, &unix.SysProcAttr{Setpgid: true, Pgid: daemon.Process.Pid}
	if err = tagged.Start(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err = until(ctx, func() (bool, error) { empty, failed := s.Empty(); return !empty, failed }); err != nil {
		t.Errorf("the tag did not appear: %v", err)
	}
	if err = s.AskToExit(ctx); err != nil {
		t.Error(err)
	}
	for program, want := range map[*exec.Cmd]string{tagged: "signal: terminated", daemon: "signal: killed"} {
		_ = program.Process.Kill() // the first fatal signal decides the status
		if err = program.Wait(); err == nil || err.Error() != want {
			t.Errorf("a process ended with %v, want %s", err, want)
		}
	}
}
