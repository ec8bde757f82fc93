//go:build long

package agent_test

import (
	"testing"

	"clusd/internal/api/postgres"
)

// A statement that works under its lock is spared for longer than a server may hang. No member is
// restarted, although the standby replays the lock. The session is ended once it is idle for as long.
func TestHolderOfCatalog(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	runs := [2]string{a.report().Run, b.report().Run}
	open := a.hold("insert into orders values (-1)")
	holder := a.hold("begin; lock pg_authid; select pg_switch_wal()")
	rewrite := holder.Exec(t.Context(), "select pg_sleep(30)")
	for _, n := range db.nodes {
		n.awaitFinding(postgres.CatalogLocked, "has locked pg_authid")
	}
	db.must(open.Exec(t.Context(), "insert into orders values (-2)").Close())
	db.must(rewrite.Close())

	a.awaitFinding(postgres.CatalogLocked, "has ended the idle process")
	a.commit()
	db.settle()
	if now := [2]string{a.report().Run, b.report().Run}; now != runs {
		t.Errorf("the runs of the servers have changed from %q to %q", runs, now)
	}
}
