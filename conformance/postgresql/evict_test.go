//go:build long

package postgresql

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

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
	c.check(c.awaitWhole())
	_, lost := c.checkRows()
	c.check(lost, c.checkPrimaries(time.Time{}))
}

func TestDryRuns(t *testing.T) {
	c := form(t, options{})
	forecasts := func(args ...string) {
		if out := c.must(append(args, "--dry-run")...); !regexp.MustCompile(name + `-primary .* Online\n`).MatchString(out) {
			t.Errorf("%v does not forecast a primary:\n%s", args, out)
		}
	}
	forecasts(c.creation()...)
	c.create()
	c.serve()
	defer c.undisturbed(c.Members...)()
	primary, _ := c.roles()
	forecasts("postgres", "restart", name)
	forecasts("node", "evict", primary.Name)
}
