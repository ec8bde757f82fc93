//go:build system || long

package systemd

import (
	"strings"
	"testing"
)

// heldJournalctl reads the journal only when /run/hold is gone.
const heldJournalctl = `#!/bin/sh
while test -e /run/hold; do sleep 0.1; done
exec /usr/bin/journalctl.real "$@"
`

// The failure of a unit quotes the journal of that run, and does not depend on journalctl.
func TestJournalIsQuoted(t *testing.T) {
	c := start(t, 1)
	m := c.Hosts[0]
	const status, why, logs = "clusctl status", "clusctl why web", "clusctl resource logs web"
	c.addGroup(t, m, "web", "Generic Service", "ServiceName=nginx StartupParameters=--password=opensesame")
	m.Must(t, "clusctl resource set web RestartAction=0")
	failWith := func(directive string) {
		t.Helper()
		m.WriteFile(t, "/etc/nginx/conf.d/broken.conf", directive+";\n")
		m.Must(t, "clusctl group offline web --wait --yes; ! clusctl group online web --wait")
	}
	lacks := func(command, text string) {
		t.Helper()
		out, _ := m.Run(command)
		if strings.Contains(out, text) {
			t.Errorf("%s prints %q:\n%s", command, text, out)
		}
	}

	t.Log("a healthy unit, and its crash")
	m.Must(t, "clusctl group online web --wait")
	m.Await(t, logs, "journalctl -u nginx")
	m.Must(t, "systemctl kill --kill-who=main --signal=KILL nginx")
	m.Await(t, status, "status=9/KILL")
	lacks(status, "starting the unit")

	t.Log("two failed starts")
	failWith("first_typo")
	m.Await(t, status, "first_typo")
	failWith("second_\x01_opensesame")
	for _, command := range []string{status, why, logs} {
		m.Await(t, command, `\[emerg\].* unknown directive "second_\\x01_\*\*\*"`)
		lacks(command, "opensesame")
	}
	lacks(status, "first_typo")

	t.Log("no journalctl")
	m.Must(t, "mv /usr/bin/journalctl /usr/bin/journalctl.real")
	failWith("third_typo")
	m.Await(t, logs, "failed to read the journal: .*not found")
	lacks(status, "second_")

	t.Log("a journalctl that outlasts the failure and the stop")
	m.WriteFile(t, "/usr/bin/journalctl", heldJournalctl)
	m.Must(t, "touch /run/hold")
	failWith("fourth_typo")
	m.Must(t, "clusctl group offline web --wait --yes; rm /run/hold")
	m.Await(t, logs, "journal-late.*fourth_typo")
	lacks(logs, "third_typo")
}
