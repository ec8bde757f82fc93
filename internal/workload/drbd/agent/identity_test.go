package agent

import (
	"slices"
	"testing"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/rule"
)

func TestBlankDeviceIsOverwrittenOnlyWithProof(t *testing.T) {
	for name, c := range map[string]struct {
		path     string
		stranger bool
	}{
		"data without a signature":      {"/dev/vg0/data", true},
		"zeros under the kernel's name": {"/dev/sdb", false},
	} {
		t.Run(name, func(t *testing.T) {
			inCalmWorld(t, func(t *testing.T, w *world, _, n *node) {
				t.Helper()
				n.insertBlank()
				n.path, n.device.stranger = c.path, c.stranger
				w.editRecord(func(r *rule.Record) { r.Copies[n.index].Give(drbd.Placement{Node: "another", Device: c.path}) })
				w.never(t, "the device is overwritten", func() bool { return n.device.Content != rule.Blank })
				if r := n.report; r.State != drbd.Broken || !r.Unclaimed {
					t.Errorf("the report is %+v", r)
				}
				n.device.stranger = false                                       // the administrator gives its data up
				n.supervisor.disk.zeroCheck.until = time.Now().AddDate(1, 0, 0) // only the record can help
				w.editRecord(func(r *rule.Record) { r.Copies[n.index].Give(n.placement()) })
				w.healthyPair(t)
				if given := w.record.Copies[n.index].Given; given != "" {
					t.Errorf("the record still gives %s away", given)
				}
			})
		})
	}
}

func TestRenamedCopyStaysAttached(t *testing.T) {
	inCalmWorld(t, func(t *testing.T, w *world, primary, secondary *node) {
		t.Helper()
		primary.path, secondary.path = "/dev/disk/by-id/"+primary.name, "/dev/disk/by-id/"+secondary.name
		w.reconfigure()
		w.never(t, "the copies part", func() bool { return !w.wire })
		if primary.report.Device != primary.path || secondary.report.Device != secondary.path {
			t.Errorf("the reports name %s and %s", primary.report.Device, secondary.report.Device)
		}
	})
}

// restoreCluster starts both nodes without a record.
func (w *world) restoreCluster() {
	for _, n := range w.nodes {
		n.off = false
	}
	w.record, w.stored, w.forgotten = rule.Record{}, "", true
}

func (w *world) stopBoth() {
	w.nodes[0].stop()
	w.nodes[1].stop()
}

// exchange stops a node, and starts it with another device. It returns the former one.
func (n *node) exchange(path string, device image) image {
	n.stop()
	former := n.device
	n.restore(device)
	n.path, n.off = path, false
	n.w.reconfigure()
	return former
}

func TestRestoredClusterServesNoReplacedCopy(t *testing.T) {
	inCalmWorld(t, func(t *testing.T, w *world, a, b *node) {
		t.Helper()
		blank := image{Backing: rule.Backing{Content: rule.Blank}}
		firstB := b.exchange("/dev/second-b", blank)
		w.healthyPair(t)
		firstA := a.exchange("/dev/second-a", blank)
		w.healthyPair(t)
		acked := w.acked
		w.until(t, "more is written", func() bool { return w.acked != acked })
		w.stopBoth()
		secondA, secondB := a.device, b.device
		a.path, a.device = "", firstA
		b.path, b.device = "", firstB
		w.restoreCluster()

		follow := func(witness, replaced *node, path string, device image) {
			w.never(t, "a replaced copy serves", func() bool { return a.primary || b.primary })
			if later := witness.report.LaterDevices; !slices.Contains(later, replaced.name+"="+path) {
				t.Fatalf("%s names the devices %v, want %s among them", witness.name, later, path)
			}
			replaced.exchange(path, device)
		}
		follow(a, b, "/dev/second-b", secondB)
		follow(b, a, "/dev/second-a", secondA)
		w.healthyPair(t)
	})
}

func TestRestoredClusterServesRenamedCopies(t *testing.T) {
	inCalmWorld(t, func(t *testing.T, w *world, a, b *node) {
		t.Helper()
		w.stopBoth()
		a.path, b.path = "/dev/other-a", "/dev/other-b"
		w.restoreCluster()
		w.healthyPair(t)
	})
}

func TestNamedCopyServesWithoutItsLaterPeer(t *testing.T) {
	inCalmWorld(t, func(t *testing.T, w *world, a, b *node) {
		t.Helper()
		first := b.exchange("/dev/second-b", image{Backing: rule.Backing{Content: rule.Blank}})
		w.healthyPair(t)
		w.stopBoth()
		b.path, b.device = "", first
		w.restoreCluster()
		w.until(t, "the copy objects", func() bool { return a.report.LaterDevices != nil })
		a.force()
		w.healthyPair(t)
	})
}
