//go:build long

package postgresql

import (
	"fmt"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
)

// This file tests that no server is trusted because of its role or its name.

const manyRows = "CREATE TABLE many AS SELECT n, repeat('x', 1000) FROM generate_series(1, 60000) n"

// The standbys win against a primary from a snapshot, although they have much more to replay.
func TestRollbackOfPrimary(t *testing.T) {
	c := start(t, options{}, "--durability", postgres.Strict)
	old, _ := c.roles()
	c.check(c.snapshot(old), c.query(floating, manyRows))
	c.check(c.powerOffAll())
	c.check(c.rollBack(old))
	for _, m := range c.Members {
		c.check(m.Service.Start())
	}
	c.verify()
	c.everywhere("SELECT count(*) FROM many", "60000")
}

// The record shows a rollback while the only other member is away. Each of the two is tried.
func TestRollbackWithoutOtherMember(t *testing.T) {
	c := start(t, options{nodes: 2})
	for _, ofPrimary := range []bool{true, false} {
		other, standbys := c.roles()
		stale := standbys[0]
		if ofPrimary {
			stale, other = other, stale
		}
		c.check(c.snapshot(stale))
		c.commit()
		time.Sleep(2 * calm) // the record follows the WAL every 2 s
		c.check(c.powerOffAll())
		lost := time.Now()
		c.check(c.rollBack(stale), stale.Service.Start())
		c.awaitOutput("rolled back", "why", role)
		c.wantNoPrimary(lost)
		c.check(other.Service.Start())
		c.verify()
	}
}

// If nothing can show the rollback in time, the standby's directory is kept and reported.
func TestRollbackNoticedLate(t *testing.T) {
	c := start(t, options{nodes: 2})
	old, standbys := c.roles()
	ahead := standbys[0]
	// Without its session and new ones, clusd cannot see the WAL grow.
	c.run(old, "rm /run/clusd-postgresql/*/server/.s.PGSQL.5432")
	c.check(c.query(floating, terminateClusd), c.snapshot(old))
	c.commit()
	c.check(c.powerOffAll())
	c.mark(ahead)
	c.check(c.rollBack(old), old.Service.Start())
	c.commit()
	c.check(ahead.Service.Start())
	c.awaitInstance(ahead, func(i clones.Instance) bool { return i.InService() })
	c.wantMarked(ahead, "~kept-*")
	c.awaitOutput("commits that the primary has lost", "status")
}

// A replica that uses a member's name is reported, and confirms no commit.
func TestStrangerConfirmsNothing(t *testing.T) {
	c := start(t, options{}, "--durability", postgres.Strict, admitReplicas)
	primary, standbys := c.roles()
	var before string
	c.check(c.query(standbys[0].Address(), "SHOW cluster_name", &before))
	stop, err := c.outsideReplica(standbys[0])
	c.check(err)
	c.awaitOutput("uses the name of a member", "status")
	c.await(func() error {
		return c.expect(standbys[0].Address(), "current_setting('cluster_name') <> '"+before+"'", "true")
	})
	c.await(c.checkReports)
	for _, m := range standbys {
		c.check(m.Host.Drop("tcp sport 5432"))
	}
	time.Sleep(time.Second)
	c.check(primary.Service.PowerOff(), c.Cluster.Network.Heal())
	stop()
	c.commit()
	c.check(primary.Service.Start())
	c.verify()
}

// A promotion that fails before its first commit leaves the other members eligible.
func TestFailedPromotion(t *testing.T) {
	c := start(t, options{})
	old, _ := c.roles()
	block := func(m *rig.Member, mode string) {
		c.run(m, "chmod "+mode+" "+postgres.DefaultDirectory(name)+"/pg_wal")
	}
	block(old, "u-w") // it can replay, but cannot begin a timeline
	c.check(killProcess(old, isPostmaster))
	c.awaitOutput("the promotion has accepted no commit", "resource", "logs", clones.InstanceName(name, old.Name))
	c.awaitSuccessor(old)
	block(old, "u+w")
	c.verify()
}

// The timeline of a practice restore in the archive does not lead the members astray.
func TestStrangerInArchive(t *testing.T) {
	c := start(t, options{})
	c.must("clone", "set", name, parameters("restore_command=cp /run/%f %p"))
	var timeline int
	c.check(c.query(floating, "SELECT timeline_id FROM pg_control_checkpoint()", &timeline))
	for _, m := range c.Members {
		c.run(m, fmt.Sprintf(`umask 022; printf '1\t0/1000100\tpractice\n' > /run/%08X.history`, timeline+1))
	}
	c.must("clone", "offline", name, "--yes", "--wait")
	c.must("clone", "online", name, "--wait")
	c.awaitOutput("restore_command", "status")
	c.must("postgres", "reset", name, "restore_command")
	c.verify()
}
