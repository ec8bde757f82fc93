//go:build system || long

package scope

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/need"
	"clusd/resmon/types"
)

// roots returns one root with cgroups and one without.
func roots(tb testing.TB) map[string]Root {
	tb.Helper()
	need.Root(tb, "to create cgroups")
	mark := fmt.Sprintf("test-%d-%s", os.Getpid(), tb.Name())
	dir, err := NewCgroup("clusd-" + mark)
	if err != nil {
		tb.Fatalf("needs a writable cgroup v2 hierarchy: %v", err)
	}
	tb.Cleanup(func() {
		if err := (Root{Cgroup: dir}).RemoveAll(); err != nil {
			tb.Error(err)
		}
	})
	return map[string]Root{"cgroup": {Cgroup: dir, Mark: mark}, "walk": {Mark: mark + "-walk"}}
}

// KillOrphans returns the processes that are slow to exit, so that the caller can wait for them
// while it stops others.
func TestKillOrphans(t *testing.T) {
	orphan := exec.Command("sleep", "1000")
	if err := orphan.Start(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	left, err := roots(t)["cgroup"].KillOrphans(ctx, func() []int { return nil })
	if err != nil || !slices.Equal(left, []int{orphan.Process.Pid}) {
		t.Errorf("%v are left, %v; want %d", left, err, orphan.Process.Pid)
	}
	if err = orphan.Wait(); err == nil {
		t.Error("it was not killed")
	}
}

// The leftovers of a resource that was stopped earlier are spared, with their descendants. Those of
// a resource that is being stopped are not.
func TestOrphansSpared(t *testing.T) {
	root := roots(t)["cgroup"]
	for id, spared := range map[string]bool{"stopped": true, "runs": false} {
		orphan := exec.Command("sh", "-c", "env -i sleep 1000 & echo; wait")
		orphan.Env = append(os.Environ(), root.mark()+id)
		out, err := orphan.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err = orphan.Start(); err != nil {
			t.Fatal(err)
		}
		if _, err = out.Read(make([]byte, 1)); err != nil { // it has its child
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		left, err := root.KillOrphans(ctx, func() []int { return nil }, "runs")
		if err != nil || (len(left) == 0) != spared {
			t.Errorf("%s: killed %v, %v", id, left, err)
		}
		ctx, cancel = context.WithTimeout(t.Context(), patience)
		s, err := root.Scope(id, nil)
		if err == nil {
			err = KillMarked(ctx, s)
		}
		if err != nil {
			t.Error(err)
		}
		cancel()
		_ = orphan.Wait()
	}
}

// AwaitDying waits for an exiting process whose tag was never seen. Here that is the init of a PID
// namespace, which exits after all other processes in it.
func TestAwaitDying(t *testing.T) {
	need.Root(t, "to create a PID namespace")
	first, other := exec.Command("sleep", "1000"), exec.Command("sleep", "1000")
	first.SysProcAttr = &unix.SysProcAttr{Cloneflags: unix.CLONE_NEWPID}
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/pid", first.Process.Pid))
		if err == nil {
			err = errors.Join(unix.Setns(int(namespace.Fd()), unix.CLONE_NEWPID), namespace.Close())
		}
		if err == nil {
			err = other.Start()
		}
		started <- err
	}()
	err := <-started
	_ = first.Process.Kill()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	isFirst := func(p proc) bool { return p.pid == first.Process.Pid }
	if err = until(ctx, func() (bool, error) { all, failed := dying(); return slices.ContainsFunc(all, isFirst), failed }); err != nil {
		t.Fatal(err)
	}
	over, end := context.WithCancel(ctx)
	end()
	if err = AwaitDying(over); !errors.Is(err, errLeft) {
		t.Errorf("while it ends: %v", err)
	}
	_ = other.Wait() // it exists until it is reaped
	if err = AwaitDying(ctx); err != nil {
		t.Error(err)
	}
	_ = first.Wait()
}

// Running programs do not cost a goroutine each, and every exit is reported.
func TestManyPrograms(t *testing.T) {
	const count = 100
	s, err := roots(t)["cgroup"].Scope("many", launcher(t, 0))
	if err != nil {
		t.Fatal(err)
	}
	before, ended := runtime.NumGoroutine(), make(chan error, count)
	for range count {
		if _, err := s.Start(types.Command{Path: "/bin/sleep", Args: []string{"1000"}}, func(err error) { ended <- err }); err != nil {
			t.Fatal(err)
		}
	}
	if n := runtime.NumGoroutine() - before; n > count/2 {
		t.Errorf("%d programs have %d goroutines", count, n)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := s.Kill(ctx); err != nil {
		t.Fatal(err)
	}
	for range count {
		select {
		case err := <-ended:
			if exit := (*types.Exit)(nil); !errors.As(err, &exit) || exit.Signal != unix.SIGKILL {
				t.Errorf("ended with %v", err)
			}
		case <-ctx.Done():
			t.Fatal("not all ends are told")
		}
	}
}

// Kill ends a whole process tree, however its members have detached.
func TestKill(t *testing.T) {
	// A child; a daemon in a session of its own whose parent is gone; a child of that; one that
	// ignores SIGTERM; one that is stopped.
	const tree = `sleep 1000 & (setsid sh -c 'sleep 1000 & sleep 1000' &) ; (trap "" TERM; sleep 1000) & sleep 1000 & kill -STOP $!; echo ready; wait`
	for name, root := range roots(t) {
		t.Run(name, func(t *testing.T) {
			l := launcher(t, 0)
			s, err := root.Scope("r1", l)
			if err != nil {
				t.Fatal(err)
			}
			other, err := root.Scope("r2", l)
			if err != nil {
				t.Fatal(err)
			}
			ready, ended := make(chan bool, 1), make(chan error, 2)
			if _, err := s.Start(types.Command{Path: "/bin/sh", Args: []string{"-c", tree}, Env: os.Environ(), Output: func(line string) {
				if strings.TrimSpace(line) == "ready" {
					ready <- true
				}
			}}, func(err error) { ended <- err }); err != nil {
				t.Fatal(err)
			}
			if _, err := other.Start(types.Command{Path: "/bin/sleep", Args: []string{"1000"}, Env: os.Environ()}, func(error) {}); err != nil {
				t.Fatal(err)
			}
			<-ready
			if empty, err := s.Empty(); empty || err != nil {
				t.Errorf("empty: %v, %v", empty, err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			if err := s.Kill(ctx); err != nil {
				t.Fatal(err)
			}
			exit := (*types.Exit)(nil)
			if err := <-ended; !errors.As(err, &exit) || exit.Signal != unix.SIGKILL {
				t.Errorf("ended with %v", err)
			}
			if empty, err := s.Empty(); !empty || err != nil {
				t.Errorf("empty: %v, %v", empty, err)
			}
			if empty, err := other.Empty(); empty || err != nil {
				t.Errorf("the other is empty: %v, %v", empty, err)
			}
			if err := root.KillAll(ctx); err != nil {
				t.Error(err)
			}
			if empty, err := other.Empty(); !empty || err != nil {
				t.Errorf("empty: %v, %v", empty, err)
			}
		})
	}
}

// A program that starts in a previously killed scope survives.
func TestRenew(t *testing.T) {
	for name, root := range roots(t) {
		t.Run(name, func(t *testing.T) {
			s, err := root.Scope("r1", launcher(t, 0))
			if err != nil {
				t.Fatal(err)
			}
			run := func(path string, args ...string) chan error {
				ended := make(chan error, 1)
				if _, err := s.Start(types.Command{Path: path, Args: args, Env: os.Environ()}, func(err error) { ended <- err }); err != nil {
					t.Fatal(err)
				}
				return ended
			}
			killed := run("/bin/sleep", "1000")
			root.Strike()
			if err := <-killed; err == nil {
				t.Error("it was not killed")
			}
			if err := s.Renew(); err != nil {
				t.Error(err)
			}
			if err := <-run("/bin/true"); err != nil {
				t.Errorf("the next one: %v", err)
			}
		})
	}
}

// A scope that cannot be emptied does not keep the others from being killed.
func TestKillRest(t *testing.T) {
	for name, root := range roots(t) {
		t.Run(name, func(t *testing.T) {
			l, ctx := launcher(t, 0), t.Context()
			for _, id := range []string{"runs", "rest"} {
				s, err := root.Scope(id, l)
				if err == nil {
					_, err = s.Start(types.Command{Path: "/bin/sleep", Args: []string{"1000"}}, func(error) {})
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			if err := root.KillRest(ctx, "runs"); err != nil {
				t.Error(err)
			}
			for id, want := range map[string]bool{"runs": false, "rest": true} {
				s, err := root.Scope(id, nil)
				if err != nil {
					t.Fatal(err)
				}
				if empty, err := s.Empty(); empty != want || err != nil {
					t.Errorf("%s is empty: %v, %v", id, empty, err)
				}
			}
			if err := root.KillAll(ctx); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestStart(t *testing.T) {
	for name, root := range roots(t) {
		t.Run(name, func(t *testing.T) {
			l := launcher(t, 0)
			s, err := root.Scope("r1", l)
			if err != nil {
				t.Fatal(err)
			}
			run := func(path string, args ...string) error {
				ended := make(chan error, 1)
				p, err := s.Start(types.Command{Path: path, Args: args}, func(err error) { ended <- err })
				if err != nil {
					return err
				}
				err = <-ended
				p.Signal(unix.SIGKILL) // does nothing
				return err
			}
			if err := run("/bin/true"); err != nil {
				t.Error(err)
			}
			if err := run("/bin/sh", "-c", "exit 4"); err == nil || err.Error() != "ended with exit status 4" {
				t.Error(err)
			}
			if err := run("/bin/sh", "-c", "kill -TERM $$"); err == nil || err.Error() != "was killed by SIGTERM" {
				t.Error(err)
			}
			if err := run("/nowhere"); !errors.Is(err, os.ErrNotExist) {
				t.Error(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			if err := s.Kill(ctx); err != nil {
				t.Error(err)
			}
		})
	}
}

// An exit is reported only after all the program's output has been delivered, however slowly.
// Output of processes that it leaves running is still read.
func TestOutputBeforeEnd(t *testing.T) {
	s, err := roots(t)["cgroup"].Scope("r1", launcher(t, 0))
	if err != nil {
		t.Fatal(err)
	}
	for name, left := range map[string]string{"nothing": ":", "one that is silent": "sleep 1000", "one that floods": "yes"} {
		t.Run(name, func(t *testing.T) {
			var mu sync.Mutex // guards last
			last, ended, flood := "", make(chan string, 1), make(chan bool, 1)
			_, err := s.Start(types.Command{
				Path: "/bin/sh", Args: []string{"-c", "echo $$; seq 2000; printf reason; " + left + " &"}, Env: os.Environ(),
				Output: func(line string) {
					line = strings.TrimSpace(line)
					for pid, _ := strconv.Atoi(line); last == "" && unix.Kill(pid, 0) == nil; {
						time.Sleep(time.Millisecond) // until it has ended
					}
					if line == "y" || line == "" { // a split line
						select {
						case flood <- true:
						default:
						}
						return
					}
					mu.Lock()
					defer mu.Unlock()
					last = line
				},
			}, func(error) {
				mu.Lock()
				defer mu.Unlock()
				ended <- last
			})
			if err != nil {
				t.Fatal(err)
			}
			if got := <-ended; !strings.HasPrefix(got, "reason") {
				t.Errorf("the last line was %q", got)
			}
			for range strings.Count(left, "yes") * 2 { // one may predate the exit
				<-flood
			}
			if err := s.Kill(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestKillEach(t *testing.T) {
	root := roots(t)["cgroup"]
	l := launcher(t, 0)
	s, err := root.Scope("r1", l)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	if _, err := s.Start(types.Command{Path: "/bin/sleep", Args: []string{"1000"}}, func(err error) { ended <- err }); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(s.dir(), "below"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := killEach(s.dir()); err != nil {
		t.Fatal(err)
	}
	<-ended
	if err := removeTree(s.dir()); err != nil {
		t.Error(err)
	}
}
