//go:build long

package vm

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	operationsGuide = "guides/operations.md"

	// The release of released.img, and the command versions before and after the upgrade.
	oldRelease        = "0.4.0"
	oldCommandVersion = 11
	newCommandVersion = 12

	serviceAddress  = "192.0.2.81"
	databaseAddress = "192.0.2.100"
	serviceLedger   = "/run/test/service" // test-service.service writes it while it runs

	psql = "PGPASSWORD=" + password + " psql -h " + databaseAddress + " -U postgres -Atc"

	// upgradeSlowdown lets a node run PostgreSQL beside Samba. With less, the queries of clusd time out
	// during a move, and their new connections take the CPU from all else.
	upgradeSlowdown = 4

	// The longest pauses that a client may have, on the guests' clocks.
	reloadPause   = lease
	movePause     = 15 * time.Second
	failoverPause = 45 * time.Second
)

// upgradeClients are the files and addresses that the clients report.
var upgradeClients = []string{serviceAddress, databaseAddress, smbLedger, nfsLedger}

// A cluster of 0.4.0 is upgraded by the commands of the guide, while clients use a service, a database
// and a replicated disk. node2 is drained and restarted. node1 is reloaded while it runs all three, so
// its resource hosts are still those of 0.4.0 when the new features become active.
func testUpgrade(t *testing.T) {
	slowDownTo(t, upgradeSlowdown)
	s := bootSite(t, "released.img", lease)
	node1, node2 := s.machines[0], s.machines[1]
	defer func() {
		if t.Failed() {
			node2.attempt(t, "set +e; clusctl clone show shop; clusctl why Web; clusctl resource logs shop-node2 --tail 30")
			s.diagnose(t)
		}
	}()
	s.store.run(t, "systemctl stop witness; systemctl enable --now clusd") // the package's unit, as in the guide
	s.createApplications(t)
	s.settle(t, oldCommandVersion)

	begun := time.Now()
	restart := guideBlock(t, operationsGuide, "clusctl node drain NODE1")
	node2.upgrade(t, strings.ReplaceAll(restart, "NODE1", "NODE2"))
	node2.administer(t, "clusctl group move Web NODE1 --yes --wait")
	s.settle(t, oldCommandVersion)
	s.checkPauses(t, "the restart of node2", begun, movePause, smbLedger, nfsLedger)
	s.checkOwner(t, node1)

	begun = time.Now()
	node1.upgrade(t, guideBlock(t, operationsGuide, "_amd64.deb && sudo systemctl reload clusd"))
	s.settle(t, oldCommandVersion)
	s.store.upgrade(t, guideCommand(t, operationsGuide, "sudo apt install ./clusd_NEW_amd64.deb && sudo systemctl restart"))
	s.settle(t, newCommandVersion)
	s.checkPauses(t, "the reload of node1 and the restart of the witness", begun, reloadPause, upgradeClients...)

	begun = time.Now()
	powerOn := node1.powerOff(t)
	s.checkPauses(t, "the failover", begun, failoverPause, nfsLedger)
	powerOn()
	s.checkRows(t)
	s.settle(t, newCommandVersion)
	s.checkOwner(t, node2)
	s.checkServiceRuns(t, "node2", "node1", "node2", "node1", "node2")
	s.checkFileSystem(t)
	t.Log(s.tally())
}

// slowDownTo raises -slowdown to a factor until the test ends.
func slowDownTo(t *testing.T, factor float64) {
	t.Helper()
	given := *slowdownFlag
	*slowdownFlag = max(given, factor)
	t.Cleanup(func() { *slowdownFlag = given })
}

// createApplications starts the database and the file server on node1, the service on node2, and
// their clients.
func (s *site) createApplications(t *testing.T) {
	t.Helper()
	s.node1.administer(t, "echo %s | clusctl postgres create shop --address %s/24 --password-file -", password, databaseAddress)
	s.createFileServer(t)
	s.node2.administer(t, `clusctl group create Web
		clusctl resource create web-address --group Web --type 'IP Address' Address=%s/24
		clusctl resource create web-server --group Web --type 'Generic Service' ServiceName=test-service
		clusctl dep add web-server web-address
		clusctl group move Web NODE2 --yes --wait
		clusctl group online Web --wait`, serviceAddress)

	s.startClients(t)
	s.store.run(t, "%s 'CREATE TABLE ledger (n int)'", psql)
	s.store.run(t, "systemd-run --slice clients --unit inserts --setenv PGPASSWORD=%s /opt/test/agent insert %s", password, databaseAddress)
	s.store.run(t, "systemd-run --slice clients /opt/test/agent ask %s", serviceAddress)
}

// upgrade runs the lines of a block of the guide, and checks that they have replaced oldRelease.
func (g *guest) upgrade(t *testing.T, block string) {
	t.Helper()
	if release := g.release(t); release != oldRelease {
		t.Fatalf("%s runs %s, want %s", g.name, release, oldRelease)
	}
	for line := range strings.Lines(strings.ReplaceAll(block, "./clusd_NEW_amd64.deb", "/opt/test/clusd_*.deb")) {
		if !strings.HasPrefix(line, "#") {
			g.administer(t, "%s", strings.TrimSpace(line))
		}
	}
	if g.release(t) == oldRelease {
		t.Fatalf("%s still runs %s", g.name, oldRelease)
	}
}

// release returns the version of the clusd that runs in a guest.
func (g *guest) release(t *testing.T) string {
	t.Helper()
	var status struct{ Program string }
	if err := json.Unmarshal([]byte(g.run(t, "clusd status -o json")), &status); err != nil {
		t.Fatal(err)
	}
	return status.Program
}

// settle waits until the cluster has a command version and no problem, and checks both disks. It logs
// the status as node2 prints it, which is the first to have the new clusctl.
func (s *site) settle(t *testing.T, commandVersion int) {
	t.Helper()
	eventually(t, func() error {
		// Only a backup shows the version.
		return s.machines[1].expect("clusctl backup create /run/test -o json", fmt.Sprintf(`"command_version": %d,`, commandVersion))
	})
	s.heal(t)
	s.node2.attempt(t, "clusctl status")
}

// checkOwner checks that a machine has the primaries of the database and the disk.
func (s *site) checkOwner(t *testing.T, m *machine) {
	t.Helper()
	database := m.expect("clusctl clone show shop | grep -i '^node[12] .* primary'", "shop-"+m.name)
	if err := errors.Join(database, m.shows("ro:Primary/")); err != nil {
		t.Error(err)
	}
}

// checkPauses waits until all clients work, and checks their longest pauses since a time. The clients
// in errorless must not have had an error.
func (s *site) checkPauses(t *testing.T, stage string, since time.Time, limit time.Duration, errorless ...string) {
	t.Helper()
	now := time.Now()
	for _, client := range upgradeClients {
		eventually(t, func() error { return s.wroteToSince(client, now) })
		pause, failed := s.longestPause(client, since), s.store.writes(client, refused, since)
		t.Logf("%s: the client of %s had %d errors, and its longest pause was %v", stage, client, len(failed), pause)
		if pause > limit {
			t.Errorf("%s: the client of %s has waited for more than %v", stage, client, limit)
		}
		if len(failed) > 0 && slices.Contains(errorless, client) {
			t.Errorf("%s: the client of %s got the error: %s", stage, client, failed[0].Error)
		}
	}
}

// checkRows stops the database's client, and checks that the database has every acknowledged row.
func (s *site) checkRows(t *testing.T) {
	t.Helper()
	rows := s.store.run(t, "systemctl stop inserts; %s 'SELECT n FROM ledger'", psql)
	checkRecords(t, strings.Split(rows, "\n"), databaseAddress, s.store)
}

// checkServiceRuns checks that the service has had one process after the other, on the given nodes.
// The records of two processes that run at once would alternate.
func (s *site) checkServiceRuns(t *testing.T, want ...string) {
	t.Helper()
	var reports []report
	for _, g := range s.nodes() {
		reports = append(reports, g.writes(serviceLedger, acknowledged, time.Time{})...)
	}
	slices.SortFunc(reports, func(a, b report) int { return a.at.Compare(b.at) })
	var nodes []string
	var last string
	for _, r := range reports {
		process := r.Record[:strings.LastIndex(r.Record, " ")] // without the record's number
		if process != last {
			nodes = append(nodes, writer(process))
			last = process
		}
	}
	if !slices.Equal(nodes, want) {
		t.Errorf("the service has run on %v, want %v", nodes, want)
	}
}
