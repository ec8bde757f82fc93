//go:build long

package postgresql

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/conformance/internal/rig"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
)

// This file tests where the files of a database are, and what repairs do to them.

// walDisk is where mountWALDisk mounts a disk that outlasts a loss of power. The mount does not.
const (
	walDisk      = "/run/wal"
	mountWALDisk = "mkdir -p " + walDisk + "; mount --bind /var/log/postgresql " + walDisk
)

// wantWALIn checks that a data directory has its WAL below a directory.
func (c *cluster) wantWALIn(m *rig.Member, data, home string) {
	c.tb.Helper()
	c.run(m, fmt.Sprintf(`set -x; test "$(dirname "$(readlink %[1]s/pg_wal)")" = %[2]s; ls %[1]s/pg_wal/0*`, data, home))
}

// awaitRemark waits until a node has a finding with all the texts. Without texts, it waits until
// the node has none of that kind.
func (c *cluster) awaitRemark(m *rig.Member, kind postgres.FindingKind, texts ...string) {
	c.tb.Helper()
	c.awaitInstance(m, func(i clones.Instance) bool {
		at := slices.IndexFunc(i.Database.Findings, func(f postgres.Finding) bool { return f.Kind == kind })
		if at < 0 || texts == nil {
			return at < 0 && texts == nil
		}
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(i.Database.Findings[at].Detail, text) })
	})
}

// failAhead turns the primary off after a row that no standby receives, so that it needs a rewind.
func (c *cluster) failAhead(meanwhile func()) *rig.Member {
	c.tb.Helper()
	primary, standbys := c.roles()
	for _, m := range standbys {
		c.check(m.Host.Drop("tcp sport 5432"))
	}
	c.check(c.query(floating, "SET synchronous_commit = local; INSERT INTO numbers VALUES (-1)"))
	meanwhile()
	c.check(primary.Service.PowerOff(), c.Cluster.Network.Heal())
	c.commit()
	return primary
}

// wantBeside checks which directories of repairs are beside the data directory.
func (c *cluster) wantBeside(m *rig.Member, want ...string) {
	c.tb.Helper()
	found, _ := filepath.Glob(c.data(m) + "~*") // the pattern is valid
	for i := range found {
		found[i] = strings.TrimPrefix(found[i], c.data(m))
	}
	found = slices.DeleteFunc(found, func(ending string) bool { return ending == "~reserve" })
	if !slices.Equal(found, want) {
		c.tb.Fatalf("%s has %q beside its data, want %q", m.Name, found, want)
	}
}

// The WAL directory and the node's own files last through a rewind, a copy and a move.
func TestWALDirectory(t *testing.T) {
	c := form(t, options{})
	data := postgres.DefaultDirectory(name)
	for _, m := range c.Members {
		c.run(m, mountWALDisk)
	}
	c.create(postgres.PropWALDirectory + "=" + walDisk)
	c.serve()
	for _, m := range c.Members {
		c.wantWALIn(m, data, walDisk)
		c.run(m, "cd "+data+"; mkdir -m 755 certs; echo "+m.Name+` | tee server.key certs/server.crt; ln -s certs/server.crt link.crt
			chown postgres server.key; chmod 400 server.key; chmod 644 certs/server.crt`)
	}
	intact := func(m *rig.Member, beside ...string) {
		t.Helper()
		c.verify()
		c.wantBeside(m, beside...)
		c.wantWALIn(m, data, walDisk)
		c.run(m, "set -x; cd "+data+`; test "$(sort -u server.key link.crt)" = `+m.Name+`; test -L link.crt
			test "$(stat --printf %U%a server.key certs certs/server.crt)" = postgres400root755root644`)
	}

	t.Log("a node returns without its WAL disk, and is rewound when that is mounted")
	m := c.failAhead(func() {})
	c.check(m.Service.Start())
	c.awaitInstance(m, func(i clones.Instance) bool { return strings.Contains(i.Database.Detail, "not mounted") })
	c.run(m, "test ! -e "+walDisk+"; "+mountWALDisk)
	intact(m, "~diverged")

	t.Log("the WAL disk of the primary is wiped")
	m, _ = c.roles()
	c.run(m, "rm -r "+walDisk+"/*")
	c.await(func() error {
		_, err := os.Stat(c.data(m) + "~old")
		return err
	})
	intact(m, "~old")

	t.Log("the WAL moves")
	const moved = "/var/lib/postgresql/wal"
	c.must("clone", "offline", name, "--yes", "--wait")
	c.must("clone", "set", name, postgres.PropWALDirectory+"="+moved)
	c.must("clone", "online", name, "--wait")
	c.verify()
	for _, m = range c.Members {
		c.wantWALIn(m, data, moved)
		c.run(m, `test -z "$(ls `+walDisk+`)"`)
	}
}

// Adoption asks before it empties unlogged tables, and gives all nodes the adopted WAL directory.
func TestAdoptStorage(t *testing.T) {
	t.Setenv("PROGRAMS", "")
	c := form(t, options{})
	const data, wal = "/var/lib/postgresql/mine", "/var/log/postgresql/wal"
	first, as := c.Members[0], "runuser -u postgres -- "+debianPrograms
	c.password = "as-it-was"
	c.run(first, as+"/initdb --no-sync --waldir "+wal+" "+data+"\n"+as+"/postgres --single -D "+data+
		` postgres <<<"ALTER ROLE postgres PASSWORD '`+c.password+`'; CREATE UNLOGGED TABLE fleeting AS SELECT 1"`)
	adopt := []string{"--adopt", first.Name + ":" + data, "--allow", "10.79.0.0/24"}
	c.wantRefusal(adopt, "unlogged")
	c.create(append(adopt, "--yes")...)
	c.awaitRemark(first, postgres.Unsupported, "unlogged tables in postgres")
	c.check(c.query(floating, "DROP TABLE fleeting"))
	c.serve()
	c.wantWALIn(first, data, wal)
	c.wantWALIn(c.Members[1], postgres.DefaultDirectory(name), wal)

	t.Log("a link that no property names lasts through a copy, and the kept directory has its WAL")
	c.must("clone", "switchover", name, c.Members[1].Name, "--yes", "--wait")
	c.verify()
	c.must("clone", "offline", name, "--yes", "--wait")
	c.must("clone", "set", name, postgres.PropWALDirectory+"=")
	c.run(first, "cd "+data+"; mv pg_wal/* "+wal+"; rmdir $(readlink pg_wal); ln -sfn "+wal+" pg_wal; rm clusd.member")
	c.must("clone", "online", name, "--wait")
	c.verify()
	c.wantWALIn(first, data, wal)
	c.wantWALIn(first, data+"~kept-*", wal)
	c.run(first, "rm -r "+data+"~kept-*")
	c.awaitRemark(first, postgres.WALRetained, wal)
}

// A new primary has the WAL that an absent standby needs, and no node keeps it afterwards.
func TestSlotsOnStandbys(t *testing.T) {
	c := start(t, options{}, parameters("wal_keep_size=0"))
	primary, standbys := c.roles()
	next, absent := standbys[0], standbys[1]
	var needed string
	c.check(absent.Service.PowerOff(), c.query(floating, "SELECT pg_walfile_name(pg_current_wal_lsn())", &needed))
	for range 6 {
		c.check(c.query(floating, switchWAL), c.query(floating, "CHECKPOINT"), c.query(next.Address(), "CHECKPOINT"))
	}
	for _, m := range []*rig.Member{next, primary} {
		c.awaitInstance(m, func(i clones.Instance) bool { return i.Database.Synchronous })
		c.must("clone", "switchover", name, m.Name, "--yes", "--wait")
		c.commit()
		c.check(c.query(floating, "CHECKPOINT"))
	}
	c.check(absent.Service.Start())
	c.verify()
	c.wantBeside(absent)
	for _, m := range c.Members {
		c.await(func() error {
			return errors.Join(c.query(floating, "CHECKPOINT"), c.query(m.Address(), "CHECKPOINT"),
				c.expect(m.Address(), "SELECT count(*) FROM pg_ls_waldir() WHERE name = '"+needed+"'", "0"))
		})
	}
}

// WAL that cannot be sent to a lost standby does not keep another standby from taking over.
func TestSwitchoverWithUnsentWAL(t *testing.T) {
	c := start(t, options{})
	_, standbys := c.roles()
	next, lost := standbys[0], standbys[1]
	c.hang(lost, "walreceiver")
	c.check(c.query(floating, "SELECT pg_logical_emit_message(true, 'filler', repeat('x', 20 << 20))"), lost.Service.PowerOff())
	c.must("clone", "switchover", name, next.Name, "--yes", "--wait")
	c.commit()
	c.check(lost.Service.Start())
	c.verify()
}

// A rewind replays from a checkpoint that lies far more than wal_keep_size before the fork.
func TestRewindUnderLoad(t *testing.T) {
	c := start(t, options{}, parameters("wal_keep_size=0", "max_wal_size=1GB"))
	c.check(c.populate(t.Context(), floating, number(t, "MEGABYTES", 500)))
	l := c.startLoad(t.Context(), floating, "--rate=100")
	c.verify()
	m := c.failAhead(func() {})
	c.check(m.Service.Start())
	c.verify()
	c.wantBeside(m, "~diverged")
	c.await(func() error { return l.check(m.Address()) })
}

const linkedPrograms = "/var/lib/postgresql/bin"

// startWithLinkedPrograms is start for replaceProgram.
func startWithLinkedPrograms(t *testing.T, more ...string) *cluster {
	t.Helper()
	c := form(t, options{})
	for _, m := range c.Members {
		c.run(m, "mkdir -m 755 "+linkedPrograms+"; ln -s "+debianPrograms+"/* "+linkedPrograms)
	}
	c.create(append(more, postgres.PropBinDirectory+"="+linkedPrograms)...)
	c.serve()
	return c
}

// replaceProgram puts a script in the place of a program. The original is in its PATH.
func (c *cluster) replaceProgram(m *rig.Member, program, script string) {
	c.tb.Helper()
	path := c.own(m, linkedPrograms+"/"+program)
	c.check(os.WriteFile(path+".new", []byte("#!/bin/sh\nexport PATH="+debianPrograms+":/bin\n"+script), 0o755), os.Rename(path+".new", path))
}

// A rewind that cannot connect is repeated. One that fails halfway is followed by a copy.
func TestFailedRewind(t *testing.T) {
	c := startWithLinkedPrograms(t)
	rewindWith := func(script string) *rig.Member {
		t.Helper()
		m := c.failAhead(func() {})
		c.replaceProgram(m, "pg_rewind", script)
		c.check(m.Service.Start())
		c.verify()
		return m
	}
	m := rewindWith(`if mkdir /var/lib/postgresql/tried; then set -- "$@" --source-server 'host=/run/postgresql port=1'; fi; exec pg_rewind "$@"`)
	c.wantBeside(m, "~diverged")
	m = rewindWith(`pg_rewind "$@"; : >$2/clusd.member; exit 1`)
	c.wantBeside(m, "~diverged", "~old")
}

// A rewind waits until the primary can read all its files. It recovers a server that has crashed.
func TestRewindAfterCrash(t *testing.T) {
	c := startWithLinkedPrograms(t, parameters("wal_keep_size=0", "max_slot_wal_keep_size=64MB", "max_wal_size=1GB"))
	m := c.failAhead(func() {
		for range 6 {
			c.check(c.query(floating, "SET synchronous_commit = local; "+switchWAL))
		}
	})
	primary, _ := c.roles()
	private := c.data(primary) + "/private"
	c.check(os.WriteFile(private, []byte("root's"), 0o600), m.Service.Start())
	c.awaitInstance(m, func(i clones.Instance) bool { return strings.Contains(i.Database.Detail, `"private"`) })
	// No server starts, and so none shuts down cleanly, until the recovery has run.
	c.replaceProgram(m, "postgres", `[ "$1" = --single ] && mkdir /var/lib/postgresql/recovered
		[ "$1" = -D ] && [ ! -e /var/lib/postgresql/recovered ] && exit 1; exec postgres "$@"`)
	c.check(signalAll(m, isServer, syscall.SIGKILL), os.Remove(private))
	c.verify()
	c.wantBeside(m, "~diverged")
}

// A standby that admits no query is rewound if it has diverged, and copied if its WAL is gone.
func TestRepairWithoutQueries(t *testing.T) {
	c := start(t, options{}, forgetful())
	silence := func(m *rig.Member) (release func()) {
		t.Helper()
		release, err := c.hold(floating, overflow)
		c.check(err, c.query(floating, "CHECKPOINT"), c.awaitWhole(), c.query(m.Address(), "CHECKPOINT"))
		return release
	}
	m, _ := c.roles()
	silence(m)
	c.check(c.failAhead(func() {}).Service.Start())
	c.verify()
	c.wantBeside(m, "~diverged")

	release := silence(m)
	c.leaveBehind(m)
	release()
	c.check(m.Service.Start())
	c.verify()
	c.wantMarked(m, "~old")
}

// A copy that meets a damaged page names the primary, and reads from a standby.
func TestDamagedPrimary(t *testing.T) {
	c := start(t, options{})
	primary, standbys := c.roles()
	var file string
	c.check(c.query(floating, "CREATE TABLE damaged AS SELECT 7 AS n"), c.query(floating, "CHECKPOINT"),
		c.query(floating, "SELECT pg_relation_filepath('damaged')", &file))
	c.run(primary, "echo damage | dd conv=notrunc bs=1 seek=4000 of="+postgres.DefaultDirectory(name)+"/"+file)
	m := standbys[0]
	c.check(m.Service.PowerOff(), c.wipe(m), m.Service.Start())
	c.awaitRemark(m, postgres.DataDamaged, primary.Name)
	c.await(c.checkReports)
	c.check(c.expect(m.Address(), "TABLE damaged", "7"), primary.Service.PowerOff(), c.wipe(primary), primary.Service.Start())
	c.verify()
	c.awaitRemark(m, postgres.DataDamaged)
}

func TestStorageFindings(t *testing.T) {
	t.Setenv("PROGRAMS", "")
	c := start(t, options{}, parameters("wal_level=logical"))
	primary, standbys := c.roles()
	execute := func(statements ...string) {
		t.Helper()
		for _, sql := range statements {
			c.check(c.query(floating, sql))
		}
	}
	for _, m := range c.Members {
		c.run(m, "install -d -o postgres /var/lib/postgresql/space")
	}
	c.run(primary, "cp -a /usr/lib/locale /run/locale; cp -a /run/locale/C.utf8 /run/locale/xx_XX.utf8; mount --bind /run/locale /usr/lib/locale")
	private, filler := c.data(primary)+"/private", c.own(standbys[1], "/filler")
	execute("CREATE TABLESPACE far LOCATION '/var/lib/postgresql/space'", "CREATE ROLE hasty", "ALTER ROLE hasty SET synchronous_commit = off",
		"CREATE DATABASE exotic TEMPLATE template0 LOCALE 'xx_XX.utf8'", "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')",
		switchWAL, switchWAL, switchWAL, switchWAL, switchWAL)
	c.check(os.WriteFile(private, []byte("root's"), 0o600), os.WriteFile(filler, make([]byte, 100<<20), 0o600))
	c.awaitRemark(primary, postgres.Unsupported, "tablespace far", "role hasty", "logical slot feed", "/private")
	c.awaitRemark(primary, postgres.WALRetained, "feed")
	c.awaitRemark(standbys[0], postgres.MissingOnNode, "xx_XX.utf8")
	c.awaitRemark(primary, postgres.MissingOnNode)
	free := c.fill(standbys[1])
	c.check(os.Remove(filler))
	c.awaitRemark(standbys[1], postgres.LowSpace, postgres.DefaultDirectory(name))
	free()

	execute("DROP TABLESPACE far", "DROP ROLE hasty", "DROP DATABASE exotic")
	c.check(os.Remove(private))
	c.awaitRemark(standbys[0], postgres.MissingOnNode)
	c.must("clone", "switchover", name, standbys[0].Name, "--yes", "--wait")
	c.awaitState(primary, postgres.Streaming)
	c.awaitRemark(primary, postgres.Unsupported)
	c.awaitRemark(primary, postgres.WALRetained, "feed")
	c.check(c.query(primary.Address(), "SELECT pg_drop_replication_slot('feed')"))
	c.verify()
}

// An outage of the repository fills all disks, with the default settings. Each remedy heals that.
func TestFullDisksHeal(t *testing.T) {
	c := startWithShare(t)
	for _, m := range c.Members {
		c.check(unix.Mount("", c.own(m, ""), "", unix.MS_REMOUNT, "size=700m"))
	}
	c.must(backupCommand("set", "--repository", share)...)
	c.must(backupCommand("now")...)
	fill := func(statement string) {
		for c.query(floating, statement) == nil { // the condition does the work
		}
	}
	c.check(os.Chmod(c.shared("archive"), 0))
	c.await(func() error {
		fill(switchWAL + "; CREATE TEMP TABLE t ()")
		return errors.Join(c.failsWith("is full", "status"), c.failsWith("default_transaction_read_only is on", "status"))
	})
	c.check(c.query(floating, "SELECT count(*) FROM numbers"), os.Chmod(c.shared("archive"), 0o750))
	c.verify()

	t.Log("a client uses the reserves up")
	c.check(os.Chmod(c.shared("archive"), 0))
	c.await(func() error { // a member that finds some room becomes the primary again
		fill("SET transaction_read_only = off; " + switchWAL)
		v, err := c.show()
		if err == nil && slices.ContainsFunc(v.Instances, func(i clones.Instance) bool { return i.Database == nil || !i.Database.AwaitsRoom() }) {
			return errors.New("a member has room")
		}
		return err
	})
	c.await(func() error {
		status, _ := c.Output(rig.CheckTimeout, "", "status") // it exits with a code for problems
		if !strings.Contains(status, "archiving fails") || strings.Contains(status, "clone promote") {
			return errors.New("status lacks the cause, or offers a forced promotion:\n" + status)
		}
		t.Log(status)
		return nil
	})
	c.must(backupCommand("off", "--yes")...)
	c.verify()
}
