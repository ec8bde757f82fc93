//go:build system || long

package agent_test

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"clusd/internal/api/postgres"
)

// hold runs statements in a session that stays open until the test ends.
func (n *node) hold(sql string) *pgconn.PgConn {
	n.c.t.Helper()
	conn, err := n.connect(n.c.t.Context(), "")
	n.c.must(err)
	n.c.t.Cleanup(func() { conn.Close(context.Background()) })
	n.c.must(conn.Exec(n.c.t.Context(), sql).Close())
	return conn
}

// A statement that waits to lock a catalog keeps all new sessions out. It is cancelled, and the server
// and the open transaction go on.
func TestWaiterForCatalogIsCancelled(t *testing.T) {
	t.Parallel()
	for catalog, c := range map[string]struct {
		read    string
		command []string
	}{
		"pg_authid":          {"table pg_roles", []string{"vacuumdb", "--full"}},
		"pg_class":           {"select from pg_class", []string{"vacuumdb", "--full"}},
		"pg_database_":       {"select from pg_database where datname = 'postgres'", []string{"reindexdb", "--table=pg_database"}},
		"pg_db_role_setting": {"table pg_db_role_setting", []string{"psql", "--command=begin; lock pg_db_role_setting"}},
	} {
		t.Run(catalog, func(t *testing.T) {
			t.Parallel()
			db := startCluster(t, 1, nil)
			a := db.nodes[0]
			run := a.report().Run
			reader := a.hold("begin; " + c.read)
			program := tool(c.command[0], c.command[1:]...)
			ctx, cancel := context.WithTimeout(t.Context(), waitTime)
			defer cancel()
			cmd := exec.CommandContext(ctx, program.Path, program.Args[1:]...)
			cmd.Dir = program.Dir
			cmd.Env = []string{"PGHOST=" + a.address, fmt.Sprint("PGPORT=", a.port), "PGUSER=postgres", "PGPASSWORD=" + password}
			out, err := cmd.CombinedOutput()
			if err == nil || !strings.Contains(string(out), "canceling statement due to user request") {
				t.Fatalf("%s returned %v:\n%s", cmd, err, out)
			}
			a.awaitFinding(postgres.CatalogLocked, "waited to lock "+catalog)
			db.must(reader.Exec(t.Context(), "commit").Close())
			a.commit()
			if r := a.awaitState(postgres.Primary); r.Run != run {
				t.Error("the server was restarted")
			}
		})
	}
}
