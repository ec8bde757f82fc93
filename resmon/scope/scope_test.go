package scope

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/types"
)

const patience = 60 * time.Second

func launcher(tb testing.TB, memory uint64) *Launcher {
	tb.Helper()
	l, err := NewLauncher(memory)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(l.Close)
	return l
}

// A process that was found by its tag is tracked until it exits, because a killed process has no
// readable tag while it frees its memory. Here it drops the tag itself.
func TestMarkIsGone(t *testing.T) {
	s, err := (Root{Mark: fmt.Sprintf("gone-%d", os.Getpid())}).Scope("r1", nil)
	if err != nil {
		t.Fatal(err)
	}
	if s.FoundNone() {
		t.Error("nobody has looked")
	}
	program := exec.Command("/bin/sh", "-c", "read line; exec env -i /bin/sh -c 'echo; read line; :'")
	program.Env = []string{"PATH=" + os.Getenv("PATH"), s.mark()}
	in, err := program.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := program.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err = program.Start(); err != nil {
		t.Fatal(err)
	}
	for _, has := range []bool{true, false} {
		if empty, failed := s.Empty(); empty || failed != nil || s.FoundNone() {
			t.Fatalf("it has its mark: %t; empty: %t, %v", has, empty, failed)
		}
		if !has {
			break
		}
		if _, err = in.Write([]byte("\n")); err != nil {
			t.Fatal(err)
		}
		if _, err = out.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err = KillMarked(ctx, s); err != nil || !s.FoundNone() {
		t.Errorf("something is left: %v", err)
	}
	if err = program.Wait(); err == nil || err.Error() != "signal: killed" {
		t.Errorf("it has ended with %v", err)
	}
}

// A process still counts as running after its main thread has exited, as happens when it is killed
// while another thread waits for a device.
func TestFirstThreadEnds(t *testing.T) {
	const here = "FIRST_THREAD_ENDS"
	if os.Getenv(here) != "" { // the program
		for range 100 { // one of them gets the main thread, since no other is free
			go func() {
				runtime.LockOSThread()
				if unix.Gettid() == os.Getpid() {
					_, _, _ = unix.Syscall(unix.SYS_EXIT, 0, 0, 0)
				}
				select {}
			}()
		}
		select {}
	}
	root := Root{Mark: fmt.Sprintf("threads-%d", os.Getpid())}
	s, err := root.Scope("r1", nil)
	if err != nil {
		t.Fatal(err)
	}
	program := exec.Command(os.Args[0], "-test.run", "^TestFirstThreadEnds$")
	program.Env = []string{here + "=1", s.mark()}
	if err = program.Start(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	err = until(ctx, func() (bool, error) {
		stat, failed := os.ReadFile(fmt.Sprintf("/proc/%d/stat", program.Process.Pid))
		return strings.Contains(string(stat), ") Z "), failed
	})
	if err != nil {
		t.Fatal(err)
	}
	empty, err := s.Empty()
	if empty || err != nil {
		t.Errorf("empty: %v, %v", empty, err)
	}
	if err = s.Kill(ctx); err != nil {
		t.Error(err)
	}
	_ = program.Process.Kill()
	_ = program.Wait()
}

// Programs do not inherit this process's memory limit.
func TestLimitIsNotInherited(t *testing.T) {
	var r unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_DATA, &r); err != nil {
		t.Fatal(err)
	}
	l := launcher(t, 1<<40)
	s, err := (Root{Mark: "limit"}).Scope("r1", l)
	if err != nil {
		t.Fatal(err)
	}
	lines, ended := make(chan string, 10), make(chan error, 1)
	if _, err := s.Start(types.Command{Path: "/bin/sh", Args: []string{"-c", "ulimit -d"}, Output: func(line string) { lines <- line }},
		func(err error) { ended <- err }); err != nil {
		t.Fatal(err)
	}
	if got := strings.TrimSpace(<-lines); got != "unlimited" {
		t.Errorf("a program has the limit %s", got)
	}
	<-ended
	r.Cur = r.Max
	if err := unix.Setrlimit(unix.RLIMIT_DATA, &r); err != nil {
		t.Fatal(err)
	}
}

func TestIDs(t *testing.T) {
	for _, id := range []string{"", ".", "..", "a/b", "-a", strings.Repeat("a", 65), "a\x00"} {
		if _, err := (Root{}).Scope(id, nil); err == nil {
			t.Errorf("%q was taken", id)
		}
	}
}

// A writer that exceeds the rate has to wait.
func TestPace(t *testing.T) {
	var p Pace
	begun := time.Now()
	p.Wait(flow) // the burst size
	p.Wait(1)
	p.Wait(flow / 10)
	p.Wait(1)
	if took := time.Since(begun); took < 50*time.Millisecond {
		t.Errorf("too much passed in %v", took)
	}
}

// A process with start time 0 is not mistaken for a previously found one. On some machines, init
// starts in tick 0.
func TestStraysAmong(t *testing.T) {
	all := []proc{{pid: 1}, {pid: 7, parent: 1, began: 5}, {pid: 8, parent: 1, began: 6, marks: []string{"x"}}, {pid: 9, parent: 8, began: 7}}
	var s strays
	for _, want := range [][]int{{8, 9}, {9}, {}} { // 8 exits, then 9, whose PID is reused
		if got := s.among(all, "x"); !slices.Equal(got, want) {
			t.Errorf("found %v, want %v", got, want)
		}
		switch len(want) {
		case 2:
			all = append(all[:2], proc{pid: 9, parent: 1, began: 7})
		case 1:
			all[2].began = 8
		}
	}
}
