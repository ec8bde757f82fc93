//go:build system || long

package agent_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/testkit/need"
	"clusd/internal/workload/postgres/agent"
)

// newOriginal returns a clone with a repository, whose instances are all offline.
func newOriginal(t *testing.T, size int) *cluster {
	t.Helper()
	need.Programs(t, "pgbackrest")
	db := newCluster(t, size, nil)
	db.properties[postgres.PropBackupRepository] = db.mkdir("repository")
	return db
}

// firstBackup waits for the backup that the schedule takes in the current epoch.
func (n *node) firstBackup() (first postgres.Backup) {
	n.c.t.Helper()
	n.c.wait(func() error {
		for _, first = range n.backupCall(postgres.BackupCall{Action: postgres.ListBackups}).Backups {
			if first.Stanza == "clusd-"+n.c.stored().Epoch && time.Now().After(first.Ended) {
				return nil
			}
		}
		return errors.New("there is no backup yet")
	})
	return first
}

func (n *node) fullBackup() postgres.Backup {
	n.c.t.Helper()
	return n.backupCall(postgres.BackupCall{Action: postgres.BackUpNow, Token: rand.Text(), Full: true}).Backups[0]
}

// archiveRow commits a row, and archives its segment. It returns the ID and that segment.
func (n *node) archiveRow() (id, segment string) {
	n.c.t.Helper()
	id = n.commit()
	segment = n.exec("select pg_walfile_name(pg_switch_wal() - 1)")
	n.awaitValue("select last_archived_wal >= '"+segment+"' from pg_stat_archiver", "t")
	return id, segment
}

// restoredFrom returns an offline clone that restores from its own copy of the original's repository.
// It must get all rows of the original.
func restoredFrom(t *testing.T, original *cluster) *cluster {
	t.Helper()
	c := newCluster(t, 1, nil)
	repository := filepath.Join(c.dir, "repository")
	c.run(exec.Command("cp", "--archive", original.properties.Text(postgres.PropBackupRepository), repository))
	c.properties[postgres.PropRestoreRepository] = repository
	for _, id := range original.rows.list() {
		c.rows.add(id)
	}
	return c
}

// inRepository returns the files of the cluster's repository that match a pattern.
func (c *cluster) inRepository(pattern string) []string {
	c.t.Helper()
	files, err := filepath.Glob(filepath.Join(c.dir, "repository", pattern))
	if err != nil || files == nil {
		c.t.Fatalf("the repository has no %s: %v", pattern, err)
	}
	return files
}

func (c *cluster) removeFromRepository(pattern string) {
	c.t.Helper()
	for _, file := range c.inRepository(pattern) {
		c.must(os.Remove(file))
	}
}

func archived(segment string) string { return "archive/*/*/*/" + segment + "-*" }

// awaitFailedRestore waits for a failure that has all of some texts, and returns it.
func (n *node) awaitFailedRestore(texts ...string) string {
	n.c.t.Helper()
	r := n.await("the end of the restore", func(r postgres.Report) bool { return r.State == postgres.Broken || n.score() != "" })
	for _, text := range texts {
		if r.State != postgres.Broken || !strings.Contains(r.Detail, text) {
			n.c.t.Fatalf("the restore has ended with %s, want a failure with %q", r.Summary(), text)
		}
	}
	return r.Detail
}

var advisedTime = regexp.MustCompile(`give the time (\S+Z)`)

// followAdvice starts a restore that must fail, and completes it with the time that the failure names.
func (c *cluster) followAdvice(texts ...string) {
	c.t.Helper()
	n := c.nodes[0]
	n.start()
	failure := n.awaitFailedRestore(texts...)
	advice := advisedTime.FindStringSubmatch(failure)
	if advice == nil {
		c.t.Fatalf("the failure names no time: %s", failure)
	}
	c.set(postgres.PropRestoreTime, advice[1])
	n.elect()
	c.settle()
}

func TestRestoreFromFaultyRepository(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 1)
	db.adopt()
	a := db.nodes[0]
	older := a.firstBackup()
	a.archiveRow()
	newer := a.fullBackup()
	second, _ := a.archiveRow()
	third, thirdSegment := a.archiveRow()
	last, lastSegment := a.archiveRow()
	afterAll := time.Now().Format(time.RFC3339Nano)
	wal, err := os.ReadFile(filepath.Join(a.dir, "pg_wal", lastSegment))
	db.must(err)
	a.isolate()
	a.crash() // a shutdown would archive a further segment

	for name, check := range map[string]func(c *cluster){
		"damaged backup": func(c *cluster) {
			c.removeFromRepository("backup/*/" + newer.Label + "/backup.manifest*")
			c.start()
		},
		"time after the last commit": func(c *cluster) {
			c.properties[postgres.PropRestoreTime] = afterAll
			c.followAdvice("the archive ends with the commit at")
		},
		"damaged record in the last segment": func(c *cluster) {
			file := c.inRepository(archived(lastSegment))[0]
			c.must(os.Remove(file))
			clear(wal[64:128])
			c.must(os.WriteFile(strings.TrimSuffix(file, ".zst"), wal, 0o644))
			c.rows.forget(last)
			c.followAdvice(lastSegment + " is damaged")
		},
		"hole after both backups": func(c *cluster) {
			c.removeFromRepository(archived(thirdSegment))
			c.rows.forget(third)
			c.rows.forget(last)
			c.followAdvice("the archive has a hole", "failed: backup "+newer.Label)
		},
		"backup without its WAL": func(c *cluster) {
			c.removeFromRepository(archived(newer.FirstWAL))
			for _, id := range []string{second, third, last} {
				c.rows.forget(id)
			}
			c.followAdvice(older.Label, newer.Label, newer.FirstWAL+" is missing")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(restoredFrom(t, db))
		})
	}
}

// The files of a backup have older limits than its WAL.
func TestRestoreKeepsLastLimits(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 1)
	a := db.nodes[0]
	a.installTemplate()
	a.writeFile("postgresql.auto.conf", "max_connections = 25\n")
	db.properties[postgres.PropAdopt] = a.name + ":" + a.dir
	db.start()
	a.firstBackup()
	raised := map[string]string{"max_connections": "31", "max_prepared_transactions": "3", "wal_level": "logical", "track_commit_timestamp": "on"}
	for name, value := range raised {
		a.exec("alter system set " + name + " = '" + value + "'")
	}
	a.stop()
	db.start()
	a.exec("begin; insert into orders values (-1); prepare transaction 'open'")
	id, _ := a.archiveRow()
	committed := "select pg_xact_commit_timestamp(xmin) from orders where id = " + id
	at := a.exec(committed)

	restored := restoredFrom(t, db)
	restored.start()
	n := restored.nodes[0]
	for name, want := range raised {
		if got := n.exec("show " + name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if got := n.exec(committed); got != at {
		t.Errorf("the time of the last commit is %q, want %q", got, at)
	}
	n.exec("commit prepared 'open'")
}

// testRestore begins a test, and returns its result.
func (n *node) testRestore(call postgres.RestoreTest) (answer postgres.RestoreTestAnswer) {
	n.c.t.Helper()
	call.Begin = true
	n.c.wait(func() error {
		if answer = agent.AskRestoreTest(n.instance, call); answer.Pending {
			return fmt.Errorf("the test is pending: %s", answer.Progress)
		}
		return nil
	})
	if _, err := os.Lstat(n.dir + "~test"); !errors.Is(err, os.ErrNotExist) {
		n.c.t.Fatalf("the test has left its directory: %v", err)
	}
	return answer
}

func TestRestoreTest(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 2)
	a, b := db.nodes[0], db.nodes[1]
	db.mkdir("b")
	left := db.mkdir("b/data~test")
	db.adopt()
	if _, err := os.Lstat(left); err == nil {
		t.Error("the directory of a test that has crashed remains")
	}
	backup := a.firstBackup()
	before := time.Now()
	_, segment := a.archiveRow()
	run := b.report().Run
	if answer := agent.AskRestoreTest(b.instance, postgres.RestoreTest{Token: "sound"}); !answer.Unknown {
		t.Errorf("a test has begun unasked: %+v", answer)
	}
	answer := b.testRestore(postgres.RestoreTest{Token: "sound"})
	if answer.Fault != "" || answer.Backup.Label != backup.Label || answer.LastCommit.Before(before) || answer.Seconds <= 0 {
		t.Errorf("the result is %+v", answer)
	}

	// The pipe holds the test up in its replay.
	file := db.inRepository(archived(segment))[0]
	db.must(os.Remove(file))
	db.must(unix.Mkfifo(file, 0o644))
	hold := func(token string) {
		db.wait(func() error {
			held := agent.AskRestoreTest(b.instance, postgres.RestoreTest{Token: token, Begin: true})
			if !strings.Contains(held.Progress, "replaying") {
				return fmt.Errorf("the test is not held up: %+v", held)
			}
			return nil
		})
	}
	fails := func(token, text string) {
		if fault := b.testRestore(postgres.RestoreTest{Token: token}).Fault; !strings.Contains(fault, text) {
			t.Errorf("the test %s has the fault %q, want %q", token, fault, text)
		}
	}
	hold("filling")
	if second := agent.AskRestoreTest(b.instance, postgres.RestoreTest{Token: "second", Begin: true}); !strings.Contains(second.Fault, "another test") {
		t.Errorf("a second test has the answer %+v", second)
	}
	var disk unix.Statfs_t
	db.must(unix.Statfs(db.dir, &disk))
	resize := func(bytes uint64) { db.must(unix.Mount("", db.dir, "", unix.MS_REMOUNT, fmt.Sprint("size=", bytes))) }
	resize((disk.Blocks-disk.Bfree)*uint64(disk.Bsize) + 200<<20)
	fails("filling", "MiB are free")
	fails("full", "MiB are free")
	resize(disk.Blocks * uint64(disk.Bsize))
	if b.report().Run != run {
		t.Error("the tests have restarted the standby")
	}

	hold("failover")
	a.crash()
	b.elect()
	fails("failover", "the test was ended")
	b.commit()
	db.settle()
}
