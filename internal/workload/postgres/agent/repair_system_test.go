//go:build system || long

package agent_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

// diverge moves the role from one node to another, and leaves the first one down. It returns a row
// that only that node has, and that no standby has confirmed.
func (c *cluster) diverge(from, to *node) string {
	c.t.Helper()
	from.isolate()
	c.cut(to, from)
	unconfirmed := from.commitLocally()
	from.crash()
	c.reconnect()
	to.elect()
	to.commit()
	return unconfirmed
}

// A former primary with WAL that its successor lacks is rewound, and can be the primary again.
func TestRewind(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	a.writeFile("server.key", "the key of A")
	b.writeFile("server.key", "the key of B")
	id := a.exec("show cluster_name")
	unconfirmed := db.diverge(a, b)
	a.start()
	db.settle()
	if a.exec("show cluster_name") == id {
		t.Error("the rewound directory has the ID under which it has published a higher position")
	}
	a.checkRepairs(postgres.Rewinding)
	a.checkFile("server.key", "the key of A")
	if a.hasRow(unconfirmed) {
		t.Error("the rewound server has a row that the primary lacks")
	}
	if dropped, err := os.ReadDir(a.dir + "~diverged"); len(dropped) == 0 {
		t.Errorf("the WAL that the rewind has dropped is not kept: %v", err)
	}

	b.commit()
	b.crash()
	a.elect()
	db.settle()
}

// A former primary that has received the history of its successor, and has a checkpoint beyond the
// fork, cannot start as a standby. It is recovered and rewound, which is quicker than a copy.
func TestRewindOfServerThatCannotStart(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	a.isolate()
	db.cut(b, a)
	a.commitLocally()
	a.exec("checkpoint")
	db.diverge(a, b)
	const history = "pg_wal/00000003.history"
	a.writeFile(history, b.exec("select pg_read_file('"+history+"')"))
	a.start()
	db.settle()
	a.checkRepairs(postgres.Rewinding)
}

// No server starts in a directory whose rewind has failed halfway. It is copied.
func TestFailedRewindIsCopied(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	db.diverge(a, b)
	unreadable := filepath.Join(b.dir, "global", "of-root")
	db.must(os.WriteFile(unreadable, []byte("pg_rewind fails here"), 0o600))
	a.start()
	a.awaitState(postgres.Broken)
	db.must(os.Remove(unreadable))
	db.settle()
	a.checkRepairs(postgres.Rewinding, postgres.Copying)
	if kept := a.report().Kept; kept != "" {
		t.Errorf("%s is kept, although the primary has all its commits", kept)
	}
}

// A standby whose directory is unusable is copied, and keeps its own files.
func TestDamagedStandbyIsCopied(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	b.writeFile("server.key", "the key of B")
	for _, lost := range []string{"pg_wal", "global/pg_control", "pg_notify"} {
		t.Log("the standby loses", lost)
		a.commit()
		b.crash()
		b.forgetStates()
		db.must(os.RemoveAll(filepath.Join(b.dir, lost)))
		b.start()
		db.settle()
		b.checkRepairs(postgres.Copying)
		b.checkFile("server.key", "the key of B")
	}
}

// A standby that was wiped cannot be promoted, not even by force. It is copied when the primary is
// back.
func TestWipedStandby(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	a.crash()
	db.must(os.Rename(b.dir, b.dir+".gone")) // while its server runs
	b.awaitState(postgres.Empty)
	db.update(func() { db.named = b.name })
	b.refuse("it has no data to serve")
	db.update(func() { db.named = "" })
	a.start()
	a.elect()
	a.commit()
	db.settle()
}

// No copy replaces a directory that is not this database's.
func TestForeignDirectoryIsLeftAlone(t *testing.T) {
	t.Parallel()
	db := newCluster(t, 1, nil)
	a := db.nodes[0]
	db.mkdir("a/data")
	a.writeFile("letter.txt", "Dear reader")
	if err := a.tryStart(); err == nil || !strings.Contains(err.Error(), "is not empty: move it away") {
		t.Fatalf("the start returned %v", err)
	}
	a.checkFile("letter.txt", "Dear reader")
}

// loseCommit rolls the primary back by one acknowledged row, and returns its ID. The primary cannot
// notice so small a loss, because the standby is down. It stays down.
func (c *cluster) loseCommit(primary, standby *node) string {
	c.t.Helper()
	primary.isolate() // so the record's floor stays below the lost commit
	rollBack := primary.snapshot()
	lost := primary.commit()
	primary.crash()
	standby.crash()
	rollBack()
	c.rows.forget(lost)
	primary.start()
	primary.elect()
	primary.commit()
	return lost
}

// A directory with the only copy of an acknowledged commit is kept.
func TestDirectoryWithLostCommitsIsKept(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	lost := db.loseCommit(a, b)
	b.start()
	db.settle()
	b.awaitFinding(postgres.CommitsMissing, "may have commits that the primary has lost")
	b.checkKept(lost)
}

// It is also kept if it is damaged, so that the supervisor cannot tell how far it had got.
func TestDamagedDirectoryWithLostCommitsIsKept(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	lost := db.loseCommit(a, b)
	const control = "global/pg_control"
	saved := filepath.Join(db.dir, "pg_control")
	db.must(os.Rename(filepath.Join(b.dir, control), saved))
	b.start()
	db.settle()
	db.must(os.Rename(saved, filepath.Join(b.kept(), control)))
	b.checkKept(lost)
}

// A standby that an administrator promotes is stopped. Its directory is kept, with the commits that
// it has accepted meanwhile.
func TestStandbyPromotedByHandIsKept(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	db.wait(b.checkRows)
	b.isolate() // so the commit comes before the supervisor's next step
	b.exec("select pg_promote()")
	stray := b.commitLocally()
	b.rejoin()
	b.await("a kept directory", func(r postgres.Report) bool { return r.Kept != "" })
	a.commit()
	db.settle()
	b.checkKept(stray)
}

// A standby is copied if the primary has removed the WAL that it needs.
func TestStandbyTooFarBehindIsCopied(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, types.Properties{
		postgres.PropParameters: []string{"shared_buffers=4MB", "wal_keep_size=0", "max_slot_wal_keep_size=2MB"},
	})
	a, b := db.nodes[0], db.nodes[1]
	b.stop()
	b.forgetStates()
	for range 5 {
		a.commit()
		a.exec("select pg_switch_wal()")
	}
	a.exec("checkpoint")
	b.start()
	db.settle()
	b.checkRepairs(postgres.Copying)
}
