//go:build long

package realms

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/sambadc"
	"clusd/opnums/client"
)

var hostAnswer = regexp.MustCompile(`has address (\S+)`)

// resolvesTo waits until the controller gives a name of the domain exactly these addresses.
func (j *joinedCluster) resolvesTo(label string, want ...string) {
	j.t.Helper()
	slices.Sort(want)
	nodes.Wait(j.t, func() error {
		out, _ := j.try("", "host", "-T", "-t", "A", label+"."+sambadc.Domain, nodes.ClientAddress(0).String()) // fails for an unknown name
		var got []string
		for _, m := range hostAnswer.FindAllStringSubmatch(out, -1) {
			got = append(got, m[1])
		}
		if slices.Sort(got); !strings.Contains(out, "Using domain server") || !slices.Equal(got, want) {
			return fmt.Errorf("%s: want %v, got\n%s", label, want, out)
		}
		return nil
	})
}

// TestNamesOfJoinedCluster follows the names of a cluster in DNS, for which nothing is set up.
func TestNamesOfJoinedCluster(t *testing.T) {
	j := newJoinedCluster(t)
	c, controller := j.cluster, nodes.ClientAddress(0).String()
	first, second := nodes.Free(0, 101).Addr().String(), nodes.Free(0, 102).Addr().String()
	byHand := func(verb, label, address string) {
		j.must("", "samba-tool", "dns", verb, controller, sambadc.Domain, label, "A", address, "-s", j.dc.Config, "-U", domainAdmin+"%"+adminPass)
	}
	status := func(want string) {
		t.Helper()
		c.WaitProperty(t, "Name", "StatusDNS", func(v string) bool { return v == want })
	}
	byHand("add", "node3", "192.0.2.3")
	byHand("add", "taken", "192.0.2.99")
	j.ctl("cluster domain join corp.example", "is a member")
	j.resolvesTo(nodes.ClusterName, c.Nodes[0].Address(), c.Nodes[1].Address(), c.Nodes[2].Address())
	j.resolvesTo("node1", c.Nodes[0].Address())
	j.startShop()
	j.resolvesTo("shop", first)
	status("0")

	t.Log("the control code restores a record")
	byHand("delete", "shop", first)
	c.Must(t, func(cl *client.Client) error {
		r, err := cl.Open(client.Resources, "Name")
		if err == nil {
			_, err = r.Control(0x172, nil) // NETNAME_REGISTER_DNS_RECORDS
		}
		return err
	})
	j.resolvesTo("shop", first)

	t.Log("a new leader changes the records of the former one, also for a name whose unsigned update is refused")
	leader := c.WaitLeader(t)
	c.OfflineGroup(t, "Shop")
	j.check(c.Set("Address", "Address="+second), c.Set("Name", "DnsServer="+controller, "DnsZone="+sambadc.Domain), leader.Stop(), leader.Start())
	c.WaitActive(t)
	c.OnlineGroup(t, "Shop")
	j.resolvesTo("shop", second)
	status("0")

	t.Log("a name with a foreign record stays online, and status reports it")
	c.OfflineGroup(t, "Shop")
	j.check(c.Set("Name", "Name=TAKEN", "DnsServer="))
	c.OnlineGroup(t, "Shop")
	status("9711")
	j.awaitStatus("taken.corp.example: the name has records that the cluster has not made", true)
	j.resolvesTo("shop")
	c.WaitOnline(t, "Shop", nil)
	byHand("delete", "taken", "192.0.2.99")
	j.resolvesTo("taken", second)
	j.awaitStatus("DNS", false)

	j.ctl("cluster domain leave --yes", "has left")
	for _, label := range []string{nodes.ClusterName, "node1", "taken"} {
		j.resolvesTo(label)
	}
	j.resolvesTo("node3", "192.0.2.3")
	status("4294967295")
}
