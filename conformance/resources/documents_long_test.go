//go:build long

package resources

import (
	"strings"
	"testing"

	"clusd/internal/testkit/need"
)

// The commands of these pages work in sequence, starting from fresh machines.
func TestDocuments(t *testing.T) {
	need.Programs(t, "age-keygen", "restic")
	all := machines(t, "NODE1", "NODE2", "NODE3", "WITNESS")
	node1, node3 := all["NODE1"], all["NODE3"]
	followPage(t, all, "guides/cluster.md", "Three machines")
	settle := func() { node1.must(t, "clusctl group wait 'Cluster Group' && clusctl group wait Web") }
	settle()
	followPage(t, all, "reference/nodes.md")
	node1.must(t, "restic init")
	followPage(t, all, "guides/backup.md")
	node1.checkResticSnapshot(t)
	followPage(t, all, "reference/backups.md")
	node1.must(t, "clusctl group set Web FailoverThreshold=0")
	followPage(t, map[string]*machine{"ARCHIVE": node1, "NODE1": node1}, "guides/restore.md")
	node1.must(t, "clusctl backup diff cluster.clusbak Web")

	node3.must(t, "systemctl stop clusd") // to be replaced
	settle()
	followPage(t, all, "guides/operations.md")
	followPage(t, map[string]*machine{"MEMBER": node1, "REPLACED": node3}, "guides/node-lost.md")
	identity, err := node1.run("cat recovery.key")
	if err != nil {
		t.Fatal(err)
	}
	node3.must(t, "systemctl stop clusd && rm -rf /etc/clusd/* /var/lib/clusd/* && echo '"+identity+"' >recovery.key")
	followPage(t, map[string]*machine{"MEMBER": node1, "REBUILT": node3}, "guides/restore.md")
	followPage(t, all, "guides/quorum.md")
	followPage(t, all, "guides/cluster.md", "Removing a node")
	node3.await(t, "clusd backup state", "^1 not configured")
	node3.must(t, "clusd join 192.0.2.11 --token "+node1.newToken(t)+" && systemctl start clusd")
	node3.lose(t)
	node1.await(t, "clusctl node list", "NODE3 +Down")
	followPage(t, map[string]*machine{"EVICTING": node1}, "guides/node-lost.md")
	node1.must(t, "clusd evict WITNESS")

	all["WITNESS"].lose(t)
	replacements := map[string]*machine{"NEW1": node1, "NEW2": all["NODE2"]}
	for _, m := range replacements {
		m.replace(t)
	}
	node1.must(t, "clusd backup state | grep -x '1 not configured'")
	node1.must(t, "rm cluster.clusbak") // the restore uses the archive that restic has kept
	followPage(t, map[string]*machine{"FETCH": node1}, "guides/backup.md")
	followPage(t, replacements, "guides/restore.md")
	followPage(t, map[string]*machine{"RESTORED": all["NODE2"]}, "guides/restore.md")
	node1.await(t, "clusctl login --host 192.0.2.11 --user admin", "^Saved in") // the accounts work as before
	followPage(t, map[string]*machine{"FIRST": node1, "OTHER": all["NODE2"], "RESTORED": all["NODE2"]}, "guides/restore.md")
}

// The page for a stuck group frees a resource that cannot be stopped. The node repeats the stop only
// after 30 s.
func TestFailedStopDocument(t *testing.T) {
	node := newServer(t)
	node.must(t, "touch /run/server.conf && clusctl group online Web --wait")
	node.must(t, "touch /run/server.hangs && clusctl group offline Web --yes")
	node.await(t, "clusctl status", `resource "Server" cannot be stopped on NODE1`)
	followPage(t, map[string]*machine{"OWNER": node}, "guides/group-stuck.md")
	node.await(t, "clusctl status", `group "Web" is Failed`)
	followPage(t, map[string]*machine{"FIXED": node}, "guides/group-stuck.md")
}

// After a forced quorum without the primary's node, the page for a missing primary makes PostgreSQL
// accept writes again.
func TestNoPrimaryDocument(t *testing.T) {
	need.Programs(t, "psql", "runuser")
	need.Files(t, "/usr/lib/postgresql")
	all := machines(t, "NODE1", "NODE2")
	primary, standby := all["NODE1"], all["NODE2"]
	primary.form(t, standby)
	primary.must(t, "clusctl postgres create shop --address 192.0.2.100/24")
	primary.await(t, "clusctl clone show shop", `(?m)^NODE1 .* primary +primary`)
	primary.await(t, "clusd status", `(?m)^\S+ +NODE1 .* yes .*\n\S+ +NODE2 .* no `) // the vote follows the primary
	primary.must(t, "runuser -u postgres -- psql -c 'CREATE TABLE kept (n int)'")
	primary.lose(t)
	standby.await(t, "clusd status", "without a lease")
	standby.must(t, "systemctl stop clusd")
	if out, err := standby.watch("clusd run --force-quorum --confirm NODE2", func(out string) bool { return strings.Contains(out, "serving") }); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	standby.must(t, "systemctl start clusd")
	standby.await(t, "clusctl status", `lacks\s+its\s+primary`)
	standby.await(t, "runuser -u postgres -- psql -Atc 'SELECT pg_is_in_recovery()'", `(?m)^t$`)
	followPage(t, map[string]*machine{"RUNNING": standby, "STANDBY": standby}, "guides/no-primary.md")
	standby.await(t, "runuser -u postgres -- psql -c 'INSERT INTO kept VALUES (1)'", "INSERT 0 1")
}

// checkResticSnapshot checks that the recipe for restic copies the writer's components, and neither
// the replica nor its key.
func (m *machine) checkResticSnapshot(t *testing.T) {
	t.Helper()
	out, err := m.run("restic ls latest")
	for path, want := range map[string]bool{
		"/etc/clusd/clusd.yaml\n": true, "/var/lib/clusd/users.json\n": true, "/var/lib/clusd/backup/current.clusbak\n": true,
		"/var/lib/clusd/db": false, "/var/lib/clusd/run": false,
	} {
		if err != nil || strings.Contains(out, path) != want {
			t.Fatalf("the snapshot has %q: %t, %v\n%s", path, !want, err, out)
		}
	}
}

// replace kills the machine and boots a new one in its place. Only the administrator's home
// directory is kept.
func (m *machine) replace(t *testing.T) {
	t.Helper()
	if err := m.Reinstall(); err != nil {
		t.Fatal(err)
	}
	m.furnish(t)
}
