//go:build system || long

package systemd

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// shutDownSlowly powers off a machine whose service takes a while to stop. It checks that the stop
// completes, and that the service starts elsewhere only then.
func (c cluster) shutDownSlowly(t *testing.T, m *nodes.Machine, stopTime time.Duration) {
	t.Helper()
	other, log := c.Hosts[0], c.Shared()+"/database.log"
	c.addUnit(t, "database", fmt.Sprintf(`[Service]
ExecStart=/bin/sh -c 'trap "sleep %d; echo %%H flushed; exit" TERM; echo %%H started; sleep infinity & wait'
StandardOutput=append:%s
KillMode=mixed
TimeoutStopSec=15min
`, int(stopTime.Seconds()), log))
	c.addGroup(t, m, "database", "Generic Service", "ServiceName=database PendingTimeout=900000")
	m.Must(t, "clusctl group online database --wait")
	m.Await(t, "systemctl show --property=Before database", "clusd.service")
	m.Must(t, "systemctl start --no-block --job-mode=replace-irreversibly poweroff.target")
	must(t, nodes.Poll(context.Background(), stopTime+nodes.Patience, func() error {
		if m.Running() {
			return errors.New(m.Name + " is still on")
		}
		return nil
	}))
	must(t, m.CutPower())
	other.Await(t, "cat "+log, fmt.Sprintf("^%s started\n%[1]s flushed\n%s started\n$", m.Name, other.Name))
}

// A machine shuts down in order although that takes longer than the timeout of clusd's unit. It then
// boots to the end without quorum, and rejoins.
func TestShutdownAndBoot(t *testing.T) {
	c := start(t, 2)
	m := c.Hosts[1]
	m.WriteFile(t, "/etc/systemd/system/clusd.service.d/short.conf", "[Service]\nTimeoutStopSec=5\n")
	m.WriteFile(t, "/etc/systemd/system/late.service",
		"[Unit]\nAfter=multi-user.target\n[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n")
	m.Must(t, "systemctl enable late")
	c.shutDownSlowly(t, m, 7*time.Second)

	c.cutOff(t, m)
	must(t, m.Boot())
	m.Await(t, "systemctl is-active late clusd", "^active\nactivating\n$")
	c.heal(t)
	c.awaitWell(t)

	// Resources inherit the restrictions of clusd's unit, which must leave them their personality.
	c.addGroup(t, m, "debugged", "Generic Application", "CommandLine='/usr/bin/setarch -R sleep 4321'")
	m.Must(t, "clusctl group online debugged --wait")
	m.Await(t, "cat /proc/$(pgrep -fx 'sleep 4321')/personality", "^00040000")
}
