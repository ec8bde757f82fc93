//go:build long

package systemd

import (
	"strings"
	"testing"
)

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

// sysvScript is an init script, from which systemd generates a unit. Its stop fails after a crash.
const sysvScript = `#!/bin/sh
case $1 in
start) start-stop-daemon --start --background --make-pidfile --pidfile /run/legacy.pid --exec /bin/busybox -- httpd -f -p 8003 ;;
stop) start-stop-daemon --stop --pidfile /run/legacy.pid ;;
esac
`

// Units whose stop commands fail after a crash are restarted without help, and fail over.
func TestStopCommandsAfterCrash(t *testing.T) {
	c := start(t, 3)
	owner := c.Hosts[2]
	for _, m := range c.Hosts {
		m.WriteFile(t, "/etc/init.d/legacy", sysvScript)
	}
	c.everywhere(t, imageScript+`
echo "listen_addresses = '*'" | tee -a /etc/postgresql/*/main/postgresql.conf
podman create --name generated --network host localhost/busybox /bin/busybox httpd -f -p 8002
podman generate systemd --new --name generated >/etc/systemd/system/generated.service
podman rm generated
systemctl daemon-reload`)
	const sslRequest = "\x00\x00\x00\x08\x04\xd2\x16\x2f"
	services := []service{
		{"postgresql@" + strings.TrimSpace(owner.Must(t, "ls /etc/postgresql")) + "-main", 5432, "/usr/lib/postgresql/", sslRequest},
		c.webUnit(t, "handwritten", 8001, "[Service]\nExecStart=podman run --rm --network host --name %%N localhost/busybox %s\nExecStop=podman stop %%N\n"),
		{"generated", 8002, "/bin/busybox httpd -f -p 8002", httpRequest},
		{"legacy", 8003, "/bin/busybox httpd -f -p 8003", httpRequest},
	}
	for _, s := range services {
		c.addGroup(t, owner, s.unit, "Generic Service", "ServiceName="+s.unit)
		owner.Must(t, "clusctl group online --wait "+s.unit)
		c.awaitServing(t, owner, s)
		owner.Must(t, "kill -KILL $(pgrep --oldest -f '^"+s.process+"')")
	}
	for _, s := range services {
		owner.Await(t, "clusctl log", s.unit+" failed on NODE3")
		c.awaitServing(t, owner, s)
	}
	c.awaitWell(t)
	// After a kill, `podman stop` may find no container, which proves nothing.
	owner.Must(t, "clusctl group move handwritten node1 --wait --yes")
	c.failOver(t, owner, services)
}

// A unit that is started by hand after its resource was deleted has its own settings again.
func TestDeletedServiceLeavesNoDropIn(t *testing.T) {
	c := start(t, 2)
	m := c.Hosts[0]
	s := c.webUnit(t, "web", 8001, "[Service]\nExecStart=%s\n")
	c.addGroup(t, m, s.unit, "Generic Service", "ServiceName="+s.unit)
	m.Must(t, "clusctl group online web --wait")
	m.Await(t, "systemctl show -p DropInPaths web", "clusd")
	m.Must(t, "clusctl group offline web --yes --wait; clusctl resource delete web --yes")
	m.Await(t, "systemctl show -p DropInPaths web", `(?m)=$`)
}

// If the resource host hangs at the end of the lease, a fresh one kills containers in time.
func TestHungHostAtLeaseEnd(t *testing.T) {
	c := start(t, 3)
	lost := c.Hosts[2]
	c.everywhere(t, imageScript)
	const run = "[Service]\nExecStop=podman rm -f %%N\nExecStart=podman run --network host --name %%N "
	services := []service{
		c.webUnit(t, "attached", 8001, run+"--rm localhost/busybox %s\n"),
		c.webUnit(t, "detached", 8002, run+"--detach localhost/busybox %s\nType=oneshot\nRemainAfterExit=yes\n"),
	}
	for _, s := range services {
		c.addGroup(t, lost, s.unit, "Generic Service", "ServiceName="+s.unit)
	}
	c.addGroup(t, lost, "web", "Container", "Name=web Image=localhost/busybox Command=/bin/busybox,httpd,-f,-p,8003 Options=--network=host")
	services = append(services, service{"web", 8003, "/bin/busybox httpd -f -p 8003", httpRequest})
	for _, s := range services {
		lost.Must(t, "clusctl group online --wait "+s.unit)
		c.awaitServing(t, lost, s)
	}
	lost.Must(t, "kill -STOP $(pgrep -f 'clusd resource-hos[t]')")
	c.failOver(t, lost, services)
}
