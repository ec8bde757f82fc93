//go:build long

package databases

import (
	"errors"
	"slices"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// Three clones share the nodes. Each fault hits all their primaries at once, under writing clients.
func TestThreeClonesFailOver(t *testing.T) {
	c := start(t, nodes.Options{})
	all := serve(t, c, postgres{c, readGuide(t, "guides/postgresql-pgsql.md")}, redis{c, readGuide(t, "guides/redis.md")}, stateful{c})
	pg := all[0]
	lose := func(fail, repair func(*nodes.Node) error) func(*testing.T) {
		return func(t *testing.T) { //nolint:thelper // a subtest
			old := pg.primary
			each(t, all, func(s *subject) error {
				if s.primary == old {
					return nil
				}
				return s.switchOver(t, old)
			})
			began := time.Now()
			if err := fail(old); err != nil {
				t.Fatal(err)
			}
			each(t, all, func(s *subject) error { return s.takeOver(t, began) })
			if err := repair(old); err != nil {
				t.Fatal(err)
			}
			c.WaitActive(t)
			each(t, all, func(s *subject) error { return s.recover(t, old, false, began) })
		}
	}
	cable := func(in bool) func(*nodes.Node) error {
		return func(n *nodes.Node) error { return n.Host.Cable(0, in) }
	}
	_ = t.Run("switchover", func(t *testing.T) {
		each(t, all, func(s *subject) error { return s.switchOver(t, s.standbys[0]) })
	}) &&
		t.Run("crash", lose((*nodes.Node).Crash, (*nodes.Node).Restart)) &&
		t.Run("cut cable", lose(cable(false), cable(true)))
}

// BenchmarkPostgreSQLFailover measures the time from the crash of the primary's node to a client's
// next commit. It reports the median.
func BenchmarkPostgreSQLFailover(b *testing.B) {
	for _, profile := range []string{"standard", "fast"} {
		b.Run(profile, func(b *testing.B) {
			c := start(b, nodes.Options{Timing: profile})
			all := serve(b, c, postgres{c, readGuide(b, "guides/postgresql-pgsql.md")})
			pg := all[0]
			var took []time.Duration
			for b.Loop() {
				old, began := pg.primary, time.Now()
				if err := old.Crash(); err != nil {
					b.Fatal(err)
				}
				commit, err := awaitWrite(&pg.acknowledged, time.Now())
				if err = errors.Join(err, pg.takeOver(b, began), old.Restart()); err != nil {
					b.Fatal(err)
				}
				b.Logf("%s crashed, and the next commit came after %.2f s", old, commit.End.Sub(began).Seconds())
				took = append(took, commit.End.Sub(began))
				c.WaitActive(b)
				each(b, all, func(s *subject) error { return s.recover(b, old, false, began) })
			}
			slices.Sort(took)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(took[len(took)/2].Seconds(), "median-s")
		})
	}
}
