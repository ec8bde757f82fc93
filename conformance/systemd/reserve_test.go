//go:build system || long

package systemd

import (
	"regexp"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// awaitReserved waits until systemd knows that the unit web is reserved, or that it is not.
func awaitReserved(t *testing.T, m *nodes.Machine, want bool) {
	t.Helper()
	count := "0"
	if want {
		count = "1"
	}
	m.Await(t, "systemctl show -p DropInPaths web | grep -c clusd-owner || true", "(?m)^"+count+"$")
}

// wantRestart restarts the unit web by hand, which must succeed, and checks the state that follows.
func wantRestart(t *testing.T, m *nodes.Machine, want string) {
	t.Helper()
	got := m.Must(t, "systemctl reset-failed; systemctl restart web; systemctl show --value -p ActiveState web")
	if strings.TrimSpace(got) != want {
		t.Fatalf("after a restart on %s, web is %s, want %s", m.Name, got, want)
	}
}

// Only its owner can start a clustered unit, and every way out of the cluster gives it back. An
// evicted machine needs a command for that.
func TestOnlyOwnerStartsUnit(t *testing.T) {
	c := start(t, 3)
	owner, other, standby := c.Hosts[0], c.Hosts[1], c.Hosts[2]
	s := c.webUnit(t, "web", 8001, "[Service]\nExecStart=%s\n[Install]\nWantedBy=multi-user.target\n")
	c.addGroup(t, owner, "web", "Generic Service", "ServiceName=web")
	owner.Must(t, "clusctl group online web --wait")
	for _, m := range c.Hosts {
		awaitReserved(t, m, true)
	}
	wantRestart(t, owner, "active")
	wantRestart(t, standby, "inactive")

	// In maintenance mode it can be started by hand on its owner, even if it is offline.
	owner.Must(t, "clusctl group offline web --wait --yes")
	wantRestart(t, owner, "inactive")
	owner.Must(t, "clusctl group maintenance web on")
	owner.Await(t, "systemctl start web; systemctl is-active web", `(?m)^active`)
	wantRestart(t, standby, "inactive")
	owner.Must(t, "clusctl group online web --wait; clusctl group maintenance web off")
	wantRestart(t, owner, "active")

	// An enabled unit does not start at boot, and the command in its drop-in works without clusd.
	standby.Must(t, "systemctl enable web; systemctl disable clusd; sync")
	must(t, standby.CutPower())
	must(t, standby.Boot())
	standby.Await(t, "systemctl status web || true", "ConditionPathExists=.* was not met")
	c.wantGone(t, standby, s)
	standby.Must(t, regexp.MustCompile(`clusd [a-z-]+\n`).FindString(standby.Must(t, "systemctl cat web | grep emergency; echo")))
	wantRestart(t, standby, "active")
	standby.Must(t, "systemctl stop web; systemctl start clusd")
	awaitReserved(t, standby, true)

	owner.Await(t, "clusctl node list", `NODE3\s+Up`)
	owner.Must(t, "clusctl resource owners web NODE1 NODE3")
	awaitReserved(t, other, false)
	owner.Must(t, "clusd evict NODE3")
	standby.Await(t, "journalctl -u clusd", "can join a cluster again")
	wantRestart(t, standby, "inactive")
	standby.Must(t, "journalctl -u clusd | grep web.service | grep 'clusd release-units'")
	if out, err := c.Command("clusctl", "cluster", "create", "OTHER", "--node", standby.Name).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	c.addGroup(t, standby, "own", "Generic Service", "ServiceName=own")
	standby.Await(t, "ls /etc/systemd/system", "own.service.d")
	standby.Must(t, "systemctl stop clusd")
	standby.Must(t, "clusd release-units --keep-evicted | grep 'kept.*/web.service.d/'") // as the package's removal does
	wantRestart(t, standby, "inactive")
	standby.Must(t, "clusd release-units")
	wantRestart(t, standby, "active")
	standby.Must(t, "systemctl stop web")
	owner.Must(t, "clusctl group offline web --wait --yes; clusctl resource set web ServiceName=next")
	owner.Await(t, "systemctl start web; systemctl is-active web", `(?m)^active`)
	owner.Must(t, "test -e /etc/systemd/system/next.service.d/zzz-clusd-owner.conf; clusctl resource delete web --yes")
	owner.Await(t, "ls /etc/systemd/system | grep -c next || true", "(?m)^0$")
}

// A unit with Restart= whose start fails on all nodes returns by itself. A slip in its file then
// is a finding, which the advice ends.
func TestUnitKeepsTrying(t *testing.T) {
	c := start(t, 2)
	m := c.Hosts[0]
	s := c.webUnit(t, "web", 8001, "[Service]\nRestart=always\nExecStartPre=test -e /run/database\nExecStart=%s\n")
	c.addGroup(t, m, "web", "Generic Service", "ServiceName=web LooksAlivePollInterval=500")
	m.Must(t, "clusctl group online web")
	m.Await(t, "clusctl log", "keeps trying")
	c.everywhere(t, "touch /run/database")
	last := c.Hosts[1]
	c.awaitServing(t, last, s)

	const process = "systemctl show -p MainPID web"
	before := last.Must(t, process)
	last.Must(t, `printf '[Service]\nExecStart=true\n' >/etc/systemd/system/web.service.d/slip.conf; systemctl daemon-reload`)
	m.Await(t, "clusctl status || true", `could\s+not\s+start\s+again`)
	last.Must(t, "rm /etc/systemd/system/web.service.d/slip.conf; systemctl daemon-reload")
	m.Await(t, `clusctl status | tr -s ' \n' ' ' | grep -c 'not start again' || true`, "(?m)^0$")
	if now := last.Must(t, process); now != before {
		t.Errorf("the service had %s, and has %s", before, now)
	}
}
