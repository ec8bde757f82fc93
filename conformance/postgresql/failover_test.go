//go:build system || long

package postgresql

import (
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// One command makes a database that survives a switchover and the loss of its primary's node.
func TestFailover(t *testing.T) {
	c := form(t, options{lease: 4 * time.Second})
	line := c.create()
	c.check(c.checkReports())
	var out string
	c.check(c.Cluster.Network.Do(func() (err error) {
		out, err = nodes.Output("SELECT 6 * 7 AS answer;\n", "env", "-i", "PATH="+debianPrograms, "/bin/sh", "-c", line)
		return err
	}))
	if !strings.Contains(out, " 42\n") {
		t.Fatalf("%s prints:\n%s", line, out)
	}
	c.serve()

	_, standbys := c.roles()
	second := standbys[0]
	c.must("clone", "switchover", name, second.Name, "--yes", "--wait")
	if primary, _ := c.roles(); primary != second {
		t.Fatalf("%s is the primary after a switchover to %s", primary.Name, second.Name)
	}
	c.verify()

	began := time.Now()
	c.check(second.Service.PowerOff())
	t.Logf("the next commit came after %.1f s", c.commit().End.Sub(began).Seconds())
	c.check(second.Service.Start())
	c.verify()
	c.wantNoPasswordOnDisk()
}
