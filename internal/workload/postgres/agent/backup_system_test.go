//go:build system || long

package agent_test

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/internal/testkit/need"
	"clusd/internal/workload/postgres/agent"
	"clusd/resmon/types"
)

// backedUp is a cluster with a repository on a disk of its own.
type backedUp struct {
	*cluster
	repository postgres.Repository
	primary    *node
}

// startBackedUp returns when the first backup is complete.
func startBackedUp(t *testing.T, size int, passphrase string) *backedUp {
	t.Helper()
	need.Programs(t, "pgbackrest")
	r := postgres.Repository{Location: mountDisk(t), Passphrase: passphrase}
	c := startCluster(t, size, types.Properties{
		postgres.PropBackupRepository: r.Location, postgres.ForBackup + postgres.FieldPassphrase: passphrase,
	})
	c.run(makeDirectory(r.Location))
	b := &backedUp{c, r, c.nodes[0]}
	b.revisit()
	b.awaitKinds("full")
	return b
}

// set changes a property of the primary's instance.
func (b *backedUp) set(name string, value any) {
	b.t.Helper()
	b.properties[name] = value
	if done, err := b.primary.instance.(types.Reloader).Reload(b.t.Context(), b.primary.resource()); !done || err != nil {
		b.t.Fatalf("%s is not applied: %v", name, err)
	}
}

// revisit has the primary visit the repository at once, as after any change of a property.
func (b *backedUp) revisit() {
	b.t.Helper()
	next := "100d"
	if b.properties.Text(postgres.PropBackupFullSchedule) == next {
		next = "101d"
	}
	b.set(postgres.PropBackupFullSchedule, next)
}

// callRepository sends a call to the instance of a node, or to the type if n is nil.
func callRepository(tb testing.TB, n *node, call postgres.BackupCall) (answer postgres.BackupAnswer) {
	tb.Helper()
	in, err := json.Marshal(call)
	if err != nil {
		tb.Fatal(err)
	}
	var out []byte
	if n == nil {
		out, _ = agent.Kind().Code.(types.TypeController).TypeControl(tb.Context(), control.CallPostgreSQLRepository, in)
	} else {
		out, _ = n.instance.(types.Controller).Control(tb.Context(), control.CallPostgreSQLBackup, in)
	}
	if err = json.Unmarshal(out, &answer); err != nil {
		tb.Fatal(err)
	}
	return answer
}

// backUp orders a backup, and returns why it has failed.
func (b *backedUp) backUp(full bool) string {
	b.t.Helper()
	call := postgres.BackupCall{Action: postgres.BackUpNow, Token: rand.Text(), Full: full}
	var answer postgres.BackupAnswer
	b.wait(func() error {
		if answer = callRepository(b.t, b.primary, call); answer.Pending {
			return errors.New("the backup is pending")
		}
		return nil
	})
	return answer.Fault
}

func (b *backedUp) mustBackUp(full bool) {
	b.t.Helper()
	if fault := b.backUp(full); fault != "" {
		b.t.Fatal(fault)
	}
}

// awaitKinds waits for a list of backups. In it, ! marks an unusable backup, ? one after which WAL
// is missing, and + a sound one that is verified.
func (b *backedUp) awaitKinds(want string) (list []postgres.Backup) {
	b.t.Helper()
	b.wait(func() error {
		answer := callRepository(b.t, nil, postgres.BackupCall{Action: postgres.ListBackups, Repository: b.repository})
		list = answer.Backups
		var kinds []string
		for _, backup := range list {
			switch {
			case backup.Unusable != "":
				backup.Kind += "!"
			case backup.MissingWAL != "":
				backup.Kind += "?"
			case !backup.Verified.IsZero():
				backup.Kind += "+"
			}
			kinds = append(kinds, backup.Kind)
		}
		if got := strings.Join(kinds, " "); got != want {
			return fmt.Errorf("the backups are %q, want %q: %s", got, want, answer.Fault)
		}
		return nil
	})
	return list
}

func (b *backedUp) awaitNoFinding() {
	b.t.Helper()
	b.primary.await("sound backups", func(r postgres.Report) bool {
		return !slices.ContainsFunc(r.Findings, func(f postgres.Finding) bool {
			return f.Kind == postgres.BackupFailing || f.Kind == postgres.ArchiveFailing
		})
	})
}

// file returns the only file of the repository that matches a pattern.
func (b *backedUp) file(pattern string) string {
	b.t.Helper()
	found, err := filepath.Glob(filepath.Join(b.repository.Location, pattern))
	if len(found) != 1 {
		b.t.Fatalf("%s matches %q: %v", pattern, found, err)
	}
	return found[0]
}

func wantFault(tb testing.TB, answer postgres.BackupAnswer, want string) {
	tb.Helper()
	if !strings.Contains(answer.Fault, want) || want == "" && answer.Fault != "" {
		tb.Errorf("the fault is %q, want %q", answer.Fault, want)
	}
}

func TestRepositoryProof(t *testing.T) { testRepositoryProof(t) }

// The proof needs no database, and leaves nothing behind.
func testRepositoryProof(t *testing.T) {
	t.Helper()
	need.Programs(t, "pgbackrest")
	shared, private, readOnly := mountDisk(t), mountDisk(t), mountDisk(t)
	for _, dir := range []string{shared, private} {
		if err := makeDirectory(dir).Run(); err != nil {
			t.Fatal(err)
		}
	}
	call := func(action postgres.BackupAction, node, dir, want string) {
		t.Helper()
		wantFault(t, callRepository(t, nil, postgres.BackupCall{
			Action: action, Repository: postgres.Repository{Location: dir, Passphrase: "hush"}, Token: "T", Node: node, Nodes: []string{"A", "B"},
		}), want)
	}
	call(postgres.WriteProof, "A", shared, "")
	call(postgres.WriteProof, "B", readOnly, "Permission denied")
	call(postgres.WriteProof, "B", private, "")
	call(postgres.ReadProofs, "A", shared, "does not see what B has written")
	call(postgres.WriteProof, "B", shared, "")
	call(postgres.ReadProofs, "A", shared, "")
	for _, dir := range []string{shared, private, readOnly} {
		call(postgres.RemoveProofs, "A", dir, "")
		if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
			t.Errorf("the proof has left %v: %v", left, err)
		}
	}
}

func TestMissingWALCausesFullBackup(t *testing.T) { testMissingWALCausesFullBackup(t) }

// A failover alone is no damage. The new primary notices the segment that is deleted afterwards.
func testMissingWALCausesFullBackup(t *testing.T) {
	t.Helper()
	b := startBackedUp(t, 2, "")
	b.primary.commit()
	b.primary.crash()
	b.primary = b.nodes[1]
	b.primary.elect()
	b.primary.commit()
	wantFault(t, callRepository(t, b.primary, postgres.BackupCall{Action: postgres.FlushArchive}), "")
	b.set(postgres.PropBackupVerifySchedule, "1s")
	first := b.awaitKinds("full+")[0]
	b.set(postgres.PropBackupVerifySchedule, "7d")

	b.must(os.Remove(b.file("archive/*/*/*/" + first.FirstWAL + "-*")))
	b.revisit()
	b.primary.awaitFinding(postgres.BackupFailing, "it needs the WAL "+first.FirstWAL)
	b.awaitKinds("full! full+")
	b.awaitNoFinding()
}
