//go:build long

package postgresql

import (
	"errors"
	"strings"
	"testing"

	"clusd/internal/testkit/sequence"
)

// An administrator evicts the primary in place of its stopped standby, and follows the manual back.
func TestEvictOnlyCopy(t *testing.T) {
	c := start(t, options{})
	primary, standbys := c.roles()
	standby := standbys[0]
	pair := primary.Name + "," + standby.Name
	c.must("resource", "offline", name+"-"+standbys[1].Name, "--yes", "--wait")
	c.must("clone", "set", name, "--nodes", pair)
	c.check(standby.Service.Stop())
	c.await(func() error {
		if out, err := c.Output(patience(), "", "node", "list", standby.Name); !strings.Contains(out, "Down") {
			return errors.Join(errors.New("the standby is still up"), err)
		}
		return c.ask("node", "evict", primary.Name, "--force", "--dry-run") // the votes must allow it
	})
	for _, flag := range []string{"--dry-run", "--yes"} {
		if err := c.ask("node", "evict", primary.Name, flag); err == nil || !strings.Contains(err.Error(), "only current copy") {
			t.Fatalf("node evict %s: %v", flag, err)
		}
	}
	c.commit()
	if out := c.must("node", "evict", primary.Name, "--force", "--dry-run"); !strings.Contains(out, name+`-primary" would be`) {
		t.Errorf("the forecast omits the database:\n%s", out)
	}
	c.must("node", "evict", primary.Name, "--force", "--yes")
	c.check(standby.Service.Start())

	c.await(func() error { return c.Do(sequence.Action{Verb: sequence.Join, Nodes: []int{c.Number(primary.Name)}}) })
	c.must("clone", "set", name, "--nodes", pair)
	c.commit()
	c.must("clone", "set", name, "--nodes", "")
	c.verify()
}
