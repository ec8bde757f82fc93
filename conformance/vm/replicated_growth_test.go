//go:build long

package vm

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/drbd"
)

const (
	growthStep = 12 << 20
	// slowResyncRate, in bytes per second, makes the resync of a growthStep outlast a shutdown.
	slowResyncRate = 256 << 10

	growAndReturn = "clusctl disk grow data --wait=false"
)

// shareSize returns the size of the file system as df shows it on the NFS client.
func (s *site) shareSize() (int64, error) {
	out, err := s.store.tryFor(guestTime(commandLimit), "df -B1 --output=size /mnt/nfs | tail -n 1")
	if err != nil {
		return 0, fmt.Errorf("df: %w: %s", err, out)
	}
	return strconv.ParseInt(out, 10, 64)
}

// enlarge adds growthStep to both data disks. The result waits until the disk has grown by as much and
// is whole, and checks its file system.
func (s *site) enlarge(t *testing.T) (awaitGrowth func()) {
	t.Helper()
	share, err := s.shareSize()
	if err != nil {
		t.Fatal(err)
	}
	device := s.last.size
	for _, m := range s.machines {
		m.resize(t, m.data, m.size(t, m.data)+growthStep)
	}
	return func() {
		t.Helper()
		eventually(t, func() error {
			now, failed := s.shareSize()
			if failed == nil && now < share+growthStep/2 { // inodes and bitmaps take a part
				return fmt.Errorf("df shows %d bytes, and showed %d", now, share)
			}
			return failed
		})
		s.heal(t)
		const rounding = 1 << 20
		if s.last.size < device+growthStep-rounding {
			t.Errorf("the device has grown from %d to only %d bytes", device, s.last.size)
		}
		s.checkFileSystem(t)
	}
}

// One command grows the disk and its file system, and the clients only wait. The copies are equal then.
func testGrow(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary
	begun := time.Now()
	awaitGrowth := s.enlarge(t)
	m.administer(t, "clusctl disk grow data")
	awaitGrowth()
	m.administer(t, "clusctl disk compare data")
	s.checkUndisturbed(t, begun)
}

// Both nodes lose power while DRBD's metadata is not at the end of the enlarged devices.
func testCutBeforeGrowth(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary
	awaitGrowth := s.enlarge(t)
	powerOn, powerOnPeer := m.powerOffBoth(t)
	powerOn()
	powerOnPeer()
	s.heal(t)
	m.administer(t, "clusctl disk grow data")
	awaitGrowth()
}

// The primary loses power as soon as its device has the new size. It has left the other copy by then.
func testCutAfterCommand(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary
	awaitGrowth := s.enlarge(t)
	m.administer(t, `size=/sys/block/drbd%d/size; before=$(<$size); %s >/dev/null 2>&1 &
		while read -r now <$size && [ $now = $before ]; do sleep 0.05; done`, dataMinor, growAndReturn)
	m.powerOff(t)()
	awaitGrowth()
}

// The secondary loses power during the resync of the new part. When that has resumed, both nodes do.
func testCutDuringGrowth(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary.peer
	awaitGrowth := s.enlarge(t)
	restore := m.slowDisk(t, slowResyncRate)
	m.administer(t, growAndReturn)
	m.awaitResync(t)
	m.powerOff(t)()
	m.awaitResync(t)
	powerOn, powerOnPeer := m.powerOffBoth(t)
	restore()
	powerOn()
	powerOnPeer()
	awaitGrowth()
}

// awaitResync waits until a machine is the target of a resync.
func (m *machine) awaitResync(t *testing.T) {
	t.Helper()
	eventually(t, func() error { return m.shows("cs:SyncTarget") })
}

// An administrator grows the disk with DRBD's own tools, and a file takes the former place of the
// stamp. No stamp is written into that file, and the disk keeps its size when it starts again.
func testResizeByHand(t *testing.T, s *site) {
	t.Helper()
	const file, line = "/pattern", "a line of the pattern\n"
	m := s.last.primary
	awaitGrowth := s.enlarge(t)
	m.administer(t, "drbdsetup resize %d --assume-clean; resize2fs %s", dataMinor, drbd.DevicePath(dataMinor))
	// The reserve leaves room for the ledgers and for Samba.
	size := m.number(t, `cd %s; fallocate -l 2M reserve; { yes '%s' | dd of=.%s bs=1M iflag=fullblock; } 2>/dev/null || true
		sync .%[3]s; rm reserve; stat -c %%s .%[3]s`, mountPoint, strings.TrimSpace(line), file)
	s.awaitWrites(t)
	m.administer(t, "clusctl clone offline data --yes --wait; clusctl clone online data --wait; clusctl group online Files --wait")
	want := strings.Repeat(line, int(size)/len(line)+1)[:size]
	for _, each := range s.machines {
		host(t, "cp", each.image(each.data), s.savedImage(each))
	}
	s.checkFile(t, file, want)
	m = s.primary(t)
	m.run(t, "rm %s%s", mountPoint, file)
	// --assume-clean has left the old stamps and metadata in the free space, where they may differ.
	eventually(t, s.inSync)
	if _, err := m.attempt(t, "clusctl disk compare data"); err != nil {
		m.administer(t, "clusctl disk repair data %s --yes", m.name)
	}
	awaitGrowth()

	// The data now takes the room of the stamp, so no blank disk of this size could replace a copy.
	// A growth returns that room.
	awaitGrowth = s.enlarge(t)
	m.administer(t, "clusctl disk grow data")
	awaitGrowth()
}
