//go:build system || long

package address

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// nameServer starts a DNS server that accepts every update. last returns the addresses in the
// latest one.
func nameServer(t *testing.T) (address string, last func() []string) {
	t.Helper()
	var mu sync.Mutex // guards addrs
	var addrs []string
	address = serveDNS(t, func(in, _ *dns.Msg) {
		mu.Lock()
		defer mu.Unlock()
		addrs = nil
		for _, rr := range in.Ns {
			if a, ok := rr.(*dns.A); ok && a.Hdr.Class == dns.ClassINET { // other classes are removals
				addrs = append(addrs, a.A.String())
			}
		}
	})
	return address, func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(addrs)
	}
}

// While a name is online, DNS follows its addresses as they go away and appear.
func TestRecordsFollow(t *testing.T) {
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, r)
	anyLink(t, "eth8")
	server, last := nameServer(t)
	networks := []types.Network{{ID: "1", Name: "Front", Prefix: "203.0.113.0/24", Role: 3, Adapter: "eth8"}}
	address := func(id, text string) types.Resource {
		return types.Resource{ID: id, Name: text, Type: typeIPv4, Node: "n1", Properties: types.Properties{"Address": text}, Networks: networks}
	}
	first, second := address("ip1", "203.0.113.80"), address("ip2", "203.0.113.81")
	name := types.Resource{
		ID: "name", Name: "name", Type: typeName, Node: "n1", Networks: networks, IsAlive: 20 * time.Millisecond,
		Properties: types.Properties{"Name": "SHOP", "DnsServer": server, "DnsZone": "example.test"},
		Providers:  []types.Provider{{Type: typeIPv4, Properties: first.Properties}, {Type: typeIPv4, Properties: second.Properties}},
	}
	has := func(want ...string) {
		t.Helper()
		typetest.Until(t, "the addresses are in DNS", func() (string, bool) {
			got := last()
			return strings.Join(got, " "), slices.Equal(got, want)
		})
	}
	n.Run(resmon.Online, first, resmon.Onlined)
	n.Run(resmon.Online, name, resmon.Onlined)
	has(first.Name)
	n.Run(resmon.Online, second, resmon.Onlined)
	has(first.Name, second.Name)
	n.Run(resmon.Offline, first, resmon.Stopped)
	has(second.Name)
	n.Run(resmon.Offline, name, resmon.Stopped)
	n.Run(resmon.Offline, second, resmon.Stopped)
}

// A provider's changed address is not published before it is online, even if addresses of other
// nodes are published.
func TestChangedAddressWaits(t *testing.T) {
	l := anyLink(t, "eth8")
	with := func(address string) types.Resource {
		provider := func(id, address string) types.Provider {
			return types.Provider{ID: id, Type: typeIPv4, Properties: types.Properties{"Address": address}}
		}
		return types.Resource{
			Type: typeName, Properties: types.Properties{"RegisterAllProvidersIP": uint32(1)},
			Providers: []types.Provider{provider("here", address), provider("far", "198.51.100.80")},
		}
	}
	g := newRegistrar(deaf{}, with("203.0.113.80"))
	for _, c := range []struct{ online, stored string }{
		{"203.0.113.80", "203.0.113.81"}, {"203.0.113.80", "203.0.113.82"}, {"203.0.113.82", "203.0.113.82"},
	} {
		w := on(l, c.online+"/24")
		if err := l.add(w); err != nil {
			t.Fatal(err)
		}
		g.change(with(c.stored))
		got, err := addressesOf(g.now())
		if err != nil || len(got) != 2 || got[0] != w.addr() {
			t.Errorf("%s is online and %s stored: %v, %v", c.online, c.stored, got, err)
		}
		if err = release(w.addr()); err != nil {
			t.Fatal(err)
		}
	}
}
