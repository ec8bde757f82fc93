//go:build long

package guests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/guestlab"
	"clusd/conformance/nodes"
)

// shell runs commands with the mounts of a node.
func (l lab) shell(tb testing.TB, n *nodes.Node, script string) {
	tb.Helper()
	_, err := l.On(n).Run(script)
	check(tb, err)
}

// statusText returns what clusctl status prints, also if it reports a problem.
func (l lab) statusText(tb testing.TB) string {
	tb.Helper()
	out, _ := l.Clusctl(tb.Context(), l.Nodes[0], "status") // a failure is in the text
	return out
}

// waitStatus waits until clusctl status prints a text, or no longer prints it.
func (l lab) waitStatus(tb testing.TB, text string, printed bool) {
	tb.Helper()
	nodes.Wait(tb, func() error {
		if out := l.statusText(tb); strings.Contains(out, text) != printed {
			return fmt.Errorf("waiting for a change of %q in:\n%s", text, out)
		}
		return nil
	})
}

// A guest that a full disk has paused continues by itself when there is room, except in
// maintenance mode.
func TestGuestContinuesAfterFullDisk(t *testing.T) {
	l := startLab(t)
	g, n := l.AddGuest(t, guestlab.GuestOptions{Name: "Web", Storage: guestlab.PhysicalDisk}), l.Nodes[0]
	l.shell(t, n, `cd /srv/Web; virsh -c qemu:///system suspend Web; fallocate --punch-hole -l 1M disk.img; sync
for size in 1M 4K 1K; do dd if=/dev/zero of=fill$size bs=$size || sync; done; virsh -c qemu:///system resume Web`)
	l.waitStatus(t, "its disk cannot be written", true)
	l.ctl(t, "group", "maintenance", g.Name, "on")
	time.Sleep(2 * time.Second) // a running poll ends
	l.shell(t, n, "rm /srv/Web/fill*")
	time.Sleep(12 * time.Second) // two polls would be due
	if state, err := l.On(n).Virsh("domstate", g.Name); state != "paused" {
		t.Errorf("in maintenance mode, the guest is %q: %v", state, err)
	}
	l.ctl(t, "group", "maintenance", g.Name, "off")
	l.waitStatus(t, "its disk cannot be written", false)
	g.WaitOn(t, n)
	g.WantBoots(t, 1)
	g.Remove(t)
}

// A QEMU that a signal has stopped is reported, and its healthy neighbour is not.
func TestFrozenQEMU(t *testing.T) {
	l := startLab(t)
	healthy, frozen := l.AddGuest(t, guestlab.GuestOptions{Name: "Mail"}), l.AddGuest(t, guestlab.GuestOptions{Name: "Web"})
	l.shell(t, l.Nodes[0], "kill -STOP $(cat /run/libvirt/qemu/Web.pid)")
	l.waitStatus(t, "the guest is frozen", true)
	time.Sleep(5 * time.Second) // the other guest has another poll
	if out := l.statusText(t); strings.Count(out, "the guest is frozen") != 1 || !strings.Contains(out, `resource "Web VM"`) {
		t.Errorf("not only the frozen guest is reported:\n%s", out)
	}
	l.shell(t, l.Nodes[0], "kill -CONT $(cat /run/libvirt/qemu/Web.pid)")
	l.waitStatus(t, "the guest is frozen", false)
	for _, g := range []*guestlab.Guest{healthy, frozen} {
		g.WaitOn(t, l.Nodes[0])
		g.WantBoots(t, 1)
	}

	// The other advice boots the guest again.
	const destroy = "virsh -c qemu:///system destroy Web"
	l.shell(t, l.Nodes[0], "kill -STOP $(cat /run/libvirt/qemu/Web.pid)")
	l.waitStatus(t, destroy, true)
	l.shell(t, l.Nodes[0], destroy)
	frozen.WaitOn(t, nil)
	frozen.WantBoots(t, 2)
	healthy.Remove(t)
	frozen.Remove(t)
}
