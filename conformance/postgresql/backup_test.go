//go:build system || long

package postgresql

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/internal/testkit/need"
)

const (
	share = "/run/share" // a directory that all nodes have
	// mountShare is the command by which a node gets it.
	mountShare = "install -d -o postgres $shared/share " + share + "; mount --bind $shared/share " + share + "\n"
	// The restored database.
	copyName    = "copy"
	copyAddress = "10.79.0.101"
	copyHost    = copyAddress + " port=5433"
)

// startWithShare starts a database that keeps no more WAL than it must.
func startWithShare(t *testing.T, settings ...string) *cluster {
	t.Helper()
	need.Programs(t, "pgbackrest")
	return start(t, options{nodes: 2, furnish: mountShare}, parameters(append(settings, "wal_keep_size=0")...))
}

// shared returns the path by which the test reaches a file of the share.
func (c *cluster) shared(file string) string { return filepath.Join(c.memory, "share", file) }

func backupCommand(verb string, more ...string) []string {
	return append([]string{"postgres", "backup", verb, name}, more...)
}

func restoreCommand(more ...string) []string {
	return append([]string{"postgres", "restore", copyName, "--address", copyAddress + "/24", "--port=5433"}, more...)
}

// failsWith returns an error unless a command of clusctl fails and prints a text.
func (c *cluster) failsWith(text string, args ...string) error {
	out, err := c.Output(patience(), "", args...)
	if said := fmt.Sprint(out, err); err == nil || !strings.Contains(strings.Join(strings.Fields(said), " "), text) {
		return fmt.Errorf("%v does not fail with %q: %s", args, text, said)
	}
	return nil
}

// addBatches inserts 100 rows into each of some segments. Then it lets the servers remove what they
// do not keep.
func (c *cluster) addBatches(count int, servers ...*rig.Member) {
	c.tb.Helper()
	for range count {
		c.check(c.query(floating, "CREATE TABLE IF NOT EXISTS batches (n int); INSERT INTO batches SELECT generate_series(1, 100)"),
			c.query(floating, "SELECT pg_switch_wal()"))
	}
	var end string
	c.check(c.query(floating, "CHECKPOINT"), c.query(floating, "SELECT pg_current_wal_flush_lsn()::text", &end))
	for _, m := range servers {
		c.await(func() error { return c.expect(m.Address(), "pg_last_wal_replay_lsn() >= '"+end+"'", "true") })
		c.check(c.query(m.Address(), "CHECKPOINT"))
	}
}

const countBatches = "SELECT count(*) FROM batches"

func (c *cluster) databaseTime() (now string) {
	c.tb.Helper()
	c.check(c.query(floating, "SELECT now()::text", &now))
	return now
}

// The primary is lost for good while archiving fails. A restore still reaches a later time.
func TestBackupAndRestore(t *testing.T) {
	c := startWithShare(t)
	old, standbys := c.roles()
	c.check(c.failsWith("all nodes must share it", backupCommand("set", "--repository", "/var/log/postgresql")...))
	c.must(backupCommand("set", "--repository", share)...)
	c.must(backupCommand("now")...)

	c.check(os.Chmod(c.shared("archive"), 0))
	c.addBatches(3, standbys...)
	c.await(func() error { return c.failsWith("archiving fails at", "status") })
	c.check(old.Service.PowerOff(), os.Chmod(c.shared("archive"), 0o750))
	c.commit()
	c.addBatches(1)
	rows := c.acknowledged.Since(time.Time{})
	target := c.databaseTime()
	c.check(c.query(floating, "DROP TABLE batches"))

	c.must(restoreCommand("--from", name, "--time", target, "--nodes", standbys[0].Name)...)
	lost, err := c.missing(copyHost, rows)
	c.check(err, lossOf("the restored database", lost), c.expect(copyHost, countBatches, "400"))
	var timeline string
	c.check(c.query(floating, "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)", &timeline))
	if got := fmt.Sprint(filepath.Glob(c.shared("archive/*/*/*.history"))); !strings.Contains(got, timeline+".history]") {
		t.Fatalf("the original is on timeline %s, but its archive has %s", timeline, got)
	}
	c.commit()
}
