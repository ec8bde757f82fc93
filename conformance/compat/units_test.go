//go:build long

package compat

import (
	"fmt"
	"path/filepath"
	"testing"

	"clusd/conformance/nodes"
)

// lastWithoutPermits is the last release whose resource hosts give a unit no permit.
const lastWithoutPermits release = "396bc96e"

// Units that a shared and a dedicated host of that release have started keep running across a
// reload. Both an administrator and the cluster can restart them once they are reserved.
func TestUnitAcrossUpgrade(t *testing.T) {
	check(t, nodes.Command("", "./build-releases"))
	ms := nodes.StartMachines(t, 1)
	m := ms.Hosts[0]
	old := filepath.Join(ms.Shared(), "old")
	check(t, nodes.Command("", "cp", "../../.cache/bin/clusd-"+string(lastWithoutPermits), old))
	m.Must(t, "mv /usr/local/bin/clusd /usr/local/bin/next; cp "+old+" /usr/local/bin/clusd")
	if out, err := ms.Command("clusctl", "cluster", "create", "TESTS", "--node", m.Name).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	units := []string{"shared", "dedicated"}
	for separate, unit := range units {
		m.WriteFile(t, "/etc/systemd/system/"+unit+".service", "[Service]\nExecStart=sleep 1000\n")
		m.Must(t, fmt.Sprintf(`clusctl group create %[1]s
clusctl resource create %[1]s --group %[1]s --type 'Generic Service' ServiceName=%[1]s SeparateMonitor=%[2]d
clusctl group online %[1]s --wait`, unit, separate))
	}
	const processes = "systemctl show -p MainPID shared dedicated"
	before := m.Must(t, processes)
	m.Must(t, "mv /usr/local/bin/next /usr/local/bin/clusd; systemctl reload clusd")
	m.Await(t, "systemctl show -p DropInPaths shared dedicated", `(?s)clusd-owner.*clusd-owner`)
	if now := m.Must(t, processes); now != before {
		t.Fatalf("the units had %s, and have %s", before, now)
	}
	for _, unit := range units {
		m.Must(t, fmt.Sprintf("systemctl restart %[1]s; systemctl is-active %[1]s; clusctl group offline %[1]s --wait --yes", unit))
		m.Await(t, fmt.Sprintf("test -e /run/clusd-permits/%s.service || echo gone", unit), "gone")
		m.Must(t, fmt.Sprintf("clusctl group online %[1]s --wait; systemctl restart %[1]s; systemctl is-active %[1]s", unit))
	}
	m.Must(t, "! clusctl log | grep failed")
}
