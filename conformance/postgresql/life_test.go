//go:build long

package postgresql

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/conformance/documents"
	"clusd/conformance/internal/seen"
	"clusd/conformance/nodes"
	"clusd/internal/api/postgres"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/sequence"
)

// followPage runs the commands of a section of a guide. names are replaced in them, in pairs.
func (c *cluster) followPage(page, section string, names ...string) {
	c.tb.Helper()
	steps, err := documents.Read("../../docs/guides/" + page)
	c.check(err)
	inTest, count := strings.NewReplacer(append(names, "shop", name)...), 0
	for _, step := range steps {
		if step.Machine != "CLIENT" || step.Section != section {
			continue
		}
		args := strings.Fields(inTest.Replace(step.Command))[1:]
		if !strings.Contains(step.Command, "--dry-run") && !strings.Contains(step.Command, " test ") && args[0] == "postgres" {
			args = append(args, "--yes")
		}
		began := time.Now()
		out, failed := c.Output(3*patience(), "", args...)
		if wrong := step.Wrong(out, failed); wrong != "" {
			c.tb.Fatal(wrong, failed)
		}
		c.tb.Logf("after %.1f s: clusctl %s\n%s", time.Since(began).Seconds(), strings.Join(args, " "), out)
		count++
	}
	if count == 0 {
		c.tb.Fatalf("%s has no commands in %q", page, section)
	}
}

// A database goes through its whole life as the manual says, while clients count their rows.
func TestWholeLife(t *testing.T) {
	newest := newestPrograms(t)
	backRest, err := filepath.Abs("../../.cache/pgbackrest")
	if err != nil {
		t.Fatal(err)
	}
	need.Programs(t, backRest+"/bin/pgbackrest")
	furnish := mountShare + "mkdir -p /run/backrest; mount --bind -o ro '" + backRest + "' /run/backrest; export PATH=/run/backrest/bin:$PATH\n"
	c := start(t, options{programs: newest, furnish: furnish, lease: 5 * time.Second}, postgres.PropBinDirectory+"="+debianPrograms, "--durability=strict")
	passphrase := filepath.Join(t.TempDir(), "passphrase")
	c.check(os.WriteFile(passphrase, []byte("\xef\xbb\xbfa passphrase of the backups\r\n"), 0o600))
	c.must(backupCommand("set", "--repository", share, "--passphrase-file", passphrase)...)
	authority := c.must("postgres", "certificate", name)

	t.Log("it fills, and its backups are proved")
	c.must(backupCommand("now")...)
	c.addBatches(3)
	c.followPage("postgresql-restore.md", "Prove a restore")

	t.Log("it is upgraded, taken back, and upgraded again")
	version, err := nodes.Output("", newest+"/postgres", "--version")
	c.check(err)
	major, _, _ := strings.Cut(strings.Fields(version)[2], ".")
	inTest := []string{"/opt/pg15/bin", debianPrograms, "/opt/pg18/bin", mountedPrograms, "--to 18", "--to " + major}
	const versionQuery = "current_setting('server_version_num')::int / 10000"
	c.followPage("postgresql-upgrade.md", "Prepare", inTest...)
	c.followPage("postgresql-upgrade.md", "Upgrade", inTest...)
	c.everywhere(versionQuery, major)
	c.verify()
	t.Log(c.longestPause())
	var before int
	c.check(c.query(floating, "SELECT max(n) FROM numbers", &before))
	upgraded, _ := c.roles()
	c.must("node", "pause", upgraded.Name) // so another node must return to its directory
	c.followPage("postgresql-upgrade.md", "Go back", inTest...)
	c.must("node", "resume", upgraded.Name)
	c.everywhere(versionQuery, "15")
	undone := time.Now()
	c.check(c.expect(floating, fmt.Sprint("SELECT count(*) FROM numbers WHERE n = ", before), "0"), c.expect(floating, countBatches, "300"))
	c.followPage("postgresql-upgrade.md", "Delete the old data", inTest...)
	c.followPage("postgresql-upgrade.md", "Upgrade", inTest...)
	c.follow("directory-kept", "--yes")
	c.wantRows(nil, undone)
	c.wantNoKept()

	t.Log("it loses a node, which is replaced")
	old, _ := c.roles()
	c.check(old.Service.PowerOff())
	c.commit()
	c.await(func() error { return c.ask("node", "evict", old.Name, "--yes") })
	c.wipeMachine(old)
	c.await(func() error { return c.Do(sequence.Action{Verb: sequence.Join, Nodes: []int{c.Number(old.Name)}}) })
	c.wantRows(nil, undone)

	t.Log("a table is dropped by mistake")
	c.must(backupCommand("now")...)
	rows, target := c.acknowledged.Since(undone), time.Now().UTC().Format(time.RFC3339Nano)
	c.check(c.query(floating, "DROP TABLE batches"))
	c.followPage("postgresql-restore.md", "Restore in place", "2030-01-31T14:05:00Z", target)
	restored := time.Now()
	c.wantRows(rows, restored)
	c.check(c.expect(floating, countBatches, "300"))

	t.Log("it loses all nodes")
	c.must(backupCommand("now")...)
	rows = append(rows, c.acknowledged.Since(restored)...)
	c.archivedRows()
	c.loseAllNodes()
	lost := time.Now()
	c.followPage("postgresql-restore.md", "After the loss of all nodes")
	c.must("group", "online", "Cluster Group")
	c.wantRows(rows, lost)
	c.everywhere(versionQuery, major)
	if c.must("postgres", "certificate", name) != authority {
		t.Error("the authority has changed")
	}
	c.must(backupCommand("test")...)
}

func (c *cluster) wantNoKept() {
	c.tb.Helper()
	for _, m := range c.Members {
		if found, _ := filepath.Glob(c.data(m) + "~[ks]*"); len(found) > 0 { // the pattern is valid
			c.tb.Fatalf("%s has kept %q", m.Name, found)
		}
	}
}

// Without backups, a database that has lost its data begins again only on request.
func TestRecreate(t *testing.T) {
	c := start(t, options{})
	c.check(c.failsWith("has not shown that it has no data", "postgres", "recreate", name, "--yes"))
	c.loseAllNodes()
	c.must("clone", "online", name)
	c.await(func() error { return c.failsWith("it has no backups", "status") })
	c.follow("database-needs-restore", "--yes")
	c.await(func() error { return c.expect(floating, "to_regclass('numbers') IS NULL", "true") })
}

// The archive and the repository of release 0.4.0 do not say that the database has had data.
func TestAllNodesOfEarlierReleaseAreLost(t *testing.T) {
	need.Programs(t, "pgbackrest")
	if err := nodes.Command("", "../compat/build-releases"); err != nil {
		t.Fatal(err)
	}
	c := start(t, options{furnish: mountShare, lease: 4 * time.Second, release: "../../.cache/bin/clusd-396bc96e"})
	c.must(backupCommand("set", "--repository", share)...)
	c.must(backupCommand("now")...)
	c.check(c.failsWith("needs a newer version of clusd", "postgres", "restore", name, "--in-place", "--yes"))
	for _, m := range c.Members {
		c.check(m.Install(nodes.Clusd())) // the nodes run it only after their loss
	}
	c.loseAndRestore()
}

// The data is lost while the cluster runs on: first with the record intact, and then with a clone that
// returns from an archive. Status says so each time, and its advice works.
func TestDataIsLost(t *testing.T) {
	need.Programs(t, "pgbackrest")
	c := start(t, options{furnish: mountShare})
	c.must(backupCommand("set", "--repository", share)...)
	archive := filepath.Join(c.memory, "cluster.clusbak")
	c.must("backup", "create", archive)
	var rows []seen.Event
	var since time.Time
	for _, deleted := range []bool{false, true} {
		c.must(backupCommand("now")...)
		rows = append(rows, c.acknowledged.Since(since)...)
		c.archivedRows()
		c.must("clone", "offline", name, "--yes", "--wait")
		for _, m := range c.Members {
			c.check(os.RemoveAll(filepath.Dir(c.data(m))))
		}
		since = time.Now()
		if deleted {
			c.skipSilence()
			c.must("resource", "rm", postgres.AddressName(name), "--yes")
			c.must("clone", "rm", name, "--yes")
			c.must("backup", "restore", archive, "--group", name, "--group", role, "--yes")
		}
		c.must("clone", "online", name)
		c.awaitOutput("no node has its data", "status")
		if written := c.acknowledged.Since(since); len(written) > 0 {
			t.Fatalf("a database without the data has accepted %d rows", len(written))
		}
		c.follow("database-needs-restore", "--yes")
		c.wantRows(rows, since)
	}
}
