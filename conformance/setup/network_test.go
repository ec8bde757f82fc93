//go:build system || long

package setup

import (
	"encoding/xml"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// firewall admits only ssh and what the rules accept. It rejects the rest, as firewalld does.
func firewall(t *testing.T, m *nodes.Machine, rules string) {
	t.Helper()
	const table = `flush ruleset
table inet filter { chain input {
type filter hook input priority 0
%s
ct state established,related accept
iif lo accept
meta l4proto { icmp, ipv6-icmp } accept
tcp dport 22 accept
reject with icmpx admin-prohibited
}
}
`
	if err := m.Host.Command(fmt.Sprintf(table, rules), "nft", "-f", "-"); err != nil {
		t.Fatal(err)
	}
}

// serviceRules translates the package's service of firewalld into rules of nftables.
func serviceRules(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../../packaging/firewalld.xml")
	if err != nil {
		t.Fatal(err)
	}
	var service struct {
		Ports []struct {
			Protocol string `xml:"protocol,attr"`
			Number   uint16 `xml:"port,attr"`
		} `xml:"port"`
	}
	if err = xml.Unmarshal(text, &service); err != nil {
		t.Fatal(err)
	}
	var rules strings.Builder
	for _, p := range service.Ports {
		fmt.Fprintf(&rules, "%s dport %d accept\n", p.Protocol, p.Number)
	}
	return rules.String()
}

// The machines have firewalls and /32 addresses, and ssh reaches them over IPv6.
func TestCloudMachines(t *testing.T) {
	m := nodes.StartMachines(t, 3)
	open := serviceRules(t)
	for _, h := range m.Hosts {
		if err := h.Host.UseRouter(); err != nil {
			t.Fatal(err)
		}
		firewall(t, h, open)
	}
	clusctl := func(line string) *exec.Cmd { return m.Command("clusctl", strings.Fields(line)...) }
	const create = "cluster create C --node fd79::1," + nodes.Operator + "@fd79::2 --address 10.79.0.110 --timing tolerant"

	firewall(t, m.Hosts[1], "udp dport 3343 drop")
	expect(t, clusctl(create), 1, "nothing was changed",
		"UDP port 3343 at 10.79.0.2 is not reachable from fd79::1",
		"TCP port 3343 at 10.79.0.2 is not reachable from fd79::1",
		"TCP port 3344 at 10.79.0.2 is not reachable from fd79::1",
		"TCP port 135, which clients use, is not reachable")
	for _, h := range m.Hosts {
		h.Must(t, "test ! -e /etc/clusd/clusd.yaml")
	}
	firewall(t, m.Hosts[1], open)
	expect(t, clusctl("cluster check fd79::1 fd79::2"), 0, "0 failed, 0 with warnings")
	expect(t, clusctl(create), 0, "on NODE2, with the address 10.79.0.2")

	firewall(t, m.Hosts[0], "ip saddr 10.79.0.3 tcp dport 3344 reject\n"+open)
	expect(t, clusctl("node add node3 --via node1"), 1, "node1: TCP port 3344 at 10.79.0.1 is not reachable from node3")

	expect(t, m.Command("clusctl", "group", "move", "Cluster Group", "NODE2", "--wait", "--yes"), 0)
	m.Hosts[1].Await(t, "ip address", `10\.79\.0\.110/32`)
	nodes.Wait(t, func() error { return m.Command("curl", "--insecure", "--fail", "https://10.79.0.110:3347/").Run() })

	// The port of the standby is closed, which disturbs nothing until a failover.
	const database = "postgres create shop --port 5440 --address 10.79.0.100"
	firewall(t, m.Hosts[0], open+"tcp dport 5440 accept")
	firewall(t, m.Hosts[1], open+"tcp dport 5440 accept")
	expect(t, clusctl(database), 2, "do not know the size of their subnet")
	expect(t, clusctl(database+"/24"), 0, "psql -h 10.79.0.100")
	firewall(t, m.Hosts[1], open)
	out := expect(t, clusctl("validate -o json"), 6, `TCP port 5440 (database \"shop\") of NODE2 at 10.79.0.2 is not reachable from NODE1`)
	if strings.Count(out, "is not reachable") != 1 {
		t.Errorf("other ports or addresses are reported:\n%s", out)
	}
}
