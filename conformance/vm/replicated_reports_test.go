//go:build long

package vm

import (
	"testing"
	"time"

	"clusd/internal/api/drbd"
)

// These cases follow public bug reports of DRBD's users. Like all cases, each must end with two equal
// copies that have every write.

// ganeti/ganeti#846: a node is promoted with old data, because its disk had dropped out and nothing
// waits for its peer.
func testReportOldData(t *testing.T, s *site) {
	t.Helper()
	m, begun := s.last.primary.peer, time.Now()
	repair := m.failDisk(t)
	s.awaitAlone(t, m.peer)
	powerOn := m.peer.powerOff(t)
	repair()
	s.checkWaits(t, m, begun)
	powerOn()
}

// ganeti/ganeti#1167 and LINBIT/drbd#37: a primary that lost power returns after the failover, and the
// copies stay apart with a split brain.
func testReportFailover(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary
	powerOn := m.powerOff(t)
	s.awaitAlone(t, m.peer)
	powerOn()
}

// inverse-inc/packetfence#2833: an orderly reboot of the primary ends in a split brain.
func testReportReboot(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary
	const count = "dmesg | grep -ci split-brain || true"
	before := m.peer.run(t, count)
	reboot(t, m)
	s.awaitAlone(t, m.peer)
	s.heal(t)
	if m.peer.run(t, count) != before {
		t.Error("DRBD reported a split brain")
	}
}

// LINBIT/drbd#74: multipathd holds the device open, and the demotion fails without naming it. Here a
// stand-in holds the device. The group must either move, or name the holder and recover without it.
func testReportHeldOpen(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary
	m.run(t, `cp /bin/sleep /root/multipathd
		systemd-run --unit holder --service-type exec -p StandardInput=file:%s /root/multipathd infinity`, drbd.DevicePath(dataMinor))
	defer m.run(t, "if systemctl is-active holder; then systemctl stop holder; fi")
	m.run(t, "clusctl group move Files %s --yes", m.peer.name)
	eventually(t, func() error {
		if m.peer.shows("ro:Primary/") == nil {
			t.Log("the group moved in spite of the holder")
			return nil
		}
		return m.peer.expect("clusctl why Files", "multipathd")
	})
}

// LINBIT/drbd-utils#23: after the primary's cable is pulled, the other node cannot mount the disk, and
// the copies do not connect again until the old primary is rebooted.
func testReportCable(t *testing.T, s *site) {
	t.Helper()
	m, begun := s.last.primary, time.Now()
	reconnect := endOnce(t, m.cable.cut(replicationTraffic, clusterTraffic, otherTraffic))
	s.awaitAlone(t, m.peer)
	reconnect()
	s.heal(t)
	if _, reset := m.find(eventReset, begun); reset {
		t.Errorf("%s was reset", m.name)
	}
}
