//go:build system || long

package databases

import (
	"fmt"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
)

// paf is PostgreSQL under the agent pgsqlms. Its page has the same steps as that of pgsql, and the
// same port and directories, so a cluster runs only one of the two.
type paf struct{ postgres }

func newPAF(tb testing.TB, c *cluster) paf {
	tb.Helper()
	return paf{postgres{c, readGuide(tb, "guides/postgresql-paf.md")}}
}

func (paf) name() string { return "paf" }

// query runs SQL on a node's server.
func (p postgres) query(n *nodes.Node, sql string) (string, error) {
	out, err := p.shell(n, fmt.Sprintf("PGCONNECT_TIMEOUT=5 %s -XAt -h 127.0.0.1 -U postgres -c %q", psql, sql))
	return strings.TrimSpace(out), err
}

// standbys returns the nodes that can be promoted. It fails unless both standbys replicate.
func (p paf) standbys(clone clones.Clone) ([]*nodes.Node, error) {
	out, err := p.query(p.node(clone.Promoted[0]), "SELECT count(DISTINCT application_name) FROM pg_stat_replication WHERE state = 'streaming'")
	ready := p.unpromoted(clone)
	if err == nil && (out != "2" || len(ready) != 2) {
		err = fmt.Errorf("%s standbys replicate, and %d have a score", out, len(ready))
	}
	return ready, err
}

// bringBack follows the guide. A primary that was demoted returns by itself.
func (p paf) bringBack(old, _ *nodes.Node, clean bool) error {
	if clean {
		return nil
	}
	return p.rebuild(old)
}

// rebuild gives a node a new copy of the primary's data.
func (p postgres) rebuild(n *nodes.Node) error {
	return p.run(n, strings.ReplaceAll(p.guide.on("REBUILT"), "NODE1", n.Name))
}
