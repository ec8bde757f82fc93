//go:build system || long

package resmon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Deleting an offline resource terminates nothing, because another resource may be using its disk
// or guest.
func TestCloseStopsNothing(t *testing.T) {
	n := newNode(t, nil)
	note := filepath.Join(n.dir, "note")
	r := faultyResource("r", "Terminate", "note", "Note", note)
	n.run(Online, r, Onlined)
	n.run(Offline, r, Stopped)
	n.run(Close, r, Closed)
	if _, err := os.Stat(note); err == nil {
		t.Error("it was terminated again")
	}
}

// When an Offline times out, the status text shows why until the resource comes online again.
func TestReasonOfTimeout(t *testing.T) {
	n := newNode(t, nil)
	r := faultyResource("r", "Offline", "complain")
	n.run(Online, r, Onlined)
	r.PendingTimeout = 200 * time.Millisecond
	told := func(e Event) bool { return strings.Contains(e.Text, "told to be in use") }
	if e := n.run(Offline, r, Stopped); !told(e) { // the status and the reply travel separately
		n.wait("the reason", told)
	}
	r.PendingTimeout, n.seen = patience, nil
	n.run(Online, r, Onlined)
	n.wait("the usual text", func(e Event) bool { return e.Kind == StatusText && e.Text == "as told" })
}
