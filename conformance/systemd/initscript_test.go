//go:build long

package systemd

import "testing"

// initScriptWrapper is a Generic Script for Debian's init script, which redirects to systemctl.
const initScriptWrapper = `#!/bin/sh
case $1 in
online) exec /etc/init.d/nginx start ;;
offline) test ! -e /run/unreachable && exec /etc/init.d/nginx stop ;;
isalive) exec /etc/init.d/nginx status ;;
*) exit 3 ;;
esac
`

// The job of a killed init script stays in systemd's queue, while its status says "not running". The
// node repeats a stop that fails, until it has cancelled that job.
func TestInitScriptStartQueued(t *testing.T) {
	c := start(t, 3)
	other, owner := c.Hosts[0], c.Hosts[2]
	for _, m := range c.Hosts {
		m.WriteFile(t, "/usr/local/bin/web", initScriptWrapper)
	}
	owner.WriteFile(t, "/etc/systemd/system/slow.service", "[Service]\nType=oneshot\nExecStart=/bin/sleep 1000\n")
	owner.WriteFile(t, "/etc/systemd/system/nginx.service.d/slow.conf", "[Unit]\nWants=slow.service\nAfter=slow.service\n")
	c.everywhere(t, "mkdir -p /var/log/nginx /var/lib/nginx; systemctl daemon-reload")
	c.addGroup(t, owner, "web", "Generic Script", "ScriptFilepath=/usr/local/bin/web")
	other.Must(t, "clusctl group online web")
	owner.Await(t, "systemctl list-jobs", `nginx.service +start +waiting`)

	owner.Must(t, "touch /run/unreachable")
	c.cutOff(t, owner)
	owner.Await(t, "journalctl -u clusd", "may still complete the script's start")
	owner.Must(t, "rm /run/unreachable")
	other.Await(t, "clusctl group list", `(?m)^web .*Online`)
	c.heal(t)
	c.awaitWell(t)
	if got := owner.Must(t, "systemctl show --property=Job,ActiveState nginx"); got != "ActiveState=inactive\nJob=\n" {
		t.Errorf("nginx on %s has %q", owner.Name, got)
	}
}
