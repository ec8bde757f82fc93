//go:build system || long

package databases

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// servePAF starts PAF with restarts to spare, because its first election may have used one.
func servePAF(tb testing.TB) (paf, []*subject) {
	tb.Helper()
	c := start(tb, nodes.Options{})
	p := newPAF(tb, c)
	all := serve(tb, c, p)
	if err := c.run(c.Nodes[0], "clusctl clone set paf RestartThreshold=5"); err != nil {
		tb.Fatal(err)
	}
	return p, all
}

// killPostmaster ends a node's server by SIGKILL, and waits until its other processes have noticed.
func (p paf) killPostmaster(n *nodes.Node) error {
	return p.run(n, `pid=$(head -1 /var/lib/postgresql/15/main/postmaster.pid)
others=$(cat /proc/$pid/task/$pid/children)
kill -9 $pid
for child in $others; do while test -e /proc/$child/cwd; do sleep 0.1; done; done`)
}

// resumesOn waits until a node takes writes again and all instances replicate. It checks that no
// other node was the primary since the given time, and that no write is lost.
func (s *subject) resumesOn(tb testing.TB, n *nodes.Node, began time.Time) error {
	tb.Helper()
	write, err := awaitWrite(&s.acknowledged, time.Now())
	if err = errors.Join(err, s.settle()); err != nil {
		return err
	}
	tb.Logf("%s: the next commit came after %.1f s", s.name(), write.End.Sub(began).Seconds())
	for _, e := range s.primaries.Since(began) {
		if e.Value != n.Index {
			return fmt.Errorf("%s was the primary in place of %s", s.c.Nodes[e.Value], n)
		}
	}
	return s.checkWrites(tb, began)
}

// PAF cannot stop a crashed server. It repairs it in the notifications of a recovery in place.
func TestPAFRecoversCrashedPrimary(t *testing.T) {
	p, all := servePAF(t)
	each(t, all, func(s *subject) error {
		old, began := s.primary, time.Now()
		if err := p.killPostmaster(old); err != nil {
			return err
		}
		return s.resumesOn(t, old, began)
	})
}
