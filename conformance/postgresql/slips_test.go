//go:build long

package postgresql

import (
	"fmt"
	"strings"
	"testing"

	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
)

// A standby cannot start with a lower limit than its primary has, so that takes two restarts.
func TestLowerLimit(t *testing.T) {
	c := start(t, options{})
	c.must("clone", "set", name, parameters("max_connections=30"))
	for range 2 {
		c.must("postgres", "restart", name, "--yes")
		c.verify()
	}
	c.everywhere("current_setting('max_connections')", "30")
}

// A dry run gives the verdict of the real command, and leaves the servers as they are.
func TestDryRunOfSettings(t *testing.T) {
	c := start(t, options{})
	c.must("postgres", "set", name, "work_mem=64MB", "--dry-run")
	c.everywhere("current_setting('work_mem')", "4MB")
	for _, slip := range []struct {
		change, undo []string
		cause        string
	}{
		{[]string{"set", name, "work_mem=64mb"}, []string{"reset", name, "work_mem"}, "invalid value"},
		{[]string{"set", name, "shared_preload_libraries=absent"}, []string{"reset", name, "shared_preload_libraries"}, "could not access file"},
		{[]string{"access", "add", name, "host all all all trust a=b"}, []string{"access", "rm", name, "host all all all trust a=b"}, "option name"},
	} {
		for _, flag := range []string{"--dry-run=true", "--dry-run=false"} {
			err := c.Run(patience(), "", append([]string{"postgres", flag}, slip.change...)...)
			if !strings.Contains(fmt.Sprint(err), slip.cause) {
				t.Errorf("%s %s: got %v, want %q", slip.change, flag, err, slip.cause)
			}
		}
		c.must(append([]string{"postgres", "--dry-run=true"}, slip.undo...)...)
		c.must(append([]string{"postgres"}, slip.undo...)...)
	}
	c.verify()
}

// Slips of the hand cost no commit, and need no repair.
func TestSlips(t *testing.T) {
	c := start(t, options{})
	primary, standbys := c.roles()

	c.must("clone", "set", name, parameters("work_men=9MB", "work_mem=7MB"))
	c.everywhere("current_setting('work_mem')", "7MB")
	c.awaitRemark(primary, postgres.SettingRefused, "work_men")
	c.must("clone", "set", name, parameters())

	c.check(c.query(floating, "ALTER SYSTEM SET synchronous_standby_names = ''"), c.query(floating, "SELECT pg_reload_conf()"))
	c.await(func() error {
		return c.expect(floating, "pg_read_file('postgresql.auto.conf') ~ '# clusd sets this: synchronous_standby_names'", "true")
	})
	c.verify()

	c.check(c.Run(patience(), "a new: password\\\n", "clone", "secret", "set", name, postgres.PropReplicationPassword))
	c.check(c.query(standbys[1].Address(), "SELECT pg_wal_replay_pause()"))
	c.verify()

	// The server acknowledges commits of its own until the instance notices, so the clients' record
	// of two primaries does not count here.
	c.check(c.query(standbys[0].Address(), "SELECT pg_promote(false)"))
	c.awaitInstance(standbys[0], func(i clones.Instance) bool { return i.Database.Kept != "" && i.InService() })
	c.check(c.awaitWhole())
	_, err := c.checkRows()
	c.check(err)
}

// After an orderly stop, any standby has all commits, so the database starts without its last
// primary.
func TestStartWithoutLastPrimary(t *testing.T) {
	c := start(t, options{})
	primary, _ := c.roles()
	c.must("clone", "offline", name, "--yes", "--wait")
	c.check(primary.Service.PowerOff())
	c.await(func() error { return c.ask("clone", "online", name) })
	c.commit()
	c.check(primary.Service.Start())
	c.verify()
}

// A primary whose pg_hba.conf is broken leaves the role to a standby when it crashes.
func TestPrimaryCannotRestart(t *testing.T) {
	c := start(t, options{})
	primary, _ := c.roles()
	file := postgres.DefaultDirectory(name) + "/pg_hba.conf"
	c.run(primary, fmt.Sprint("echo 'host nonsense' >>", file))
	c.check(killProcess(primary, isPostmaster))
	c.commit()
	if next, _ := c.roles(); next == primary {
		t.Errorf("%s is still the primary", primary.Name)
	}
	c.awaitRemark(primary, postgres.SettingRefused, "pg_hba.conf")
	c.run(primary, fmt.Sprint("sed -i /nonsense/d ", file))
	c.verify()
}
