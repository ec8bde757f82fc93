package agent

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/rule"
	"clusd/resmon/types"
)

var errGivenUp = errors.New("a device is given up that is no primary, or whose address is still there")

func (p *process) giveUp(uint32, []string) error {
	p.mayInterrupt()
	n := p.n
	if !n.primary || !n.withdrawn {
		n.w.fail(errGivenUp)
	}
	n.serving, n.shutDown, n.givenUp = false, true, true
	n.w.changes++
	return nil
}

func (p *process) givenUp(uint32) bool { return p.n.givenUp }

func (p *process) forgetGivenUp(uint32) error {
	p.n.givenUp = false
	return nil
}

// stopView describes the group while the engine wants the role to end on a node.
func (n *node) stopView() *types.StopView {
	if n.w.owner == n || n.role == roleStopped {
		return nil
	}
	return &types.StopView{Waits: n.groupWaits}
}

// hangPrimary makes the primary's disk of a healthy pair hang.
func hangPrimary(t *testing.T) (w *world, primary, secondary *node) {
	t.Helper()
	w = calmWorld(t)
	primary, secondary = w.healthyPair(t)
	primary.hanging, w.idle = true, true
	return w, primary, secondary
}

func wantDetail(t *testing.T, n *node, text string) {
	t.Helper()
	if !strings.Contains(n.report.Detail, text) {
		t.Errorf("the report is %+v, want one with %q", n.report, text)
	}
}

func TestHungPrimaryHandsOver(t *testing.T) {
	for name, answer := range map[string]func(*node){
		"the disk answers": func(n *node) { n.hanging = false },
		"the disk fails": func(n *node) {
			n.hanging, n.failing = false, true
			n.w.await(func() bool { return !n.primary })
			n.failing = false
		},
		"the instance restarts": func(n *node) {
			n.restartInstance()
			n.w.run(scenarioEvents / 10)
			n.hanging = false
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, old, next := hangPrimary(t)
				w.until(t, "the role has moved", func() bool { return next.serving })
				w.idle = false
				w.never(t, "a command waits for the hung disk", func() bool { return old.instanceHost.nextCommand != "" })
				if !old.frozen || old.score || old.report.State != drbd.Broken {
					t.Errorf("the old primary is %v, with the score %t and the report %+v", old, old.score, old.report)
				}
				wantDetail(t, old, "does not answer")
				if active, err := old.directRole().Active(t.Context()); active || err != nil {
					t.Errorf("its role: active %t, %v", active, err)
				}
				answer(old)
				w.healthyPair(t)
				w.owner = nil
				next.crash()
				w.until(t, "the role has returned", func() bool { return old.serving })
				if old.givenUp {
					t.Error("the new primary counts as given up")
				}
			})
		})
	}
}

func TestInstanceDoesNotStopWhileGivenUpDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, old, next := hangPrimary(t)
		w.until(t, "the role has moved", func() bool { return next.serving })
		old.killProcesses()
		run := (&process{n: old}).run()
		wantError(t, run.stopDevice(forcedStop()), "does not answer")
		old.hanging = false
		if err := run.stopDevice(forcedStop()); err != nil || old.exists || old.givenUp {
			t.Errorf("after the disk has answered: %v, %v, given up %t", err, old, old.givenUp)
		}
	})
}

func TestHungPrimaryStays(t *testing.T) {
	for _, c := range []struct {
		name, detail string
		prepare      func(w *world, primary *node)
	}{
		{"the peer is lost", "because the copy on ", func(_ *world, n *node) { n.peer.crash() }},
		{"the group would wait for a lost node", "because it has a guest", func(_ *world, n *node) { n.groupWaits = "it has a guest" }},
		{"maintenance mode", "does not answer", func(w *world, _ *node) { w.maintained = true }},
		{"the peer is lost while the group stops", "because the copy on ", func(w *world, n *node) {
			w.offline = true
			n.peer.crash()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, primary, secondary := hangPrimary(t)
				c.prepare(w, primary)
				w.never(t, "the users are cut off", func() bool { return primary.shutDown || primary.withdrawn || secondary.primary })
				wantDetail(t, primary, c.detail)
			})
		})
	}
}

// The disk always has a request in flight, and completes one just in time. Its group is being
// stopped, so only that progress spares the users.
func TestSlowPrimaryIsSpared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, primary, _ := hangPrimary(t)
		w.offline = true
		primary.instanceHost.idle = nil // it looks after each short pause
		begun, completed := time.Now(), time.Now()
		w.never(t, "the slow disk counts as hung", func() bool {
			if time.Since(completed) > hangTime*2/3 {
				primary.writtenKiB += blockKiB
				completed = time.Now()
			}
			return primary.shutDown || !primary.score
		})
		if took := time.Since(begun); took < 10*hangTime {
			t.Errorf("the disk was slow for only %v", took)
		}
	})
}

// A second fault, or the end of the hang, comes at any step of the handover.
func TestHandoverIsInterrupted(t *testing.T) {
	faults := []func(*node){
		func(*node) {}, (*node).crash, (*node).cutWire, (*node).restartInstance,
		func(n *node) { n.peer.crash() }, func(n *node) { n.failing = true },
	}
	synctest.Test(t, func(t *testing.T) {
		const seeds, longestHandover = 300, 12
		givenUp := 0
		for seed := range uint64(seeds) {
			w := newWorld(seed)
			w.calm = true
			old, _ := w.healthyPair(t)
			old.hanging, w.idle = true, true
			w.until(t, "the score is withdrawn", func() bool { return !old.score })
			w.idle = false
			w.runChanges(w.pick(longestHandover))
			if old.givenUp {
				givenUp++
			}
			faults[w.pick(len(faults))](old)
			w.runChanges(w.pick(longestHandover))
			old.hanging = false
			w.heal()
			w.end()
			if w.err != nil && !errors.Is(w.err, errLimit) || old.givenUp && old.disk == rule.DiskUpToDate {
				t.Fatalf("seed %d: %v\n%v", seed, w.err, old)
			}
		}
		if givenUp < seeds/4 {
			t.Errorf("only %d runs have given up the device", givenUp)
		}
	})
}
