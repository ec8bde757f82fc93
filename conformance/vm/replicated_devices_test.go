//go:build long

package vm

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"testing"
	"time"
)

// These cases check that clusd writes only to its own devices, and serves only their latest data.

const (
	advisedReplacement = `clusctl disk replace data \w+ '?\w+=/[\w/:.-]*\w'?`
	// largeResync matches the start of a resync of at least 10,000 KB.
	largeResync = `Began resync as SyncTarget \(will sync [0-9]{5,} KB`
)

// swapName restarts the instance of a machine, which then finds another disk under the name of its copy.
func (m *machine) swapName(t *testing.T, disk string) {
	t.Helper()
	name := m.device(m.data)
	m.administer(t, "clusctl resource offline data-%s --yes --wait; udevadm settle; ln -sfn %s %s; clusctl clone online data",
		m.name, m.kernelName(t, disk), name)
}

// A disk with data, but without a signature and with an empty first MiB, gets the name of the
// secondary's. It stays untouched, and the true copy goes on under another name. After a second swap,
// the advice of `status` gives the disk to clusd.
func testForeignDisk(t *testing.T, s *site) {
	t.Helper()
	m := s.last.primary.peer
	foreign := m.blankDisk(t)
	m.refuses(t, fmt.Sprintf("clusctl disk replace data %s %[1]s=%s --yes", m.name, m.kernelName(t, foreign)), "/dev/disk/by-id")
	m.patch(t, foreign, 20<<20, []byte("the data of another program"))
	before := m.readDisk(t, foreign)
	checkUntouched := func() {
		if !bytes.Equal(before, m.readDisk(t, foreign)) {
			t.Fatal("the foreign disk was overwritten")
		}
	}
	name := m.device(m.data)
	own := m.kernelName(t, m.data)
	restoreName := func() { m.run(t, "ln -sfn %s %s", own, name) }
	defer restoreName()
	rename := func(device string) { m.administer(t, "clusctl disk replace data %s %[1]s=%s --yes", m.name, device) }
	unclaimed := name + " lacks this copy's stamp and may hold other data"

	checkNoFullCopy := m.forbidLines(t, "dmesg", largeResync)
	m.swapName(t, foreign)
	s.awaitFindings(t, m, unclaimed)
	checkUntouched()
	rename(m.run(t, "find -L /dev/disk/by-path -samefile %s | sed -n 1p", own))
	s.heal(t)
	restoreName()
	rename(name)
	s.heal(t)
	checkNoFullCopy()

	m.swapName(t, foreign)
	findings := s.awaitFindings(t, m, unclaimed)
	checkUntouched()
	m.administer(t, "%s --yes", advised(t, findings, advisedReplacement))
	m.data = foreign
	s.heal(t)
	rename(m.device(foreign))
	s.heal(t)
}

// setClusterBack follows docs/guides/restore.md with an archive on node1, and starts the groups. It
// returns a time at which no node ran.
func (s *site) setClusterBack(t *testing.T, archive string) time.Time {
	t.Helper()
	const rejoin = "systemd-run --unit rejoin --collect clusd run --prevent-quorum"
	a, b := s.machines[0], s.machines[1]
	b.administer(t, "systemctl stop clusd")
	a.administer(t, "systemctl stop clusd")
	s.store.run(t, "systemctl stop witness")
	stopped := time.Now()
	a.administer(t, "clusd restore cluster %s --confirm NODE1; systemctl start clusd", archive)
	others := []*guest{b.guest, s.store}
	parallel(t, others, func(*guest) string { return rejoin })
	for _, g := range others {
		eventually(t, func() error {
			_, err := g.try("journalctl -b -u rejoin | grep 'renamed the database of the old epoch'")
			return err
		})
	}
	b.administer(t, "systemctl stop rejoin; systemctl start clusd")
	s.store.run(t, "systemctl stop rejoin; systemd-run --unit witness clusd witness")
	s.awaitNodes(t)
	a.administer(t, "clusctl group online 'Cluster Group'; clusctl clone online data; clusctl group online Files")
	return stopped
}

// The cluster is restored from a backup that is older than both copies. It does not serve the replaced
// devices, and the advice of `status` leads to the present ones.
func testRestore(t *testing.T, s *site) {
	t.Helper()
	const archive = "/root/cluster.clusbak"
	a := s.machines[0]
	first := s.last.primary.peer
	a.administer(t, "clusctl backup create %s", archive)
	first.replaceCopy(t)
	s.heal(t)
	a.administer(t, "clusctl group move Files %s --yes --wait", first.name)
	first.peer.replaceCopy(t)
	s.heal(t)

	restored := s.setClusterBack(t, archive)
	// An old device can know only of the replacements that it has seen, so there may be two steps.
	pattern := regexp.MustCompile(advisedReplacement)
	followed := map[string]bool{}
	for len(followed) < len(s.machines) {
		var command string
		eventually(t, func() error {
			findings, err := s.findings(a)
			for _, command = range pattern.FindAllString(findings, -1) {
				if !followed[command] {
					t.Logf("status reports:\n%s", findings)
					return nil
				}
			}
			return errors.Join(err, fmt.Errorf("status names no further device:\n%s", findings))
		})
		for _, m := range s.machines {
			if _, mounted := m.find(eventMounted+mountPoint, restored); mounted {
				t.Fatalf("%s has mounted the disk while a copy has its old device", m.name)
			}
		}
		a.administer(t, "%s --yes", command)
		followed[command] = true
	}
}
