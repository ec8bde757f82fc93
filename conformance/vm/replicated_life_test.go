//go:build long

package vm

import (
	"testing"
	"time"
)

// lifeStages follow the guides. Each begins and ends with a site that is whole.
var lifeStages = []struct {
	name string
	run  func(*testing.T, *site)
}{
	{"FillAndGrow", testFillAndGrow},
	{"LoseAndReplace", testLoseAndReplace},
	{"RebootsInResync", testRebootsInResync},
	{"Reboots", testReboots},
}

// The file server that createFileServer has made goes through its whole life, while the clients write.
func testWholeLife(t *testing.T, s *site) {
	t.Helper()
	for _, stage := range lifeStages {
		passed := t.Run(stage.name, func(t *testing.T) {
			stage.run(t, s)
			s.heal(t)
		})
		if !passed {
			t.FailNow()
		}
	}
	s.last.primary.administer(t, "%s", guideCommand(t, diskCareGuide, "clusctl disk compare"))
	s.checkFileSystem(t)
	t.Log(s.tally())
}

// A client fills the share until `status` warns. The growth ends that finding.
func testFillAndGrow(t *testing.T, s *site) {
	t.Helper()
	const left = 256 << 10 // less than 1%, and enough for the ledgers
	m := s.last.primary
	begun := time.Now()
	s.store.run(t, "fallocate -l $(($(df -B1 --output=avail /mnt/nfs | tail -n 1) - %d)) /mnt/nfs/filler", left)
	defer s.store.run(t, "rm /mnt/nfs/filler")
	findings := s.awaitFindings(t, m, mountPoint, "is full")
	command := guideCommand(t, diskCareGuide, advised(t, findings, `clusctl disk grow \w+`))
	awaitGrowth := s.enlarge(t)
	m.administer(t, "%s", command)
	awaitGrowth()
	s.checkUndisturbed(t, begun)
}

// The owner loses its power and its disk. It returns with a new disk, which takes the place of its copy.
func testLoseAndReplace(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary
	powerOn := m.powerOff(t)
	m.failDisk(t)
	s.awaitAlone(t, m.peer)
	powerOn()
	m.checkNoExport(t)
	s.awaitFindings(t, m.peer, "copy-broken", "clusctl disk replace data "+m.name)
	m.replaceCopy(t)
}

// The target of a full copy reboots, then its source, and then both do.
func testRebootsInResync(t *testing.T, s *site) {
	t.Helper()
	target := s.last.primary.peer
	disk := target.blankDisk(t)
	target.data = disk
	restore := target.slowDisk(t, slowResyncRate)
	target.administer(t, "clusctl disk replace data %s %s --yes", target.name, target.placement(disk))
	for _, machines := range [][]*machine{{target}, {target.peer}, s.machines} {
		target.awaitResync(t)
		// DRBD would queue so much for the slow disk that each write of a client takes a minute.
		target.run(t, "drbdsetup disk-options %d --c-plan-ahead=0 --resync-rate=100k", dataMinor)
		s.awaitWrites(t)
		reboot(t, machines...)
	}
	restore()
}

// The secondary reboots, then the primary, and then both do. The NFS client only waits.
func testReboots(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary
	begun := time.Now()
	for _, machines := range [][]*machine{{m.peer}, {m}, s.machines} {
		reboot(t, machines...)
		s.heal(t)
	}
	s.checkNoErrors(t, begun, nfsLedger)
}
