//go:build system || long

package agent_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"clusd/internal/api/postgres"
)

// An outage of the archive fills all disks. The database serves reads, until a client insists on
// writing. The repair of the archive alone brings it back.
func TestFullDisksHealWithTheArchive(t *testing.T) {
	t.Parallel()
	db := startOnSmallDisks(t, 2, false, useOwnArchive)
	db.awaitNoBacklog()
	repair := db.breakArchive()
	db.fillUntilReadOnly(bulk)
	db.fillUntilNoPrimary()
	repair()
	db.awaitHealed().checkArchive()
}

// The last primary lacks the oldest segment of the backlog. Only the former one has it, which has
// diverged and cannot start. The database heals, and the archive gets that segment too.
func TestFullDiskHealsPastMissingSegment(t *testing.T) {
	t.Parallel()
	db, segment, repair := startWithBacklog(t)
	a, b := db.nodes[0], db.nodes[1]
	db.diverge(a, b)
	b.exec("checkpoint")
	const history = "pg_wal/00000003.history"
	forks := b.exec("select pg_read_file('" + history + "')")
	b.crash()
	b.useRoomUp()
	a.start()
	a.awaitValue("select pg_is_in_recovery()", "t") // it has replayed beyond the fork
	a.stop()
	a.writeFile(history, forks)
	a.start()
	b.start()
	db.fillUntilNoPrimary()
	repair()
	primary := db.awaitHealed()
	primary.awaitFinding(postgres.ArchiveFailing, "a hole in the archive, from "+segment)
	primary.awaitWholeArchive()
	_, err := os.Stat(filepath.Join(db.dir, "archive", segment))
	db.must(err)
}

// The primary has stopped while it archived a segment, so the archive refuses that from then on.
// The database heals, and keeps the segment until the archive takes it.
func TestFullDiskHealsPastRefusedSegment(t *testing.T) {
	t.Parallel()
	db := startOnSmallDisks(t, 1, false, useOwnArchive)
	a := db.nodes[0]
	a.checkArchive()
	repair := db.breakArchive()
	a.writeOldWAL()
	db.awaitLedgers(a)
	segment := a.oldestUnarchived()
	a.crash()
	a.useRoomUp()
	torn := filepath.Join(db.dir, "archive", segment)
	db.must(os.WriteFile(torn, nil, 0o644))
	repair()
	a.start()
	db.awaitHealed()
	a.awaitFinding(postgres.ArchiveFailing, segment)
	db.must(os.Remove(torn))
	a.checkArchive()
}

// A standby follows an idle primary, although its own WAL ends with the first part of a record that
// the new timeline has dropped.
func TestStandbyPassesTornRecord(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	a.exec("select pg_switch_wal()")
	a.commit()
	db.settle()
	b.isolate()
	db.cut(b, a)
	a.isolate()
	next := a.exec("select pg_walfile_name(pg_current_wal_lsn() + (1 << 20))")
	a.exec("set synchronous_commit = local; select pg_logical_emit_message(true, '', repeat('x', 1 << 20))")
	a.crash()
	db.must(os.Remove(filepath.Join(a.dir, "pg_wal", next))) // as if the disk had had no room for it
	b.rejoin()
	b.elect()
	db.reconnect()
	a.start()
	db.settle()
	a.checkRepairs()
}

// A table fills the disk. The advice of the finding lets the user drop it.
func TestFullDiskHealsWhenTableIsDropped(t *testing.T) {
	t.Parallel()
	db := startOnSmallDisks(t, 1, false, nil)
	a := db.nodes[0]
	a.exec("create table big (filler text); alter table big alter filler set storage external")
	db.steerUntil(func(*node) error {
		if a.finding(postgres.DiskFull) != "" {
			return nil
		}
		err := a.writeUntilError("", "insert into big values (repeat('x', 1 << 19))")
		return errors.Join(err, a.write("", bulk))
	})
	db.fillUntilReadOnly("insert into big values (repeat('x', 1 << 19))")
	session, err := a.connect(t.Context(), "")
	db.must(err)
	defer session.Close(t.Context())
	for _, sql := range []string{"SET default_transaction_read_only = off", "drop table big"} {
		_, err = session.Exec(t.Context(), sql).ReadAll()
		db.must(err)
	}
	db.awaitHealed()
}
