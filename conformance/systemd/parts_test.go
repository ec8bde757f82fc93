//go:build system || long

package systemd

import (
	"os"
	"strings"
	"testing"
)

// A service's worker, its mount and a part that is added later follow it, and never start
// elsewhere.
func TestWholeService(t *testing.T) {
	c := start(t, 3)
	owner, standby := c.Hosts[2], c.Hosts[1]
	app := c.webUnit(t, "web", 8001, "[Unit]\nWants=worker.service\nRequiresMountsFor=/srv/web\n[Service]\nExecStart=%s\n")
	worker := c.webUnit(t, "worker", 8002, "[Unit]\nPartOf=web.service\n[Service]\nExecStart=%s\n")
	generator, err := os.ReadFile("/lib/systemd/system-generators/systemd-fstab-generator") // the machines have none
	must(t, err)
	for _, m := range c.Hosts {
		m.WriteFile(t, "/etc/systemd/system-generators/fstab", string(generator))
	}
	c.everywhere(t, "chmod +x /etc/systemd/system-generators/fstab; echo 'tmpfs /srv/web tmpfs noauto' >>/etc/fstab; systemctl daemon-reload")
	c.addGroup(t, owner, "web", "Generic Service", "ServiceName=web")
	owner.Must(t, "clusctl group online web --wait")
	owner.Await(t, "clusctl resource show web", `Units\s.*web\.service.*srv-web\.mount.*worker\.service`)

	later := c.webUnit(t, "later", 8003, "[Unit]\nPartOf=web.service\n[Service]\nExecStart=%s\n[Install]\nWantedBy=web.service\n")
	c.everywhere(t, "systemctl enable later")
	standby.Await(t, "systemctl show -p DropInPaths later", "clusd-owner")
	owner.Must(t, "systemctl start later")
	wantRestart(t, standby, "inactive")
	const mounted = "grep -c ' /srv/web ' /proc/1/mounts || true"
	if got := standby.Must(t, mounted); strings.TrimSpace(got) != "0" {
		t.Fatal("a restart has mounted the file system on a standby")
	}
	c.wantGone(t, standby, worker)
	c.wantGone(t, standby, later)

	owner.Must(t, "systemd-run --quiet --scope sh -c 'cd /srv/web; sleep 1000 >/dev/null 2>&1 &'") // a shell that keeps it busy
	c.failOver(t, owner, []service{app, worker, later})
	if got := owner.Must(t, mounted); strings.TrimSpace(got) != "0" {
		t.Fatal("the file system is mounted on two nodes")
	}

	// The unit that runs stays reserved until the resource restarts under its new name.
	c.addUnit(t, "next", "[Service]\nExecStart=sleep 1000\n")
	owner.Must(t, "clusctl resource set web ServiceName=next")
	owner.Await(t, "systemctl show -p DropInPaths next", "clusd-owner")
	wantRestart(t, owner, "inactive")
	owner.Must(t, "clusctl resource restart web --wait --yes")
	awaitReserved(t, owner, false)
	for _, m := range c.Hosts {
		c.wantGone(t, m, worker)
	}
}
