//go:build long

package postgresql

import (
	"testing"
	"time"
)

// The primary leaves a node whose client port has lost its carrier, and no commit is lost.
func TestPrimaryLosesCarrier(t *testing.T) {
	c := start(t, options{lease: 4 * time.Second})
	primary, _ := c.roles()
	c.check(c.Cluster.Network.SetCarrier(0, false, primary.Host))
	began := time.Now()
	t.Logf("the next commit came after %.1f s", c.commit().End.Sub(began).Seconds())
	c.check(c.Cluster.Network.SetCarrier(0, true))
	c.verify()
	if now, _ := c.roles(); now == primary {
		t.Errorf("%s is still the primary", now.Name)
	}
}

// With strict durability, commits go on only if the standby finds the other network.
func TestReplicationChangesNetwork(t *testing.T) {
	c := start(t, options{nodes: 2, networks: 2, lease: 4 * time.Second}, "--durability=strict")
	c.must("network", "set", "Cluster Network 2", "Metric=1")
	const overFirst = "SELECT bool_and(client_addr << '10.79.0.0/24') FROM pg_stat_replication"
	c.await(func() error { return c.expect(floating, overFirst, "false") })
	primary, _ := c.roles()
	unchanged := c.undisturbed(c.Members...)
	c.check(c.Cluster.Network.SetCarrier(1, false, primary.Host))
	began := time.Now()
	c.await(func() error { return c.expect(floating, overFirst, "true") })
	t.Logf("the next commit came after %.1f s", c.commit().End.Sub(began).Seconds())
	c.check(c.Cluster.Network.SetCarrier(1, true))
	c.await(func() error { return c.expect(floating, overFirst, "false") })
	c.verify()
	unchanged()
}
