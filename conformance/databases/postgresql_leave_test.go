//go:build long

package databases

import (
	"fmt"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// The page's commands move a database from the agent pgsql to the type PostgreSQL.
func TestLeavePgsql(t *testing.T) {
	c := start(t, nodes.Options{})
	p := postgres{c, readGuide(t, "guides/postgresql-pgsql.md")}
	s := &subject{service: p, c: c}
	must := func(err error) {
		t.Helper()
		if err != nil {
			state, _ := c.shell(c.Nodes[0], "clusctl clone show pg; clusctl status")
			t.Fatalf("%v\n%s", err, state)
		}
	}
	must(p.setUp())
	must(s.settle())
	_, err := p.query(s.primary, "INSERT INTO numbers VALUES (42)")
	must(err)

	must(c.run(s.primary, p.guide.on("ANY")))
	must(c.run(s.primary, strings.ReplaceAll(p.guide.on("ADOPTED"), "NODE1", s.primary.Name)))

	_, err = p.query(s.primary, "INSERT INTO numbers VALUES (43)")
	must(err)
	must(nodes.Each(c.Nodes, func(n *nodes.Node) error {
		return poll(func() error { // a standby may lag
			rows, failed := p.stored(n)
			if failed == nil && rows != "42\n43\n" {
				failed = fmt.Errorf("%s has the rows %q", n, rows)
			}
			return failed
		})
	}))
	must(c.run(s.primary, "clusctl clone offline pg --yes --wait"))
}
