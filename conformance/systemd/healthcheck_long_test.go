//go:build long

package systemd

import (
	"testing"
	"time"
)

// Services that hang are restarted. A slow restart from outside and a wrong check stop nothing.
func TestHealthChecks(t *testing.T) {
	c := start(t, 1)
	m := c.Hosts[0]
	slow := c.webUnit(t, "slow", 8001, "[Service]\nExecStart=/bin/sh -c 'test ! -e /run/slow || sleep 30; exec %s'\n")
	m.Must(t, "systemctl disable --now nginx; mkdir -p /var/www/html; echo up >/var/www/html/index.html; "+imageScript)
	c.addGroup(t, m, "nginx", "Generic Service", "ServiceName=nginx")
	c.addGroup(t, m, "slow", "Generic Service", "ServiceName=slow HealthCheck='/bin/busybox nc 127.0.0.1 8001'")
	c.addGroup(t, m, "box", "Container", "Name=box Image=localhost/busybox Options=--network=host Command=/bin/busybox,httpd,-f,-p,8002 HealthCheck=8002")
	c.addGroup(t, m, "wrong", "Generic Application", "CommandLine='/bin/busybox httpd -f -p 8003' HealthCheck=8004 HealthCheckStartTime=5")
	m.Must(t, "for group in nginx slow box wrong; do clusctl group online $group --wait; done")
	if out := m.Must(t, "clusctl resource set nginx HealthCheck=http://127.0.0.1/ 2>&1 | grep -i 'stored\\|next' || true"); out != "" {
		t.Errorf("the check of a running service waits: %s", out)
	}
	m.Await(t, "cat /var/log/nginx/access.log", "clusd-health-check")
	time.Sleep(6 * time.Second) // paces the faults: every other check has had an attempt too

	const (
		hung   = "pgrep -f '^nginx: |^/bin/busybox httpd -f -p 8002'"
		spared = "systemctl show --property=InvocationID slow; pgrep -f '^/bin/busybox httpd -f -p 8003'"
	)
	m.Must(t, "touch /run/slow; systemctl restart slow; kill -STOP $("+hung+")")
	before := m.Must(t, spared)
	c.awaitServing(t, m, slow)
	c.awaitServing(t, m, service{unit: "nginx", port: 80, request: httpRequest})
	c.awaitServing(t, m, service{unit: "box", port: 8002, request: httpRequest})
	m.Await(t, "clusctl status || true", `"wrong" is online on \S+, but cannot serve[\s\S]*connection refused`)
	m.Must(t, "clusctl resource set wrong HealthCheck=8003")
	c.awaitWell(t)
	if after := m.Must(t, spared); after != before {
		t.Errorf("a service was restarted: %s, then %s", before, after)
	}
}
