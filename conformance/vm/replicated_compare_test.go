//go:build long

package vm

import (
	"strconv"
	"strings"
	"testing"
)

// blockOffset asks debugfs for a block of the last snapshot, and returns its offset in bytes. The
// number of the block must end the answer.
func (s *site) blockOffset(t *testing.T, request string) int64 {
	t.Helper()
	answer := strings.Fields(debugfs(t, s.savedImage(s.last.primary), request))
	if len(answer) == 0 {
		t.Fatalf("debugfs has no answer to %q", request)
	}
	block, err := strconv.ParseInt(answer[len(answer)-1], 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return block * fileSystemBlockSize
}

// fileSystemBlockSize is what mkfs.ext4 chooses for so small a disk.
const fileSystemBlockSize = 1024

// A block of a file changes on the secondary's disk, and later on the primary's. Each time a
// comparison finds that, and the advice of `status` repairs it from the good copy.
func testCompare(t *testing.T, s *site) {
	t.Helper()
	const file, size = "/sample", 64 << 10
	primary := s.last.primary
	primary.run(t, "head -c %d /dev/zero | tr '\\0' x >%s%s", size, mountPoint, file)
	s.heal(t)
	offset := s.blockOffset(t, "bmap "+file+" 8")
	for _, damaged := range []*machine{primary.peer, primary} {
		good := damaged.peer
		damaged.patch(t, damaged.data, offset, []byte("rotten"))
		good.refuses(t, "clusctl disk compare data", "differ")
		findings := s.awaitFindings(t, good, "differ")
		command := advised(t, findings, `clusctl disk repair \w+ NODE\b`)
		good.administer(t, "%s --yes", strings.Replace(command, "NODE", good.name, 1))
		s.heal(t)
		s.checkFile(t, file, strings.Repeat("x", size))
	}
	primary.administer(t, "clusctl disk compare data")
}

// The secondary has the only good copy of a block. Neither a growth nor its reboot overwrites that.
func testDifferenceIsKept(t *testing.T, s *site) {
	t.Helper()
	const file, size = "/precious", 64 << 10
	primary := s.last.primary
	primary.run(t, "head -c %d /dev/zero | tr '\\0' x >%s%s", size, mountPoint, file)
	s.heal(t)
	offset := s.blockOffset(t, "bmap "+file+" 8")
	primary.patch(t, primary.data, offset, []byte("rotten"))
	primary.refuses(t, "clusctl disk compare data", "differ")
	awaitGrowth := s.enlarge(t)
	primary.refuses(t, "clusctl disk grow data", "its copies differ")

	primary.peer.powerOff(t)()
	findings := s.awaitFindings(t, primary, "differ", "stays away")
	s.awaitWrites(t)
	if got := string(primary.peer.readDisk(t, primary.peer.data)[offset:][:6]); got != "xxxxxx" {
		t.Fatalf("the good block begins with %q", got)
	}
	primary.patch(t, primary.data, offset, []byte("xxxxxx"))
	primary.administer(t, "%s --yes", advised(t, findings, `clusctl disk repair \w+ \w+`))
	s.heal(t)
	primary.administer(t, "clusctl disk grow data")
	awaitGrowth()
	s.checkFile(t, file, strings.Repeat("x", size))
}

// A comparison that loses its connection goes on where it was.
func testCompareResumes(t *testing.T, s *site) {
	t.Helper()
	leader := s.machines[0]
	restore := leader.peer.throttle(t, 2<<20, 0)
	leader.administer(t, "clusctl disk compare data --wait=false")
	eventually(t, func() error { return leader.expect("grep -v ' 0\\.[0-9]%' /proc/drbd", "verified:") })
	reconnect := endOnce(t, leader.cable.cut(replicationTraffic))
	s.awaitDegraded(t, leader)
	restore()
	reconnect()
	eventually(t, func() error {
		return leader.expect("dmesg | grep 'Starting Online Verify' | tail -1 | grep -v 'sector 0$'", "from sector")
	})
	leader.administer(t, "clusctl disk compare data")
}
