//go:build system || long

package powershell

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/storetest"
)

// TestStores gives two nodes shared disks, and each kind of witness in turn.
func TestStores(t *testing.T) {
	l := newLab(t)
	l.sharedDisk(t, "shop")
	l.sharedDisk(t, "mail")
	azure := storetest.Azurite(t, storetest.Host{IP: nodes.ClientAddress(0), Do: l.machines.Network.Do}).Location
	token := storetest.Signature(t, azure, time.Now().AddDate(1, 0, 0))
	l.run(t, l.machines.Command, "& $env:SCRIPT", "SCRIPT="+inRepository(t, "conformance/powershell/testdata/stores.ps1"),
		"SECRET="+password, "RAW="+l.rawDisk(t, "raw"),
		"ENDPOINT="+strings.TrimSuffix(azure.Address, "/msft-cloud-witness"), "ACCOUNT="+azure.User, "KEY="+string(azure.Key), "TOKEN="+token)

	arguments, err := os.ReadFile(l.dir + "/spy.log")
	must(t, err)
	if strings.Contains(string(arguments), string(azure.Key)) || strings.Contains(string(arguments), token) {
		t.Errorf("a secret is among the arguments of clusctl:\n%s", arguments)
	}

	invitation := regexp.MustCompile(`clusd1\.\S+`).FindString(l.machines.Hosts[0].Must(t, "clusd token create"))
	l.machines.Hosts[2].Must(t, "systemd-run clusd witness 10.79.0.1 --node node3 --addr 10.79.0.3 --token "+invitation)
	l.machines.Hosts[0].Await(t, "clusctl quorum", "nodes and witness")
	l.onNode(t, `Assert-Failure { Set-ClusterQuorum -NoWitness } '*witness is a machine*'`)
}
