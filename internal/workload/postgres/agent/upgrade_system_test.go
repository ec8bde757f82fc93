//go:build system || long

package agent_test

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/testkit/need"
	"clusd/internal/workload/postgres/agent"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

func installedPrograms() string {
	return fmt.Sprintf("/usr/lib/postgresql/%d/bin", agent.Survey(cloneName, "any", nil).Major)
}

// newestVersion returns the programs of `make newest-postgresql` and their version.
func newestVersion(t *testing.T) (bin string, major int) {
	t.Helper()
	dir, err := filepath.Abs("../../../../.cache/postgresql")
	if err != nil {
		t.Fatal(err)
	}
	need.Programs(t, dir+"/bin/pg_upgrade")
	reachable := mountDisk(t) // PostgreSQL's account may be unable to enter the checkout
	if err = unix.Mount(dir, reachable, "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(reachable, unix.MNT_DETACH) })
	bin = reachable + "/bin"
	return bin, agent.Survey(cloneName, "any", types.Properties{postgres.PropBinDirectory: bin}).Major
}

func (c *cluster) wantMajor(want int) {
	c.t.Helper()
	for _, n := range c.nodes {
		n.awaitValue("select current_setting('server_version_num')::int / 10000", fmt.Sprint(want))
	}
}

// A check disturbs nothing, a failed upgrade leaves the old version serving, and an undo returns to it.
func TestMajorUpgrade(t *testing.T) {
	t.Parallel()
	bin, major := newestVersion(t)
	db := newCluster(t, 2, types.Properties{postgres.PropBinDirectory: installedPrograms()})
	db.properties[postgres.PropWALDirectory] = filepath.Join(db.dir, "wal")
	db.adopt()
	a, b := db.nodes[0], db.nodes[1]
	old, run := db.stored().Major, a.report().Run
	check := func(n *node, fault string) rule.Replacement {
		t.Helper()
		req := postgres.ReplaceRequest{Action: postgres.Upgrade, Major: major, Token: rand.Text()}
		if facts := n.facts(req); !strings.Contains(facts.Fault, fault) || fault == "" && facts.Fault != "" {
			t.Fatalf("the check on %s has the fault %q, want %q", n.name, facts.Fault, fault)
		}
		return rule.Replacement{ID: req.Token, Action: req.Action, Major: major}
	}
	check(b, "list both directories")
	db.set(postgres.PropBinDirectory, installedPrograms()+":"+bin)
	db.wait(func() error {
		if facts := b.facts(postgres.ReplaceRequest{Action: postgres.Upgrade, Major: major, Token: rand.Text()}); facts.Fault != "" {
			return fmt.Errorf("the standby is unfit: %s", facts.Fault)
		}
		return nil
	})
	check(a, "would empty the table public.orders") // the template has it from single-user mode
	a.exec("alter table orders rename to first; create table orders as table first; drop table first")
	a.exec(`create database "it's \ odd"`)
	a.exec("alter system set vacuum_defer_cleanup_age = 1")
	check(a, `"vacuum_defer_cleanup_age" in postgresql.auto.conf`)
	a.exec("alter system reset all")
	order := check(a, "")
	if r := a.report(); r.Run != run || r.PendingRestart {
		t.Fatalf("the checks have disturbed the primary: %s", r.Encode())
	}
	a.wantSiblings("~scratch-", 0)

	a.exec("create table refused (p regproc)")
	a.failToReplace(order, "public.refused.p")
	b.elect() // the former primary has WAL that pg_upgrade has written
	db.settle()
	b.exec("drop table refused")

	b.writeFile("own.key", "of the node")
	order = check(b, "")
	ended := b.load()
	b.replace(order)
	ended()
	db.must(b.checkRows())
	db.wantMajor(major)
	b.checkFile("own.key", "of the node")
	b.demote()
	a.elect()
	db.settle()

	b.replace(rule.Replacement{Action: postgres.Undo})
	db.wantMajor(old)
	b.commit()
	db.settle()
}

// A switchover restarts the former primary with the programs that BinDirectory names.
func TestOtherProgramsTakeEffectAtRestart(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	bin := db.mkdir("bin")
	db.run(exec.Command("cp", "--recursive", "--symbolic-link", installedPrograms()+"/.", bin))
	db.set(postgres.PropBinDirectory, bin)
	a.await("a pending restart", func(r postgres.Report) bool { return r.PendingRestart })
	a.demote()
	b.elect()
	db.settle()
	options, err := os.ReadFile(filepath.Join("/proc", a.exec("select split_part(pg_read_file('postmaster.pid'), E'\\n', 1)"), "cmdline"))
	db.must(err)
	if !strings.HasPrefix(string(options), bin+"/postgres") || a.report().PendingRestart || !b.report().PendingRestart {
		t.Fatalf("the former primary runs %.60q; the reports are %s and %s", options, a.report().Encode(), b.report().Encode())
	}
}

// Another ICU sorts otherwise. After the upgrade, the index must find every row.
func TestUpgradeRebuildsICUIndexes(t *testing.T) {
	t.Parallel()
	bin, major := newestVersion(t)
	db := newCluster(t, 1, types.Properties{postgres.PropBinDirectory: installedPrograms() + ":" + bin})
	db.adopt()
	a := db.nodes[0]
	a.exec("alter table orders rename to first; create table orders as table first; drop table first")
	a.exec(`create table words (w text collate "und-x-icu" primary key);
		insert into words select convert_from(decode(to_hex(x), 'hex'), 'UTF8') from generate_series(x'f09f8c80'::bigint, x'f09fafbf'::bigint) x
		where x & 192 = 128 and x & 49152 = 32768`)
	req := postgres.ReplaceRequest{Action: postgres.Upgrade, Major: major, Token: rand.Text()}
	if facts := a.facts(req); facts.Fault != "" || !strings.Contains(strings.Join(facts.Notes, ";"), "another ICU") {
		t.Fatalf("the check gives %+v", facts)
	}
	a.replace(rule.Replacement{ID: req.Token, Action: req.Action, Major: major})
	const missed = "set enable_seqscan = off; select count(*) from words a where (select count(*) from words b where b.w = a.w) <> 1"
	if got := a.exec(missed); got != "0" {
		t.Errorf("the index misses %s rows", got)
	}
	a.awaitValue("select count(*) from pg_collation where collname = 'und-x-icu' and collversion = pg_collation_actual_version(oid)", "1")
}
