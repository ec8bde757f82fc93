//go:build system || long

package systemd

import (
	"fmt"
	"testing"

	"clusd/conformance/nodes"
)

// outsideScript hands the work to a unit that starts again at boot, as a container of Docker does.
// Its stop outlasts the lease.
const outsideScript = `#!/bin/sh
case $1 in
online) systemctl enable --no-reload --now %[1]s ;;
isalive) systemctl is-active %[1]s ;;
offline) systemctl is-active %[1]s && sleep 5; systemctl disable --no-reload --now %[1]s ;;
*) exit 3 ;;
esac
`

// addOutsideWork starts a unit and a script with outside work on a node, and an ordinary service
// whose stop command fails.
func (c cluster) addOutsideWork(t *testing.T, lost *nodes.Machine) []service {
	t.Helper()
	const work = "[Install]\nWantedBy=multi-user.target\n[Service]\nExecStart=%s\n"
	services := []service{
		c.webUnit(t, "of-unit", 8011, work),
		c.webUnit(t, "of-script", 8012, work),
		c.webUnit(t, "ordinary", 8013, "[Service]\nExecStart=%s\nExecStop=/bin/busybox wget -q http://127.0.0.1:8005/shutdown\n"),
	}
	for _, m := range c.Hosts {
		m.WriteFile(t, "/etc/of-unit", fmt.Sprintf(outsideScript, "of-unit"))
		m.WriteFile(t, "/etc/of-script", fmt.Sprintf(outsideScript, "of-script"))
		m.Must(t, "chmod +x /etc/of-unit /etc/of-script")
	}
	c.addUnit(t, "stack", "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/etc/of-unit online\nExecStop=/etc/of-unit offline\n")
	c.addGroup(t, lost, "stack", "Generic Service", "ServiceName=stack")
	c.addGroup(t, lost, "script", "Generic Script", "ScriptFilepath=/etc/of-script")
	c.addGroup(t, lost, "ordinary", "Generic Service", "ServiceName=ordinary")
	lost.Must(t, "for group in stack script ordinary; do clusctl group online $group --wait; done")
	return services
}

// With default settings, a slow stop of outside work does not overlap its successor, and a stop
// command that fails blocks no ordinary service.
func TestSlowOutsideWork(t *testing.T) {
	c := start(t, 3)
	lost := c.Hosts[2]
	c.failOver(t, lost, c.addOutsideWork(t, lost))
	lost.Await(t, "clusctl resource show stack | tr -s '\\n ' ' '", `Stop: must succeed.*oneshot.*a takeover waits up to 11\.\d+s`)
	lost.Await(t, "clusctl resource show script --object -o json", `"takeoverWaitMilliseconds": ?11\d{3}\b`)
	lost.Await(t, "clusctl resource show ordinary | tr -s '\\n ' ' '", `Stop: its work ends with its processes.*a takeover does not wait`)
}
