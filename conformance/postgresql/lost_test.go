//go:build system || long

package postgresql

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"clusd/conformance/internal/rig"
	"clusd/conformance/internal/seen"
	"clusd/internal/api/health"
	"clusd/internal/testkit/advice"
	"clusd/internal/testkit/need"
)

func (c *cluster) follow(kind health.Kind, answers ...string) {
	c.tb.Helper()
	run := advice.Clusctl(func(args ...string) (string, error) { return c.Output(patience(), "", args...) })
	c.check(run.Follow(c.tb.Context(), kind, answers...))
}

// wipeMachine deletes the cluster database, its key and the data of a node that is off. It then
// switches the machine on, without clusd.
func (c *cluster) wipeMachine(m *rig.Member) {
	c.tb.Helper()
	files, err := filepath.Glob(m.StateDir() + "/db*")
	c.check(err)
	for _, path := range append(files, filepath.Dir(c.data(m))) {
		c.check(os.RemoveAll(path))
	}
	c.check(m.Service.PowerOn())
}

// loseAllNodes saves an archive of the cluster, wipes all machines, and follows "All nodes are lost"
// up to the start of the groups.
func (c *cluster) loseAllNodes() {
	c.tb.Helper()
	identity, err := age.GenerateX25519Identity()
	archive, key := filepath.Join(c.memory, "cluster.clusbak"), filepath.Join(c.memory, "recovery.key")
	c.check(err, os.WriteFile(key, []byte(identity.String()), 0o600))
	c.must("backup", "recipient", "add", identity.Recipient().String())
	c.must("backup", "create", archive)
	for _, m := range c.Members {
		c.check(m.Service.PowerOff())
	}
	for _, m := range c.Members {
		c.wipeMachine(m)
	}
	c.skipSilence()
	first := c.Members[0]
	_, err = first.Clusd("", "restore", "cluster", archive, "--identity", key, "--confirm", first.Name)
	c.check(err, first.Service.Start())
	for _, m := range c.Members[1:] {
		var token string
		c.await(func() (failed error) {
			token, failed = first.Clusd("", "token", "create")
			return failed
		})
		_, err = m.Clusd("", "join", first.Address(), "--replace", "--token", strings.TrimSpace(token))
		c.check(err, m.Service.Start())
	}
	c.await(c.CheckVoters)
}

// skipSilence stands for the minutes that a real recovery takes. A restored database waits until the
// last sign of life in its repository is old.
func (c *cluster) skipSilence() {
	c.tb.Helper()
	c.check(os.RemoveAll(c.shared("clusd.alive")))
}

// archivedRows returns the rows that are acknowledged now, once the archive has them.
func (c *cluster) archivedRows() []seen.Event {
	c.tb.Helper()
	rows := c.acknowledged.Since(time.Time{})
	var segment string
	c.check(c.query(floating, "SELECT pg_walfile_name(pg_switch_wal() - 1)", &segment))
	c.await(func() error {
		return c.expect(floating, "SELECT last_archived_wal >= '"+segment+"' FROM pg_stat_archiver", "true")
	})
	return rows
}

// wantRows checks that the database is whole, and has some earlier rows and all since a time.
func (c *cluster) wantRows(earlier []seen.Event, since time.Time) {
	c.tb.Helper()
	c.check(c.awaitWhole())
	lost, err := c.missing(floating, append(earlier, c.acknowledged.Since(since)...))
	c.check(err, lossOf("the database", lost), c.checkPrimaries(time.Time{}))
}

// loseAndRestore checks that no empty database takes the address after the loss of all nodes, and that
// the command which status names brings the data back.
func (c *cluster) loseAndRestore() {
	c.tb.Helper()
	authority, rows := c.must("postgres", "certificate", name), c.archivedRows()
	c.loseAllNodes()
	lost := time.Now()
	c.must("group", "online", "Cluster Group")
	c.must("clone", "online", name)
	c.await(func() error { return c.failsWith("no node has its data", "status") })
	if written := c.acknowledged.Since(lost); len(written) > 0 {
		c.tb.Fatalf("a database without the data has accepted %d rows", len(written))
	}
	c.follow("database-needs-restore", "--yes")
	c.wantRows(rows, lost)
	if c.must("postgres", "certificate", name) != authority {
		c.tb.Error("the authority has changed")
	}
}

func TestAllNodesAreLost(t *testing.T) {
	need.Programs(t, "pgbackrest")
	c := start(t, options{furnish: mountShare})
	c.must(backupCommand("set", "--repository", share)...)
	c.must(backupCommand("now")...)
	c.loseAndRestore()
}
