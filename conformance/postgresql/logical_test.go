//go:build long

package postgresql

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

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
	c.check(c.query(floating, "SELECT pg_create_logical_replication_slot('feed', 'test_decoding', failover => true)"))
	began, file := time.Now(), c.consume()
	consumed := func() {
		t.Helper()
		c.commit()
		rows := c.acknowledged.Since(began)
		c.await(func() error {
			content, err := os.ReadFile(file)
			changes := string(content)
			if strings.Contains(changes, ":-1\n") {
				t.Fatal("the consumer has a row that no standby had")
			}
			for _, row := range rows {
				if !strings.Contains(changes, fmt.Sprintf("n[integer]:%d\n", row.Value)) {
					return errors.Join(err, fmt.Errorf("the consumer lacks row %d", row.Value))
				}
			}
			return nil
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

	t.Log("a switchover, and back")
	c.must("clone", "switchover", name, standbys[0].Name, "--yes", "--wait")
	synchronized()
	c.must("clone", "switchover", name, first.Name, "--yes", "--wait")
	synchronized()

	t.Log("a failover, after the consumer has had time to run ahead")
	old := c.failAhead(func() { time.Sleep(time.Second) })
	consumed()
	c.check(old.Service.Start())
	synchronized()

	t.Log("a standby is lost")
	c.check(old.Service.PowerOff())
	consumed()
}
