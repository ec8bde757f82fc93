//go:build system || long

package resmon

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"clusd/resmon/guard"
)

// freezingGuest is a fileGuest that can be suspended. With the fault "break", it cannot resume.
type freezingGuest struct{ *fileGuest }

func (g freezingGuest) Suspend(context.Context) error {
	g.note("suspend")
	return nil
}

func (g freezingGuest) Resume(context.Context) error {
	if g.note("resume"); g.has("break") {
		return errors.New("told to fail")
	}
	return nil
}

// crashedNode returns a node whose monitor has died under incarnation 1, with a guest and an
// application in groups of their own.
func crashedNode(t *testing.T, limit time.Duration) *guestNode {
	t.Helper()
	dir := t.TempDir()
	r := Resource{ID: "vm", Group: "g", Type: "Virtual Machine", LooksAlive: 10 * time.Millisecond}
	r.Properties = Properties{"Dir": dir, "Freezes": uint32(1)}
	n := &guestNode{newNode(t, func(o *Options) { o.StopBudget, o.SuspendLimit = time.Second, limit }), r, fileGuest{dir: dir}}
	n.run(Online, n.r, Onlined)
	other := app("other")
	other.Group = "other"
	n.run(Online, other, Onlined)
	n.die()
	return n
}

// die ends the monitor without a word to the guardian.
func (n *guestNode) die() {
	n.t.Helper()
	if err := n.leave(n.t.Context(), func(*guardian) error { return nil }, false); err != nil {
		n.t.Fatal(err)
	}
}

// restart starts the monitor of the next clusd, whose commands begin with the number 1 again.
func (n *guestNode) restart() {
	n.t.Helper()
	var err error
	o := Options{Dir: n.dir, Types: testTypes(), StopBudget: time.Second, SuspendLimit: n.o.SuspendLimit}
	if n.Monitor, err = Start(n.t.Context(), o); err != nil {
		n.t.Fatal(err)
	}
	n.seen, n.number = nil, 0
}

// join gives the node a lease of incarnation 2, with command numbers above all earlier ones.
func (n *guestNode) join() {
	n.Lease(2, guard.Now()+int64(time.Hour))
	n.number = 2 << 20
}

func (n *guestNode) thaw(from, to uint64) Event {
	n.t.Helper()
	n.number++
	n.Do(Command{Number: n.number, Kind: Online, Resource: n.r, Thaw: &Thaw{From: from, To: to}})
	return n.result(n.number)
}

// A guest outlasts two deaths of clusd. It counts as stopped, and no lease resumes it. After its
// thaw, it is an ordinary run of the new incarnation.
func TestGuestOutlastsClusd(t *testing.T) {
	n := crashedNode(t, time.Minute)
	n.restart()
	n.die()
	n.restart()
	if frozen := n.Status().Frozen; !slices.Equal(frozen, []Frozen{{ID: "vm", Group: "g", Incarnation: 1}}) {
		t.Fatalf("frozen: %+v", frozen)
	}
	if left := n.inScope("other"); len(left) > 0 {
		t.Errorf("the application still has the processes %v", left)
	}
	n.run(Check, app("other"), Stopped)
	n.run(Check, n.r, Stopped)
	n.join()
	n.run(Online, app("other"), Onlined) // the guardian has the lease by now
	n.wantAlive("online suspend")

	if e := n.thaw(1, 2); e.Kind != Onlined || e.Facts.Migration == nil {
		t.Fatalf("%+v", e)
	}
	n.wantAlive("resume")
	if s := n.Status(); len(s.Frozen)+len(s.Suspended) > 0 {
		t.Errorf("%+v", s)
	}
	thawed := n.number
	n.set("sick")
	if e := n.failed(); e.Number != thawed || e.Blameless {
		t.Errorf("%+v", e)
	}
}

// wantAlive checks the calls of a guest that exists.
func (n *guestNode) wantAlive(calls string) {
	n.t.Helper()
	if n.calls() != calls || !n.files.has("runs") {
		n.t.Fatalf("calls %q, want %q; exists: %t", n.calls(), calls, n.files.has("runs"))
	}
	if err := os.Remove(filepath.Join(n.files.dir, "calls")); err != nil {
		n.t.Fatal(err)
	}
}

// A thaw that fails kills the guest, and starts nothing.
func TestThawFails(t *testing.T) {
	for name, c := range map[string]struct {
		from, to uint64
		fault    string
		calls    string
	}{
		"of another run":          {from: 7, to: 2, calls: "online suspend terminate"},
		"for another incarnation": {from: 1, to: 3, calls: "online suspend terminate"},
		"in the type":             {from: 1, to: 2, fault: "break", calls: "online suspend resume terminate"},
	} {
		t.Run(name, func(t *testing.T) {
			n := crashedNode(t, time.Minute)
			n.restart()
			n.join()
			n.set(c.fault)
			n.r.PendingTimeout = 2 * time.Second
			if e := n.thaw(c.from, c.to); e.Kind != OnlineFailed || !e.Proved {
				t.Errorf("%+v", e)
			}
			n.want(c.calls, false)
		})
	}
}

// An ordinary start kills the frozen guest first.
func TestStartKillsFrozenGuest(t *testing.T) {
	n := crashedNode(t, time.Minute)
	n.restart()
	n.join()
	n.run(Online, n.r, Onlined)
	n.want("online suspend terminate online", true)
}

// The guardian kills a guest that no clusd comes for, or that the next one does not thaw.
func TestFrozenGuestExpires(t *testing.T) {
	for name, restarts := range map[string]bool{"without clusd": false, "without a thaw": true} {
		t.Run(name, func(t *testing.T) {
			n := crashedNode(t, 2*time.Second)
			if restarts {
				n.restart()
				n.join()
				n.failed()
			} else {
				nothingLeft(t, n.dir)
				n.restart()
				n.join()
			}
			if e := n.thaw(1, 2); e.Kind != OnlineFailed || !e.Proved {
				t.Errorf("%+v", e)
			}
			n.want("online suspend terminate", false)
		})
	}
}
