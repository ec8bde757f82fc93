//go:build long

package databases

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// packagedServer starts MariaDB as the package would, and stands in for the systemctl that stops it.
const packagedServer = installMariaDB + `
mariadbd --user=mysql >/dev/null 2>&1 &
until mariadb-admin ping 2>/dev/null; do kill -0 $!; sleep 0.2; done
systemctl() { mariadb-admin shutdown; wait; }
`

// The page for MariaDB gives a cluster that is well, although its replica has no score. The replica
// takes over when clusd stops on the node of the primary, and when that node is lost.
func TestMariaDB(t *testing.T) {
	need.Programs(t, "bc")
	c, page := start(t, nodes.Options{}), readGuide(t, "guides/mariadb.md")
	first, second, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	check := func(err error) {
		t.Helper()
		if err != nil {
			state, _ := c.shell(third, "clusctl clone show mariadb; clusctl status || true")
			t.Fatalf("%v\n%s", err, state)
		}
	}
	await := func(n *nodes.Node, script, want string) {
		t.Helper()
		check(poll(func() error {
			if out, err := c.shell(n, script); err != nil || !strings.Contains(out, want) {
				return errors.Join(err, fmt.Errorf("%s on %s prints no %q:\n%s", script, n, want, out))
			}
			return nil
		}))
	}
	// write commits a number at the clients' address, and waits until some nodes have all so far.
	count := 0
	write := func(on ...*nodes.Node) {
		t.Helper()
		count++
		await(third, fmt.Sprintf("mariadb --no-defaults --connect-timeout=1 -u tester -h 10.79.0.102 -e 'REPLACE INTO tests.numbers VALUES (%d)'", count), "")
		for _, n := range on {
			await(n, "mariadb -BN -e 'SELECT concat(count(*), \" rows\") FROM tests.numbers'", fmt.Sprint(count, " rows"))
		}
	}
	const well = "all is well\n  survives the loss of any one node"
	check(nodes.Each(c.Nodes[:2], func(n *nodes.Node) error { return c.run(n, packagedServer+page.on("BOTH")) }))
	t.Setenv("REPLICATION_PASSWORD", "Secret-1")
	check(c.apply(page.block("yaml")))
	write(first, second)
	await(third, "clusctl status", well)
	await(third, "clusctl whatif down NODE1 | grep MariaDB", "NODE2")

	check(first.Stop())
	write(second)
	check(first.Restart())
	write(first, second)
	await(third, "clusctl status", well)

	check(second.Crash())
	write(first)
	check(second.Restart())
	write(first, second)
	await(third, "clusctl status", well)
	check(c.run(third, "clusctl clone offline --yes --wait mariadb"))
}
