//go:build long

package console

import (
	"fmt"
	"testing"

	"clusd/conformance/internal/guestlab"
	"clusd/conformance/nodes"
)

// TestMigration moves, saves and reboots a guest between two libvirtd, in the browser.
func TestMigration(t *testing.T) {
	driver := buildDriver(t)
	lab := guestlab.Start(t, nodes.Options{Nodes: 2, Threshold: 80, Config: fmt.Sprintf("http:\n  port: %d\n", port)})
	first, second := lab.Nodes[0], lab.Nodes[1]
	guest := lab.AddGuest(t, guestlab.GuestOptions{Name: "Mail", MemoryMiB: 96, FilledMiB: 64, Properties: []string{"OfflineAction=0"}})
	runs := func(on *nodes.Node, boots int) {
		t.Helper()
		guest.WaitOn(t, on)
		guest.WantBoots(t, boots)
	}
	b := startBrowser(t, lab.Network, driver, fmt.Sprintf("https://%s:%d/", first.Address(), port))
	b.do(t, "logIn", nodes.User, nodes.Password)

	b.do(t, "moveGuest", "Mail", second.Name, "best", "Live migration")
	runs(second, 1)
	b.do(t, "moveGuest", "Mail", first.Name, "quick", "Quick migration")
	runs(first, 1)

	slow := lab.On(second).Intercept(t)
	slow.Limit(1)
	b.do(t, "cancelMigration", "Mail", first.Name, second.Name)
	slow.Close()
	runs(first, 1)

	if err := lab.On(second).KillLibvirt(); err != nil {
		t.Fatal(err)
	}
	b.do(t, "failToMigrate", "Mail", guest.Resource, first.Name, second.Name)
	runs(first, 1)
	if err := lab.On(second).StartLibvirt(); err != nil {
		t.Fatal(err)
	}

	// The failed migration must not count against this move.
	b.do(t, "moveGuest", "Mail", second.Name, "none", "Reboot")
	runs(second, 2)

	b.do(t, "saveAndStart", "groups", "Mail")
	runs(second, 2)
	b.do(t, "saveAndStart", "resources", guest.Resource)
	runs(second, 2)
}
