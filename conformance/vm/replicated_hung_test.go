//go:build long

package vm

import (
	"testing"
	"time"
)

// directWriter waits in the kernel for the disk itself, so that no shutdown of the file system wakes it.
const directWriter = `#!/bin/sh
while :; do dd if=/dev/zero of=` + mountPoint + `/$1 bs=4k count=1 oflag=direct conv=notrunc status=none; sleep 5; done`

// Each disk in turn stops answering without an error, and later completes its requests. The clients
// write again before it does. The group also has a program and a unit that cannot exit meanwhile, and
// another group of the primary's node is not interrupted.
func testHungDisk(t *testing.T, s *site) {
	t.Helper()
	old := s.last.primary
	s.addBystanders(t, old)
	const bystander = "pgrep -f '^/bin/sleep 9999'"
	before := old.run(t, bystander)

	restore := old.slowDisk(t, 1)
	begun := time.Now()
	s.awaitHung(t, old)
	s.awaitAlone(t, old.peer)
	t.Logf("the clients wrote again within %v of the hang", time.Since(begun).Round(time.Second))
	s.awaitHung(t, old)
	eventually(t, func() error { return old.peer.expect("pgrep -c -f '^/bin/sh /root/writer'", "2") })
	t.Log(old.peer.run(t, "clusctl status || true"))
	t.Log(old.run(t, "ps -eo stat,args | grep '^D.* dd '")) // or else the case proves little
	old.run(t, "if ip -o address | grep -F -e %s/ -e %s/ || grep %s /proc/mounts; then exit 1; fi", smbAddress, nfsAddress, mountPoint)
	if after := old.run(t, bystander); after != before {
		t.Errorf("the program of another group had the PID %s, and has %s", before, after)
	}
	restore()
	s.heal(t)

	old.run(t, "clusctl group move Files %s --yes --wait", old.name)
	old.run(t, `for r in Writer WriterUnit; do clusctl resource offline $r --yes --wait; clusctl resource rm $r --yes; done
		clusctl group rm Bystander --resources --yes`)
	s.heal(t)

	restore = old.peer.slowDisk(t, 1)
	s.awaitHung(t, old.peer)
	s.awaitWrites(t)
	restore()
}

// awaitHung waits until `status` names the disk of a machine.
func (s *site) awaitHung(t *testing.T, m *machine) {
	t.Helper()
	eventually(t, func() error {
		return m.peer.expect("sleep 5; clusctl status || true", m.device(m.data)+" does not answer")
	})
}

// addBystanders adds two writers to the file server's group, and starts another group on a machine.
func (s *site) addBystanders(t *testing.T, m *machine) {
	t.Helper()
	s.onBoth(t, "cat >/root/writer <<'END'\n"+directWriter+"\nEND\n"+`chmod +x /root/writer
		printf '[Service]\nExecStart=/root/writer unit\nTimeoutStopSec=2\n' >/etc/systemd/system/writer.service; sync`)
	m.run(t, `clusctl resource create Writer --group Files --type 'Generic Application' CommandLine='/root/writer program'
		clusctl resource create WriterUnit --group Files --type 'Generic Service' ServiceName=writer
		clusctl dep set Writer '[data-disk]'; clusctl dep set WriterUnit '[data-disk]'; clusctl group online Files --wait
		clusctl group create Bystander
		clusctl resource create Sleeper --group Bystander --type 'Generic Application' CommandLine='/bin/sleep 9999'
		clusctl group online Bystander --wait`)
}
