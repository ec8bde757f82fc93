//go:build long

package agent_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/testkit/need"
	"clusd/internal/workload/postgres/rule"
)

// Most of these tests are slow because pgBackRest repeats a failed read or write after 15 s.

// TestNewestBackRest repeats the tests of the repository with the program of `make newest-pgbackrest`.
func TestNewestBackRest(t *testing.T) {
	dir, err := filepath.Abs("../../../../.cache/pgbackrest")
	if err != nil {
		t.Fatal(err)
	}
	need.Programs(t, dir+"/bin/pgbackrest")
	reachable := mountDisk(t) // PostgreSQL's account may be unable to enter the checkout
	if err = unix.Mount(dir, reachable, "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(reachable, unix.MNT_DETACH) })
	t.Setenv("PATH", reachable+"/bin:"+os.Getenv("PATH"))
	t.Run("Proof", testRepositoryProof)
	t.Run("MissingWAL", testMissingWALCausesFullBackup)
	t.Run("EarlierStanza", testEarlierStanzaExpires)
	t.Run("DamagedBackup", testDamagedBackupIsReplaced)
	t.Run("DamagedWAL", testDamagedWALCausesFullBackup)
	t.Run("FullRepository", testFullRepositoryHeals)
}

// zero overwrites a block near the start of a file.
func (b *backedUp) zero(pattern string) {
	b.t.Helper()
	b.run(exec.Command("dd", "if=/dev/zero", "of="+b.file(pattern), "bs=64", "seek=1", "count=1", "conv=notrunc"))
}

// limit leaves the repository some free bytes.
func (b *backedUp) limit(free uint64) {
	b.t.Helper()
	var disk unix.Statfs_t
	b.must(unix.Statfs(b.repository.Location, &disk))
	size := (disk.Blocks-disk.Bfree)*uint64(disk.Bsize) + free
	b.must(unix.Mount("", b.repository.Location, "", unix.MS_REMOUNT, fmt.Sprint("size=", size)))
}

func TestDamagedBackupIsReplaced(t *testing.T) { testDamagedBackupIsReplaced(t) }

// The repository is encrypted. The older backup is not expired while it is the only sound one.
func testDamagedBackupIsReplaced(t *testing.T) {
	t.Helper()
	b := startBackedUp(t, 1, "correct horse #1")
	for passphrase, want := range map[string]string{"": "is encrypted", "wrong horse": "does not decrypt"} {
		r := postgres.Repository{Location: b.repository.Location, Passphrase: passphrase}
		wantFault(t, callRepository(t, b.primary, postgres.BackupCall{Action: postgres.WriteProof, Repository: r}), want)
	}
	b.mustBackUp(true)
	b.mustBackUp(false)
	list := b.awaitKinds("full full incr")
	b.zero("backup/*/" + list[1].Label + "/bundle/1")
	b.limit(1 << 20) // so the replacement fails
	b.set(postgres.PropBackupKeep, uint32(1))
	b.primary.awaitFinding(postgres.BackupFailing, list[2].Label+" is damaged, and its backup has failed")
	b.awaitKinds("full+ full! incr!")

	b.limit(1 << 30)
	b.revisit()
	b.awaitKinds("full+")
	b.awaitNoFinding()
}

func TestFullRepositoryHeals(t *testing.T) { testFullRepositoryHeals(t) }

func testFullRepositoryHeals(t *testing.T) {
	t.Helper()
	b := startBackedUp(t, 1, "")
	encrypted := postgres.Repository{Location: b.repository.Location, Passphrase: "hush"}
	wantFault(t, callRepository(t, b.primary, postgres.BackupCall{Action: postgres.WriteProof, Repository: encrypted}), "not encrypted")
	b.primary.exec("create table filler as select gen_random_uuid() from generate_series(1, 50000)") // so expiry frees enough
	b.mustBackUp(false)
	b.primary.exec("drop table filler")
	b.mustBackUp(true)
	before := b.awaitKinds("full incr full")
	b.limit(1 << 20)
	if fault := b.backUp(true); !strings.Contains(fault, "unable to write") {
		t.Fatalf("the backup has ended with %q", fault)
	}
	if left, _ := filepath.Glob(b.repository.Location + "/backup/*/*F"); len(left) != 2 {
		t.Fatalf("the failed backup has kept its room: %q", left)
	}
	b.limit(0)
	b.primary.awaitFinding(postgres.BackupFailing, "its backup has failed")

	b.set(postgres.PropBackupKeep, uint32(1))
	b.wait(func() error { // nobody orders the backup again
		if list := b.awaitKinds("full+"); !list[0].Began.After(before[2].Began) {
			return fmt.Errorf("the only backup is still %s", list[0].Label)
		}
		return nil
	})
	b.awaitNoFinding()
}

func TestDamagedWALCausesFullBackup(t *testing.T) { testDamagedWALCausesFullBackup(t) }

func testDamagedWALCausesFullBackup(t *testing.T) {
	t.Helper()
	b := startBackedUp(t, 1, "")
	b.primary.commit()
	segment := b.primary.exec("select pg_walfile_name(pg_current_wal_lsn())")
	wantFault(t, callRepository(t, b.primary, postgres.BackupCall{Action: postgres.FlushArchive}), "")
	b.zero("archive/*/*/*/" + segment + "-*")
	b.set(postgres.PropBackupVerifySchedule, "1s")
	b.primary.awaitFinding(postgres.BackupFailing, "a restore stops at the WAL "+segment)
	b.awaitKinds("full? full+")
	b.awaitNoFinding()
}

func TestEarlierStanzaExpires(t *testing.T) { testEarlierStanzaExpires(t) }

func testEarlierStanzaExpires(t *testing.T) {
	t.Helper()
	b := startBackedUp(t, 1, "")
	b.set(postgres.PropBackupKeep, uint32(1))
	b.primary.stop()
	for _, dir := range []string{"archive", "backup"} { // as if the epoch had changed
		b.must(os.Rename(b.file(dir+"/clusd-*"), filepath.Join(b.repository.Location, dir, "clusd-01d")))
	}
	b.start()
	b.awaitKinds("full full")
	b.mustBackUp(true)
	b.awaitKinds("full full+") // the first is of the earlier series
	b.update(func() {
		b.record = b.decode(b.record).WithoutWayBack(rule.Discard{Token: "a", At: time.Now()}).Encode()
	})
	b.awaitKinds("full+")
	for _, dir := range []string{"archive", "backup"} {
		b.wait(func() error {
			if left, _ := filepath.Glob(filepath.Join(b.repository.Location, dir, "*")); len(left) != 1 {
				return fmt.Errorf("the stanzas are %q", left)
			}
			return nil
		})
	}
	// Release 0.4.0 needs this file.
	text, err := os.ReadFile(b.file("clusd.json"))
	b.must(err)
	if r := b.stored(); string(text) != fmt.Sprintf(`{"clone":"shop","system":%q,"epoch":%q}`, r.System, r.Epoch) {
		t.Errorf("clusd.json has %s", text)
	}
}
