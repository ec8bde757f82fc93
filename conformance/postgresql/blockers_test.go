//go:build long

package postgresql

import (
	"fmt"
	"testing"

	"clusd/conformance/internal/rig"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
)

// This file tests that nothing that users do in SQL blocks a failover or a switchover.

// failOver turns the primary off. Once another node has the role, it undoes some troubles.
func (c *cluster) failOver(old *rig.Member, undo ...func()) {
	c.tb.Helper()
	c.check(old.Service.PowerOff())
	c.await(func() error {
		v, err := c.show()
		if err == nil && (len(v.Promoted) != 1 || v.Promoted[0] == old.Name) {
			err = fmt.Errorf("promoted are %v", v.Promoted)
		}
		return err
	})
	for _, f := range undo {
		f()
	}
	c.commit()
	c.check(old.Service.Start())
	c.verify()
}

func TestBlockerRole(t *testing.T) {
	c := start(t, options{})
	const sound = "SELECT count(*) FROM pg_roles WHERE rolname = 'clusd' AND rolsuper AND rolcanlogin AND rolconfig IS NULL"
	for _, sql := range []string{"DROP ROLE clusd", "ALTER ROLE clusd NOSUPERUSER", "ALTER ROLE clusd SET session_preload_libraries = nothing"} {
		c.check(c.query(floating, sql))
		c.everywhere(sound, "1")
		c.verify()
	}
	for _, sql := range []string{"ALTER ROLE clusd PASSWORD 'x'", "ALTER ROLE clusd NOLOGIN"} {
		old, standbys := c.roles()
		c.run(old, "rm /run/clusd-postgresql/*/server/.s.PGSQL.5432") // so this primary cannot undo it
		c.check(c.query(floating, terminateClusd), c.query(floating, sql))
		c.commit()
		for _, m := range standbys {
			c.check(c.query(m.Address(), terminateClusd), m.Host.Drop("ip saddr "+old.Address()+" tcp sport 5432"))
		}
		// The old primary diverges, so it must be rewound while its role is unusable.
		_, err := c.hold(floating, "SET synchronous_commit = local", "CREATE TABLE unconfirmed ()")
		c.check(err)
		c.failOver(old, func() { c.check(c.Cluster.Network.Heal()) })
	}
}

func TestBlockerFullStandbys(t *testing.T) {
	c := start(t, options{})
	old, standbys := c.roles()
	var releases []func()
	for _, m := range standbys {
		release, err := c.useUpConnections(m.Address(), terminateClusd)
		c.check(err)
		releases = append(releases, release)
	}
	c.failOver(old, releases...)
}

// The standby with the last commits admits no query.
func TestBlockerSubtransactions(t *testing.T) {
	c := start(t, options{})
	old, standbys := c.roles()
	mute := standbys[0]
	_, err := c.hold(floating, overflow)
	c.check(err, c.query(floating, "CHECKPOINT"), c.awaitWhole(), c.query(mute.Address(), "CHECKPOINT"), killProcess(mute, isPostmaster))
	c.awaitInstance(mute, func(i clones.Instance) bool {
		return i.Database.State == postgres.Starting && i.Database.Synchronous && i.Database.Detail != ""
	})
	c.check(standbys[1].Host.Drop("tcp sport 5432"))
	c.commit()
	c.check(old.Service.PowerOff(), c.Cluster.Network.Heal())
	c.awaitSuccessor(old)
	c.check(old.Service.Start())
	c.verify()
}

// Readers block the replay for ever, and a session ignores the shutdown.
func TestBlockerSessions(t *testing.T) {
	c := start(t, options{}, parameters("max_standby_streaming_delay=-1"))
	c.check(c.query(floating, "CREATE TABLE read ()"), c.awaitWhole())
	block := func(standbys ...*rig.Member) (releases []func()) {
		for _, m := range standbys {
			release, err := c.hold(m.Address(), "BEGIN", "TABLE read")
			c.check(err)
			releases = append(releases, release)
		}
		c.check(c.query(floating, "TRUNCATE read"))
		return releases
	}
	old, standbys := c.roles()
	c.failOver(old, block(standbys...)...)

	old, standbys = c.roles()
	block(standbys[0])
	c.running.Go(func() { _ = c.query(floating, `COPY (SELECT) TO PROGRAM 'trap "" TERM INT; sleep 1000'`) }) // it is killed
	c.await(func() error {
		return c.expect(floating, "SELECT count(*) FROM pg_stat_activity WHERE query ~ '^COPY'", "1")
	})
	c.must("clone", "switchover", name, standbys[0].Name, "--yes")
	c.awaitSuccessor(old)
	c.verify()
}

func TestBlockerArchiver(t *testing.T) {
	c := start(t, options{}, parameters("archive_mode=on", "archive_command=while test -e /run/hang; do sleep 1; done"))
	old, standbys := c.roles()
	c.run(old, "touch /run/hang")
	c.check(c.query(floating, switchWAL))
	c.must("clone", "switchover", name, standbys[0].Name, "--yes")
	c.awaitSuccessor(old)
	c.awaitOutput("for its archiver", "resource", "logs", clones.InstanceName(name, old.Name))
	c.run(old, "rm /run/hang")
	c.verify()
}

// The standbys inherit the lock of a dead session, so they admit nobody.
func TestBlockerCatalogLock(t *testing.T) {
	c := start(t, options{})
	old, _ := c.roles()
	_, err := c.hold(floating, "BEGIN", "LOCK pg_authid", "SELECT pg_switch_wal()")
	c.check(err)
	c.commit()
	c.failOver(old)
}
