//go:build long

package guests

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"clusd/conformance/internal/guestlab"
	"clusd/conformance/nodes"
	"clusd/internal/api/migration"
)

// clusctl cluster update restarts three nodes with their hypervisors, and reboots no guest.
func TestClusterUpdate(t *testing.T) {
	l := startLab(t)
	guests := []*guestlab.Guest{
		l.AddGuest(t, guestlab.GuestOptions{Name: "Web"}),
		l.AddGuest(t, guestlab.GuestOptions{Name: "Database", Storage: guestlab.PhysicalDisk, On: l.Nodes[1]}),
		l.AddGuest(t, guestlab.GuestOptions{Name: "Mail", On: l.Nodes[2]}),
	}
	var out bytes.Buffer
	cmd := l.ClusctlCommand(t.Context(), l.Nodes[0], "cluster", "update", "--settle=0", "--run", `: >"$NODE"`)
	cmd.Dir, cmd.Stdout, cmd.Stderr = t.TempDir(), &out, &out
	check(t, cmd.Start())
	defer func() {
		if t.Failed() {
			_ = cmd.Process.Kill() // it may have exited
		}
		err := cmd.Wait()
		if t.Log(out.String()); err != nil {
			t.Fatal(err)
		}
		for _, g := range guests {
			g.WaitOn(t, nil)
			g.WantBoots(t, 1)
			g.Remove(t)
		}
	}()
	for _, n := range l.Nodes {
		nodes.Wait(t, func() error { return os.Remove(filepath.Join(cmd.Dir, n.Name)) })
		for _, g := range guests {
			if g.HasCopy(l.On(n)) {
				t.Fatalf("%s has the guest %s at its turn", n, g.Name)
			}
		}
		check(t, n.Stop())
		check(t, l.Crash(n))
		check(t, l.Restart(n))
	}
}

// A node that shuts down migrates its guests. If that fails, the guest stops and boots elsewhere.
func TestNodeShutdown(t *testing.T) {
	l := startLab(t)
	web := l.AddGuest(t, guestlab.GuestOptions{Name: "Web"})
	db := l.AddGuest(t, guestlab.GuestOptions{Name: "Database", Storage: guestlab.PhysicalDisk})
	first := l.Nodes[0]
	check(t, first.Stop())
	l.wantMigrated(t, db, migration.Quick, l.WaitElsewhere(t, db.Name, first))
	owner := l.WaitElsewhere(t, web.Name, first)
	l.wantMigrated(t, web, migration.Live, owner)
	check(t, first.Start())
	l.WaitActive(t)
	db.Remove(t)

	for _, h := range l.Hypervisors {
		h.Intercept(t).DropLastReply()
	}
	check(t, owner.Stop())
	web.WaitOn(t, l.WaitElsewhere(t, web.Name, owner))
	web.WantBoots(t, 2)
	check(t, owner.Start())
	l.WaitActive(t)
	web.Remove(t)
}

// Both nodes of a live migration refuse a reload, which would break it.
func TestReloadDuringMigration(t *testing.T) {
	l := startLab(t)
	g := l.AddGuest(t, guestlab.GuestOptions{Name: "Web", FilledMiB: slowMiB})
	from := l.Nodes[0]
	for side := range 2 {
		to := l.Next(from)
		proxy := l.beginSlowly(t, g, to)
		out, err := []*nodes.Node{from, to}[side].Clusd("", "reload")
		if wantText(t, out, "reload refused"); err == nil {
			t.Error("the reload has succeeded")
		}
		proxy.Close()
		l.wantMigrated(t, g, migration.Live, to)
		from = to
	}
	g.Remove(t)
}

// During a migration the cluster is healthy, shows the progress, and the guest keeps counting.
func TestStatusDuringMigration(t *testing.T) {
	l := startLab(t)
	g, to := l.AddGuest(t, guestlab.GuestOptions{Name: "Web", FilledMiB: slowMiB}), l.Nodes[1]
	proxy := l.beginSlowly(t, g, to)
	nodes.Wait(t, func() error {
		if m := l.status(t, g).Migration; m == nil || m.Percent == 0 {
			return fmt.Errorf("the migration is %v", m)
		}
		return nil
	})
	out := l.ctl(t, "status")
	t.Log(out)
	wantText(t, out, "live migration to NODE2: sending, ")
	if percent, err := l.Property(g.Resource, "MigrationProgress"); err != nil || percent == "0" {
		t.Errorf("MigrationProgress is %s, error: %v", percent, err)
	}
	g.WaitCounting(t, l.Hypervisors[0])
	proxy.Close()
	l.wantMigrated(t, g, migration.Live, to)
	l.ctl(t, "status")
	g.Remove(t)
}

// A drill migrates a guest over all nodes, and does not reboot it.
func TestDrillOfGuest(t *testing.T) {
	l := startLab(t)
	g := l.AddGuest(t, guestlab.GuestOptions{Name: "Web"})
	t.Log(l.ctl(t, "application", "drill", g.Name, "--yes"))
	l.wantMigrated(t, g, migration.Live, l.Nodes[0])
	g.WantBoots(t, 1)
	g.Remove(t)
}
