//go:build system || long

package guest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"clusd/internal/testkit/need"
	"clusd/internal/workload/tool"
	"clusd/resmon/types/typetest"
)

// endingQEMU ends its main thread when its input ends. Its other thread stays.
const endingQEMU = `import ctypes, sys, threading, time
threading.Thread(target=time.sleep, args=(600,)).start()
print(flush=True)
sys.stdin.read()
ctypes.CDLL(None).pthread_exit(None)`

// A guest is not stopped while a thread of its QEMU lives, although libvirt has forgotten the process
// and the kernel has no command line for it.
func TestStopEndsLastThread(t *testing.T) {
	need.Programs(t, "/usr/bin/python3")
	for _, verb := range []string{"offline", "terminate"} {
		t.Run(verb, func(t *testing.T) {
			s := newStandIn(t)
			qemu := exec.CommandContext(t.Context(), "/usr/bin/python3", "-c", endingQEMU, "guest=g")
			input, _ := qemu.StdinPipe() // Start reports a failure
			ready, _ := qemu.StdoutPipe()
			if err := qemu.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = qemu.Wait() }) // it is killed
			_, _ = ready.Read(make([]byte, 1))
			pid := qemu.Process.Pid
			if err := os.WriteFile("/run/libvirt/qemu/g.pid", fmt.Append(nil, pid), 0o600); err != nil {
				t.Fatal(err)
			}
			s.must("poll", nil)
			_ = input.Close()
			typetest.Until(t, "the main thread has ended", func() (string, bool) {
				return "", !tool.CommandLineHas(fmt.Sprintf("/proc/%d/cmdline", pid), qemuNames("g"))
			})
			s.set("shut off (shutdown)")
			if err := os.Remove("/run/libvirt/qemu/g.pid"); err != nil {
				t.Fatal(err)
			}
			if s.must("open", nil); !s.must("probe", nil).Active {
				t.Error("a fresh host does not find the thread")
			}
			s.must(verb, nil)
			if threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid)); len(threads) > 1 {
				t.Errorf("the guest counts as stopped with %d threads", len(threads))
			}
		})
	}
}

// A stop spares another program that has got the PID of a recorded QEMU.
func TestStopSparesReusedPID(t *testing.T) {
	s := newStandIn(t)
	other := exec.CommandContext(t.Context(), "sleep", "600")
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = other.Wait() }) // it is killed
	p, _ := identify(other.Process.Pid)
	if err := writeRecord(tool.MarkerDir+"/g.qemu", []process{{PID: p.PID, Started: p.Started - 1}}); err != nil {
		t.Fatal(err)
	}
	if s.must("terminate", nil); p.hasEnded() {
		t.Error("the other program was killed")
	}
}

// A start whose answer was lost may still be carried out, so the stop waits for it.
func TestStartWithoutAnswerStaysPending(t *testing.T) {
	s := newStandIn(t)
	s.must("terminate", nil)
	s.on("start", func(ctx context.Context) (string, error) {
		s.set("paused (user)")
		return disconnect(ctx)
	})
	s.fails("online", nil, "", "connection to libvirt has ended")
	s.on("start", nil)
	s.must("online", nil)
	s.wantState("running")
}

// A request to shut down whose answer was lost does not fail the stop, which would turn the guest off.
func TestShutdownWithoutAnswerGoesOn(t *testing.T) {
	s := newStandIn(t)
	s.on("shutdown", func(ctx context.Context) (string, error) {
		s.on("list", func(context.Context) (string, error) { // the guest runs for one more poll
			s.on("list", nil)
			s.set("shut off (shutdown)")
			return "g", nil
		})
		return disconnect(ctx)
	})
	s.must("offline", nil)
	s.wantState("shut off (shutdown)")
}
