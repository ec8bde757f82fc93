//go:build long

package vm

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

const (
	password = "Guests-only-1"

	// environment starts every script. clusctl talks to the node on which it runs.
	environment = "export CLUSCTL_USER=admin CLUSCTL_PASSWORD=" + password + " CLUSCTL_HOST=192.0.2.1${HOSTNAME#node}\n"

	// lease is measured by the guests' clocks. It is long because emulated guests stall for seconds.
	lease = 12 * time.Second

	slowdown = 3 // see hardware
)

// Serial numbers of the shared disks. Each case has its own disk, so a failed case spoils no other.
const (
	watchdogDisk  = "a1"
	deadDisk      = "a2"
	reservedDisk  = "a3"
	pausedDisk    = "a4"
	volumesDisk   = "a5"
	labeledDisk   = "a6"
	partedDisk    = "a7"
	multiDisk     = "a8"
	relabeledDisk = "a9"
	softdogDisk   = "aa"
)

var disks = []string{
	watchdogDisk, deadDisk, reservedDisk, pausedDisk, volumesDisk,
	labeledDisk, partedDisk, multiDisk, relabeledDisk, softdogDisk,
}

// wwid returns the identifier that the kernel's iSCSI target derives from a serial number.
func wwid(serial string) string { return "6001405" + serial + strings.Repeat("0", 25-len(serial)) }

// device returns the path of a shared disk on the nodes.
func device(serial string) string { return "/dev/disk/by-id/wwn-0x" + wwid(serial) }

// cluster is two nodes and a third guest that is their witness, iSCSI target and NFS client.
type cluster struct {
	node1, node2, store *guest
	logs                string
}

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }

func TestGuests(t *testing.T) {
	t.Run("Tutorial", testTutorial)
	t.Run("Connection", testConnection)
	t.Run("Migration", testMigration)
	t.Run("Cluster", testCluster)
	t.Run("Replicated", testReplicated)
	t.Run("Upgrade", testUpgrade)
}

// testCluster boots the cluster once and runs all cases on it.
func testCluster(t *testing.T) {
	c := bootCluster(t)
	for _, test := range []struct {
		name string
		run  func(*testing.T, *cluster)
	}{
		{"Paused", testPaused},
		{"Watchdog", testWatchdog},
		{"Reservation", testReservation},
		{"DeadDisk", testDeadDisk},
		{"VolumeGroupAndNFS", testVolumeGroupAndNFS},
		{"Label", testLabel},
		{"PartOfDisk", testPartOfDisk},
		{"Multipath", testMultipath},
		{"ShortStall", testShortStall},
		{"Nowayout", testNowayout},
	} {
		t.Run(test.name, func(t *testing.T) {
			c.awaitNodes(t)
			t.Cleanup(func() { c.restore(t) })
			test.run(t, c)
		})
	}
}

func bootCluster(t *testing.T) *cluster {
	t.Helper()
	h := newHardware(t, "root.img", slowdown)
	begun := time.Now()
	c := &cluster{node1: h.boot(t, "node1", 11), node2: h.boot(t, "node2", 12), store: h.boot(t, "store", 13), logs: h.logs}
	t.Cleanup(c.saveJournals)
	for _, g := range c.guests() {
		g.await(t, eventReady, begun)
	}
	t.Logf("booted after %v; kernel %s", time.Since(begun).Round(time.Second), c.node1.run(t, "uname -r"))
	c.store.run(t, "/opt/test/target %s %s", c.store.address, strings.Join(disks, " "))
	parallel(t, c.nodes(), func(*guest) string { return "/opt/test/initiator " + c.store.address })
	c.form(t, withWatchdog, lease)
	t.Logf("formed the cluster after %v", time.Since(begun).Round(time.Second))
	return c
}

// form follows docs/guides/cluster.md and docs/guides/quorum.md.
func (c *cluster) form(t *testing.T, fence string, lease time.Duration) {
	t.Helper()
	c.node1.run(t, "clusd form --timing tolerant --name GUESTS --node node1 --addr %s; %s", c.node1.address, startScript(fence))
	// Fewer heartbeats save CPU time. The cases reset node1 again and again, so quarantine is off.
	c.node1.retry(t, "clusctl cluster set SameSubnetDelay=%d SameSubnetThreshold=6 QuarantineThreshold=100", lease.Milliseconds()/6)
	c.join(t, c.node2, fence)
	c.store.run(t, "systemd-run --unit witness clusd witness %s --token %s --node store --addr %s", c.node1.address, c.token(t), c.store.address)
}

func (c *cluster) token(t *testing.T) string {
	t.Helper()
	return c.node1.run(t, "clusd token create 2>/dev/null")
}

func (c *cluster) join(t *testing.T, g *guest, fence string) {
	t.Helper()
	g.run(t, "clusd join %s --token %s --node %s --addr %s; %s", c.node1.address, c.token(t), g.name, g.address, startScript(fence))
}

// startScript starts clusd on a node that has just formed or joined the cluster.
func startScript(fence string) string {
	return "printf '%s\\n' " + password + " " + password + " | clusd user add admin; " +
		"echo 'fence: {" + fence + "}' >>/etc/clusd/clusd.yaml; systemctl enable --now clusd; sync"
}

func (c *cluster) nodes() []*guest  { return []*guest{c.node1, c.node2} }
func (c *cluster) guests() []*guest { return []*guest{c.node1, c.node2, c.store} }

// parallel runs a script on each of the guests at the same time.
func parallel(t *testing.T, guests []*guest, script func(*guest) string) {
	t.Helper()
	var wg sync.WaitGroup
	for _, g := range guests {
		wg.Go(func() {
			if out, err := g.try("%s", script(g)); err != nil {
				t.Errorf("%s: %s: %v\n%s", g.name, script(g), err, out)
			}
		})
	}
	wg.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

// awaitNodes waits until both nodes are up and the cluster survives the loss of either.
func (c *cluster) awaitNodes(t *testing.T) {
	t.Helper()
	for _, g := range c.nodes() {
		g.retry(t, `s=$(clusd status); echo "$s"; [[ $s == *": active"* && $s == *"survives the loss of any one voter"* ]]`)
	}
}

// restore undoes the faults of a case and removes its group.
func (c *cluster) restore(t *testing.T) {
	t.Helper()
	for _, g := range c.nodes() {
		g.cable.unplugged.Store(false)
		g.control(t, "cont")
		g.retry(t, "nft flush ruleset; %s", signalClusd("CONT"))
	}
	if t.Failed() {
		out, _ := c.node2.try("clusctl status; clusctl resource list; clusctl history")
		t.Log(out)
		c.saveJournals()
	}
	c.awaitNodes(t)
	c.node2.retry(t, `groups=$(clusctl group list -o name)
		if grep -qx Test <<<"$groups"; then clusctl group offline Test --yes --wait; clusctl group rm Test --resources --yes; fi`)
}

func (c *cluster) saveJournals() { saveJournals(c.logs, c.guests()) }

// signalClusd returns a script that signals every process of clusd in a guest: the node, the
// guardian and the resource hosts. The applications are not among them.
func signalClusd(signal string) string {
	return "for p in /proc/[0-9]*; do if [ $p/exe -ef /usr/bin/clusd ]; then kill -" + signal + " ${p#/proc/} || true; fi; done"
}

// setFence sets the fence section of a node's configuration and waits until the node uses it.
func setFence(t *testing.T, g *guest, fence string) {
	t.Helper()
	g.run(t, `if grep -qxF 'fence: {%s}' /etc/clusd/clusd.yaml; then exit; fi
		sed -i /^fence:/d /etc/clusd/clusd.yaml; echo 'fence: {%[1]s}' >>/etc/clusd/clusd.yaml; sync; systemctl reload clusd`, fence)
	g.retry(t, `s=$(clusd status); echo "$s"; [ "$(grep -c '^unfenced:.*%s' <<<"$s")" = %d ]`,
		strings.ToUpper(g.name), map[bool]int{true: 1}[fence == unfenced])
}

// Values for setFence.
const (
	unfenced     = "self: none"
	selfFence    = "self: reboot"
	withWatchdog = "watchdog: /dev/watchdog0"
)

// createGroup creates the group Test on node1. Each resource is the arguments of
// `clusctl resource create`, and depends on the one before it.
func (c *cluster) createGroup(t *testing.T, resources ...string) {
	t.Helper()
	script := "clusctl group create Test\n"
	for i, r := range resources {
		script += fmt.Sprintf("clusctl resource create R%d --group Test %s\n", i, r)
		if i > 0 {
			script += fmt.Sprintf("clusctl dep set R%d '[R%d]'\n", i, i-1)
		}
	}
	c.node1.run(t, "%sclusctl group move Test node1 --yes --wait", script)
}

// ledger is a file on a shared disk to which the test application appends.
type ledger struct{ device, file string }

func (l ledger) point() string { return filepath.Dir(l.file) }

// startLedger formats a disk and starts the application on it, on node1.
func (c *cluster) startLedger(t *testing.T, serial, properties string) ledger {
	t.Helper()
	l := ledger{device: device(serial), file: "/srv/" + serial + "/ledger"}
	c.node1.run(t, "mkfs.ext4 -q %s", l.device)
	c.createGroup(t,
		fmt.Sprintf("--type 'Physical Disk' Device=%s MountPoint=%s %s", l.device, l.point(), properties),
		fmt.Sprintf("--type 'Generic Application' CommandLine='/opt/test/agent write %s' CurrentDirectory=/", l.file))
	c.node1.run(t, "clusctl group online Test --wait")
	c.node1.awaitWrite(t, l.file, acknowledged, time.Time{})
	return l
}

// checkLedger stops the group and checks the disk: the file system is intact, it holds every
// acknowledged record, and no record of node1 follows one of node2.
func (c *cluster) checkLedger(t *testing.T, l ledger) {
	t.Helper()
	c.node2.retry(t, "clusctl group offline Test --yes --wait")
	c.node2.run(t, "e2fsck -fn %s", l.device)
	records := strings.Split(c.node2.run(t, "debugfs -R 'cat /ledger' %s 2>/dev/null", l.device), "\n")
	if !slices.IsSortedFunc(records, func(a, b string) int { return strings.Compare(writer(a), writer(b)) }) {
		t.Errorf("node1 wrote after node2:\n%s", strings.Join(records, "\n"))
	}
	checkRecords(t, records, l.file, c.nodes()...)
}

func writer(record string) string {
	name, _, _ := strings.Cut(record, " ")
	return name
}

// checkRecords checks that records holds every write to a file that was acknowledged to the guests.
func checkRecords(t *testing.T, records []string, file string, guests ...*guest) {
	t.Helper()
	for _, g := range guests {
		writes := g.writes(file, acknowledged, time.Time{})
		for _, w := range writes {
			if !slices.Contains(records, w.Record) {
				t.Fatalf("the acknowledged record %q is lost", w.Record)
			}
		}
		t.Logf("all %d acknowledged records of %s are on the disk", len(writes), g.name)
	}
}
