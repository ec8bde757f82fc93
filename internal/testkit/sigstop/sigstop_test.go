package sigstop

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/procfs"
)

const childEnv = "SIGSTOP_TEST_CHILD"

func TestSend(t *testing.T) {
	if os.Getenv(childEnv) != "" { // a program of Go has several threads
		os.Stdout.WriteString("ready")
		time.Sleep(10 * timeout)
		return
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	self, err := os.Executable()
	must(err)
	cmd := exec.Command(self, "-test.run=^TestSend$")
	cmd.Env, cmd.SysProcAttr = append(os.Environ(), childEnv+"=1"), &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.StdoutPipe()
	must(errors.Join(err, cmd.Start()))
	defer cmd.Process.Kill()
	_, err = out.Read(make([]byte, 1))
	must(err)

	pid := cmd.Process.Pid
	for round := range 20 {
		must(Send([]int{pid, -pid}[round%2]))
		threads, unread := procfs.AllThreads(pid)
		must(unread)
		for _, thread := range threads {
			// Send need not wait for the end of a slow page fault.
			if stat, failed := thread.Stat(); failed != nil || stat.State != "T" && stat.State != "D" {
				t.Fatalf("round %d: thread %d has the state %q: %v", round, thread.PID, stat.State, failed)
			}
		}
		must(cmd.Process.Signal(syscall.SIGCONT))
	}
	must(cmd.Process.Kill())
	must(Send(pid, -pid)) // it becomes a zombie
	cmd.Wait()
	const noProcess = 1 << 30 // above the kernel's limit
	must(Send(noProcess, -noProcess))
}
