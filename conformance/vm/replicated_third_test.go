//go:build long

package vm

import (
	"strings"
	"testing"
	"time"
)

// A new node takes over the copy of a dead one, which later returns. The disk has XFS. The new node
// serves it until it is cut off in the middle of a write.
func testThirdNode(t *testing.T, s *site) {
	t.Helper()
	const file = "/srv/large/file"
	kept, replaced, begun := s.last.primary, s.last.primary.peer, time.Now()
	added := s.hardware.bootMachine(t, "node4", 14) // the witness has the third address
	added.await(t, eventReady, begun)
	s.join(t, added.guest, unfenced)
	s.heal(t)

	var want []string
	write := func(m *machine) {
		eventually(t, func() error { return m.expect("findmnt /srv/large", "xfs") })
		want = append(want, m.name)
		if got := m.run(t, "echo %s >>%s; sync %[2]s; cat %[2]s", m.name, file); got != strings.Join(want, "\n") {
			t.Fatalf("%s reads %q, want the lines %q", m.name, got, want)
		}
	}
	moveTo := func(m *machine) {
		s.heal(t)
		kept.run(t, "clusctl group move Large %s --yes --wait", m.name)
		write(m)
	}
	t.Log(kept.run(t, "clusctl disk replicate large %s --group Large --mount /srv/large --file-system xfs", s.placements(largeDisk)))
	moveTo(replaced)

	powerOn := replaced.powerOff(t)
	write(kept)
	t.Log(kept.run(t, "clusctl disk replace large %s %s --yes", replaced.name, added.placement(largeDisk)))
	powerOn()
	moveTo(added)
	if shown := replaced.run(t, "drbdsetup show"); strings.Contains(shown, largeDisk) {
		t.Errorf("%s still uses its old copy:\n%s", replaced.name, shown)
	}

	added.run(t, "systemd-run /opt/test/agent write /srv/large/ledger")
	added.awaitWrite(t, "/srv/large/ledger", acknowledged, begun)
	reconnect := endOnce(t, added.cable.cut(replicationTraffic, clusterTraffic))
	write(kept)
	reconnect()
	moveTo(added)
	checkRecords(t, strings.Split(added.run(t, "cat /srv/large/ledger"), "\n"), "/srv/large/ledger", added.guest)

	kept.run(t, `clusctl group rm Large --resources --yes; clusctl clone rm large --yes
		clusctl node drain %s --yes --wait; clusctl node evict %[1]s --yes`, added.name)
}
