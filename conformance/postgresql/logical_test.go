//go:build long

package postgresql

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/internal/seen"
	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
)

const createSlot = "SELECT pg_create_logical_replication_slot('feed', 'test_decoding', failover => true)"

// consume runs pg_recvlogical on the slot feed until the test ends. It returns the file of changes.
func (c *cluster) consume() string {
	ctx, file := c.tb.Context(), filepath.Join(c.tb.TempDir(), "changes")
	c.running.Go(func() {
		for ; ctx.Err() == nil; nodes.Sleep(ctx, 300*time.Millisecond) {
			cmd := exec.CommandContext(ctx, c.options.programs+"/pg_recvlogical", "--start", "--no-loop", "--slot=feed", "--file", file,
				"--status-interval=1", "--fsync-interval=1", "--dbname", "user=postgres dbname=postgres connect_timeout=2 tcp_user_timeout=3000 host="+floating)
			if cmd.Env = []string{"PGPASSWORD=" + c.password}; c.network.Do(cmd.Start) == nil {
				_ = cmd.Wait() // it ends with each primary
			}
		}
	})
	return file
}

// The consumer of a failover slot gets every acknowledged row, and none that a failover drops.
func TestLogicalSlots(t *testing.T) {
	c := start(t, options{programs: newestPrograms(t)}, parameters("wal_level=logical"))
	c.everywhere("current_setting('hot_standby_feedback')", "off")
	c.check(c.query(floating, createSlot))
	began, file := time.Now(), c.consume()
	consumed := func() {
		t.Helper()
		c.commit()
		rows := c.acknowledged.Since(began)
		c.await(func() error {
			content, err := os.ReadFile(file)
			if strings.Contains(string(content), ":-1\n") {
				t.Fatal("the consumer has a row that no standby had")
			}
			return errors.Join(err, checkConsumed(file, rows))
		})
	}
	synchronized := func() {
		t.Helper()
		const ready = `SELECT count(*) FROM pg_replication_slots
			WHERE failover AND NOT temporary AND invalidation_reason IS NULL AND (synced OR NOT pg_is_in_recovery())`
		for _, m := range c.Members {
			c.await(func() error { // a slot advances at such records, which the server otherwise writes every 15 s
				return errors.Join(c.query(floating, "SELECT pg_log_standby_snapshot()"), c.expect(m.Address(), ready, "1"))
			})
		}
		c.verify()
		consumed()
	}
	synchronized()

	t.Log("the primary crashes, and restarts as a standby first")
	first, standbys := c.roles()
	c.check(signalAll(first, isServer, syscall.SIGKILL))
	synchronized()

	t.Log("a switchover and a restart, each with a switchover back as soon as that is accepted")
	for _, away := range [][]string{{"clone", "switchover", name, standbys[0].Name, "--yes", "--wait"}, {"postgres", "restart", name, "--yes"}} {
		c.must(away...)
		c.await(func() error { return c.ask("clone", "switchover", name, first.Name, "--yes") })
		c.await(func() error { return c.expect(first.Address(), "pg_is_in_recovery()", "false") })
		consumed()
		synchronized()
	}

	t.Log("a failover, after the consumer has had time to run ahead")
	old := c.failAhead(func() { time.Sleep(time.Second) })
	consumed()
	c.check(old.Service.Start())
	synchronized()

	t.Log("a standby is lost")
	c.check(old.Service.PowerOff())
	consumed()
}

// No standby can copy a slot whose consumer is away. A drain is refused, and a failover reports the
// loss. The test follows the advice of both.
func TestSlotsWithoutConsumer(t *testing.T) {
	c := start(t, options{programs: newestPrograms(t)}, parameters("wal_level=logical"))
	old, _ := c.roles()
	unchanged := c.undisturbed(old)
	c.check(c.query(floating, createSlot))
	c.commit()
	if err := c.Run(time.Minute+patience(), "", "node", "drain", old.Name, "--yes", "--wait"); err == nil {
		t.Fatal("the drain has succeeded")
	}
	c.awaitOutput("has no copy of the failover slot feed", "why", role)
	unchanged()
	c.must("node", "resume", old.Name)

	c.check(old.Service.PowerOff())
	c.awaitSuccessor(old)
	c.awaitOutput("the failover slot feed is lost", "status")
	c.check(old.Service.Start(), c.query(floating, "COMMENT ON ROLE clusd IS NULL"))
	c.await(func() error { // the former primary still has the original, unless it was rewound
		return c.query(old.Address(), "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE failover")
	})
	c.verify()
	old, _ = c.roles()

	c.check(c.query(floating, createSlot))
	c.commit()
	c.must("clone", "switchover", name, "--yes")
	c.awaitOutput("preparing the move", "resource", "logs", clones.InstanceName(name, old.Name))
	c.check(c.query(floating, "SELECT pg_drop_replication_slot('feed')"))
	c.awaitSuccessor(old)
	c.verify()
}

// A restart ends when its switchover is refused. The advised override moves, and the loss is reported.
func TestSlotsOverridden(t *testing.T) {
	c := start(t, options{programs: newestPrograms(t)}, parameters("wal_level=logical"))
	old, _ := c.roles()
	c.check(c.query(floating, createSlot))
	c.commit()
	err := c.Run(time.Minute+patience(), "", "postgres", "restart", name, "--yes")
	if err == nil || !strings.Contains(err.Error(), "the primary stays on "+old.Name) {
		t.Fatalf("the restart returned %v", err)
	}
	why := strings.Join(strings.Fields(c.must("why", role)), " ")
	_, advice, _ := strings.Cut(why, "to move anyway: clusctl ")
	advice, _, _ = strings.Cut(advice, ")")
	c.must(append(strings.Fields(advice), "--yes", "--wait")...)
	c.awaitOutput("the failover slot feed is lost", "status")
}

// pg_upgrade needs each slot read to its end. A slot without a consumer is refused while the database
// serves. A live consumer gets its time, although clients write on.
func TestUpgradeWithConsumer(t *testing.T) {
	previous, err := filepath.Abs("../../.cache/previous-postgresql/bin")
	if err != nil {
		t.Fatal(err)
	}
	furnish := "mkdir -p /run/next; mount --bind -o ro '" + filepath.Dir(newestPrograms(t)) + "' /run/next\n"
	c := start(t, options{nodes: 2, programs: previous, furnish: furnish}, parameters("wal_level=logical"))
	c.must("clone", "set", name, "BinDirectory="+mountedPrograms+":/run/next/bin")
	upgrade := []string{"postgres", "upgrade", name, "--to", "18", "--yes"}
	c.check(c.query(floating, "SELECT pg_create_logical_replication_slot('feed', 'test_decoding')"))
	began := time.Now()
	c.commit()
	unchanged := c.undisturbed(c.Members...)
	c.await(func() error { return c.failsWith("has unread changes, and no consumer", upgrade...) })
	unchanged()

	file := c.consume()
	c.await(func() error {
		return c.expect(floating, "SELECT active FROM pg_replication_slots WHERE slot_name = 'feed'", "true")
	})
	c.must(upgrade...)
	c.commit()
	rows := c.acknowledged.Since(began)
	c.await(func() error { return checkConsumed(file, rows) })
	c.verify()
}

func checkConsumed(file string, rows []seen.Event) error {
	changes, err := os.ReadFile(file)
	for _, row := range rows {
		if !bytes.Contains(changes, fmt.Appendf(nil, "n[integer]:%d\n", row.Value)) {
			return errors.Join(err, fmt.Errorf("the consumer lacks row %d", row.Value))
		}
	}
	return err
}
