package agent

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"clusd/internal/api/drbd"
)

func TestDiskGrowsWhileItServes(t *testing.T) {
	inCalmWorld(t, func(t *testing.T, w *world, primary, _ *node) {
		t.Helper()
		w.orderGrowth()
		w.until(t, "the disk has grown", func() bool { return !primary.serving || w.healthy() })
		if !primary.serving || primary.device.fileSystemSize != w.size {
			t.Errorf("serving %t, with a file system of %d bytes", primary.serving, primary.device.fileSystemSize)
		}
		w.wantEvents(t, map[string]int{"empty": 0, "attach": 0, "demote": 0, "resize": 4, "grow the file system": 1})
	})
}

// The power fails after each change of a growth in turn.
func TestGrowthSurvivesPowerCuts(t *testing.T) {
	for name, cut := range map[string]func(primary *node){
		"primary":   (*node).crash,
		"secondary": func(primary *node) { primary.peer.crash() },
		"both":      func(primary *node) { primary.crash(); primary.peer.crash() },
	} {
		t.Run(name, func(t *testing.T) {
			for changes, ended := 0, false; !ended && !t.Failed(); changes++ {
				inCalmWorld(t, func(t *testing.T, w *world, primary, _ *node) {
					t.Helper()
					w.orderGrowth()
					moment := w.changes + changes
					w.until(t, "the moment has come", func() bool { return w.changes >= moment || w.healthy() })
					ended = w.healthy()
					cut(primary)
					if !w.heal() || max(primary.device.fileSystemSize, primary.peer.device.fileSystemSize) != w.size {
						t.Errorf("a cut after %d changes leaves the growth unfinished: %v", changes, w.err)
					}
					w.wantEvents(t, map[string]int{"help": 0})
				})
			}
		})
	}
}

func TestGrowthWithoutRoomHarmsNobody(t *testing.T) {
	inCalmWorld(t, func(t *testing.T, w *world, primary, secondary *node) {
		t.Helper()
		noRoom := errors.New("no room")
		primary.noRoom, secondary.noRoom = noRoom, noRoom
		w.orderGrowth()
		w.never(t, "the copies part", func() bool { return !w.wire })
		if r := primary.report; r.Growth != drbd.GrowsDevice || !strings.Contains(r.GrowthError, "no room") {
			t.Errorf("the primary reports %+v", r)
		}
		primary.noRoom = nil
		w.until(t, "the secondary reports the cause", func() bool { return secondary.report.GrowthError != "" && primary.device.fileSystemSize > 0 })
		w.never(t, "the secondary is given up", func() bool { return w.seen["empty"] > 0 || !primary.serving })
		secondary.noRoom = nil
		w.healthyPair(t)
	})
}

func TestBadSectorInNewPartDoesNotStopPrimary(t *testing.T) {
	inCalmWorld(t, func(t *testing.T, w *world, primary, _ *node) {
		t.Helper()
		primary.badSector = true
		w.orderGrowth()
		w.never(t, "the primary stops serving", func() bool { return !primary.serving })
		if from := primary.supervisor.reading.purpose.from; primary.report.ReadError == "" || from != firstSize {
			t.Errorf("the primary reads from byte %d, and reports %+v", from, primary.report)
		}
		primary.badSector = false
		w.healthyPair(t)
	})
}

// After the restore of a cluster, Size may be that of the time before a growth.
func TestDeviceKeepsItsSizeUnderOlderProperty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := calmWorld(t)
		w.healthyPair(t)
		w.orderGrowth()
		primary, secondary := w.healthyPair(t)
		grown := w.size
		w.size = firstSize
		primary.stop()
		primary.off = false
		w.until(t, "the copies are current", func() bool { return w.bothCurrent() && w.serves() })
		secondary.insertBlank()
		w.until(t, "the new copy is current", w.bothCurrent)
		if primary.device.size != grown || secondary.device.size != grown {
			t.Errorf("the devices have %d and %d bytes, want %d", primary.device.size, secondary.device.size, grown)
		}
	})
}
