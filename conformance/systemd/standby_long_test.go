//go:build long

package systemd

import (
	"errors"
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// The work of a script is started by hand on one standby, and the other one loses the script.
func TestStandbyRound(t *testing.T) {
	c := start(t, 3)
	owner, copied, unready := c.Hosts[0], c.Hosts[1], c.Hosts[2]
	for _, m := range c.Hosts {
		m.WriteFile(t, "/etc/work", "#!/bin/sh\ncase $1 in\nonline) touch /run/work;;\noffline) rm -f /run/work;;\nisalive) test -e /run/work;;\n*) exit 3;;\nesac\n")
		m.Must(t, "chmod +x /etc/work")
	}
	c.addGroup(t, owner, "Work", "Generic Script", "ScriptFilepath=/etc/work")
	owner.Must(t, "clusctl group online Work --wait")
	nodes.Sleep(t.Context(), 5*time.Second) // the check after the change is over
	copied.Must(t, "/etc/work online")
	unready.Must(t, "rm /etc/work")
	began := time.Now()
	must(t, nodes.Poll(t.Context(), nodes.Patience, func() error {
		status, _ := owner.Run("clusctl status")
		if _, err := copied.Run("test ! -e /run/work"); err != nil || !strings.Contains(status, `"Work" could not start on NODE3: /etc/work does not exist`) {
			return errors.Join(err, errors.New(status))
		}
		return nil
	}))
	t.Logf("the copy has ended and the standby is named after %.0f s", time.Since(began).Seconds())
	owner.Must(t, "test -e /run/work")
	owner.Await(t, "clusctl history Work", "a copy was running, and was stopped")
}
