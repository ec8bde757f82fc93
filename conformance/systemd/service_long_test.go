//go:build long

package systemd

import "testing"

// A failed stop command keeps its group from moving, and status says so. The node repeats the
// command, so the group can start again once the cause is gone.
func TestFailedStopCommand(t *testing.T) {
	c := start(t, 2)
	other, owner := c.Hosts[0], c.Hosts[1]
	s := c.webUnit(t, "wrapper", 8001, `[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=systemd-run --collect --unit worker %s
ExecStop=/bin/sh -c 'test ! -e /run/broken && systemctl stop worker'
`)
	c.addGroup(t, owner, s.unit, "Generic Service", "ServiceName="+s.unit)
	owner.Must(t, "clusctl group online wrapper --wait; touch /run/broken; clusctl group move wrapper node1 --yes")
	other.Await(t, "clusctl status", `(?s)"wrapper" cannot be stopped on NODE2.*stop\s+command`)
	c.awaitServing(t, owner, s)
	c.wantGone(t, other, s)
	owner.Must(t, "rm /run/broken")
	c.awaitServing(t, other, s)
	c.wantGone(t, owner, s)
	c.awaitWell(t)
}
