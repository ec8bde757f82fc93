//go:build system || long

package systemd

import (
	"regexp"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// namedUnits has a service with an alias, a part and a dependent, and an alias of a needed unit.
const namedUnits = `cd /etc/systemd/system
unit() { printf '[Unit]\n%s\n[Service]\nExecStart=/bin/sleep infinity\n' "$2" >$1.service; }
unit store Wants=indexer.service
unit indexer PartOf=store.service
unit shop Requires=store.service
ln -s /etc/systemd/system/store.service depot.service
ln -s /lib/systemd/system/systemd-journald.service diary.service
systemctl daemon-reload`

// wantOutput runs a command once, whatever its exit status, and compares its output.
func wantOutput(t *testing.T, m *nodes.Machine, command, pattern string) {
	t.Helper()
	if out := m.Must(t, command+" 2>&1 || true"); !regexp.MustCompile(pattern).MatchString(out) {
		t.Errorf("%s: want %s in:\n%s", command, pattern, out)
	}
}

// checkUnitNames checks the refusals and the forecasts that need systemd's knowledge of a name.
func (c cluster) checkUnitNames(t *testing.T) {
	t.Helper()
	owner, standby := c.Hosts[0], c.Hosts[1]
	c.everywhere(t, namedUnits)
	standby.Must(t, "systemctl start shop")
	const create = "clusctl resource create Extra --group Site --type 'Generic Service' ServiceName="
	wantOutput(t, owner, create+"ssh", "ssh.service cannot be clustered.*a second sshd")
	wantOutput(t, owner, create+"diary", "diary is another name of systemd-journald.service")
	wantOutput(t, owner, "clusctl resource set Site ServiceName=diary", "diary is another name of systemd-journald.service")
	wantOutput(t, owner, create+"cron --dry-run", "the standbys lose their scheduled jobs")
	wantOutput(t, owner, create+"depot --dry-run", `(?s)would reserve store.service, indexer.service on NODE2`)

	c.addGroup(t, owner, "Store", "Generic Service", "ServiceName=depot")
	wantOutput(t, owner, create+"store", `the service store is already used by resource "Store"`)
	owner.Must(t, create+"indexer --dry-run") // a part may become a resource of its own
	wantOutput(t, owner, "clusctl group online Store --dry-run",
		`(?s)would stop the copy on NODE2: store.service, indexer.service.*on NODE2 would also stop shop.service`)

	// The forecast comes true, and a healthy service gets no finding.
	wantOutput(t, owner, "clusctl group online Store --wait", `(?s)warning: .*would stop the copy on NODE2.*"Store" is Online`)
	owner.Must(t, "systemctl start shop")
	standby.Await(t, "systemctl is-active store shop || true", `\Ainactive\s+inactive`)
	wantOutput(t, standby, "clusctl whatif drain NODE1", `on NODE1 would also stop shop.service`)
	c.awaitWell(t)

	// `systemctl disable` removes an alias. The nodes can still start the service, and say so.
	c.everywhere(t, "rm /etc/systemd/system/depot.service; systemctl daemon-reload")
	if out := owner.Must(t, "clusctl validate -o wide || true"); strings.Contains(out, "depot.service is not installed") {
		t.Errorf("without the alias:\n%s", out)
	}
	owner.Must(t, "clusctl group move Store NODE2 --yes --wait")
	standby.Must(t, "systemctl is-active store")
}
