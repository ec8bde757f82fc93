package scope

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// startProgram runs a program until the test ends. It gets exactly the given environment.
func startProgram(t *testing.T, env []string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env, cmd.SysProcAttr = append([]string{}, env...), &unix.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if cmd.ProcessState == nil {
			_ = unix.Kill(-cmd.Process.Pid, unix.SIGKILL)
			_ = cmd.Wait()
		}
	})
	return cmd
}

// withoutCgroup returns a scope that finds its processes by their tags alone.
func withoutCgroup(t *testing.T, l *Launcher) *Scope {
	t.Helper()
	s, err := Root{Mark: fmt.Sprintf("%s-%d", t.Name(), os.Getpid())}.Scope("r1", l)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// remembers scans twice, and reports whether the second scan has a process without reading it.
func remembers(t *testing.T, l *Launcher, pid int) bool {
	t.Helper()
	var all []proc
	var err error
	for range 2 {
		if all, err = l.scanner.take(Root{}); err != nil {
			t.Fatal(err)
		}
	}
	return slices.ContainsFunc(all, func(p proc) bool { return p.pid == pid && p.remembered })
}

func wantEmpty(t *testing.T, s *Scope, want bool, when string) {
	t.Helper()
	if empty, err := s.Empty(); empty != want || err != nil {
		t.Fatalf("%s: empty is %t: %v", when, empty, err)
	}
}

func TestScanReadsUntaggedProcessOnce(t *testing.T) {
	t.Parallel()
	l := launcher(t, 0)
	plain, bare := startProgram(t, []string{"A=b"}, "sleep", "1000"), startProgram(t, nil, "sleep", "1000")
	tagged := startProgram(t, []string{withoutCgroup(t, l).mark()}, "sleep", "1000")
	time.Sleep(minAge)
	for cmd, want := range map[*exec.Cmd]bool{plain: true, bare: true, tagged: false} {
		if got := remembers(t, l, cmd.Process.Pid); got != want {
			t.Errorf("a process with the environment %q is remembered: %t", cmd.Env, got)
		}
	}
}

// The tag is unreadable for a good part of this program's time.
func TestScanSeesThroughExec(t *testing.T) {
	t.Parallel()
	const again = `exec /bin/sh -c "$0" "$0"`
	cmd := startProgram(t, []string{withoutCgroup(t, nil).mark()}, "/bin/sh", "-c", again, again)
	for i := range 2000 {
		var r tagReader
		if p, _, err := r.process(cmd.Process.Pid); err != nil || len(p.marks) == 0 && r.pauses < maxExecPauses {
			t.Fatalf("reading %d misses the tag: %v", i, err)
		}
	}
}

// The guardian has no launcher, and takes one empty scan as the proof of a stop.
func TestFullScanSeesThroughExec(t *testing.T) {
	t.Parallel()
	const again = `exec /bin/sh -c "$0" "$0"`
	mark := withoutCgroup(t, nil).mark()
	cmd := startProgram(t, []string{mark}, "/bin/sh", "-c", again, again)
	for i := range 200 {
		begun := time.Now()
		found, err := marked(mark)
		mayHaveGivenUp := time.Since(begun) >= maxExecPauses*execPause
		if err != nil || !slices.Contains(found, cmd.Process.Pid) && !mayHaveGivenUp {
			t.Fatalf("scan %d misses the process: %v", i, err)
		}
	}
}

// A remembered process belongs to a scope through its parent, and stays there until it exits.
func TestRememberedChild(t *testing.T) {
	t.Parallel()
	l, file := launcher(t, 0), filepath.Join(t.TempDir(), "pid")
	s := withoutCgroup(t, l)
	parent := startProgram(t, []string{s.mark()}, "/bin/sh", "-c", `/usr/bin/env -i /bin/sleep 1000 & echo $! > "$0"; wait`, file)
	var child int
	err := until(t.Context(), func() (bool, error) {
		text, _ := os.ReadFile(file)
		_, unwritten := fmt.Sscanln(string(text), &child)
		return unwritten == nil && remembers(t, l, child), nil
	})
	if found, failed := s.found(); err != nil || failed != nil || !slices.Contains(found, child) {
		t.Fatalf("%v lacks the child %d: %v, %v", found, child, err, failed)
	}
	_ = parent.Process.Kill()
	_ = parent.Wait()
	wantEmpty(t, s, false, "after the parent's exit")
	_ = unix.Kill(child, unix.SIGKILL)
	if err = until(t.Context(), s.Empty); err != nil {
		t.Error(err)
	}
}

func TestProofLastsForOneStop(t *testing.T) {
	t.Parallel()
	s, scans := withoutCgroup(t, nil), 0
	var during func()
	search := func(want int, when string) {
		t.Helper()
		_, _ = s.proof.search(func() ([]int, error) {
			scans++
			during()
			return nil, nil
		})
		if scans != want {
			t.Fatalf("%s: %d scans, want %d", when, scans, want)
		}
	}
	during = func() {}
	search(1, "before a stop")
	end := s.BeginStop()
	search(2, "first in a stop")
	search(2, "again")
	s.proof.started()
	during = s.proof.started
	search(3, "after a start")
	during = func() {}
	search(4, "after a start during the scan")
	end()
	search(5, "after the stop")
}

func FuzzListing(f *testing.F) {
	f.Add([]byte("\x07\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x18\x00\x0442\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, entries []byte) {
		list := listing{}
		list.add(entries)
		for pid, inode := range list {
			if pid <= 0 || inode == 1 {
				t.Errorf("process %d has the inode %d", pid, inode)
			}
		}
	})
}
