//go:build long

package postgresql

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
	"clusd/internal/api/postgres"
)

// startWithOwnArchive uses the command of PostgreSQL's manual, which refuses a file that exists. The
// files "fail" and "hang" in the share trouble it.
func startWithOwnArchive(t *testing.T) (c *cluster, awaitComplete func()) {
	t.Helper()
	c = startWithShare(t, "archive_mode=on", fmt.Sprintf(
		"archive_command=while test -e %[1]s/hang; do sleep 1; done; test ! -e %[1]s/fail && test ! -f %[1]s/%%f && cp '%%p' %[1]s/%%f", share))
	var from, to, timeline int64
	c.check(c.query(floating, "SELECT pg_current_wal_lsn() - '0/0'", &from))
	return c, func() {
		t.Helper()
		var history string
		c.commit()
		c.check(c.query(floating, `SELECT l - '0/0', ('x' || t)::bit(32)::int, pg_read_file('pg_wal/' || t || '.history')
			FROM pg_switch_wal() l, left(pg_walfile_name(l), 8) t`, &to, &timeline, &history))
		for _, file := range filesOfHistory(history, timeline, from, to) {
			c.awaitPath(c.shared(file))
		}
	}
}

func (c *cluster) awaitPath(path string) {
	c.tb.Helper()
	c.await(func() error {
		_, err := os.Stat(path)
		return err
	})
}

func (c *cluster) currentSegment() (segment string) {
	c.tb.Helper()
	c.commit()
	c.check(c.query(floating, "SELECT pg_walfile_name(pg_current_wal_lsn())", &segment))
	return segment
}

func (c *cluster) awaitSynchronous() {
	c.tb.Helper()
	c.commit()
	c.await(func() error {
		return errors.Join(c.checkReports(),
			c.expect(floating, "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'", fmt.Sprint(len(c.Members)-1)))
	})
}

// Unarchived WAL survives a restart in place, and reaches a standby that is copied later.
func TestArchiveOfFreshStandby(t *testing.T) {
	c, awaitComplete := startWithOwnArchive(t)
	fresh, standbys := c.roles()
	old := standbys[0]
	c.passRole(old)
	awaitComplete()
	if aside, _ := filepath.Glob(c.data(old) + "~archive/*/0*"); aside != nil {
		t.Fatalf("the switchover has archived %q twice", aside)
	}

	c.check(os.WriteFile(c.shared("fail"), nil, 0o644), fresh.Service.PowerOff(), c.wipe(fresh))
	first := c.currentSegment()
	c.addBatches(5)
	c.awaitRemark(old, postgres.ArchiveFailing, "status 1")
	c.check(signalAll(old, isPostmaster, syscall.SIGKILL))
	c.commit()
	c.check(fresh.Service.Start())
	c.awaitSynchronous()
	pending, _ := filepath.Glob(c.data(old) + "/pg_wal/archive_status/????????????????????????.ready")
	for _, status := range append(pending, first) {
		c.awaitPath(c.data(fresh) + "/pg_wal/" + filepath.Base(status)[:24])
	}
	c.addBatches(1, fresh)
	c.await(c.CheckVoters)
	c.check(old.Service.PowerOff())

	// The old primary has archived one file, but nobody has heard of that.
	c.check(nodes.Command("", "cp", c.data(old)+"/pg_wal/"+first, c.shared(first)), os.Remove(c.shared("fail")))
	awaitComplete()
	c.awaitRemark(fresh, postgres.ArchiveFailing, "does not take", first)
	c.check(os.Remove(c.shared(first)))
	c.awaitRemark(fresh, postgres.ArchiveFailing)
	c.awaitPath(c.shared(first))
}

func TestArchiveThatHangs(t *testing.T) {
	c, awaitComplete := startWithOwnArchive(t)
	old, standbys := c.roles()
	awaitComplete()
	c.check(os.WriteFile(c.shared("hang"), nil, 0o644))
	c.addBatches(6, standbys...)
	c.awaitRemark(old, postgres.ArchiveFailing, "hangs")
	c.addBatches(1, standbys...)
	c.must("clone", "switchover", name, standbys[0].Name, "--yes", "--wait")
	c.check(os.Remove(c.shared("hang")))
	awaitComplete()
	c.verify()
	c.await(func() error { return c.expect(old.Address(), "current_setting('wal_keep_size')", "64MB") })
}

// awaitBackups waits until the function accepts the list of backups, which is not empty.
func (c *cluster) awaitBackups(accept func(first, last postgres.Backup) bool) {
	c.tb.Helper()
	var list postgres.BackupList
	c.await(func() error {
		out, err := c.Output(rig.CheckTimeout, "", backupCommand("list", "-o", "json")...)
		if err = errors.Join(err, json.Unmarshal([]byte(out), &list)); err != nil {
			return err
		}
		if n := len(list.Backups); n == 0 || !accept(list.Backups[0], list.Backups[n-1]) {
			return fmt.Errorf("the backups are %+v", list.Backups)
		}
		return nil
	})
}

// A hole that no running member can fill is reported, and a backup follows it. The old primary fills
// it when it returns.
func TestArchiveWithHole(t *testing.T) {
	c := startWithShare(t)
	old, standbys := c.roles()
	heir := standbys[0]
	c.must(backupCommand("set", "--repository", share)...)
	c.must(backupCommand("now")...)
	c.check(os.Chmod(c.shared("archive"), 0))
	lost := c.currentSegment()
	c.addBatches(2, heir)
	target := c.databaseTime()
	c.commit()
	c.check(old.Service.PowerOff(), os.Remove(c.data(heir)+"/pg_wal/"+lost))
	c.check(os.Chmod(c.shared("backup"), 0), os.Chmod(c.shared("archive"), 0o750))
	c.awaitRemark(heir, postgres.ArchiveFailing, "hole", lost)
	c.awaitRemark(heir, postgres.BackupFailing, "Permission denied")
	c.check(os.Chmod(c.shared("backup"), 0o750))
	c.awaitBackups(func(_, last postgres.Backup) bool { return last.FirstWAL > lost })
	c.awaitRemark(heir, postgres.ArchiveFailing)
	c.check(c.failsWith("the archive has a hole", restoreCommand("--from", name, "--time", target, "--nodes", heir.Name)...))

	c.check(old.Service.Start())
	c.await(func() error {
		if found, _ := filepath.Glob(c.shared("archive/*/*/*/" + lost + "-*.zst")); found == nil {
			return errors.New("the archive lacks " + lost)
		}
		return nil
	})
	c.must("clone", "set", copyName, postgres.PropRestoreTime+"=")
	c.await(func() error { return c.expect(copyHost, countBatches, "200") })
}

// A repository is neither replaced by a mount point, nor shared by two histories or databases.
func TestBackupRepositoryIdentity(t *testing.T) {
	c := startWithShare(t, "max_prepared_transactions=7")
	primary, _ := c.roles()
	unchanged := c.undisturbed(c.Members...)
	c.check(c.failsWith("mount or create it", backupCommand("set", "--repository", share+"/missing")...))
	c.must("clone", "set", name, postgres.PropBackupRepository+"="+share)
	c.awaitBackups(func(postgres.Backup, postgres.Backup) bool { return true })
	unchanged()

	c.run(primary, "umount --lazy "+share)
	c.addBatches(1)
	c.check(c.failsWith("mount it", backupCommand("now")...))
	c.awaitRemark(primary, postgres.ArchiveFailing, "fails")
	c.run(primary, fmt.Sprintf(`test -z "$(ls %s)"; mount --bind %s %[1]s`, share, c.shared("")))
	c.awaitRemark(primary, postgres.ArchiveFailing)

	// A new clone of the same directories begins with a forced promotion.
	c.must("clone", "offline", name, "--yes", "--wait")
	c.must("resource", "rm", postgres.AddressName(name), "--yes")
	c.must("clone", "rm", name, "--yes")
	c.must(c.creation("--yes", "--adopt", primary.Name+":"+postgres.DefaultDirectory(name), parameters("max_prepared_transactions=7"),
		postgres.PropBackupRepository+"="+share)...)
	c.awaitBackups(func(first, last postgres.Backup) bool { return first.Stanza != last.Stanza && last.Kind == "full" })
	c.commit()
	c.addBatches(1)
	c.check(c.query(floating, "CREATE SUBSCRIPTION s CONNECTION 'host=/nowhere' PUBLICATION p WITH (connect = false)"),
		c.query(floating, "ALTER SUBSCRIPTION s ENABLE"))
	rows := c.acknowledged.Since(time.Time{})

	c.must(restoreCommand("--from", name, parameters())...)
	lost, err := c.missing(copyHost, rows)
	c.check(err, lossOf("the restored database", lost), c.expect(copyHost, countBatches, "200"),
		c.expect(copyHost, "SELECT subenabled FROM pg_subscription", "false"),
		c.expect(copyHost, "current_setting('max_prepared_transactions')", "7"), os.Symlink(".", c.shared("alias")),
		c.failsWith("belongs to another database", "postgres", "backup", "set", copyName, "--repository", share+"/alias"))
}
