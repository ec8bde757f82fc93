//go:build long

package vm

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// These cases have faults that last. clusd must not repeat a repair that costs the clients their service.

// Lines of the kernel's log.
const (
	diskDetached = `drbd0: disk\( \w+ -> Failed`
	readFailed   = "I/O error, dev vd"
	connected    = "Handshake successful"
)

// failFreeSector makes a sector in the free space of the primary's disk unreadable.
func (s *site) failFreeSector(t *testing.T) (repair func()) {
	t.Helper()
	farFromLedgers := s.last.size / fileSystemBlockSize * 3 / 4
	return s.last.primary.failSector(t, s.blockOffset(t, fmt.Sprint("ffb 1 ", farFromLedgers)))
}

// A comparison finds a bad sector of the primary, and harms no client.
func testBadSectorCompare(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary
	begun := time.Now()
	checkAttached := m.forbidLines(t, "dmesg", diskDetached)
	repair := s.failFreeSector(t)
	m.refuses(t, "clusctl disk compare data", m.device(m.data))
	s.awaitFindings(t, m, m.device(m.data))
	repair()
	s.heal(t)
	checkAttached()
	s.checkUndisturbed(t, begun)
}

// A full copy would read a bad sector of the primary. The primary serves alone until the sector works.
func testBadSectorCopy(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary
	begun := time.Now()
	checkAttached := m.forbidLines(t, "dmesg", diskDetached)
	repair := s.failFreeSector(t)
	m.peer.replaceCopy(t)
	checkAdvice := func() {
		if findings := s.awaitFindings(t, m, m.device(m.data)); strings.Contains(findings, "clone promote") {
			t.Error("status offers to promote a copy")
		}
	}
	checkAdvice()
	retries := m.countLines(t, "dmesg", readFailed)
	eventually(t, func() error {
		if retries() == 0 {
			return fmt.Errorf("%s has not read the sector again", m.name)
		}
		return nil
	})
	checkAdvice()
	s.awaitWrites(t)
	repair()
	s.heal(t)
	checkAttached()
	s.checkUndisturbed(t, begun)
}

// The link drops large packets, so each connection blocks the writes. After the first one, the primary
// stays alone for most of the time.
func testLargePackets(t *testing.T, s *site) {
	t.Helper()
	const looks, interval = 20, 2 * time.Second // they end before the first pause does
	m := s.last.primary
	begun := time.Now()
	connections := m.countLines(t, "dmesg", connected)
	m.cable.narrow.Store(true)
	widen := endOnce(t, func() { m.cable.narrow.Store(false) })
	s.awaitFindings(t, m, "MTU")
	served := 0
	for range looks {
		now := time.Now()
		time.Sleep(guestTime(interval))
		if s.wroteSince(now) == nil {
			served++
		}
	}
	attempts := connections()
	t.Logf("the clients wrote at %d of %d looks, and the copies connected %d times", served, looks, attempts)
	if served <= looks/2 || attempts > 2 {
		t.Error("the primary keeps blocking its clients")
	}
	widen()
	s.heal(t)
	s.checkNoErrors(t, begun, nfsLedger) // the SMB client has a short timeout
}
