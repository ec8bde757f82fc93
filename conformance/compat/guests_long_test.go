//go:build long

package compat

import (
	"strings"
	"testing"

	"clusd/conformance/internal/guestlab"
	"clusd/conformance/nodes"
)

// rebootingRelease is the last release that cannot migrate a guest.
const rebootingRelease release = "396bc96e"

// No guest migrates while a node runs an earlier release, not even between two upgraded nodes. After
// the last upgrade it does. A node that has kept its old guardian loses no guest.
func TestMigrationWaitsForTheLastUpgrade(t *testing.T) {
	check(t, nodes.Command("", "./build-releases"))
	lab := guestlab.Start(t, nodes.Options{Threshold: 120, Before: func(n *nodes.Node) error { return n.Install(rebootingRelease.program()) }})
	first, second, last := lab.Nodes[0], lab.Nodes[1], lab.Nodes[2]
	for _, n := range []*nodes.Node{first, second} {
		check(t, n.Install(nodes.Clusd()))
		check(t, n.Stop())
		check(t, n.Start())
		lab.WaitActive(t)
	}
	g := lab.AddGuest(t, guestlab.GuestOptions{Name: "Web"})
	for _, asked := range [][]string{{"move", g.Name, second.Name, "--migration", "live"}, {"move", g.Name, second.Name, "--migration", "quick"}, {"offline", g.Name, "--save"}} {
		out, err := lab.Clusctl(t.Context(), first, append([]string{"group"}, asked...)...)
		if t.Log(out); err == nil {
			t.Fatalf("clusctl group %q has succeeded beside an old node", asked)
		}
	}
	if out := lab.MustClusctl(t, first, "group", "move", g.Name, second.Name, "--dry-run"); !strings.Contains(out, "would reboot") {
		t.Errorf("the forecast names no reboot:\n%s", out)
	}
	for i, to := range []*nodes.Node{second, last, first} {
		lab.MustClusctl(t, first, "group", "move", g.Name, to.Name, "--wait")
		g.WaitOn(t, to)
		g.WantBoots(t, i+2)
	}

	check(t, last.Install(nodes.Clusd()))
	_, err := last.Clusd("", "reload")
	check(t, err)
	lab.WaitActive(t)
	nodes.Wait(t, func() error { // the command version rises a moment later
		_, err := lab.Clusctl(t.Context(), first, "group", "move", g.Name, second.Name, "--migration", "live", "--dry-run")
		return err
	})
	lab.MustClusctl(t, first, "group", "move", g.Name, second.Name, "--wait")
	g.WaitOn(t, second)
	out, _ := lab.Clusctl(t.Context(), first, "group", "move", g.Name, last.Name, "--wait") // it may be refused
	t.Log(out)
	g.WaitOn(t, nil)
	g.WantBoots(t, 4)
	g.Remove(t)
}
