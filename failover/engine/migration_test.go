package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/internal/api/control"
	"clusd/internal/api/migration"
	"clusd/resmon"
	"clusd/resmon/types"
)

var stays = fakemon.Behaviour{Fail: true, Retry: types.RetryKept}

func withGuest(t *testing.T, test func(w *guestWorld)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(newGuestWorld(t)) })
}

// A slow live migration outlasts the standby checks, and keeps both nodes from reloading.
func TestLiveMigration(t *testing.T) {
	withGuest(t, func(w *guestWorld) {
		w.source.replace() // the offer survives that
		w.forgetSteps()
		if w.source.e.Migrating() {
			w.t.Error("an idle node migrates")
		}
		w.holdSend(fakemon.Behaviour{})
		if o := w.order(migration.Receive); string(o.Guest) != `"described"` || o.Peer != "NODE1" || !w.permitted() {
			w.t.Errorf("received %+v; permitted: %t", o, w.permitted())
		}
		time.Sleep(70 * time.Second)
		for _, m := range w.list {
			ctx, cancel := context.WithTimeout(w.t.Context(), 20*time.Millisecond)
			_, err := m.e.Yield(ctx)
			if cancel(); !errors.Is(err, ErrBusy) || !m.e.Migrating() {
				w.t.Fatalf("node %d: the reload gives %v; migrating: %t", m.id, err, m.e.Migrating())
			}
		}
		w.setProperty("Other", 1)
		w.source.mon.Release()
		if result := w.ended(w.target); result.Failure != "" || result.Kind != migration.Live || w.permitted() {
			w.t.Errorf("%+v; permitted: %t", result, w.permitted())
		}
		w.wantSteps("close", "close, resume")
		done := w.target.mon.Done()
		resume, configure := done[len(done)-2], done[len(done)-1]
		if resume.Resource.Properties.Get("Other") != nil || configure.Resource.Properties.Get("Other") == nil {
			w.t.Errorf("a change during the migration must wait for the resumption: %+v, %+v", resume, configure)
		}
	})
}

// A leader change or lost changes at any point of a migration neither repeat nor drop a step.
func TestLeaderChangeDuringMigration(t *testing.T) {
	withGuest(t, func(w *guestWorld) {
		for _, kind := range []migration.Kind{migration.Live, migration.Quick} {
			for _, at := range []point{beforeCommit, afterCommit, onChange, onTell} {
				k := 0
				for w.migrateDisturbed(kind, at, k) {
					k++
				}
				if k < 3 {
					w.t.Errorf("%s, %s: only %d points", kind, at, k)
				}
			}
		}
	})
}

// migrateDisturbed migrates the guest with a failure at a point, which it passes skip times before.
// It reports whether the failure has occurred. The nodes then swap their parts.
func (w *guestWorld) migrateDisturbed(kind migration.Kind, at point, skip int) bool {
	w.t.Helper()
	w.set(func(p point) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if p != at {
			return nil
		}
		if skip--; skip != -1 {
			return nil
		}
		return errors.New("here")
	})
	w.move(kind)
	if result := w.ended(w.target); result.Failure != "" {
		w.t.Fatalf("disturbed %s: %+v", at, result)
	}
	w.set(nil)
	for _, m := range w.list { // a standby check may come at any time
		w.mu.Lock()
		m.steps = slices.DeleteFunc(m.steps, func(step string) bool { return step == "probe" })
		w.mu.Unlock()
	}
	if kind == migration.Live {
		w.wantSteps(fmt.Sprintf("forward to %d, send, close", w.target.id), fmt.Sprintf("receive, accept from %d for /hypervisor, close, resume", w.source.id))
	} else {
		w.wantSteps("send", "receive, resume")
	}
	w.source, w.target = w.target, w.source
	w.offer()
	w.mu.Lock()
	defer w.mu.Unlock()
	return skip < 0
}

// A cancelled guest runs on. Its copy is terminated until that succeeds, and is never a stray.
func TestCancelledMigration(t *testing.T) {
	withGuest(t, func(w *guestWorld) {
		w.holdSend(stays)
		w.source.do(failover.Request{Kind: failover.RequestCancelGroup, Object: "g"})
		w.wantSteps("", "")
		if w.permitted() {
			w.t.Error("the permit is left")
		}
		time.Sleep(cutTicks * sweepTick)
		w.wantSteps("close", "")

		w.fault("terminate", fakemon.Behaviour{Fail: true})
		w.source.mon.Release()
		if result := w.ended(w.source); !result.Cancelled {
			w.t.Errorf("%+v", result)
		}
		w.wantSteps("", "close, terminate")
		w.move(migration.Live)
		if result := w.ended(w.source); !strings.Contains(result.Failure, "an earlier copy is not proved stopped") {
			w.t.Errorf("%+v", result)
		}
		w.fault("terminate", fakemon.Behaviour{})
		time.Sleep(10 * sweepTick)
		w.wantSteps("", "terminate")
		if l := w.guest(); l.Strays != nil || l.State != failover.ResourceOnline {
			w.t.Errorf("%+v", l)
		}

		w.source.mon.Fail("vm", "it crashes") // the run is still the same
		w.await("the restart", func() bool { return strings.Contains(w.took(w.source), "boot") })
	})
}

// A guest that has stopped only by force was not sent.
func TestForcedSendIsNoHandover(t *testing.T) {
	withGuest(t, func(w *guestWorld) {
		w.holdSend(fakemon.Behaviour{Forced: true})
		w.source.mon.Release()
		if result := w.ended(w.target); !result.Reboots {
			w.t.Errorf("%+v", result)
		}
		w.wantSteps("close", "close, terminate, boot")
	})
}

func TestHaltWithdrawsAdmission(t *testing.T) {
	withGuest(t, func(w *guestWorld) {
		w.holdSend(stays)
		w.target.mon.Halt()
		w.wantSteps("", "close, terminate")
		if w.permitted() {
			w.t.Error("the source may go on")
		}
		w.source.mon.Release()
		if result := w.ended(w.source); !strings.Contains(result.Failure, "the run lease is over") {
			w.t.Errorf("%+v", result)
		}
	})
}

// Each refusal reaches the administrator, and leaves the guest alone.
func TestRefusedMigration(t *testing.T) {
	withGuest(t, func(w *guestWorld) {
		refused := func(why, target string) {
			w.t.Helper()
			w.move(migration.Live)
			if result := w.ended(w.source); !strings.Contains(result.Failure, why) || result.Reboots {
				w.t.Errorf("%+v, want %q", result, why)
			}
			w.wantSteps("", target)
		}
		refusedAt := func(step migration.Step, target string) {
			w.t.Helper()
			w.mu.Lock()
			w.refusals[step] = "refused at " + string(step)
			w.mu.Unlock()
			refused("refused at "+string(step), target)
			w.mu.Lock()
			clear(w.refusals)
			w.mu.Unlock()
		}
		refusedAt(migration.Describe, "")
		refusedAt(migration.Receive, "receive, terminate")
		w.target.shares = true
		w.target.replace()
		w.forgetSteps()
		refused("share one machine", "")
		w.target.noRelay = true
		w.target.replace()
		w.forgetSteps()
		refused(errNoRelay.Error(), "")
	})
}

// The probe of another resource for the same domain would kill the copy.
func TestDuplicateSparesCopy(t *testing.T) {
	withGuest(t, func(w *guestWorld) {
		w.holdSend(fakemon.Behaviour{})
		w.guestGroup("h", "twin")
		w.source.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "h"})
		time.Sleep(70 * time.Second)
		if steps := w.took(w.target); steps != "" {
			w.t.Errorf("the target took %q", steps)
		}
	})
}

// A client can give no order, and an ordinary stop follows the present OfflineAction.
func TestClientsGiveNoOrders(t *testing.T) {
	withGuest(t, func(w *guestWorld) {
		order, err := (&migration.Order{Step: migration.Send, Kind: migration.Quick, Ticket: "1"}).Encode()
		w.must(err)
		_, status, err := w.source.e.Control(w.t.Context(), 0, "vm", "", control.MigrateGuest, order)
		if status != 1 || err != nil {
			w.t.Errorf("the control code gives %d, %v", status, err)
		}
		w.setProperty(propOfflineAction, guestForceOff)
		w.source.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g", Input: order})
		w.wantSteps("stop", "")
		if done := w.source.mon.Done(); !bytes.Equal(done[len(done)-1].In, stopInput(guestForceOff)) {
			w.t.Errorf("the input is %q", done[len(done)-1].In)
		}
		order, err = (&migration.Order{Step: migration.Resume, Kind: migration.Quick, Ticket: "1"}).Encode()
		w.must(err)
		w.source.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g", Input: order})
		w.wantSteps("boot", "")
	})
}

// An offer is repeated when a leader has dropped it, and a host that has made none gets no order.
func TestOffers(t *testing.T) {
	withGuest(t, func(w *guestWorld) {
		l := w.guest()
		l.Offer = nil
		w.must(w.source.db.Commit(w.t.Context(), w.who, func(tx *registry.Tx) error { return put(tx, resourceRecord("vm"), l) }))
		for _, m := range w.list { // so that the planner reads the record
			m.replace()
		}
		w.await("the offer", func() bool { return w.guest().Offer != nil })
		w.forgetSteps()

		w.move(migration.Quick)
		w.ended(w.target)
		w.source, w.target = w.target, w.source
		w.wantSteps("receive, resume", "send")
		w.move(migration.Quick)
		if result := w.ended(w.source); !strings.Contains(result.Failure, "has not offered") {
			w.t.Errorf("%+v", result)
		}
		w.wantSteps("", "receive")
	})
}

func TestGuestConfig(t *testing.T) {
	withGuest(t, func(w *guestWorld) {
		read := func() (c *failover.Config) {
			w.must(w.source.db.Local(func(tx *registry.Tx) (err error) { c, err = (&loader{}).config(tx); return err }))
			return c
		}
		first := *read().Resources["vm"]
		if !first.Guest || first.Saves || first.Migration != migration.Best {
			w.t.Errorf("%+v", first)
		}
		for value, kind := range []migration.Kind{migration.None, migration.Quick, migration.None, migration.None, migration.Best} {
			w.setProperty(propMoveType, uint32(value))
			w.setProperty(propOfflineAction, uint32(value))
			if r := read().Resources["vm"]; r.Migration != kind || r.Saves != (value == 1) || r.Identity != first.Identity {
				w.t.Errorf("with %d: %+v", value, r)
			}
		}
		w.must(w.source.db.Update(w.t.Context(), w.who, func(tx *registry.Tx) error {
			return tx.SetDWord(registry.Root, "MaximumParallelMigrations", 3)
		}))
		if c := read().Cluster; c.MaxMigrations != 3 {
			w.t.Errorf("%+v", c)
		}
	})
}

// Release 0.4.0 has stored a DefaultMoveType of 0 without an effect. It must not turn the guest off.
func TestMoveTypeLeavesOfflineAction(t *testing.T) {
	withGuest(t, func(w *guestWorld) {
		w.setProperty(propMoveType, 0)
		w.forgetSteps()
		w.move(migration.Best)
		w.source.until(failover.GroupOnline, w.target.id)
		done := w.source.mon.Done()
		at := slices.IndexFunc(done, func(c resmon.Command) bool { return c.Kind == resmon.Offline })
		if at < 0 || !bytes.Equal(done[at].In, stopInput(guestShutDown)) {
			w.t.Errorf("the guest was not shut down: %+v", done)
		}
	})
}

func TestOfflineInputOfGuest(t *testing.T) {
	t.Parallel()
	turnsOff := resmon.Properties{propOfflineAction: uint32(0)}
	for _, test := range []struct {
		input      []byte
		properties resmon.Properties
		want       uint32
	}{
		{nil, nil, guestShutDown},
		{nil, resmon.Properties{propOfflineAction: uint32(guestSave)}, guestShutDown},
		{stopInput(guestForceOff), turnsOff, guestForceOff},
		{stopInput(guestSave), turnsOff, 0},
		{stopInput(4), turnsOff, 0},
		{[]byte(stopEntry + "\x03"), turnsOff, 0},
	} {
		if got := withOfflineAction(test.input, test.properties); !bytes.Equal(got, stopInput(test.want)) {
			t.Errorf("%q with %v gives %q, want the action %d", test.input, test.properties, got, test.want)
		}
	}
}
