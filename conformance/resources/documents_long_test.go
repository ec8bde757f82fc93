//go:build long

package resources

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
)

// The commands of these pages work in sequence, starting from fresh machines.
func TestDocuments(t *testing.T) {
	need.Programs(t, "age-keygen", "restic")
	all := machines(t, "NODE1", "NODE2", "NODE3", "WITNESS")
	followPage(t, all, "getting-started.md")
	settle := func() { all["NODE1"].must(t, "clusctl group wait 'Cluster Group' && clusctl group wait Web") }
	settle()
	all["NODE1"].must(t, "restic init")
	followPage(t, all, "backup.md")
	all["NODE1"].checkResticSnapshot(t)
	all["NODE3"].must(t, "systemctl stop clusd") // to be replaced
	settle()
	followPage(t, all, "operations.md")
	followPage(t, map[string]*machine{"RUNNING": all["NODE1"], "REPLACED": all["NODE3"]}, "backup.md")
	identity, err := all["NODE1"].run("cat recovery.key")
	if err != nil {
		t.Fatal(err)
	}
	all["NODE3"].must(t, "systemctl stop clusd && rm -rf /etc/clusd/* /var/lib/clusd/* && echo '"+identity+"' >recovery.key")
	followPage(t, map[string]*machine{"RUNNING": all["NODE1"], "RESTORED": all["NODE3"]}, "backup.md")
	followPage(t, all, "quorum.md")
	followPage(t, all, "cluster.md")

	all["NODE3"].lose(t)
	all["WITNESS"].lose(t)
	replacements := map[string]*machine{"NEW1": all["NODE1"], "NEW2": all["NODE2"]}
	for _, m := range replacements {
		m.replace(t)
	}
	all["NODE1"].must(t, "clusd backup state | grep -x '1 not configured'")
	all["NODE1"].must(t, "rm cluster.clusbak") // the restore uses the archive that restic has kept
	followPage(t, map[string]*machine{"FETCH": all["NODE1"]}, "backup.md")
	followPage(t, replacements, "backup.md")
	followPage(t, map[string]*machine{"FIRST": all["NODE1"], "OTHER": all["NODE2"]}, "backup.md")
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
	m.lose(t)
	_ = m.holder.Wait() // it was killed
	if err := errors.Join(os.RemoveAll(filepath.Join(m.dir, "lib")), m.boot()); err != nil {
		t.Fatal(err)
	}
}
