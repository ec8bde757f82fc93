//go:build system || long

package postgresql

import (
	"strings"
	"testing"

	"clusd/internal/api/postgres"
)

// The address for readers is with the standby whenever there is one, and goes with its database.
func TestReaders(t *testing.T) {
	const address, onStandby = "10.79.0.102", "pg_is_in_recovery()"
	c := start(t, options{nodes: 2})
	c.check(c.failsWith(postgres.AddressName(name), "postgres", "readers", name, "--address", floating))
	c.must("postgres", "readers", name, "--address", address)
	reads := func(standby string) {
		t.Helper()
		c.await(func() error { return c.expect(address, onStandby, standby) })
	}
	reads("true")

	c.must("clone", "switchover", name, "--yes", "--wait")
	reads("true")
	_, standbys := c.roles()
	c.check(standbys[0].Service.PowerOff())
	reads("false")
	c.check(standbys[0].Service.Start())
	reads("true")
	c.verify()

	c.must("postgres", "rm", name, "--yes")
	if groups := c.must("group", "list", "-o", "name"); strings.Contains(groups, postgres.ReadersName(name)) {
		t.Errorf("these groups are left:\n%s", groups)
	}
}
