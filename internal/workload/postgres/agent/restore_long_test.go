//go:build long

package agent_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

func TestRestoreWithLargeSegments(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 1)
	a := db.nodes[0]
	db.mkdir(a.name)
	db.run(tool("initdb", "--pgdata", a.dir, "--data-checksums", "--locale=C.UTF-8", "--wal-segsize=64", "--auth=reject", "--no-sync"))
	db.properties[postgres.PropAdopt] = a.name + ":" + a.dir
	db.start()
	a.exec("create table orders (id int)")
	a.firstBackup()
	a.archiveRow()
	restoredFrom(t, db).start()
}

// pgBackRest repeats a file that fails for 15 s.
func TestRestoreSkipsBackupWithDamagedFile(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 1)
	db.adopt()
	a := db.nodes[0]
	older := a.firstBackup()
	newer := a.fullBackup()
	a.archiveRow()
	bundle, err := os.OpenFile(db.inRepository("backup/*/" + newer.Label + "/bundle/1")[0], os.O_WRONLY, 0)
	db.must(err)
	_, err = bundle.WriteAt(make([]byte, 4<<10), 16<<10)
	db.must(err)
	db.must(bundle.Close())
	restored := restoredFrom(t, db)
	answer := a.testRestore(postgres.RestoreTest{Token: "a"})
	if answer.Backup.Label != older.Label || len(answer.Skipped) != 1 || !strings.Contains(answer.Skipped[0], newer.Label) {
		t.Errorf("the result of a test is %+v", answer)
	}
	restored.start()
}

func TestRestoreWithManyPreparedTransactions(t *testing.T) {
	t.Parallel()
	const count = 1010
	db := newOriginal(t, 1)
	db.adopt()
	a := db.nodes[0]
	a.firstBackup()
	a.exec(fmt.Sprint("alter system set max_prepared_transactions = ", count))
	a.stop()
	db.start()
	var sql strings.Builder
	for i := range count {
		fmt.Fprintf(&sql, "begin; insert into orders values (-1); prepare transaction 't%d';", i)
	}
	a.exec(sql.String())
	a.archiveRow()
	restored := restoredFrom(t, db)
	restored.start()
	if got := restored.nodes[0].exec("select count(*) from pg_prepared_xacts"); got != fmt.Sprint(count) {
		t.Errorf("there are %s prepared transactions, want %d", got, count)
	}
}

// The archive lacks the history file of a timeline between the backup and the end.
func TestRestoreAcrossTimelines(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 1)
	db.adopt()
	a := db.nodes[0]
	first := a.firstBackup()
	var segment string
	for range 2 {
		a.stop()
		db.start()
		_, segment = a.archiveRow()
	}
	restored := restoredFrom(t, db)
	for _, file := range restored.inRepository("archive/*/*/*.history") {
		if timeline := strings.TrimSuffix(file[strings.LastIndex(file, "/")+1:], ".history"); timeline > first.FirstWAL[:8] && timeline < segment[:8] {
			restored.must(os.Remove(file))
			restored.start()
			return
		}
	}
	t.Fatalf("there is no timeline between %s and %s", first.FirstWAL, segment)
}

func TestRestoreOfEarlierEpoch(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 2)
	db.adopt()
	a, b := db.nodes[0], db.nodes[1]
	a.firstBackup()
	b.stop()
	dropped, _ := a.archiveRow()
	a.crash()
	between := time.Now().Format(time.RFC3339Nano)
	b.start()
	b.awaitState(postgres.Waiting)
	db.update(func() { db.named = b.name })
	db.must(b.promote())
	db.update(func() { db.named = "" })
	b.firstBackup()
	added, _ := b.archiveRow()

	earlier := restoredFrom(t, db)
	earlier.rows.forget(added)
	earlier.properties[postgres.PropRestoreTime] = between
	earlier.followAdvice("the archive ends with the commit at", "has replaced the data, and the next backup is of")
	newest := restoredFrom(t, db)
	newest.rows.forget(dropped)
	newest.start()
	if earlier.nodes[0].hasRow(added) || newest.nodes[0].hasRow(dropped) {
		t.Error("a restore has a row of the other epoch")
	}
}

// Neither a test nor a restore writes into a tablespace of the original.
func TestRestoreWithNewTablespace(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 1)
	db.adopt()
	a := db.nodes[0]
	a.firstBackup()
	a.archiveRow()
	place := db.mkdir("spaces") + "/one"
	db.mkdir("spaces/one")
	a.exec("create tablespace one location '" + place + "'")
	a.archiveRow()
	if fault := a.testRestore(postgres.RestoreTest{Token: "a"}).Fault; !strings.Contains(fault, "where a test must not write") {
		t.Errorf("the test has the fault %q", fault)
	}
	refused := restoredFrom(t, db).nodes[0]
	refused.start()
	refused.awaitFailedRestore(place + ", which is in use")
	refused.stop()

	a.exec("drop tablespace one")
	a.archiveRow()
	db.must(os.Remove(place))
	restoredFrom(t, db).start()
	a.fullBackup()
	if fault := a.testRestore(postgres.RestoreTest{Token: "b"}).Fault; fault != "" {
		t.Errorf("after a backup, the test has the fault %q", fault)
	}
}

// The node lacks what the original's configuration asks for.
func TestRestoreWithForeignConfiguration(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 1)
	db.adopt()
	a := db.nodes[0]
	a.firstBackup()
	// The running server has never started with these.
	a.writeFile("postgresql.auto.conf", "huge_pages = on\nhuge_page_size = 1GB\nshared_buffers = 900GB\nshared_preload_libraries = 'absent'\n")
	a.fullBackup()
	a.archiveRow()
	restored := restoredFrom(t, db)
	restored.start()
	restored.nodes[0].awaitFinding(postgres.SettingRefused, "shared_preload_libraries")
}

// A second cluster rehearses the restore while the original runs.
func TestRehearsalLeavesRepositoryAlone(t *testing.T) {
	t.Parallel()
	original := newOriginal(t, 1)
	original.adopt()
	a := original.nodes[0]
	a.firstBackup()
	a.archiveRow()
	original.wait(func() error {
		_, err := os.Stat(filepath.Join(original.dir, "repository/clusd.alive"))
		return err
	})

	trial := newCluster(t, 1, types.Properties{postgres.PropBackupRepository: original.properties[postgres.PropBackupRepository]})
	trial.hadData = true
	b := trial.nodes[0]
	b.start()
	b.replace(rule.Replacement{Action: postgres.RestoreInPlace})
	b.awaitFinding(postgres.BackupFailing, "a repository of its own")
	if stanzas := original.inRepository("archive/*"); len(stanzas) != 1 {
		t.Errorf("the repository has %q", stanzas)
	}
	a.archiveRow()
	a.fullBackup()
}
