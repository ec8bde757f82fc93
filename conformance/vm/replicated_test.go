//go:build long

package vm

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"
)

// The flags of TestGuests/Replicated. Times are those of the guests.
var (
	seedFlag     = flag.Uint64("seed", 1, "seed of the random faults")
	roundsFlag   = flag.Int("rounds", 30, "number of rounds of random faults")
	slowdownFlag = flag.Float64("slowdown", 1.5, "how many times slower than the host's clock those of the guests run")
	leaseFlag    = flag.Duration("lease", 9*time.Second, "lease of the cluster")
	patienceFlag = flag.Duration("patience", 150*time.Second, "time after which a cluster that has not healed needs help")
	holdFlag     = flag.Duration("hold", 0, "time for which the guests are left as they are after a failure")
)

const (
	dataMinor  = 0 // of the first replicated disk
	mountPoint = "/srv/files"
	smbAddress = "192.0.2.80"
	nfsAddress = smbAddress // the guide gives both servers one address
	smbLedger  = "/mnt/smb/ledger"
	nfsLedger  = "/mnt/nfs/ledger"

	commandLimit = 40 * time.Second // for a command that waits for nothing
)

// ledgers maps each file that the client writes to its path in the replicated file system.
var ledgers = map[string]string{smbLedger: "/docs/ledger", nfsLedger: "/export/ledger"}

// unusedUnits would only slow down each boot.
var unusedUnits = strings.Fields(`open-iscsi.service iscsid.service blk-availability.service rpc-statd.service rpc-statd-notify.service
	rpcbind.service rpcbind.socket nfs-idmapd.service auth-rpcgss-module.service systemd-random-seed.service systemd-user-sessions.service
	systemd-udev-trigger.service systemd-update-utmp-runlevel.service`)

// guestTime returns how long a time of the guests lasts on the host.
func guestTime(d time.Duration) time.Duration { return time.Duration(float64(d) * *slowdownFlag) }

// onGuestClock is the inverse of guestTime, rounded for the log.
func onGuestClock(d time.Duration) time.Duration {
	return time.Duration(float64(d) / *slowdownFlag).Round(100 * time.Millisecond)
}

// site is a file server on a replicated disk. Its nodes are unfenced, so that no reset hides a fault.
type site struct {
	*cluster
	hardware hardware
	machines []*machine

	last    *snapshot      // of the last time that the site was whole
	lost    map[Write]bool // acknowledged, and then missing
	damaged bool           // a case has failed, and the site has not been whole since
}

// replicatedCases run in this order on one site. Each begins and ends with a site that is whole.
var replicatedCases = []struct {
	name string
	run  func(*testing.T, *site)
}{
	{"Grow", testGrow},
	{"Compare", testCompare},
	{"DifferenceIsKept", testDifferenceIsKept},
	{"CompareResumes", testCompareResumes},
	{"SecondNetwork", testSecondNetwork},
	{"BadSectorCompare", testBadSectorCompare},
	{"BadSectorCopy", testBadSectorCopy},
	{"LargePackets", testLargePackets},
	{"CutBeforeGrowth", testCutBeforeGrowth},
	{"CutAfterCommand", testCutAfterCommand},
	{"CutDuringGrowth", testCutDuringGrowth},
	{"ResizeByHand", testResizeByHand},
	{"ForeignDisk", testForeignDisk},
	{"Restore", testRestore},
	{"FirstWrite", testFirstWrite},
	{"Reinstall", testReinstall},
	{"Moves", testMoves},
	{"LinkWithoutUdev", testLinkWithoutUdev},
	{"WholeLife", testWholeLife},
	{"Refusals", testRefusals},
	{"Replace", testReplace},
	{"Adopt", testAdopt},
	{"Speed", testSpeed},
	{"HungDisk", testHungDisk},
	{"BusyDisk", testBusyDisk},
	{"OneReturns", testOneReturns},
	{"ReturnsRolledBack", testReturnsRolledBack},
	{"Watchdog", testReplicatedWatchdog},
	{"ReportOldData", testReportOldData},
	{"ReportFailover", testReportFailover},
	{"ReportReboot", testReportReboot},
	{"ReportHeldOpen", testReportHeldOpen},
	{"ReportCable", testReportCable},
	{"BesideSamba", testBesideSamba},
	{"ThirdNode", testThirdNode},
}

func testReplicated(t *testing.T) {
	s := bootSite(t, "root.img", *leaseFlag)
	defer func() {
		if s.last == nil {
			s.diagnose(t)
		}
	}()
	s.createFileServer(t)
	s.startClients(t)
	s.heal(t)
	for _, test := range replicatedCases {
		s.runCase(t, test.name, func(t *testing.T) {
			t.Helper()
			test.run(t, s)
			s.heal(t)
		})
	}
	t.Run("Rounds", func(t *testing.T) { testRounds(t, s) })
	if !s.damaged {
		s.checkAtRest(t)
	}
}

// runCase runs a subtest. If that fails, it restores the site for the next one.
func (s *site) runCase(t *testing.T, name string, run func(*testing.T)) {
	t.Helper()
	if t.Run(name, func(t *testing.T) {
		defer func() { // before the cleanups end the faults
			if t.Failed() {
				s.diagnose(t)
			}
		}()
		run(t)
	}) {
		return
	}
	s.damaged = true
	if !s.recovers(t) {
		t.Log("helping: both nodes are reset, and the group is brought online")
		for _, m := range s.machines {
			m.powerOff(t)()
		}
		s.awaitNodes(t)
		t.Log(s.ask(s.machines[0], "clusctl clone online data; clusctl group online Files"))
	}
	s.heal(t)
	s.damaged = false
}

// recovers reports whether the site is soon whole without help.
func (s *site) recovers(t *testing.T) bool {
	t.Helper()
	const limit = 20 * time.Second
	for begun := time.Now(); time.Since(begun) < guestTime(limit); time.Sleep(time.Second) {
		if _, err := s.whole(t); err == nil {
			return true
		}
	}
	return false
}

func bootSite(t *testing.T, disk string, lease time.Duration) *site {
	t.Helper()
	h, begun := newHardware(t, disk, *slowdownFlag), time.Now()
	h.kernel = "nompath audit=0 init_on_alloc=0 systemd.wants=test-disks.service systemd.mask=" + strings.Join(unusedUnits, " systemd.mask=")
	a, b := h.bootMachine(t, "node1", 11), h.bootMachine(t, "node2", 12)
	a.peer, b.peer = b, a
	s := &site{
		cluster:  &cluster{node1: a.guest, node2: b.guest, store: h.boot(t, "store", 13), logs: h.logs},
		hardware: h, machines: []*machine{a, b}, lost: map[Write]bool{},
	}
	t.Cleanup(s.saveJournals)
	for _, g := range s.guests() {
		g.await(t, eventReady, begun)
	}
	t.Logf("booted after %v; kernel %s", time.Since(begun).Round(time.Second), a.run(t, "uname -r"))
	// The console keeps DRBD's messages, which a reset would take from the journal.
	s.onBoth(t, `echo kernel.printk=7 >/etc/sysctl.d/console.conf; dmesg -n 7
		printf '[nfsd]\ngrace-time=10\nlease-time=10\nvers3=n\n' >/etc/nfs.conf; systemctl enable --no-reload --now nfs-server`)
	s.form(t, unfenced, lease)
	s.awaitNodes(t)
	t.Logf("formed the cluster after %v", time.Since(begun).Round(time.Second))
	return s
}

func (s *site) onBoth(t *testing.T, script string) {
	t.Helper()
	parallel(t, s.nodes(), func(*guest) string { return script })
}

// placements returns NODE=DEVICE for a disk of both machines.
func (s *site) placements(disk string) string {
	return s.machines[0].placement(disk) + " " + s.machines[1].placement(disk)
}

// createFileServer follows the guide, with its NFS Share.
func (s *site) createFileServer(t *testing.T) {
	t.Helper()
	a, b := s.machines[0], s.machines[1]
	devices := strings.NewReplacer("NODE1=/dev/vg0/data", a.placement(firstDisk), "NODE2=/dev/vg0/data", b.placement(firstDisk))
	a.administer(t, "%s", devices.Replace(guideCommand(t, fileServerGuide, "clusctl disk replicate")))
	a.administer(t, "%s", guideCommand(t, fileServerGuide, "clusctl fileserver create"))
	a.administer(t, "echo %s | %s", password, guideCommand(t, fileServerGuide, "clusctl fileserver user add"))
	s.primary(t).administer(t, "%s", guideBlock(t, fileServerGuide, `"NFS Share"`))
}

// startClients mounts both shares with short timeouts, and starts a writer on each.
func (s *site) startClients(t *testing.T) {
	t.Helper()
	s.store.run(t, `sysctl net.ipv4.tcp_syn_retries=1 net.ipv4.neigh.eth0.base_reachable_time_ms=4000; mkdir /mnt/smb /mnt/nfs
		mount -t cifs -o user=alice,password=%s,cache=none,nolease,echo_interval=3 //%s/docs /mnt/smb
		mount -t nfs -o vers=4.2,hard,timeo=30,retrans=1 %s:%s/export /mnt/nfs`, password, smbAddress, nfsAddress, mountPoint)
	for file := range ledgers {
		s.store.run(t, "touch %s; sync %[1]s; systemd-run --slice clients /opt/test/agent fill %[1]s", file)
	}
}

// primary returns the machine on which DRBD is primary.
func (s *site) primary(t *testing.T) *machine {
	t.Helper()
	m := s.machines[0]
	eventually(t, func() error {
		m = m.peer
		return m.shows("ro:Primary/")
	})
	return m
}

// ask runs a script on the third guest, with clusctl connected to a machine.
func (s *site) ask(m *machine, script string) (string, error) {
	return s.store.tryFor(guestTime(commandLimit), "CLUSCTL_HOST=%s; %s", m.address, script)
}

// diagnose logs what the guests that are running know.
func (s *site) diagnose(t *testing.T) {
	t.Helper()
	show := func(g *guest, script string) {
		out, err := g.tryFor(guestTime(commandLimit), "set +e; %s", script)
		t.Logf("%s$ %s\n%s\n(error: %v)", g.name, script, out, err)
	}
	show(s.store, "dmesg | tail -n 10; journalctl -n 10 -u clients.slice")
	var member *guest
	for _, m := range s.machines {
		if m.pauses > 0 {
			continue
		}
		show(m.guest, "cat /proc/drbd; ps -eo stat,pid,wchan:24,args | grep ^D; dmesg | tail -n 40; journalctl -n 40 -u clusd")
		if member == nil || !m.cable.drops(clusterTraffic) {
			member = m.guest
		}
	}
	if member != nil {
		show(member, "clusctl status; clusctl why Files; clusctl clone show data")
		show(member, "for r in data-{node1,node2,primary,disk}; do clusctl resource logs $r --tail 30; done")
	}
	time.Sleep(guestTime(*holdFlag))
}

// eventually waits until a check passes, and ends the test with its error if that takes too long.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	const logInterval = 30 * time.Second
	first := time.Now()
	for logged := first; ; time.Sleep(time.Second) {
		waited := time.Since(first)
		err := check()
		switch {
		case err == nil:
			return
		case waited > guestTime(*patienceFlag):
			t.Fatalf("after %v: %v", *patienceFlag, err)
		case time.Since(logged) > logInterval:
			logged = time.Now()
			t.Logf("waiting: %v", err)
		}
	}
}

// mentions returns an error unless a text has all the words, in any case.
func mentions(text string, words ...string) error {
	for _, word := range words {
		if !strings.Contains(strings.ToLower(text), strings.ToLower(word)) {
			return fmt.Errorf("%q is missing from:\n%s", word, text)
		}
	}
	return nil
}
