package agent

import (
	"testing"

	"clusd/internal/api/drbd"
)

// No cause of a reconnection overwrites a block that differs. The disk serves meanwhile, and a
// repair heals it.
func TestDifferenceOutlastsReconnection(t *testing.T) {
	reboot := func(list ...*node) {
		for _, n := range list {
			n.crash()
		}
		for _, n := range list {
			n.repair()
		}
	}
	for name, interrupt := range map[string]func(w *world, primary, secondary *node){
		"lost link":           func(_ *world, primary, _ *node) { primary.hangUp(listening) },
		"growth":              func(w *world, _, _ *node) { w.orderGrowth() },
		"reboot of secondary": func(_ *world, _, secondary *node) { reboot(secondary) },
		"reboot of primary":   func(_ *world, primary, _ *node) { reboot(primary) },
		"reboot of both":      func(_ *world, primary, secondary *node) { reboot(primary, secondary) },
	} {
		t.Run(name, func(t *testing.T) {
			inCalmWorld(t, func(t *testing.T, w *world, primary, secondary *node) {
				t.Helper()
				w.decayed = true
				primary.device.data ^= garbage
				w.orderComparison()
				w.awaitComparison(t, 1)
				interrupt(w, primary, secondary)
				w.until(t, "the primary awaits a choice", func() bool { return w.serves() && w.owner.report.Apart == drbd.ApartToChoose })
				other := w.owner.peer
				kept := other.device.data & garbage
				w.never(t, "the block is overwritten", func() bool { return other.device.data&garbage != kept || w.bothCurrent() })
				if w.owner.report.DifferingBytes == 0 {
					t.Errorf("the primary reports %+v", w.owner.report)
				}
				w.orderRepair()
				w.until(t, "the difference has ended", func() bool { return w.healthy() && w.owner.report.DifferingBytes == 0 })
			})
		})
	}
}
