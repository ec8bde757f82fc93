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
