//go:build long

package guests

import (
	"errors"
	"testing"

	"clusd/conformance/internal/guestlab"
	"clusd/conformance/nodes"
)

func virsh(tb testing.TB, h *guestlab.Hypervisor, args ...string) string {
	tb.Helper()
	out, err := h.Virsh(args...)
	check(tb, err)
	return out
}

// plainMigration returns the arguments of virsh for a migration without clusd.
func plainMigration(g *guestlab.Guest, to *guestlab.Hypervisor, more ...string) []string {
	return append([]string{"migrate", "--live", "--p2p", "--tunnelled", "--unsafe", g.Name, to.URI()}, more...)
}

// The lab detects what clusd must prevent. Without clusd, a lost last reply leaves two copies.
func TestLabDetectsBrokenRules(t *testing.T) {
	lab := guestlab.StartHypervisors(t, 2)
	a, b := lab.Hypervisors[0], lab.Hypervisors[1]
	loseReply := func(name string, flags ...string) *guestlab.Guest {
		g := lab.NewGuest(t, guestlab.GuestOptions{Name: name})
		virsh(t, b, "create", g.ConfigFile)
		g.WaitCounting(t, b)
		virsh(t, b, plainMigration(g, a)...)
		g.WaitCounting(t, a)
		if runs := g.Runs(t); len(runs) != 2 || !runs[0].Booted || runs[1].Booted {
			t.Fatalf("a boot and a migration have the record %v", runs)
		}
		proxy := b.Intercept(t)
		defer proxy.Close()
		proxy.DropLastReply()
		if out, err := a.Virsh(plainMigration(g, b, flags...)...); err == nil || proxy.Dropped() != 1 {
			t.Fatalf("%d replies were dropped: %s, %v", proxy.Dropped(), out, err)
		}
		return g
	}
	broken := func(g *guestlab.Guest) (err error) {
		nodes.Wait(t, func() error {
			if err = g.Check(); err == nil {
				return errors.New("the lab sees no broken rule")
			}
			return nil
		})
		t.Log(err)
		return err
	}

	twice := loseReply("twice")
	if err := broken(twice); !errors.Is(err, guestlab.ErrTwoCopies) && !errors.Is(err, guestlab.ErrRepeated) {
		t.Errorf("two running copies give: %v", err)
	}

	stale := loseReply("stale", "--suspend")
	stale.WaitCounting(t, a)
	virsh(t, a, "destroy", stale.Name)
	check(t, stale.Check())
	virsh(t, b, "resume", stale.Name)
	if err := broken(stale); !errors.Is(err, guestlab.ErrRepeated) && !errors.Is(err, guestlab.ErrGarbled) {
		t.Errorf("a resumed old copy gives: %v", err)
	}
}
