package nodes

import (
	"context"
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

// Process describes a node's clusd at the end of a test.
type Process struct {
	Name string          // of the node
	Cmd  *exec.Cmd       // the last one started
	Done <-chan struct{} // closed when the process has exited
	Log  string          // file that holds its output
	Dir  string          // clusd's data directory
	Kill func() error    // kills the process and its leftover children
}

// End kills the processes. If the test has failed, it first saves their stacks, and then copies
// their logs to the directory that Kept returns.
func End(tb testing.TB, all []Process) {
	tb.Helper()
	if tb.Failed() {
		dumpStacks(tb, all)
	}
	for _, p := range all {
		if err := p.Kill(); err != nil {
			tb.Error(err)
		}
	}
	if tb.Failed() {
		for _, p := range all {
			p.keep(tb)
		}
	}
}

// Kept returns the directory that receives the evidence of a failed test.
func Kept(tb testing.TB) string {
	tb.Helper()
	return filepath.Join(os.TempDir(), "failed-"+Prefix()+strings.ReplaceAll(tb.Name(), "/", "-"))
}

// stacksTimeout limits the wait for stack dumps. A process that is blocked in the kernel never
// writes one.
const stacksTimeout = 10 * time.Second

// dumpStacks logs the state of each process. It then sends SIGQUIT, which makes a running process
// write its stacks to its log and exit.
func dumpStacks(tb testing.TB, all []Process) {
	tb.Helper()
	for _, p := range all { // before the exit of one node affects the others
		tb.Logf("%s: %s", p.Name, p.state())
	}
	for _, p := range all {
		for _, s := range []syscall.Signal{syscall.SIGQUIT, syscall.SIGCONT} { // a paused process needs SIGCONT
			_ = p.Cmd.Process.Signal(s) // it may have exited
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), stacksTimeout)
	defer cancel()
	for _, p := range all {
		select {
		case <-p.Done:
		case <-ctx.Done():
			tb.Logf("%s has not written its stacks within %s: %s", p.Name, stacksTimeout, p.state())
		}
	}
}

// state describes how the process exited. For a running process it lists each thread's state,
// kernel wait channel and system call.
func (p Process) state() string {
	select {
	case <-p.Done:
		return "clusd exited: " + p.Cmd.ProcessState.String()
	default:
	}
	text := fmt.Sprintf("clusd runs as process %d", p.Cmd.Process.Pid)
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", p.Cmd.Process.Pid))
	for _, t := range threads {
		text += "\n" + filepath.Base(t)
		for _, file := range []string{"stat", "wchan", "syscall"} {
			b, _ := os.ReadFile(filepath.Join(t, file)) // it may have exited
			if _, after, ok := strings.Cut(string(b), ") "); ok {
				b = []byte(after[:1]) // the state field of stat
			}
			text += " " + strings.TrimSpace(string(b))
		}
	}
	return text
}

// keep saves the logs of clusd and its guardian, and prints the end of clusd's log without the
// stacks.
func (p Process) keep(tb testing.TB) {
	tb.Helper()
	dir := Kept(tb)
	log, err := os.ReadFile(p.Log)
	guardian, gerr := os.ReadFile(filepath.Join(p.Dir, "run", "guardian.log"))
	if errors.Is(gerr, os.ErrNotExist) { // the guardian logged nothing
		gerr = nil
	}
	err = errors.Join(err, gerr, os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, p.Name+".log"), log, 0o644),
		os.WriteFile(filepath.Join(dir, p.Name+"-guardian.log"), guardian, 0o644))
	if err != nil {
		tb.Error(err)
	}
	const tail = 4000
	end, _, _ := strings.Cut(string(log), "SIGQUIT: quit\n")
	tb.Logf("end of the log of %s (the full log is in %s):\n%s", p.Name, dir, end[max(0, len(end)-tail):])
}
