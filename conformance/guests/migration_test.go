//go:build system || long

package guests

import (
	"testing"

	"clusd/conformance/internal/guestlab"
	"clusd/internal/api/migration"
)

// Two guests survive a cancelled migration, a move, a save and a drain without a reboot.
func TestGuestsKeepTheirMemory(t *testing.T) {
	l := startLab(t)
	web := l.AddGuest(t, guestlab.GuestOptions{Name: "Web", FilledMiB: slowMiB})
	db := l.AddGuest(t, guestlab.GuestOptions{Name: "Database", Storage: guestlab.PhysicalDisk})
	second := l.Nodes[1]

	t.Log("cancel")
	proxy := l.beginSlowly(t, web, second)
	wantText(t, l.ctl(t, "status"), "live migration to NODE2")
	l.ctl(t, "group", "cancel", web.Name)
	if last := l.wantStayed(t, web); !last.Cancelled {
		t.Errorf("the result is %v, want a cancel", last)
	}
	proxy.Close()

	t.Log("move")
	l.ctl(t, "group", "move", web.Name, second.Name, "--wait")
	l.wantMigrated(t, web, migration.Live, second)
	l.ctl(t, "group", "move", db.Name, second.Name, "--wait")
	l.wantMigrated(t, db, migration.Quick, second)

	t.Log("save")
	l.ctl(t, "group", "offline", web.Name, "--save", "--wait")
	if copies := web.Copies(); copies != nil {
		t.Errorf("the saved guest has a QEMU on %v", copies)
	}
	l.ctl(t, "group", "online", web.Name, "--wait")
	web.WaitOn(t, second)
	web.WantBoots(t, 1)

	t.Log("drain")
	l.ctl(t, "node", "drain", second.Name, "--wait")
	for g, kind := range map[*guestlab.Guest]migration.Kind{web: migration.Live, db: migration.Quick} {
		owner := l.WaitElsewhere(t, g.Name, second)
		l.wantMigrated(t, g, kind, owner)
		g.Remove(t)
	}
}
