//go:build system || long

package guests

import (
	"fmt"
	"strings"
	"testing"

	"clusd/conformance/internal/guestlab"
	"clusd/conformance/nodes"
	"clusd/internal/api/migration"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// lab adds what an administrator does to guestlab.Lab.
type lab struct{ *guestlab.Lab }

func startLab(tb testing.TB) lab {
	tb.Helper()
	return lab{guestlab.Start(tb, nodes.Options{})}
}

// ctl runs a command of clusctl that must succeed.
func (l lab) ctl(tb testing.TB, args ...string) string {
	tb.Helper()
	return l.MustClusctl(tb, l.Nodes[0], args...)
}

// refused runs a command of clusctl that must fail, and print the given text.
func (l lab) refused(tb testing.TB, want string, args ...string) {
	tb.Helper()
	out, err := l.Clusctl(tb.Context(), l.Nodes[0], args...)
	if err == nil {
		tb.Fatalf("clusctl %q has succeeded:\n%s", args, out)
	}
	tb.Log(err)
	wantText(tb, out, want)
}

func wantText(tb testing.TB, text, want string) {
	tb.Helper()
	if !strings.Contains(text, want) {
		tb.Errorf("no %q in:\n%s", want, text)
	}
}

// status returns the present migration of a guest and its last one.
func (l lab) status(tb testing.TB, g *guestlab.Guest) (s migration.Status) {
	tb.Helper()
	l.Must(tb, func(c *client.Client) error {
		list, err := ops.Migrations(c, migration.Query{Group: g.Name})
		if len(list) > 0 {
			s = list[0].Status
		}
		return err
	})
	return s
}

// ended waits until a guest has no migration, and returns the result of its last one, or nil.
func (l lab) ended(tb testing.TB, g *guestlab.Guest) (last *migration.Result) {
	tb.Helper()
	nodes.Wait(tb, func() error {
		s := l.status(tb, g)
		if last = s.Last; s.Migration != nil {
			return fmt.Errorf("group %s has a %s; %s", g.Name, s.Migration, l.Why(g.Resource))
		}
		return nil
	})
	return last
}

// wantMigrated checks that a guest has migrated to a node, and has booted only once.
func (l lab) wantMigrated(tb testing.TB, g *guestlab.Guest, kind migration.Kind, to *nodes.Node) {
	tb.Helper()
	if last := l.ended(tb, g); last == nil || last.Failed() || last.Kind != kind || last.To != to.Name {
		tb.Fatalf("group %s has the result %v, want a %s migration to %s; %s", g.Name, last, kind, to, l.Why(g.Resource))
	}
	g.WaitOn(tb, to)
	g.WantBoots(tb, 1)
}

// wantStayed checks that the migration of a guest has failed, and that its first QEMU runs on.
func (l lab) wantStayed(tb testing.TB, g *guestlab.Guest) *migration.Result {
	tb.Helper()
	last := l.ended(tb, g)
	if !last.Failed() || last.Reboots {
		tb.Fatalf("group %s has the result %v, want a failure without a reboot", g.Name, last)
	}
	g.WaitOn(tb, l.Nodes[0])
	if runs := g.Runs(tb); len(runs) != 1 {
		tb.Fatalf("guest %s has the runs %v, want one", g.Name, runs)
	}
	return last
}

// slowMiB is the filled memory of a guest for beginSlowly.
const slowMiB = 24

// beginSlowly begins a live migration, and returns when memory is on its way. The migration takes
// slowMiB seconds, unless the proxy is closed.
func (l lab) beginSlowly(tb testing.TB, g *guestlab.Guest, to *nodes.Node) *guestlab.Proxy {
	tb.Helper()
	proxy := l.On(to).Intercept(tb)
	proxy.Limit(1)
	l.Move(tb, g.Name, to)
	nodes.Wait(tb, func() error {
		if proxy.Received() == 0 {
			return fmt.Errorf("%s has received no memory; %s", to, l.Why(g.Resource))
		}
		return nil
	})
	return proxy
}
