//go:build long

package databases

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// heldControl installs a pg_ctl that does not return from the command named in the file hold.
const heldControl = `cat >/var/lib/postgresql/pg_ctl <<'END'
#!/bin/sh
/usr/lib/postgresql/15/bin/pg_ctl "$@" || exit
case " $* " in *" $(cat /var/lib/postgresql/hold) "*) echo none >/var/lib/postgresql/hold; sleep 600;; esac
END
chmod 755 /var/lib/postgresql/pg_ctl
echo none >/var/lib/postgresql/hold
chown postgres /var/lib/postgresql/hold`

// A node loses its lease while the agent starts or promotes a server. The guardian ends the server
// in time, so that a fenced node would not reset itself.
func TestLeaseEndsDuringAction(t *testing.T) {
	c := start(t, nodes.Options{Timing: "standard"})
	if err := nodes.Each(c.Nodes, func(n *nodes.Node) error { return c.run(n, heldControl) }); err != nil {
		t.Fatal(err)
	}
	page := readGuide(t, "guides/postgresql-pgsql.md")
	page.text = strings.Replace(page.text, "pgctl: /usr/lib/postgresql/15/bin/pg_ctl", "pgctl: /var/lib/postgresql/pg_ctl", 1)
	pg := serve(t, c, postgres{c, page})[0]

	interrupt := func(n *nodes.Node, action, command string) error {
		before, err := os.ReadFile(n.LogFile())
		if err = errors.Join(err, c.run(n, "echo "+action+" >/var/lib/postgresql/hold; "+command)); err != nil {
			return err
		}
		if err = poll(func() error { return c.run(n, "grep -q none /var/lib/postgresql/hold") }); err != nil {
			return err
		}
		if err = n.Host.Cable(0, false); err != nil {
			return err
		}
		var log string
		err = poll(func() error {
			all, failed := os.ReadFile(n.LogFile())
			if log = string(all[min(len(before), len(all)):]); !strings.Contains(log, `"left":"0"`) {
				return errors.Join(failed, fmt.Errorf("the guardian of %s has not stopped the server:\n%s", n, log))
			}
			return nil
		})
		if err == nil && strings.Contains(log, "not stopped at the end of the run lease") {
			err = fmt.Errorf("%s would have reset itself during %s:\n%s", n, action, log)
		}
		return errors.Join(err, n.Host.Cable(0, true))
	}

	synchronous := pg.standbys[0]
	third := c.Nodes[3-pg.primary.Index-synchronous.Index]
	if err := interrupt(third, "start", "clusctl resource restart --yes pg-"+third.Name); err != nil {
		t.Error(err)
	}
	c.WaitActive(t)
	if err := pg.settle(); err != nil {
		t.Fatal(err)
	}
	if err := interrupt(pg.standbys[0], "promote", "clusctl clone switchover --yes pg "+pg.standbys[0].Name); err != nil {
		t.Fatal(err)
	}
	c.WaitActive(t)
}
