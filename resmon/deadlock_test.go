//go:build system || long

package resmon

import (
	"path/filepath"
	"testing"
	"time"
)

// An entry point that hangs costs its host, and has no other effect.
func TestDeadlock(t *testing.T) {
	t.Parallel()
	for _, entry := range []string{"Open", "Online", "Terminate", "LooksAlive"} {
		t.Run(entry, func(t *testing.T) {
			n := newNode(t, nil)
			b := app("b", "sleep")
			once := filepath.Join(n.dir, "once")
			r := faultyResource("h", entry, "hang", "Once", once)
			r.DeadlockTimeout, r.LooksAlive = 2*time.Second, 20*time.Millisecond
			switch entry {
			case "Online": // the hung call may still start it
				r.PendingTimeout = 200 * time.Millisecond
				n.run(Online, r, OnlineFailed)
				r.PendingTimeout = patience
			case "Open":
				n.run(Online, r, OnlineFailed)
			case "Terminate":
				n.run(Online, r, Onlined)
				n.run(Terminate, r, Stopped)
			case "LooksAlive":
				n.run(Online, r, Onlined)
				n.wait("failure", func(e Event) bool { return e.Kind == Failed && e.Resource == "h" && e.Proved })
			}
			lost := n.wait("the host's loss", func(e Event) bool { return e.Kind == HostLost })
			if lost.Resource != "h" {
				t.Errorf("%+v, want the resource that hung", lost)
			}
			other := n.run(Online, b, Onlined).Host
			if own := n.run(Online, r, Onlined).Host; own == other || own == lost.Host {
				t.Errorf("the resource that hung its host is in %d, the other in %d, the host was %d", own, other, lost.Host)
			}
		})
	}
}
