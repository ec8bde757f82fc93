package assemble

import (
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/report"
)

func FuzzParseTarget(f *testing.F) {
	for _, seed := range []string{"node1", "root@node1=192.0.2.1", "fd00::1", "-oProxyCommand=x", "-l@a", "a@-b", "a b", "a;b", "$(a)", "a\n", "a=b", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		target, err := ParseTarget(text)
		if err == nil && (target.Host == "" || target.Host[0] == '-' || target.String()[0] == '-' || strings.ContainsAny(target.String(), " \n;$`'\"%")) {
			t.Errorf("%q is accepted as %q", text, target)
		}
	})
}

func TestQuote(t *testing.T) {
	words := []string{"it's", "$(echo x)", "a  b", `\`, "", "*", "`x`;"}
	out, err := exec.Command("sh", "-c", `printf '%s|' `+quote(words)).Output()
	if want := strings.Join(words, "|") + "|"; err != nil || string(out) != want {
		t.Errorf("the shell received %q, %v; want %q", out, err, want)
	}
}

// fresh returns machine n, from "1" to "9", as it is after the installation.
func fresh(n string) *Machine {
	address := netip.MustParsePrefix("192.0.2." + n + "/24")
	return &Machine{
		Target: Target{Host: "node" + n}, Name: "NODE" + n, version: "clusd 1", dialed: address.Addr(),
		Facts: report.Machine{PeerPort: 3344, Addresses: []netip.Prefix{address, netip.MustParsePrefix("198.51.100." + n + "/24")}},
	}
}

// dialIPv6 gives m an IPv6 address, at which ssh has reached it.
func dialIPv6(m *Machine) {
	m.dialed = netip.MustParseAddr("fd00::" + strings.TrimPrefix(m.Name, "NODE"))
	m.Facts.Addresses = append(m.Facts.Addresses, netip.PrefixFrom(m.dialed, 64))
}

// makeMember makes m a stopped member of a cluster.
func makeMember(m *Machine, id string) {
	m.Facts.ClusterID, m.Facts.Name, m.Facts.Address = id, m.Name, m.dialed
}

// makeActive makes m an active node of cluster C, which also lists NODE2.
func makeActive(m *Machine) {
	makeMember(m, "c")
	m.Facts.Cluster, m.Facts.Active = "C", true
	m.Facts.Members = []report.Member{{Name: m.Name}, {Name: "NODE2", Addresses: []string{"192.0.2.2:3344"}}}
}

func TestCreate(t *testing.T) {
	for name, c := range map[string]struct {
		change func(a, b *Machine)
		want   string // in the steps or in the error
	}{
		"prefix length":  {func(_, _ *Machine) {}, "form cluster C at 192.0.2.100/24 on NODE1"},
		"local machine":  {func(_, b *Machine) { b.dialed = netip.Addr{} }, "on NODE2, with the address 192.0.2.2"},
		"version":        {func(_, b *Machine) { b.version = "clusd 2" }, "node2: has clusd 2, but node1 has clusd 1"},
		"clock":          {func(_, b *Machine) { b.clock = time.Hour }, "node2: its clock is 1h0m0s"},
		"same name":      {func(_, b *Machine) { b.Name = "node1" }, "node2: has the name node1, as node1 has"},
		"cluster's name": {func(_, b *Machine) { b.Name = "c" }, "node2: has the name of the cluster"},
		"foreign address": {
			func(_, b *Machine) { b.Target.Address = netip.MustParseAddr("192.0.2.9") }, "node2: does not have the address 192.0.2.9",
		},
		"ssh over IPv6": {func(a, b *Machine) { dialIPv6(a); dialIPv6(b) }, "on NODE2, with the address 192.0.2.2"},
		"only IPv6":     {func(_, b *Machine) { b.Facts.Addresses = nil; dialIPv6(b) }, "node2: has no IPv4 address"},
		"given IPv6":    {func(_, b *Machine) { dialIPv6(b); b.Target.Address = b.dialed }, "node2: fd00::2 cannot be the address of a node"},
		"routed network": {
			func(a, _ *Machine) {
				a.Facts.Addresses = []netip.Prefix{netip.PrefixFrom(a.dialed, 32)}
				a.Facts.Routers = []netip.Addr{netip.MustParseAddr("192.0.2.254")}
			}, "form cluster C at 192.0.2.100/32 on NODE1",
		},
		"stopped stranger": {func(a, _ *Machine) { makeMember(a, "x") }, "node1: is a member of a cluster, and clusd does not run"},
		"namesake": {
			func(a, b *Machine) { makeActive(a); makeMember(b, "x"); b.Facts.Cluster = "C" }, "node2: is a member of another cluster",
		},
		"formed, not started": {func(a, _ *Machine) { makeMember(a, "c"); a.Facts.Forming = "c" }, "^enable and start clusd on NODE1"},
		"joined, not started": {func(a, b *Machine) { makeActive(a); makeMember(b, "c") }, "^enable and start clusd on NODE2"},
		"lost join":           {func(a, b *Machine) { makeActive(a); b.Facts.Joining = true }, "join NODE2 through NODE1"},
		"name taken":          {func(a, _ *Machine) { makeActive(a) }, "node2: the cluster has a node NODE2 already"},
		"evicted": {
			func(a, b *Machine) { makeActive(a); makeMember(b, "c"); a.Facts.Members = a.Facts.Members[:1] }, "node2: was evicted",
		},
	} {
		a, b := fresh("1"), fresh("2")
		c.change(a, b)
		got := "^"
		p, err := Create(t.Context(), Cluster{Name: "c", Address: netip.MustParsePrefix("192.0.2.100/32")}, []*Machine{a, b})
		if err != nil {
			got, p = err.Error(), &Plan{}
		}
		for _, s := range p.Steps {
			got += s.Description + "\n"
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: want %q in\n%s", name, c.want, got)
		}
	}
}
