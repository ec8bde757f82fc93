//go:build long

package guests

import (
	"testing"

	"clusd/conformance/internal/guestlab"
	"clusd/conformance/nodes"
	"clusd/internal/api/migration"
)

// This file repeats failures that users of other cluster managers have reported.

// After a lost last reply no second copy remains, and the next attempt works. The reports are
// kubevirt/kubevirt#16622 and OpenNebula/one#3582.
func TestLostLastReply(t *testing.T) {
	l := startLab(t)
	g, to := l.AddGuest(t, guestlab.GuestOptions{Name: "Web"}), l.Nodes[1]
	proxy := l.On(to).Intercept(t)
	proxy.DropLastReply()
	l.refused(t, "did not migrate", "group", "move", g.Name, to.Name, "--wait")
	if proxy.Dropped() != 1 {
		t.Fatal("the proxy has dropped no reply")
	}
	l.wantStayed(t, g)
	wantText(t, l.ctl(t, "status"), `group "Web" did not migrate to NODE2`)
	l.ctl(t, "group", "move", g.Name, to.Name, "--wait")
	l.wantMigrated(t, g, migration.Live, to)
	g.Remove(t)
}

// A guest that changes its memory faster than it is sent fails a drain, and does not reboot. The
// report is ClusterLabs/resource-agents#629.
func TestBusyGuest(t *testing.T) {
	l := startLab(t)
	g := l.AddGuest(t, guestlab.GuestOptions{Name: "Busy", BusyMiB: slowMiB})
	l.ctl(t, "resource", "set", g.Resource, "PendingTimeout=8000")
	for _, n := range l.Nodes[1:] {
		l.On(n).Intercept(t).Limit(8)
	}
	l.refused(t, "does not converge", "node", "drain", "NODE1", "--wait")
	l.wantStayed(t, g)
	l.ctl(t, "group", "move", g.Name, "NODE2", "--migration", "quick", "--wait")
	l.wantMigrated(t, g, migration.Quick, l.Nodes[1])
	g.Remove(t)
}

// A migration whose rounds shrink goes on, although a round takes longer than PendingTimeout. OpenStack
// Nova has removed its timeout on the remaining memory for that reason.
func TestSlowRoundsConverge(t *testing.T) {
	l := startLab(t)
	g := l.AddGuest(t, guestlab.GuestOptions{Name: "Web", MemoryMiB: 48, FilledMiB: 32, RoamingKiB: 24})
	l.ctl(t, "resource", "set", g.Resource, "PendingTimeout=6000")
	l.On(l.Nodes[1]).Intercept(t).Limit(1)
	l.ctl(t, "group", "move", g.Name, "NODE2", "--wait")
	l.wantMigrated(t, g, migration.Live, l.Nodes[1])
	g.Remove(t)
}

// A guest that powers itself off while it is sent leaves no copy, and boots again. The report is
// xcp-ng/xcp#141.
func TestGuestShutsDownDuringMigration(t *testing.T) {
	l := startLab(t)
	g := l.AddGuest(t, guestlab.GuestOptions{Name: "Web", FilledMiB: slowMiB})
	proxy := l.beginSlowly(t, g, l.Nodes[1])
	check(t, g.PowerOff())
	if last := l.ended(t, g); !last.Failed() || !last.Reboots {
		t.Errorf("the result is %v, want a lost memory", last)
	}
	proxy.Close()
	g.WaitOn(t, nil)
	g.WantBoots(t, 2)
	g.Remove(t)
}

// A guest that its administrator has paused stays paused, and a second move does not crash its QEMU.
// The report is openstack-k8s-operators/nova-operator#777.
func TestPausedGuest(t *testing.T) {
	l := startLab(t)
	g := l.AddGuest(t, guestlab.GuestOptions{Name: "Web"})
	virsh(t, l.Hypervisors[0], "suspend", g.Name)
	counts := g.Counts(t)
	l.ctl(t, "group", "move", g.Name, "NODE3", "--migration", "quick", "--wait")
	l.ctl(t, "group", "move", g.Name, "NODE2", "--migration", "live", "--wait")
	l.refused(t, "paused", "group", "move", g.Name, "NODE3", "--wait")
	if state := virsh(t, l.Hypervisors[1], "domstate", g.Name); state != "paused" || g.Counts(t) != counts {
		t.Errorf("the guest is %s, and has counted from %d to %d", state, counts, g.Counts(t))
	}
	virsh(t, l.Hypervisors[1], "resume", g.Name)
	g.WaitOn(t, l.Nodes[1])
	g.WantBoots(t, 1)
	g.Remove(t)
}

func (l lab) run(t *testing.T, n *nodes.Node, script string) {
	t.Helper()
	_, err := l.On(n).Run(script)
	check(t, err)
}

// A target without memory and a disk without space are refused before the guest pauses.
func TestMissingMemoryAndSpace(t *testing.T) {
	l := startLab(t)
	g := l.AddGuest(t, guestlab.GuestOptions{Name: "Database", Storage: guestlab.PhysicalDisk, FilledMiB: slowMiB})
	from, to := l.Nodes[0], l.Nodes[1]
	move := []string{"group", "move", g.Name, to.Name, "--wait"}

	l.run(t, to, `sed 's/^MemAvailable:.*/MemAvailable: 8192 kB/' /proc/meminfo >/run/meminfo; mount --bind /run/meminfo /proc/meminfo`)
	l.refused(t, "NODE2 has 8 MiB available", move...)
	l.wantStayed(t, g)
	l.run(t, to, "umount /proc/meminfo")

	l.run(t, from, `cd /srv/Database; fallocate -l $(($(df --output=avail -k . | tail -1) - 8192))K filler`)
	l.refused(t, "free", move...)
	l.wantStayed(t, g)
	l.run(t, from, "rm /srv/Database/filler")

	l.refused(t, "cannot migrate live", append(move, "--migration", "live")...)
	l.ctl(t, move...)
	l.wantMigrated(t, g, migration.Quick, to)
	g.Remove(t)
}

// A target that has another file at the path of the guest's disk is refused.
func TestUnsharedStorage(t *testing.T) {
	l := startLab(t)
	g := l.AddGuest(t, guestlab.GuestOptions{Name: "Local", Storage: guestlab.LocalDirectory})
	for _, kind := range []string{"live", "quick"} {
		l.refused(t, "does not share the directory /srv/Local", "group", "move", g.Name, "NODE2", "--migration", kind, "--wait")
		l.wantStayed(t, g)
	}
	g.Remove(t)
}

// A move without a migration boots the guest, and so does a start after its saved memory was
// discarded.
func TestRebootOnRequest(t *testing.T) {
	l := startLab(t)
	g := l.AddGuest(t, guestlab.GuestOptions{Name: "Web"})
	wantText(t, l.ctl(t, "node", "drain", "NODE1", "--dry-run"), "would migrate live")
	l.ctl(t, "group", "move", g.Name, "NODE2", "--migration", "none", "--wait")
	g.WaitOn(t, l.Nodes[1])
	g.WantBoots(t, 2)
	l.ctl(t, "group", "offline", g.Name, "--save", "--wait")
	l.ctl(t, "group", "offline", g.Name, "--save=false", "--wait")
	l.ctl(t, "group", "online", g.Name, "--wait")
	g.WaitOn(t, l.Nodes[1])
	g.WantBoots(t, 3)
	g.Remove(t)
}
