//go:build long

package postgresql

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"clusd/conformance/internal/rig"
)

// An update outlasts a killed clusctl, an interrupt, a reset, and the loss of a second node.
func TestUpdateWithFaults(t *testing.T) {
	c := start(t, options{})
	const hang = requestReboot + "; exec /bin/sleep 600"
	c.update(func(_ *rig.Member, clusctl *os.Process) {
		c.update(nil, 1, "is updating the cluster", "--continue", "--run", "true")
		c.check(clusctl.Signal(os.Interrupt))
	}, 1, "NODE1 was left paused", "--run", hang)

	c.update(func(m *rig.Member, clusctl *os.Process) {
		c.check(clusctl.Kill())
		c.reboot(m, nil)
		c.check(m.Ready(t.Context()))
	}, -1, "running the command", "--continue", "--run", requestReboot)

	third := c.Members[2]
	c.update(func(m *rig.Member, _ *os.Process) {
		c.check(m.Service.PowerOff())
		if m == c.Members[1] {
			c.check(third.Service.PowerOff())
		}
		c.check(m.Service.Start())
	}, 6, "another node, NODE3, is down", "--continue", "--force", "--run", requestReboot)
	c.check(third.Service.Start())
	c.await(func() error {
		out, err := c.Output(rig.CheckTimeout, "", "status")
		if text := fmt.Sprint(out, err); !strings.Contains(text, ": 1 problem\n  ! cluster update has stopped") {
			return fmt.Errorf("the stopped update is not the only problem:\n%s", text)
		}
		return c.checkReports()
	})

	c.must("node", "pause", third.Name)
	c.update(c.reboot, 0, "NODE3: stays paused", "--continue", "--run", "test $NODE = NODE3 && "+requestReboot)
	c.must("node", "resume", third.Name) // fails unless it is paused
	c.verify()
}

// Two nodes with a witness can be updated, unless commits would wait for the standby.
func TestUpdateOfTwoNodes(t *testing.T) {
	c := start(t, options{nodes: 2}, "Durability=strict")
	c.update(c.reboot, 6, "cannot spare", "--run", requestReboot)
	c.must("clone", "set", name, "Durability=available")
	c.await(func() error { return c.ask("cluster", "update", "--run", "true", "--dry-run") })
	c.update(c.reboot, 0, "updated NODE1, NODE2", "--run", requestReboot)
	c.verify()
	t.Log(c.longestPause())
}
