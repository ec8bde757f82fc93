//go:build system || long

package resmon

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/guard"
)

// A resource in maintenance is not polled, and failures that its type reports are ignored. Both
// resume afterwards.
func TestMaintenance(t *testing.T) {
	n := newNode(t, nil)
	polled := func(id string) Resource {
		r := faultyResource(id, "LooksAlive", "busy", "Note", filepath.Join(n.dir, id))
		r.LooksAlive, r.IsAlive = 20*time.Millisecond, time.Hour
		return r
	}
	polls := func(id string) int { b, _ := os.ReadFile(filepath.Join(n.dir, id)); return len(b) }
	r := polled("r")
	r.Properties["IsAlive"], r.Properties["Process"], r.Maintenance = "error", uint32(1), true
	n.run(Online, r, Onlined)
	n.run(Online, polled("clock"), Onlined) // same host, same interval
	until(t, "many intervals have passed", func() (string, bool) { return "", polls("clock") == 30 })
	if _, _, err := n.Control(t.Context(), ControlRequest{Resource: r, Code: 0x01000004}); err != nil {
		t.Fatal(err)
	}
	n.wait("what was told after the report", func(e Event) bool { return e.Kind == Published && e.Resource == "r" })
	n.run(Check, r, Active) // runs after any failure is handled
	if slices.ContainsFunc(n.seen, func(e Event) bool { return e.Kind == Failing || e.Kind == Failed }) || len(n.inScope("r")) != 2 || polls("r") > 0 {
		t.Errorf("%d polls, %v run, %+v", polls("r"), n.inScope("r"), n.seen)
	}
	r.Maintenance = false
	n.run(Configure, r, Configured)
	n.wait("failure after maintenance", func(e Event) bool { return e.Kind == Failed && e.Resource == "r" && e.Proved })
}

// A LooksAlive that fails because the resource is being stopped is not followed by IsAlive, which
// could start a process after the proof.
func TestStoppedWhileLooking(t *testing.T) {
	n := newNode(t, nil)
	pipe, note := filepath.Join(n.dir, "pipe"), filepath.Join(n.dir, "note")
	if err := unix.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	r := faultyResource("r", "LooksAlive", "read", "Pipe", pipe, "IsAlive", "note", "Note", note)
	r.LooksAlive, r.IsAlive = 20*time.Millisecond, time.Hour
	n.run(Online, r, Onlined)
	looking, err := os.OpenFile(pipe, os.O_WRONLY, 0) // returns once there is a reader
	if err != nil {
		t.Fatal(err)
	}
	n.run(Terminate, r, Stopped)
	if err = looking.Close(); err != nil {
		t.Fatal(err)
	}
	until(t, "the poll has returned", func() (string, bool) {
		running, readErr := os.ReadFile(guard.CallsFile(n.dir, guard.Shared))
		return string(running), readErr == nil && !strings.Contains(string(running), r.ID)
	})
	if _, err = os.Stat(note); err == nil {
		t.Error("IsAlive ran")
	}
}

// The end of maintenance is followed by an IsAlive at once, whatever the intervals.
func TestCheckAfterMaintenance(t *testing.T) {
	n := newNode(t, nil)
	r := faultyResource("r", "IsAlive", "error") // its type is never polled
	r.Maintenance = true
	n.run(Online, r, Onlined)
	r.Maintenance = false
	n.run(Configure, r, Configured)
	n.wait("the failure", func(e Event) bool { return e.Kind == Failed && e.Resource == "r" })
}
