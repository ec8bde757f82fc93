//go:build system || long

package scope

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/need"
	"clusd/resmon/types"
)

func sleeper(tb testing.TB, root Root, l *Launcher, id string) (s *Scope, pid int) {
	tb.Helper()
	s, err := root.Scope(id, l)
	if err != nil {
		tb.Fatal(err)
	}
	p, err := s.Whole().Start(types.Command{Path: "/bin/sleep", Args: []string{"1000"}}, func(error) {})
	if err != nil {
		tb.Fatal(err)
	}
	return s, p.(*process).pid
}

// A stop finds a process wherever it has gone, and reads no process of another resource.
func TestEscaped(t *testing.T) {
	root, l := roots(t)["cgroup"], launcher(t, 0)
	top, ok := hierarchyTop(root.Cgroup)
	if !ok {
		t.Fatal("needs the whole cgroup hierarchy")
	}
	slice := filepath.Join(top, root.Mark+".slice")
	defer removeTree(slice)
	defer root.KillAll(t.Context())
	other, bystander := sleeper(t, root, l, "other")
	for _, to := range []string{top, root.Cgroup, filepath.Join(slice, "user", "session")} {
		s, pid := sleeper(t, root, l, "leaver")
		if err := errors.Join(os.MkdirAll(to, 0o755), os.WriteFile(filepath.Join(to, "cgroup.procs"), fmt.Append(nil, pid), 0)); err != nil {
			t.Fatal(err)
		}
		if empty, err := s.Empty(); empty || err != nil {
			t.Errorf("a process in %s is not found: %v", to, err)
		}
		read, err := s.candidates()
		if err != nil || slices.ContainsFunc(read, func(p proc) bool { return p.pid == bystander }) {
			t.Errorf("the search reads the process of another resource: %v", err)
		}
		err = s.Kill(t.Context())
		if left, _ := describe([]int{pid}); err != nil || len(left) > 0 && !left[0].zombie {
			t.Errorf("a process in %s survives: %v", to, err)
		}
	}
	if empty, err := other.Empty(); empty || err != nil {
		t.Errorf("the other resource was stopped: %v", err)
	}
}

// A container's top cgroup has cgroup.events, so the search has to read all of /proc.
func TestPartOfHierarchy(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"cgroup.procs", "cgroup.events"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	all, err := new(scanner).take(Root{Cgroup: filepath.Join(dir, "root")})
	if err != nil || !slices.ContainsFunc(all, func(p proc) bool { return p.pid == os.Getpid() }) {
		t.Errorf("the search misses a process that no visible cgroup lists: %v", err)
	}
}

// A process of the scope gets the PID of a remembered foreign one.
func TestReusedPID(t *testing.T) {
	if !need.OwnProcesses(t) {
		return
	}
	setLast := func(pid int) {
		if err := os.WriteFile("/proc/sys/kernel/ns_last_pid", fmt.Append(nil, pid), 0); err != nil {
			t.Fatal(err)
		}
	}
	// A new thread would take the PID, so the test leaves some idle ones.
	var threads sync.WaitGroup
	for range 16 {
		threads.Go(func() { _ = unix.Nanosleep(&unix.Timespec{Nsec: 1e8}, nil) })
	}
	threads.Wait()
	l := launcher(t, 0)
	s, foreign := withoutCgroup(t, l), startProgram(t, nil, "sleep", "1000")
	pid := foreign.Process.Pid
	time.Sleep(minAge)
	if !remembers(t, l, pid) {
		t.Fatal("the foreign process is not remembered")
	}
	_ = foreign.Process.Kill()
	_ = foreign.Wait()
	setLast(pid - 1)
	if got := startProgram(t, []string{s.mark()}, "sleep", "1000").Process.Pid; got != pid {
		t.Fatalf("the PID is %d, want %d", got, pid)
	}
	if found, err := s.found(); err != nil || !slices.Contains(found, pid) {
		t.Errorf("%v lacks %d: %v", found, pid, err)
	}
}

// BenchmarkStop starts and stops one resource beside others.
func BenchmarkStop(b *testing.B) {
	root, l := roots(b)["cgroup"], launcher(b, 0)
	defer root.KillAll(b.Context())
	running := 0
	for _, others := range []int{10, 1000} {
		for ; running < others; running++ {
			sleeper(b, root, l, fmt.Sprint("other", running))
		}
		b.Run(fmt.Sprint(others), func(b *testing.B) {
			for b.Loop() {
				s, _ := sleeper(b, root, l, "one")
				if err := s.Kill(b.Context()); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
