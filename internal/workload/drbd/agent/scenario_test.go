package agent

import (
	"strings"
	"testing"
	"testing/synctest"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/rule"
)

// These tests lead the model into situations that its random faults do not create or do not judge.

// calmWorld returns a new disk without faults. It must be called in a bubble of synctest.
func calmWorld(t *testing.T) *world {
	t.Helper()
	w := newWorld(1)
	w.calm, w.coarse = true, false
	for _, n := range w.nodes {
		n.device = image{Backing: rule.Backing{Content: rule.Blank}}
	}
	t.Cleanup(func() {
		w.end()
		if w.err != nil {
			t.Error(w.err)
		}
	})
	return w
}

// scenarioEvents is many times more than a new disk needs to become healthy.
const scenarioEvents = 20000

// until runs the model, and stops as soon as a condition holds.
func (w *world) until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for i := 0; !holds(); i++ {
		if i == scenarioEvents || w.err != nil {
			t.Fatalf("waited in vain until %s: %v\na %v\nb %v", what, w.err, w.nodes[0], w.nodes[1])
		}
		w.run(1)
	}
}

// never runs the model, and fails if a condition ever holds.
func (w *world) never(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for range scenarioEvents {
		w.run(1)
		if holds() {
			t.Fatalf("%s\na %v\nb %v", what, w.nodes[0], w.nodes[1])
		}
	}
}

func (w *world) healthyPair(t *testing.T) (primary, secondary *node) {
	t.Helper()
	w.until(t, "the disk is healthy", func() bool { return w.healthy() && w.owner.peer.score })
	return w.owner, w.owner.peer
}

// directRole returns the role of a node for calls from the test, during which nothing else happens.
func (n *node) directRole() *role {
	p := &process{n: n}
	return &role{p, p.run()}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want one with %q", err, text)
	}
}

func TestRoleFailsWithoutCurrentCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := calmWorld(t)
		primary, secondary := w.healthyPair(t)
		primary.failing = true
		primary.diskWorks()
		if err := primary.directRole().LooksAlive(t.Context()); err != nil {
			t.Errorf("with the peer's copy: %v", err)
		}
		secondary.crash()
		primary.network()
		wantError(t, primary.directRole().LooksAlive(t.Context()), "reaches no other current copy")
		wantError(t, secondary.directRole().IsAlive(t.Context()), "stopped being the primary")
	})
}

func TestOnlyTerminateCutsUsersOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := calmWorld(t)
		primary, _ := w.healthyPair(t)
		r := primary.directRole()
		wantError(t, r.Offline(forcedStop()), "in use by a user")
		if active, err := r.Active(t.Context()); !active || err != nil || !primary.serving {
			t.Errorf("after Offline: active %t, serving %t, %v", active, primary.serving, err)
		}
		if err := r.Terminate(forcedStop()); err != nil {
			t.Fatal(err)
		}
		if active, err := r.Active(t.Context()); active || err != nil || primary.serving {
			t.Errorf("after Terminate: active %t, serving %t, %v", active, primary.serving, err)
		}
	})
}

// The record still calls the peer current, so only DRBD's refusal prevents a primary without it.
func TestPromotionFailsIfLinkBreaksJustBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := calmWorld(t)
		_, n := w.healthyPair(t)
		w.offline = true
		w.until(t, "the role has stopped", func() bool { return n.peer.role == roleStopped && !n.peerPrimary })
		w.offline, w.owner = false, n
		w.until(t, "the promotion is next", func() bool { return strings.HasPrefix(n.instanceHost.nextCommand, "promote") })
		n.cutWire()
		n.network()
		w.until(t, "the copy is promoted", func() bool { return n.primary })
		if !w.record.Alone {
			t.Errorf("the copy is promoted without a connection, and the record is %s", w.stored)
		}
	})
}

func TestHungDisk(t *testing.T) {
	t.Run("a secondary drops it", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := calmWorld(t)
			_, secondary := w.healthyPair(t)
			secondary.hanging, w.idle = true, true
			w.until(t, "the disk is dropped", func() bool { return secondary.disk == rule.DiskDetached })
			w.never(t, "a command waits for the hung disk", func() bool { return !secondary.exists })
			secondary.hanging = false
			w.healthyPair(t)
		})
	})
	t.Run("a primary gives up the role", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := calmWorld(t)
			primary, secondary := w.healthyPair(t)
			primary.hanging, w.idle = true, true
			w.until(t, "the role has moved", func() bool { return secondary.serving })
		})
	})
	t.Run("the only current copy stays", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := calmWorld(t)
			primary, secondary := w.healthyPair(t)
			secondary.crash()
			w.until(t, "the primary serves alone", func() bool { return w.record.Alone && !primary.frozen })
			w.offline = true
			w.until(t, "the role has stopped", func() bool { return primary.role == roleStopped })
			primary.hanging = true
			w.never(t, "the copy is given up", func() bool { return primary.disk == rule.DiskDetached })
			if !primary.score || !strings.Contains(primary.report.Detail, "does not answer") {
				t.Errorf("score %t, report %+v", primary.score, primary.report)
			}
		})
	})
}

func TestMaintenanceKeepsCopiesApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := calmWorld(t)
		primary, secondary := w.healthyPair(t)
		w.maintained = true
		secondary.hangUp(unconfigured)
		w.never(t, "a copy connects", func() bool { return secondary.phase != unconfigured })
		if primary.frozen {
			t.Error("the primary stays frozen")
		}
		w.maintained = false
		w.healthyPair(t)
	})
}

func TestForeignDeviceIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := calmWorld(t)
		n := w.nodes[0]
		n.exists = true
		w.never(t, "the device is changed", func() bool { return !n.exists || n.device.Content != rule.Blank })
		if n.report.State != drbd.Broken || !strings.Contains(n.report.Detail, "was not started by clusd") {
			t.Errorf("the report is %+v", n.report)
		}
	})
}

// TestInstance runs the supervisor in its own goroutine, as a resource host does.
func TestInstance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := calmWorld(t)
		w.adopt()
		n := w.nodes[1]
		n.name, n.peer.name = "node2", "node1"
		p := &process{n: n}
		i := &instance{env: p, resource: instanceResource(), run: p.run()}
		if err := i.Online(t.Context()); err != nil {
			t.Fatal(err)
		}
		defer i.Close()
		synctest.Wait()
		if err := i.IsAlive(t.Context()); err != nil || n.phase != listening || n.report.Device != "/dev/b" {
			t.Errorf("after Online: %v, report %+v, %v", n, n.report, err)
		}
		if err := i.Offline(t.Context()); err != nil {
			t.Fatal(err)
		}
		if active, err := i.Active(t.Context()); active || err != nil {
			t.Errorf("after Offline: active %t, %v", active, err)
		}
		if n.exists || n.files != nil || len(n.attributes) > 0 || !n.device.Closed {
			t.Errorf("after Offline: %v, files %v, attributes %v, closed %t", n, n.files, n.attributes, n.device.Closed)
		}
		wantError(t, i.LooksAlive(t.Context()), "not running")
	})
}

func TestReplacedNewDiskIsFormattedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := calmWorld(t)
		w.until(t, "a copy has a file system", func() bool { return w.owner != nil && w.owner.device.data == fileSystem })
		n := w.owner
		n.expelled, n.failing = true, true // so the record still says Unformatted
		n.diskWorks()
		w.until(t, "the role has stopped", func() bool { return n.role == roleStopped })
		n.device = image{Backing: rule.Backing{Content: rule.Blank}}
		n.expelled, n.failing = false, false
		w.healthyPair(t)
	})
}
