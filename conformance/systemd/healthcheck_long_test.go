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
	m.Must(t, "for group in nginx slow box; do clusctl group online $group --wait; done")
	wantOutput(t, m, "clusctl group online wrong --wait", "clusctl: .*keeps running and waits, because the health check has passed on no node")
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

// Debian's nginx is replaced at once when it hangs. It keeps running through reloads, and comes back
// from a standby with a wrong configuration.
func TestNginxServes(t *testing.T) {
	c := start(t, 2)
	owner, standby := c.Hosts[0], c.Hosts[1]
	nginx := service{unit: "nginx", port: 80, request: httpRequest}
	c.everywhere(t, "systemctl disable --now nginx; mkdir -p /var/www/html; echo up >/var/www/html/index.html")
	c.addGroup(t, owner, "Web", "Generic Service", "ServiceName=nginx HealthCheck=http://127.0.0.1/ HealthCheckFailTime=2 KeepTrying=1")
	owner.Must(t, "clusctl group online Web --wait")

	standby.Must(t, "systemd-run --unit=squatter /bin/busybox httpd -f -p 80")
	owner.Await(t, "clusctl status || true", `could not start on NODE2: another program listens on \S+:80`)
	standby.Must(t, "systemctl stop squatter")
	c.awaitWell(t)

	owner.Must(t, "for i in 1 2 3 4 5 6; do systemctl reload nginx; sleep 0.5; done")
	wantOutput(t, owner, "clusctl incidents Web -o json", `\A\[\]`)

	// systemd would wait 5 s for a hung nginx, twice.
	owner.Must(t, "pkill -STOP -f '^nginx: '")
	owner.Await(t, "clusctl incidents Web -o json", `"outcome": *"recovered"`)
	t.Log(owner.Must(t, "clusctl incidents Web"))
	wantOutput(t, owner, "journalctl -u nginx | grep -c 'timed out'", `\A0`)

	standby.Must(t, "echo wrong >/etc/nginx/conf.d/wrong.conf")
	owner.Must(t, "sleep 10; pkill -STOP -f '^nginx: '") // it has served long enough to be returned to
	owner.Await(t, "clusctl status || true", `"Web" could not start on NODE2`)
	c.awaitServing(t, owner, nginx)
	owner.Await(t, "clusctl application show Web", `Failover: +no`)
	t.Log(owner.Must(t, "clusctl status || true; clusctl incidents Web; clusctl history Web; clusctl application list"))

	standby.Must(t, "rm /etc/nginx/conf.d/wrong.conf")
	t.Log(owner.Must(t, "clusctl application drill Web --yes"))
	c.awaitWell(t)
}
