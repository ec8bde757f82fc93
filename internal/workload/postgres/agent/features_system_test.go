//go:build system || long

package agent_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/internal/testkit/need"
	"clusd/internal/workload/postgres/agent"
	"clusd/resmon/types"
)

// The first node creates the database, and the other one copies it.
func TestCreation(t *testing.T) {
	t.Parallel()
	db := newCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	a.start()
	a.awaitState(postgres.Empty)
	if why := a.objection(); !strings.Contains(why, "B has not shown that it has none") {
		t.Errorf("while B is down, the objection of A is %q", why)
	}
	b.start()
	a.elect()
	db.settle()
	a.checkRepairs()
	b.checkRepairs(postgres.Copying)
	a.exec("create table orders (id int)")
	a.commit()
	a.crash()
	b.elect()
	db.settle()
}

// A running server gets the valid settings of a change, and none of the others.
func TestSettings(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 1, nil)
	a := db.nodes[0]
	db.set(postgres.PropParameters, []string{"shared_buffers=4MB", "work_mem=7MB", "deadlock_timeout=soon"})
	a.awaitValue("show work_mem", "7MB")
	a.awaitFinding(postgres.SettingRefused, "deadlock_timeout")

	db.set(postgres.PropParameters, []string{"shared_buffers=6MB"})
	a.await("a pending restart", func(r postgres.Report) bool { return r.PendingRestart })
	a.stop()
	a.start()
	a.elect()
	db.settle()
	a.awaitValue("show shared_buffers", "6MB")

	a.exec("alter system set synchronous_commit = off")
	a.exec("select pg_reload_conf()")
	db.wait(func() error {
		altered, err := os.ReadFile(filepath.Join(a.dir, "postgresql.auto.conf"))
		if err == nil && !strings.Contains(string(altered), "# clusd sets this: synchronous_commit") {
			return errors.New("ALTER SYSTEM has lowered synchronous_commit")
		}
		return err
	})
	a.awaitValue("show synchronous_commit", "on")
}

// The owner of an application logs on to each server with TLS, and verifies it with one authority.
func TestApplicationWithTLS(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, types.Properties{
		postgres.PropTLS: postgres.TLSRequired, postgres.PropTLSSecret: "a long random text",
		postgres.PropDatabase: "store", postgres.PropOwnerPassword: password,
	})
	authority := filepath.Join(db.dir, "authority.pem")
	db.must(os.WriteFile(authority, []byte(db.nodes[0].report().Authority), 0o600))
	for _, n := range db.nodes {
		db.wait(func() error {
			_, err := n.queryWith("user=store dbname=store sslmode=verify-full sslrootcert="+authority, "select 1")
			return err
		})
		if _, err := n.queryWith("sslmode=disable", "select 1"); err == nil || !strings.Contains(err.Error(), "rejects connection") {
			t.Errorf("a session without TLS on %s returned %v", n.name, err)
		}
	}
}

// The supervisor restores its own role, and reports the troubles that it cannot cure.
func TestTroublesInSQL(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 1, nil)
	a := db.nodes[0]
	a.exec("create unlogged table cache (id int)")
	a.exec("alter role " + postgres.Role + " nologin nosuperuser")
	a.exec("select pg_terminate_backend(pid) from pg_stat_activity where usename = '" + postgres.Role + "'")
	a.awaitValue("select rolcanlogin and rolsuper from pg_roles where rolname = '"+postgres.Role+"'", "t")
	a.exec("alter database postgres set default_transaction_read_only = on")
	a.awaitFinding(postgres.NoCommits, "default_transaction_read_only")
	a.awaitFinding(postgres.Unsupported, "unlogged tables in postgres")
}

// In maintenance mode, the supervisor does not restart a server.
func TestMaintenance(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 1, nil)
	a := db.nodes[0]
	db.update(func() { a.maintenance = true })
	db.must(a.scope.Signal(unix.SIGKILL))
	if r := a.awaitState(postgres.Broken); !strings.Contains(r.Detail, "maintenance mode prevents its start") {
		t.Errorf("the detail is %q", r.Detail)
	}
	db.update(func() { a.maintenance = false })
	a.awaitState(postgres.Primary)
	db.settle()
}

// An existing database becomes the primary, and its WAL moves to the directory for WAL.
func TestAdoption(t *testing.T) {
	t.Parallel()
	db := newCluster(t, 2, nil)
	a := db.nodes[0]
	a.installTemplate()
	if found := agent.Survey(cloneName, a.name, a.resource().Properties); len(found.Faults) != 1 || !strings.Contains(found.Faults[0], "adopt it") {
		t.Errorf("the survey without Adopt has found %q", found.Faults)
	}

	db.properties[postgres.PropAdopt] = a.name + ":" + a.dir
	db.properties[postgres.PropWALDirectory] = filepath.Join(db.dir, "wal")
	if found := agent.Survey(cloneName, a.name, a.resource().Properties); found.Faults != nil {
		t.Errorf("the survey has found %q", found.Faults)
	}
	db.start()
	for _, n := range db.nodes {
		wal, err := os.Readlink(filepath.Join(n.dir, "pg_wal"))
		if filepath.Dir(wal) != n.resource().Properties.Text(postgres.PropWALDirectory) {
			t.Errorf("the WAL of %s is in %q: %v", n.name, wal, err)
		}
	}
}

// backupCall sends a call to the instance, and repeats it while the answer is pending.
func (n *node) backupCall(call postgres.BackupCall) (answer postgres.BackupAnswer) {
	n.c.t.Helper()
	in, err := json.Marshal(call)
	n.c.must(err)
	n.c.wait(func() error {
		out, status := n.instance.(types.Controller).Control(n.c.t.Context(), control.CallPostgreSQLBackup, in)
		answer = postgres.BackupAnswer{}
		if status != 0 || json.Unmarshal(out, &answer) != nil || answer.Fault != "" {
			n.c.t.Fatalf("%s on %s returned %s with status %d", call.Action, n.name, out, status)
		}
		if answer.Pending {
			return fmt.Errorf("%s is pending", call.Action)
		}
		return nil
	})
	return answer
}

// A restore has the rows of the backup and of the archive, also across a failover and a rewind.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	need.Programs(t, "pgbackrest")
	db := newCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	repository := db.mkdir("repository")
	db.properties[postgres.PropBackupRepository] = repository
	db.adopt()
	a.backupCall(postgres.BackupCall{Action: postgres.BackUpNow, Token: "first"})
	if listed := b.backupCall(postgres.BackupCall{Action: postgres.ListBackups}).Backups; len(listed) == 0 || listed[0].Kind != "full" {
		t.Fatalf("the backups are %+v", listed)
	}
	a.commit()
	db.diverge(a, b)
	a.start()
	db.settle()
	b.backupCall(postgres.BackupCall{Action: postgres.FlushArchive})

	restored := newCluster(t, 1, types.Properties{postgres.PropRestoreRepository: repository})
	for _, id := range db.rows.list() {
		restored.rows.add(id)
	}
	restored.start()
}
