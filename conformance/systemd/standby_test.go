//go:build system || long

package systemd

import (
	"regexp"
	"testing"
)

// A wrong ServiceName leaves the running service alone. Status and the forecast of a drain know that
// no node could start it. A valid change is named until the advised command has applied it. So is
// a standby that would mount a shared disk at boot.
func TestStandbyReadiness(t *testing.T) {
	c := start(t, 3)
	owner := c.Hosts[0]
	c.everywhere(t, `printf '[Service]\nExecStart=/bin/sleep infinity\n' >/etc/systemd/system/site.service; systemctl daemon-reload`)
	c.addGroup(t, owner, "Site", "Generic Service", "ServiceName=site")
	owner.Must(t, "clusctl group online Site --wait")
	const process = "systemctl show --property MainPID site"
	before := owner.Must(t, process)

	owner.Must(t, "clusctl resource set Site ServiceName=stie")
	owner.Await(t, "clusctl status || true", `(?s)resource "Site" could not start on NODE1, NODE2, NODE3: .*stie.*without NODE1, "Site" would stay down`)
	owner.Await(t, "clusctl node drain NODE1 --dry-run 2>&1 || true", `Site.*Failed.*stie`)
	owner.Must(t, "clusctl resource set Site ServiceName=site")
	c.awaitWell(t)
	if now := owner.Must(t, process); now != before {
		t.Errorf("the service was restarted: %s, then %s", before, now)
	}

	owner.Await(t, "clusctl resource set Site StartupParameters=-v --dry-run 2>&1", "change of StartupParameters may wait for its next start")
	owner.Must(t, "clusctl resource set Site StartupParameters=-v")
	owner.Await(t, "clusctl status -o wide", `restart pending: "Site" \(the change of StartupParameters`)
	owner.Await(t, "clusctl node drain NODE1 --dry-run 2>&1", `"Site" would start with an earlier change of StartupParameters`)
	advice := regexp.MustCompile(`restart pending.*run (clusctl .*)\)`).FindStringSubmatch(owner.Must(t, "clusctl status -o wide"))
	owner.Must(t, advice[1]+" --yes") // answers its question, as a user at a terminal does
	owner.Await(t, "clusctl status | grep -c 'restart pending' || true", `\A0\s*\z`)

	t.Run("names of units", c.checkUnitNames)

	c.Hosts[1].Must(t, "echo LABEL=mail /mnt ext4 nofail >>/etc/fstab")
	c.addGroup(t, owner, "Mail", "Physical Disk", "Device=LABEL=mail MountPoint=/srv/mail")
	const mounted = `he disk of resource "Mail" is mounted at boot on NODE2: line \d+ of /etc/fstab`
	owner.Await(t, "clusctl status || true", mounted)
	owner.Await(t, "clusctl validate || true", mounted)
}
