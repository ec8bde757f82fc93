//go:build system || long

package resmon

import (
	"encoding/binary"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/need"
)

// countOpens returns a function that says how often a file was opened since its last call.
func countOpens(t *testing.T, path string) func() int {
	t.Helper()
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Close(fd) })
	// The kernel merges equal events that follow each other.
	if _, err = unix.InotifyAddWatch(fd, path, unix.IN_OPEN|unix.IN_CLOSE); err != nil {
		t.Fatal(err)
	}
	return func() (opens int) {
		buf := make([]byte, 1<<20)
		n, _ := unix.Read(fd, buf) // -1 if there is no event
		for events := buf[:max(n, 0)]; len(events) > 0; {
			mask, nameSize := binary.NativeEndian.Uint32(events[4:]), int(binary.NativeEndian.Uint32(events[12:]))
			if mask&unix.IN_OPEN != 0 && nameSize == 0 {
				opens++
			}
			events = events[unix.SizeofInotifyEvent+nameSize:]
		}
		return opens
	}
}

// All stops together read a foreign process once. A stop lists the processes before it signals and for
// its proof, and in between if the program is slow to exit.
func TestStopScansOnce(t *testing.T) {
	if !need.OwnProcesses(t) {
		return
	}
	n := newNode(t, nil)
	foreign := exec.CommandContext(t.Context(), "sleep", "1000")
	if err := foreign.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = foreign.Wait() }) // killed
	time.Sleep(1100 * time.Millisecond)      // a younger process is not remembered
	reads, listings := countOpens(t, fmt.Sprintf("/proc/%d/environ", foreign.Process.Pid)), countOpens(t, "/proc")
	read := 0
	for _, stop := range []struct {
		kind     Kind
		listings int
	}{{Offline, 3}, {Terminate, 1}, {Offline, 3}} {
		r := app("r", "sleep")
		n.run(Online, r, Onlined)
		listings()
		n.run(stop.kind, r, Stopped)
		if got := listings(); got == 0 || got > stop.listings {
			t.Errorf("command %d lists the processes %d times, want 1 to %d", stop.kind, got, stop.listings)
		}
		read += reads()
	}
	if read != 1 {
		t.Errorf("three stops read a foreign process %d times, want 1", read)
	}
}
