package scope

import (
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// An exit is reported once, even if a child between fork and exec also holds the pidfd.
func TestEndingHeldElsewhere(t *testing.T) {
	e, err := newExitWatcher()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.close)
	for range 3 {
		pid, err := syscall.ForkExec("/bin/true", []string{"true"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		fd, err := unix.PidfdOpen(pid, 0)
		if err != nil {
			t.Fatal(err)
		}
		held, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Close(held) })
		exits := make(chan error, 2)
		e.add(&process{pid: pid, exited: func(how error) { exits <- how }}, fd)
		if how := <-exits; how != nil {
			t.Errorf("it ended with %v", how)
		}
	}
}
