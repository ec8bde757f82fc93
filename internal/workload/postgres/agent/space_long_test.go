//go:build long

package agent_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/postgres"
)

// Each remedy ends an outage of the repository, in each stage and each layout.
func TestFullDisksHealWithTheRepository(t *testing.T) {
	for name, c := range map[string]struct {
		nodes                           int
		separateWAL, noPrimary, turnOff bool
	}{
		"three nodes, read-only, repaired":    {nodes: 3},
		"three nodes, no primary, turned off": {nodes: 3, noPrimary: true, turnOff: true},
		"one node, read-only, turned off":     {nodes: 1, turnOff: true},
		"one node, no primary, repaired":      {nodes: 1, noPrimary: true},
		"WAL disks, no primary, repaired":     {nodes: 2, separateWAL: true, noPrimary: true},
	} {
		t.Run(name, func(t *testing.T) {
			db := startOnSmallDisks(t, c.nodes, c.separateWAL, useRepository)
			db.awaitBackupCount(1)
			repair := db.breakArchive()
			db.fillUntilReadOnly(bulk)
			if c.noPrimary {
				db.fillUntilNoPrimary()
			}
			if c.turnOff {
				db.set(postgres.PropBackupRepository, "")
				db.awaitHealed()
				return
			}
			repair()
			db.awaitHealed().checkArchive()
		})
	}
}

// The standbys archive the backlog if the last primary is lost too.
func TestFullDisksHealWithoutTheLastPrimary(t *testing.T) {
	db := startOnSmallDisks(t, 3, false, useOwnArchive)
	db.awaitNoBacklog()
	repair := db.breakArchive()
	primary := db.fillUntilReadOnly(bulk)
	db.settle()
	db.wait(func() error { // the standbys run out of room first
		for _, n := range db.nodes {
			if n != primary && !n.report().AwaitsRoom() {
				return errors.Join(fmt.Errorf("%s has room", n.name), primary.write(override, bulk))
			}
		}
		return nil
	})
	primary.crash()
	repair()
	db.awaitHealed().checkArchive()
}

// The standby lacks the oldest segment of the backlog, and the primary is lost. The standby heals
// alone, and reports the hole.
func TestFullStandbyHealsPastLostSegment(t *testing.T) {
	db, segment, repair := startWithBacklog(t)
	a, b := db.nodes[0], db.nodes[1]
	db.settle()
	b.exec("checkpoint")
	a.crash()
	b.crash()
	b.useRoomUp()
	b.start()
	repair()
	db.awaitHealed().awaitFinding(postgres.ArchiveFailing, "a hole in the archive, from "+segment)
}

// A slot fills the disk. The finding names it, and its removal is the cure.
func TestFullDiskHealsWhenSlotIsDropped(t *testing.T) {
	db := startOnSmallDisks(t, 1, false, nil)
	a := db.nodes[0]
	a.exec("select pg_create_physical_replication_slot('forgotten', true)")
	oldest := filepath.Join(a.dir, "pg_wal", a.exec("select pg_walfile_name(restart_lsn) from pg_replication_slots"))
	db.fillUntilReadOnly(bulk)
	db.fillUntilNoPrimary()
	a.awaitFinding(postgres.WALRetained, "forgotten")
	_, err := os.Stat(oldest)
	db.must(err)
	a.awaitValue("select count(pg_drop_replication_slot(slot_name)) from pg_replication_slots", "1")
	db.awaitHealed()
}

// A table fills the data disks, while the WAL has its own. The primary goes on, and so do the
// standbys when the table is dropped.
func TestFullDataDisksHealWhenTableIsDropped(t *testing.T) {
	db := startOnSmallDisks(t, 2, true, func(c *cluster) {
		c.addParameters("wal_keep_size=0", "max_wal_size=8MB", "min_wal_size=2MB")
		c.resize("wal-a", "256m")
		c.resize("wal-b", "256m")
	})
	a := db.nodes[0]
	a.exec("create table big (filler text); alter table big alter filler set storage external")
	t.Log(a.writeUntilError("", "insert into big values (repeat('x', 1 << 19))"))
	db.nodes[1].awaitFinding(postgres.DiskFull, "is full")
	db.steerUntil(func(primary *node) error {
		_, err := primary.queryWith(override, "drop table if exists big")
		return err
	})
	db.awaitHealed()
}

// The WAL for a node that is down is given up before it stops the database for good.
func TestFullDiskGivesAbsentStandbyUp(t *testing.T) {
	db := startOnSmallDisks(t, 2, false, func(c *cluster) { c.addParameters("wal_keep_size=0", "max_wal_size=16MB", "min_wal_size=2MB") })
	b := db.nodes[1]
	b.stop()
	b.forgetStates()
	for range 400 { // twice as much as the disk holds
		db.steerUntil(func(primary *node) error { return primary.write("", bulk) })
	}
	db.awaitHealed()
	b.start()
	db.awaitHealed()
	b.checkRepairs(postgres.Copying)
}

// Temporary files and the leftovers of copies go before the database suffers for long.
func TestFullDiskLosesLeftovers(t *testing.T) {
	for _, place := range []string{"data/base/pgsql_tmp", "data~old", "data~copy"} {
		t.Run(filepath.Base(place), func(t *testing.T) {
			db := startOnSmallDisks(t, 1, false, nil)
			a := db.nodes[0]
			a.isolate()
			filler := filepath.Join(db.mkdir("a/"+place), "pgsql_tmp1.0")
			if err := os.WriteFile(filler, make([]byte, 96<<20), 0o644); err == nil && place != "data~old" {
				t.Fatal("the disk is not full")
			}
			a.crash()
			a.start()
			db.awaitHealed()
			if _, err := os.Stat(filler); err == nil {
				t.Errorf("%s is still there", filler)
			}
		})
	}
}

// A primary that stops for lack of room leaves the role to a standby with room, although it could
// delete some WAL and go on.
func TestFullPrimaryIsReplaced(t *testing.T) {
	db := startOnSmallDisks(t, 2, false, func(c *cluster) { c.resize("b", "512m") })
	a, b := db.nodes[0], db.nodes[1]
	for range 70 {
		db.must(a.write("", bulk))
	}
	a.exec("checkpoint")
	t.Log(a.writeUntilError("", bulk))
	db.steerUntil(func(primary *node) error {
		if primary != b {
			return errors.New("the primary is not replaced")
		}
		return nil
	})
	db.awaitHealed()
}

// A read-only primary leaves the role to a standby whose disk has grown.
func TestFullPrimaryYields(t *testing.T) {
	db := startOnSmallDisks(t, 2, false, useOwnArchive)
	db.breakArchive()
	full := db.fillUntilReadOnly(bulk)
	db.settle()
	for _, n := range db.nodes {
		if n != full {
			db.resize(n.name, "256m")
		}
	}
	primary := db.steerUntil(func(primary *node) error { return primary.write("", "select 1") })
	if primary == full {
		t.Fatal("the full disk has taken a write")
	}
	db.must(primary.checkRows())
}

// With a limit, an outage of the repository fills no disk. The hole is reported until a new backup.
func TestArchiveBacklogLimit(t *testing.T) {
	db := startOnSmallDisks(t, 2, false, func(c *cluster) {
		useRepository(c)
		c.addParameters("wal_keep_size=0", "max_wal_size=8MB", "min_wal_size=2MB")
		c.properties[postgres.PropArchiveBacklogLimit] = uint32(8)
	})
	a, b := db.nodes[0], db.nodes[1]
	db.awaitBackupCount(1)
	for range 10 {
		db.must(a.write("", bulk))
	}
	a.checkArchive() // it spares a backlog below the limit
	repair := db.breakArchive()
	for range 10 { // more than the disks hold
		for range 20 {
			db.must(a.write("", bulk))
		}
		a.awaitValue("select count(*) <= 8 from pg_ls_archive_statusdir() where name like '%.ready'", "t")
		a.exec("checkpoint")
		b.await("room", func(postgres.Report) bool { return b.finding(postgres.DiskFull) == "" })
	}
	a.awaitFinding(postgres.ArchiveFailing, "the archive has a hole")
	db.settle()
	a.crash()
	b.elect()
	b.awaitFinding(postgres.ArchiveFailing, "exceeded "+postgres.PropArchiveBacklogLimit)
	repair()
	db.awaitBackupCount(2)
	b.await("a sound archive", func(postgres.Report) bool { return b.finding(postgres.ArchiveFailing) == "" })
	db.settle()
}

// A burst is no finding, however many segments wait. An old segment is one.
func TestSlowArchive(t *testing.T) {
	db := newCluster(t, 1, nil)
	slow := filepath.Join(db.dir, "slow")
	db.must(os.WriteFile(slow, nil, 0o644))
	db.addParameters("archive_mode=on", "archive_command=test ! -e "+slow+" || sleep 1")
	db.adopt()
	a := db.nodes[0]
	for range 80 {
		db.must(a.write("", bulk))
	}
	archived := a.exec("select archived_count from pg_stat_archiver")
	a.awaitValue("select archived_count > "+archived+" + 1 from pg_stat_archiver", "t")
	if detail := a.finding(postgres.ArchiveSlow); detail != "" {
		t.Fatalf("a burst is reported: %s", detail)
	}
	for name := range strings.FieldsSeq(a.exec("select string_agg(name, ' ') from pg_ls_archive_statusdir()")) {
		_ = os.Chtimes(filepath.Join(a.dir, "pg_wal/archive_status", name), time.Time{}, time.Now().Add(-2*time.Minute)) // it may be archived
	}
	a.awaitFinding(postgres.ArchiveSlow, "more than a minute")
	db.must(os.Remove(slow))
	a.await("a quick archive", func(postgres.Report) bool { return a.finding(postgres.ArchiveSlow) == "" })
}

// The remains of a failed rewind fill the disk on which the copy needs room.
func TestRemainsMakeRoomForCopy(t *testing.T) {
	db := startOnSmallDisks(t, 2, true, nil)
	b, record := db.nodes[1], db.stored()
	b.stop()
	b.writeFile("clusd.member", fmt.Sprintf(`{"system":%q,"epoch":%q}`, record.System, record.Epoch))
	b.writeFile("own.key", "of the node")
	for i := 0; os.WriteFile(fmt.Sprintf("%s/pg_wal/00000001000000FF%08X", b.dir, i), make([]byte, 1<<20), 0o600) == nil; {
		i++
	}
	b.start()
	db.awaitHealed()
	b.checkFile("own.key", "of the node")
}
