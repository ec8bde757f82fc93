//go:build long

package postgresql

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"clusd/conformance/internal/rig"
)

// TestReported tries what users have reported of Patroni and CloudNativePG. After each scene the
// database must be whole, and have all acknowledged rows. The scenes share a cluster until one fails.
func TestReported(t *testing.T) {
	scenes := []struct {
		name string
		play func(c *cluster, primary *rig.Member, standbys []*rig.Member)
	}{
		{"StuckConsumer", stuckConsumer},
		{"PinnedVacuum", pinnedVacuum},
		{"OrphanedProcess", orphanedProcess},
		{"BrokenProgram", brokenProgram},
		{"OpenDirectory", openDirectory},
		{"RemovedDirectory", removedDirectory},
		{"EmptyWAL", emptyWAL},
		{"EndlessStart", endlessStart},
		{"HungReplay", hungReplay},
		{"DroppedDatabase", droppedDatabase},
	}
	for len(scenes) > 0 {
		left := len(scenes)
		t.Run("cluster", func(t *testing.T) {
			c := form(t, options{})
			c.create(parameters("wal_level=logical", "hot_standby_feedback=on", "wal_receiver_status_interval=1s",
				"wal_keep_size=32MB", "max_slot_wal_keep_size=64MB"))
			c.check(c.query(floating, "CREATE DATABASE shop"))
			c.database = "shop"
			c.serve()
			for ; len(scenes) > 0 && !t.Failed(); scenes = scenes[1:] {
				t.Run(scenes[0].name, func(t *testing.T) {
					c.tb = t
					primary, standbys := c.roles()
					scenes[0].play(c, primary, standbys)
					c.verify()
				})
				c.tb = t
			}
		})
		if len(scenes) == left { // no cluster was formed
			return
		}
	}
}

// titled recognizes the processes of a server by a part of their title.
func titled(part string) func(string) bool {
	return func(title string) bool { return isServer(title) && strings.Contains(title, part) }
}

// hang stops a process of a node's server for good.
func (c *cluster) hang(m *rig.Member, part string) {
	c.tb.Helper()
	list, err := processes(m, titled(part))
	if len(list) != 1 {
		c.tb.Fatalf("%s has %d processes named %s: %v", m.Name, len(list), part, err)
	}
	c.check(syscall.Kill(list[0], syscall.SIGSTOP))
}

// A shutdown waits for a logical consumer that stays connected, but confirms nothing.
// https://github.com/patroni/patroni/issues/3522
func stuckConsumer(c *cluster, primary *rig.Member, standbys []*rig.Member) {
	c.check(c.query(floating, "SELECT pg_create_logical_replication_slot('consumer', 'test_decoding')"))
	consumer := c.outside(c.tb.Context(), "pg_recvlogical", "--host", primary.Address(), "--slot=consumer", "--start", "--no-loop", "--file=-",
		"--dbname=dbname=shop options=-cwal_sender_timeout=0")
	c.check(c.network.Do(consumer.Start))
	c.tb.Cleanup(func() { _ = consumer.Wait() }) // it is killed
	c.await(func() error {
		return c.expect(floating, "SELECT state FROM pg_stat_replication WHERE application_name = 'pg_recvlogical'", "streaming")
	})
	c.check(consumer.Process.Signal(syscall.SIGSTOP))
	c.must("clone", "switchover", name, standbys[0].Name, "--yes", "--wait")
	c.await(func() error {
		return c.query(primary.Address(), "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = 'consumer'")
	})
}

// The slots of a former primary keep their xmin, which its feedback imposes on the next primary.
// https://github.com/cloudnative-pg/cloudnative-pg/issues/4802
func pinnedVacuum(c *cluster, _ *rig.Member, standbys []*rig.Member) {
	advances := func() {
		var now int
		c.check(c.query(floating, "SELECT txid_current()", &now))
		c.await(func() error {
			return c.expect(floating, fmt.Sprint("SELECT count(*) FROM pg_replication_slots WHERE xmin::text::bigint > ", now), "2")
		})
	}
	advances()
	c.passRole(standbys[0])
	advances()
}

// A process outlives its postmaster, and holds the shared memory that the next one needs.
// https://github.com/patroni/patroni/issues/1733
func orphanedProcess(c *cluster, primary *rig.Member, _ []*rig.Member) {
	c.hang(primary, "background writer")
	c.check(killProcess(primary, isPostmaster))
}

// The primary's node cannot run pg_controldata during a switchover.
// https://github.com/patroni/patroni/issues/3264
func brokenProgram(c *cluster, primary *rig.Member, standbys []*rig.Member) {
	program := debianPrograms + "/pg_controldata"
	if c.options.programs != "" {
		program = mountedPrograms + "/pg_controldata"
	}
	c.run(primary, "install /dev/null /run/empty; mount --bind /run/empty "+program)
	c.must("clone", "switchover", name, standbys[0].Name, "--yes")
	c.await(func() error { return c.expect(standbys[0].Address(), "pg_is_in_recovery()", "false") })
	c.commit()
	c.run(primary, "umount --lazy "+program)
}

// A tool has changed the mode of every data directory, which matters only at the next start.
// https://github.com/patroni/patroni/issues/2307
func openDirectory(c *cluster, _ *rig.Member, _ []*rig.Member) {
	for _, m := range c.Members {
		c.check(os.Chmod(c.data(m), 0o775))
	}
	c.must("clone", "offline", name, "--yes", "--wait")
	c.must("clone", "online", name)
}

// The directory of a running primary is deleted.
// https://github.com/patroni/patroni/issues/542
func removedDirectory(c *cluster, primary *rig.Member, _ []*rig.Member) {
	c.await(func() error { return os.RemoveAll(c.data(primary)) }) // the server may add a file meanwhile
}

// segmentsOf lists the files of WAL of a node.
func (c *cluster) segmentsOf(m *rig.Member) []string {
	files, _ := filepath.Glob(c.data(m) + "/pg_wal/" + strings.Repeat("[0-9A-F]", 24)) // the pattern is valid
	return files
}

// A server finds no checkpoint after a crash, because its files of WAL are empty. Here it is the
// primary, and the other nodes have lost power too.
// https://github.com/patroni/patroni/issues/2131
func emptyWAL(c *cluster, primary *rig.Member, _ []*rig.Member) {
	c.check(c.powerOffAll())
	for _, file := range c.segmentsOf(primary) {
		c.check(os.Truncate(file, 0))
	}
	c.check(c.startAll())
}

// A standby needs WAL that the primary has removed before it can answer its first query.
// https://github.com/patroni/patroni/issues/279
func endlessStart(c *cluster, _ *rig.Member, standbys []*rig.Member) {
	m := standbys[0]
	release, err := c.hold(floating, overflow)
	c.check(err, c.checkpointOn(m))
	c.leaveBehind(m)
	release()
	c.check(m.Service.Start())
}

// A synchronous standby receives, but its replay hangs. It alone has the last commits when the
// primary is lost.
// https://github.com/patroni/patroni/pull/1786
func hungReplay(c *cluster, primary *rig.Member, standbys []*rig.Member) {
	c.hang(standbys[0], "startup")
	c.check(standbys[1].Host.Drop("tcp sport 5432"))
	c.commit()
	c.check(primary.Service.PowerOff(), c.network.Heal())
	c.commit()
	c.check(primary.Service.Start())
}

// An administrator drops the database to which the probes connect. That is postgres for clusd.
// https://github.com/cloudnative-pg/cloudnative-pg/issues/5881
func droppedDatabase(c *cluster, primary *rig.Member, _ []*rig.Member) {
	undisturbed := c.undisturbed(primary)
	c.check(c.query(floating, "DROP DATABASE postgres WITH (FORCE)"))
	c.verify()
	undisturbed()
	c.losePrimary()
}
