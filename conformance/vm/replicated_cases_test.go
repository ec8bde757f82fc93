//go:build long

package vm

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// Each obstacle on the second node is named before anything changes on either.
func testRefusals(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary.peer
	replicate := "clusctl disk replicate other " + m.peer.placement(refusedDisk) + " "
	refuse := func(command string, words ...string) {
		t.Helper()
		state := func() []byte {
			return slices.Concat(m.readDisk(t, refusedDisk), m.peer.readDisk(t, refusedDisk), []byte(m.peer.run(t, "clusctl group list -o name")))
		}
		before := state()
		out, err := m.peer.try("%s", command)
		if err == nil {
			t.Fatalf("%s succeeded: %s", command, out)
		}
		t.Log(out)
		if err = mentions(out, append(words, m.name)...); err != nil {
			t.Error(err)
		}
		if !bytes.Equal(before, state()) {
			t.Errorf("%s changed a disk or the groups", command)
		}
	}
	loop := func(size string) string {
		m.run(t, "truncate -s %s /run/test/%[1]s; ln -s $(losetup --find --show /run/test/%[1]s) /dev/small-%[1]s", size)
		return m.name + "=/dev/small-" + size
	}
	refuse(replicate+loop("8M"), "MiB")
	refuse("clusctl disk replace data --yes "+m.name+" "+loop("32M"), "MiB")
	refuse(replicate+m.name+"="+m.kernelName(t, refusedDisk), "/dev/disk/by-id")
	replicate += m.placement(refusedDisk)

	m.run(t, "rm /dev/small-*; losetup --detach-all; systemd-run --unit listener --socket-property ListenStream=7900 true")
	refuse(replicate+" --port 7900", "port", "7900")

	m.run(t, "systemctl stop listener.socket; mkfs.ext4 -q %s", m.device(refusedDisk))
	refuse(replicate, "ext4")

	m.run(t, "blkdiscard --force --zeroout %s; clusctl resource offline data-%s --yes --wait", m.device(refusedDisk), m.name)
	module := m.run(t, "modinfo -n drbd")
	m.run(t, "rmmod drbd; mv %s /root/drbd.ko", module)
	defer m.run(t, "mv /root/drbd.ko %s; sync; clusctl clone online data", module)
	refuse(replicate, "module")
}

// A failed disk is replaced while the clients write, and the new one can serve them.
func testReplace(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary.peer
	m.failDisk(t)
	s.awaitAlone(t, m.peer)
	if out, err := m.try("clusctl disk replace data %s %s --yes", m.peer.name, m.peer.placement(m.peer.blankDisk(t))); err == nil {
		t.Fatalf("the only current copy was replaced: %s", out)
	}
	m.replaceCopy(t)
	s.heal(t)
	m.run(t, "clusctl group move Files %s --yes --wait", m.name)
}

// makeByHand creates a DRBD resource on a blank disk without clusd. It has the name of the disk, and
// node1 is its primary.
func (s *site) makeByHand(t *testing.T, disk string, minor int) {
	t.Helper()
	const portOfMinor0 = 7800
	config := fmt.Sprintf("resource %s { protocol C; device minor %d; meta-disk internal;\n", disk, minor)
	for _, m := range s.machines {
		config += fmt.Sprintf("on %s { disk %s; address %s:%d; }\n", m.name, m.device(disk), m.address, portOfMinor0+minor)
	}
	s.onBoth(t, fmt.Sprintf("echo '%s}' >/etc/drbd.d/%s.res; sync; drbdadm create-md %[2]s; drbdadm up %[2]s", config, disk))
	s.node1.run(t, "drbdadm wait-connect %s; drbdadm new-current-uuid --clear-bitmap %[1]s/0; drbdadm primary %[1]s", disk)
}

// The import of a Pacemaker configuration adopts a resource with its data. Under Pacemaker's agent
// Filesystem, it survives a power loss and a cut. Afterwards drbdadm can take it back.
func testAdopt(t *testing.T, s *site) {
	t.Helper()
	const minor = 10
	s.makeByHand(t, adoptedDisk, minor)
	s.node1.run(t, "mkfs.ext4 -q /dev/drbd%d; mount /dev/drbd%[1]d /mnt; echo before >/mnt/file; umount /mnt; udevadm settle; drbdadm secondary %s",
		minor, adoptedDisk)
	s.onBoth(t, "mkdir /srv/old; drbdadm down "+adoptedDisk)
	t.Log(s.node1.run(t, `clusctl import --pacemaker /opt/test/drbd-cib.xml | tee /root/old.yaml; clusctl apply -f /root/old.yaml --yes
		clusctl clone online old --wait; clusctl group online Old --wait`))
	takeOver := func(m *machine, endFault func()) {
		eventually(t, func() error { return m.expect("mountpoint /srv/old") })
		m.run(t, "echo %s >>/srv/old/file; sync /srv/old/file", m.name)
		endFault()
		s.heal(t)
	}
	a, b := s.machines[0], s.machines[1]
	s.heal(t)
	a.run(t, "clusctl group move Old node2 --yes --wait")
	s.heal(t)
	takeOver(a, b.powerOff(t))
	takeOver(b, endOnce(t, a.cable.cut(replicationTraffic, clusterTraffic)))
	s.node1.run(t, "clusctl group rm Old --resources --yes; clusctl clone rm old --yes")
	s.onBoth(t, fmt.Sprintf("drbdadm up %s; drbdadm wait-connect %[1]s", adoptedDisk))
	got := s.node1.run(t, "drbdadm primary %s; mount /dev/drbd%d /mnt; cat /mnt/file; umount /mnt; udevadm settle", adoptedDisk, minor)
	if want := "before\nnode1\nnode2"; got != want {
		t.Errorf("the file has %q, want %q", got, want)
	}
	s.onBoth(t, "drbdadm down "+adoptedDisk)
}

// expect returns an error unless a command succeeds and prints all the words.
func (m *machine) expect(command string, words ...string) error {
	out, err := m.tryFor(guestTime(commandLimit), "%s", command)
	return errors.Join(err, mentions(out, words...))
}

// checkWaits checks that a machine does not serve its copy, and that `why` names the other one.
func (s *site) checkWaits(t *testing.T, m *machine, since time.Time) {
	t.Helper()
	eventually(t, func() error { return m.expect("clusctl resource list data-"+m.name, " Online ") })
	time.Sleep(guestTime(2 * *leaseFlag)) // a takeover would have begun by then
	if _, mounted := m.find(eventMounted+mountPoint, since); mounted || m.shows("ro:Primary/") == nil {
		t.Fatalf("%s serves a copy that may lack writes", m.name)
	}
	why := m.run(t, "clusctl why Files")
	t.Log(why)
	if !slices.ContainsFunc(strings.Split(why, "\n"), func(line string) bool { return mentions(line, "waits", m.peer.name) == nil }) {
		t.Errorf("why does not say that the group waits for the copy on %s", m.peer.name)
	}
}

// Both nodes lose power, and only the secondary returns. It waits until an administrator promotes it.
// It was current, so no write is lost.
func testOneReturns(t *testing.T, s *site) {
	t.Helper()
	m, begun := s.last.primary.peer, time.Now()
	powerOn, powerOnPeer := m.powerOffBoth(t)
	powerOn()
	s.checkWaits(t, m, begun)
	t.Log(m.run(t, "clusctl clone promote data %s --yes --wait", m.name))
	s.awaitAlone(t, m)
	powerOnPeer()
}

// Both nodes lose power, and the primary returns first, with an older disk. DRBD alone would copy
// that over the current one, because it prefers a crashed primary.
func testReturnsRolledBack(t *testing.T, s *site) {
	t.Helper()
	m, begun := s.last.primary, time.Now()
	old := s.oldCopy(t, m)
	powerOn, powerOnPeer := m.powerOffBoth(t)
	m.overwrite(t, old)
	powerOn()
	s.checkWaits(t, m, begun)
	powerOnPeer()
}

// clusd hangs on a primary with a watchdog, while its kernel serves on. The node is reset before the
// other one mounts the disk.
func testReplicatedWatchdog(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary
	setFence(t, m.guest, withWatchdog)
	hung := time.Now()
	m.run(t, "sed -i /^fence:/d /etc/clusd/clusd.yaml; sync; %s", signalClusd("STOP")) // it returns unfenced
	if m.peer.await(t, eventMounted+mountPoint, hung).Before(m.await(t, eventWatchdog, hung)) {
		t.Errorf("%s mounted the disk before %s was reset", m.peer.name, m.name)
	}
}

// The primary is cut off while its slow disk has requests in flight. A forced detach at that moment
// would panic its kernel.
func testBusyDisk(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary
	restore := m.slowDisk(t, 256<<10)
	m.run(t, "systemd-run dd if=/dev/zero of=%s/ballast bs=8M count=1 conv=notrunc oflag=direct; sleep 2", mountPoint)
	reconnect := endOnce(t, m.cable.cut(replicationTraffic, clusterTraffic))
	s.awaitAlone(t, m.peer)
	restore()
	reconnect()
}

// The Samba that Debian starts on all addresses does not keep the clients that reconnect in a move.
func testBesideSamba(t *testing.T, s *site) {
	t.Helper()
	s.onBoth(t, "systemctl start smbd")
	defer s.onBoth(t, "systemctl stop smbd")
	for range s.machines {
		s.node1.run(t, "clusctl group move Files --yes --wait")
		s.awaitWrites(t)
	}
}
