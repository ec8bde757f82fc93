//go:build long

package guests

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/guestlab"
	"clusd/conformance/nodes"
	"clusd/internal/api/migration"
)

// crashClusd kills clusd, and waits until the cluster knows that the guests may be frozen.
func (l lab) crashClusd(tb testing.TB, n, other *nodes.Node, guests ...*guestlab.Guest) {
	tb.Helper()
	check(tb, n.Kill())
	nodes.Wait(tb, func() error {
		out, _ := l.Clusctl(tb.Context(), other, "status") // it fails, because there is a problem
		if !regexp.MustCompile(`is Down: groups? .* waits? for it`).MatchString(out) {
			return fmt.Errorf("no group waits:\n%s", out)
		}
		return nil
	})
	for _, g := range guests {
		wantText(tb, l.MustClusctl(tb, other, "why", g.Name), "for clusd to restart")
	}
}

// A crash of clusd reboots no guest, and ends no pause of an administrator. Afterwards the guests
// are polled, frozen and migrated like any other.
func TestGuestsOutlastCrashOfClusd(t *testing.T) {
	l := startStandardLab(t)
	n, other := l.Nodes[0], l.Nodes[1]
	own := l.AddGuest(t, guestlab.GuestOptions{Name: "Own", Storage: guestlab.PhysicalDisk})
	shared := l.AddGuest(t, guestlab.GuestOptions{Name: "Shared"})
	paused := l.AddGuest(t, guestlab.GuestOptions{Name: "Paused"})
	l.shell(t, n, "virsh -c qemu:///system suspend Paused")
	for range 2 {
		l.crashClusd(t, n, other, own, shared, paused)
		check(t, n.Start())
		l.WaitActive(t)
		own.WaitOn(t, n)
		shared.WaitOn(t, n)
	}
	nodes.Wait(t, func() error {
		if out := l.ctl(t, "incidents"); strings.Count(out, "in 2 interruptions") != 3 || strings.Contains(out, "not yet") {
			return fmt.Errorf("want an ended incident of each guest:\n%s", out)
		}
		return nil
	})
	if state, err := l.On(n).Virsh("domstate", paused.Name); state != "paused" {
		t.Errorf("the paused guest is %q: %v", state, err)
	}
	l.shell(t, n, "virsh -c qemu:///system resume Paused")
	paused.WaitOn(t, n)

	l.loseNetwork(t, 8*time.Second, own, shared)
	shared.WaitOn(t, n)
	l.ctl(t, "group", "move", shared.Name, other.Name, "--yes")
	l.wantMigrated(t, shared, migration.Live, other)
	own.WaitOn(t, n)
	for _, g := range []*guestlab.Guest{own, shared, paused} {
		g.WantBoots(t, 1)
	}

	check(t, own.PowerOff())
	nodes.Wait(t, func() error {
		if own.Boots(t) < 2 {
			return fmt.Errorf("guest %s was not restarted", own.Name)
		}
		return nil
	})
	own.WaitOn(t, nil)
	for _, g := range []*guestlab.Guest{own, shared, paused} {
		g.Remove(t)
	}
}

// If clusd stays away, the guardian kills the frozen guests, and another node boots them. The guest
// with a Physical Disk has only one owner: the nodes share a kernel, so one node's unmount would
// kill the processes of the next.
func TestGuestFailsOverWithoutRestart(t *testing.T) {
	l := startStandardLab(t)
	n := l.Nodes[2]
	g := l.AddGuest(t, guestlab.GuestOptions{Name: "Web", On: n})
	own := l.AddGuest(t, guestlab.GuestOptions{Name: "Own", Storage: guestlab.PhysicalDisk, Exclusive: true, On: n})
	l.ctl(t, "resource", "owners", "Own Disk", n.Name)
	l.crashClusd(t, n, l.Nodes[0], g, own)
	frozenAt := l.lastWrite(t, own)
	next := l.WaitElsewhere(t, g.Name, n)
	g.WaitCounting(t, l.On(next))
	nodes.Wait(t, func() error {
		_, err := l.On(n).Run("! mountpoint /srv/Own")
		return err
	})
	l.wantUnknown(t, g, n)
	if at := l.lastWrite(t, own); !at.Equal(frozenAt) {
		t.Errorf("the node has written to the disk %v after the freeze", at.Sub(frozenAt))
	}
	check(t, n.Start())
	l.WaitActive(t)
	g.WaitOn(t, next)
	own.WaitOn(t, n)
	for _, g := range []*guestlab.Guest{g, own} {
		g.WantBoots(t, 2)
		g.Remove(t)
	}
}

// A clusd that restarts in time, but joins only after a takeover, kills its frozen guest.
func TestLateClusdKillsFrozenGuest(t *testing.T) {
	l := startStandardLab(t)
	n := l.Nodes[2]
	g := l.AddGuest(t, guestlab.GuestOptions{Name: "Web", On: n})
	l.crashClusd(t, n, l.Nodes[0], g)
	silence(t, n)
	check(t, n.Start())
	next := l.WaitElsewhere(t, g.Name, n)
	g.WaitCounting(t, l.On(next))
	if !g.HasCopy(l.On(n)) {
		t.Error("the guest was killed, not frozen")
	}
	l.regainNetwork(t)
	joined := time.Now()
	l.wantUnknown(t, g, n)
	if took := time.Since(joined); took > 30*time.Second {
		t.Errorf("only the suspension limit has ended the frozen guest, after %v", took)
	}
	g.WaitOn(t, next)
	g.WantBoots(t, 2)
	g.Remove(t)
}
