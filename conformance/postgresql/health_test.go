//go:build long

package postgresql

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
)

// This file tests that a server counts as healthy exactly if clients can connect and commit.

// hangTime is a little more than an instance waits before it kills a server.
const hangTime = 27 * time.Second

// awaitOutput waits until a command of clusctl prints a text, whatever its exit code.
func (c *cluster) awaitOutput(text string, args ...string) {
	c.tb.Helper()
	c.await(func() error {
		if out := fmt.Sprint(c.Output(rig.CheckTimeout, "", args...)); !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			return fmt.Errorf("%v does not say %q:\n%s", args, text, out)
		}
		return nil
	})
}

// awaitSuccessor waits until another node commits.
func (c *cluster) awaitSuccessor(old *rig.Member) {
	c.tb.Helper()
	began := time.Now()
	c.await(func() error {
		for _, answer := range c.primaries.Since(began) {
			if answer.Value != old.Index {
				return nil
			}
		}
		return fmt.Errorf("no node has replaced %s", old.Name)
	})
	c.tb.Logf("another node has committed after %.1f s", c.commit().End.Sub(began).Seconds())
}

func TestHealthOfFrozenDisk(t *testing.T) {
	c := start(t, options{onDisk: true})
	old, standbys := c.roles()
	unchanged := c.undisturbed(c.Members...)
	c.check(c.freeze(standbys[0]))
	c.awaitOutput("on "+standbys[0].Name+" is broken", "status")
	c.check(c.thaw(standbys[0]))
	c.verify()
	unchanged()

	c.check(c.freeze(old))
	c.awaitOutput("or of its WAL, does not answer", "status")
	c.awaitSuccessor(old)
	c.check(c.thaw(old))
	c.verify()
}

// The supervisor itself waits for the disk when it restarts the server.
func TestHealthOfFrozenDiskAtRestart(t *testing.T) {
	c := form(t, options{onDisk: true})
	c.create()
	v, err := c.show()
	c.check(err)
	old := c.Members[c.Number(v.Promoted[0])-1]
	c.check(c.freeze(old), killProcess(old, isPostmaster))
	c.awaitOutput("does not answer", "status")
	c.await(func() error { return c.query(floating, createTable) })
	c.check(c.thaw(old))
	c.serve()
}

func TestHealthOfPostmaster(t *testing.T) {
	c := start(t, options{})
	old, _ := c.roles()
	c.check(stopPostmaster(old))
	c.awaitOutput("the server does not answer", "status")
	c.awaitSuccessor(old)
	c.verify()

	old, _ = c.roles()
	c.check(old.Host.Drop("tcp dport 5432 tcp flags syn"))
	c.awaitSuccessor(old)
	c.check(c.Cluster.Network.Heal())
	c.verify()
}

// A full or read-only server is reported and left running. An idle one gets no WAL.
func TestHealthOfBusyServer(t *testing.T) {
	c := form(t, options{})
	c.create()
	unchanged := c.undisturbed(c.Members...)
	var transactions string
	const nextTransaction = "pg_snapshot_xmax(pg_current_snapshot())::text"
	c.check(c.query(floating, "SELECT "+nextTransaction, &transactions))
	release, err := c.useUpConnections(floating, terminateClusd)
	c.check(err)
	c.awaitOutput("all its connections are in use", "status")
	time.Sleep(hangTime)
	c.awaitOutput(string(postgres.Busy), "status", "-o", "json")
	c.check(c.checkReports())
	release()
	c.await(func() error { return c.expect(floating, nextTransaction, transactions) })

	c.check(c.query(floating, "ALTER DATABASE postgres SET default_transaction_read_only = on"))
	c.awaitOutput("default_transaction_read_only is on", "status")
	_, err = c.hold(floating, "BEGIN READ WRITE", "ALTER DATABASE postgres RESET ALL", "COMMIT")
	c.check(err)
	c.serve()
	unchanged()
}

// A standby whose disk has only just stopped does not become the only eligible member. A switchover
// to it ends before the primary has stopped.
func TestHealthOfSuccessor(t *testing.T) {
	c := start(t, options{onDisk: true})
	old, standbys := c.roles()
	frozen := standbys[0]
	unchanged := c.undisturbed(old)
	c.check(c.freeze(frozen))
	c.must("clone", "switchover", name, frozen.Name, "--yes")
	c.awaitOutput("the target of the move can no longer take the group", "history")
	c.check(c.thaw(frozen))
	c.verify()
	unchanged()

	c.must("group", "offline", role, "--yes", "--wait")
	c.must("group", "move", role, frozen.Name, "--yes", "--wait")
	c.check(c.freeze(frozen))
	c.must("group", "online", role)
	c.awaitOutput("the instance is not promoted", "resource", "logs", clones.InstanceName(name, frozen.Name))
	c.awaitSuccessor(frozen)
	c.check(c.thaw(frozen))
	c.verify()
}
