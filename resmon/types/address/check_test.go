package address

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"github.com/miekg/dns"
	"pgregory.net/rapid"

	"clusd/resmon/types"
)

func TestValidate(t *testing.T) {
	registry, err := types.NewRegistry(Kinds())
	if err != nil {
		t.Fatal(err)
	}
	type p = types.Properties
	for _, c := range []struct {
		kind       string
		properties p
		want       string // part of the reason; "" is valid
	}{
		{typeName, p{"Name": "CLUS-1", "DnsName": "clus-1", "Aliases": "shop, www"}, ""},
		{typeName, p{"Name": "A23456789012345"}, ""},
		{typeName, p{"Name": "A234567890123456"}, "longer"},
		{typeName, p{"DnsName": strings.Repeat("a", 64)}, "longer"},
		{typeName, p{"Name": "a_b"}, "letters"},
		{typeName, p{"Name": "-a"}, "hyphen"},
		{typeName, p{"Name": "WEB-PRODUCTION-", "DnsName": "web-production-eu"}, ""},
		{typeName, p{"Name": "WEB-PRODUCTION-"}, "hyphen"},
		{typeName, p{"Name": "WEB-", "DnsName": "web-production-eu"}, "hyphen"},
		{typeName, p{"Name": "WEB", "DnsName": "web-production-"}, "hyphen"},
		{typeName, p{"Name": "123"}, "number"},
		{typeName, p{"Aliases": "shop,a_b"}, "Aliases"},
		{typeName, p{"ADAware": uint32(0xffffffff)}, ""},
		{typeName, p{"DnsServer": "192.0.2.53, [2001:db8::53]:5353 2001:db8::1"}, ""},
		{typeName, p{"DnsServer": ":53"}, "DnsServer"},
		{typeName, p{"DnsServer": "192.0.2.53:no such port"}, "DnsServer"},
		{typeName, p{"DnsZone": "example..com"}, "domain name"},
		{typeName, p{"DnsKeyFile": "key"}, "absolute"},
		{typeDistributed, p{"DnsName": "a b"}, "letters"},
		{typeIPv4, p{}, ""},
		{typeIPv4, p{"Address": "192.0.2.5", "SubnetMask": "255.255.255.0"}, ""},
		{typeIPv4, p{"Address": "192.0.2.5", "SubnetMask": "255.255.255.254"}, ""},
		{typeIPv4, p{"Address": "192.0.2"}, "not an IP address"},
		{typeIPv4, p{"Address": "192.0.2.0", "SubnetMask": "255.255.255.0"}, "of the subnet"},
		{typeIPv4, p{"Address": "192.0.3.255", "SubnetMask": "255.255.254.0"}, "broadcast"},
		{typeIPv4, p{"Address": "127.0.0.1"}, "cannot be"},
		{typeIPv4, p{"Address": "169.254.1.1"}, "cannot be"},
		{typeIPv4, p{"Address": "169.254.1.1", "SubnetMask": "255.255.255.255", "OverrideAddressMatch": uint32(1), "EnableDhcp": uint32(0)}, ""},
		{typeIPv4, p{"Address": "224.0.0.1"}, "cannot be"},
		{typeIPv4, p{"Address": "255.255.255.255"}, "cannot be"},
		{typeIPv4, p{"Address": "2001:db8::1"}, "IPv6 Address"},
		{typeIPv4, p{"SubnetMask": "255.0.255.0"}, "not a mask"},
		{typeIPv4, p{"SubnetMask": "24"}, "not a mask"},
		{typeIPv4, p{"EnableDhcp": uint32(1)}, ""},
		{typeIPv4, p{"EnableDhcp": uint32(2)}, "0 to 1"},
		{typeIPv4, p{"ProbePort": uint32(65536)}, "65535"},
		{typeIPv6, p{"Address": "2001:db8::5", "PrefixLength": uint32(64)}, ""},
		{typeIPv6, p{"Address": "2001:db8::5%eth0"}, "cannot be"},
		{typeIPv6, p{"Address": "fe80::1"}, "cannot be"},
		{typeIPv6, p{"Address": "192.0.2.5"}, "IP Address"},
		{typeIPv6, p{"PrefixLength": uint32(129)}, "128"},
	} {
		err := registry.Validate(c.kind, c.properties)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %v: %v, want %q", c.kind, c.properties, err, c.want)
		}
	}
}

func TestWant(t *testing.T) {
	networks := []types.Network{
		{ID: "1", Name: "Front", Prefix: "192.0.2.0/24", Role: 3, Adapter: "eth0"},
		{ID: "2", Name: "Back", Prefix: "198.51.100.0/24", Role: 1, Adapter: "eth1"},
		{ID: "3", Name: "Far", Prefix: "203.0.113.0/24", Role: 3},
		{ID: "4", Name: "Wide", Prefix: "172.0.0.0/8", Role: 3, Adapter: "eth2"}, // with a wrong mask
		{ID: "5", Name: "Narrow", Prefix: "172.16.0.0/24", Role: 3, Adapter: "eth3"},
		{ID: "6", Name: "Middling", Prefix: "172.16.0.0/16", Role: 3, Adapter: "eth4"},
		{ID: "7", Name: "Both", Prefix: "10.7.0.0/24", IPv6Prefix: "2001:db8:7::/56", Role: 3, Adapter: "eth5"},
		{ID: "8", Name: "New", Prefix: "2001:db8:8::/64", Role: 3, Adapter: "eth6"},
	}
	type p = types.Properties
	for _, c := range []struct {
		properties p
		want       string // the thing, or part of the reason
	}{
		{p{"Address": "192.0.2.5"}, "eth0 192.0.2.5/24"},
		{p{"Address": "192.0.2.5", "SubnetMask": "255.255.255.128", "Network": "front"}, "eth0 192.0.2.5/25"},
		{p{"Address": "192.0.2.5", "Network": "1"}, "eth0 192.0.2.5/24"},
		{p{"Address": "192.0.2.255"}, "broadcast address of the subnet 192.0.2.0/24"},
		{p{"Address": "192.0.2.0"}, "address of the subnet 192.0.2.0/24"},
		{p{"Address": "172.16.0.5"}, "eth3 172.16.0.5/24"},
		{p{"Address": "172.17.0.5"}, "eth2 172.17.0.5/8"},
		{p{"Address": "172.16.0.5", "Network": "Wide"}, "eth2 172.16.0.5/8"},
		{p{"Address": "10.0.0.5"}, `no network of the cluster holds 10.0.0.5: set property Address to an address in one of "Front"`},
		{p{"Address": "10.0.0.5", "Network": "Front"}, "is not in network"},
		{p{"Address": "10.0.0.5", "Network": "Front", "OverrideAddressMatch": uint32(1), "SubnetMask": "255.0.0.0"}, "eth0 10.0.0.5/8"},
		{p{"Address": "169.254.1.1", "Network": "Front", "OverrideAddressMatch": uint32(1), "SubnetMask": "255.255.255.255"}, "eth0 169.254.1.1/32"},
		{p{"Address": "198.51.100.5"}, "not for clients"},
		{p{"Address": "203.0.113.5"}, `this node, N1, has no interface on network "Far"`},
		{p{"Address": "192.0.2.5", "Network": "Middle"}, "eth0 192.0.2.5/24"}, // it was removed, and is there again by another name
		{p{"Address": "192.0.2.5", "Network": "Middle", "OverrideAddressMatch": uint32(1)}, `no network "Middle"`},
		{p{"Address": "10.0.0.5", "Network": "Middle"}, `no network "Middle"`},
		{p{"EnableDhcp": uint32(1)}, "property Network is not set"},
		{p{"EnableDhcp": uint32(1), "Network": "Back"}, "not for clients"},
		{p{"EnableDhcp": uint32(1), "Network": "Front"}, "eth0 "},
		{p{"Address": "2001:db8:7::80"}, "eth5 2001:db8:7::80/56"},
		{p{"Address": "2001:db8:7::80", "Network": "Both"}, "eth5 2001:db8:7::80/56"},
		{p{"Address": "10.7.0.80"}, "eth5 10.7.0.80/24"},
		{p{"Address": "2001:db8:8::80"}, "eth6 2001:db8:8::80/64"},
		{p{"Address": "10.8.0.80", "SubnetMask": "255.255.255.0", "Network": "New"}, "is not in network"},
		{p{"Address": "2001:db8::80"}, `"Both" (10.7.0.0/24 2001:db8:7::/56)`},
		{p{"Address": "2001:db8::5", "Network": "Front"}, "eth0 2001:db8::5/64"},
		{p{"Address": "2001:db8::5", "Network": "Front", "PrefixLength": uint32(56)}, "eth0 2001:db8::5/56"},
	} {
		w, err := want(types.Resource{Properties: c.properties, Networks: networks, Node: "N1"})
		got := w.thing()
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%v: %s, want %s", c.properties, got, c.want)
		}
		var f *types.Failure
		if elsewhere := errors.As(err, &f) && f.Retry == types.RetryForeign; elsewhere != strings.Contains(c.want, "this node") {
			t.Errorf("%v: to be tried on another node at once: %t", c.properties, elsewhere)
		}
	}
}

// Only a well-formed ARP packet whose sender has the address or probes for it is a conflict.
func TestRival(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ours := netip.MustParseAddr("192.0.2.5")
		pick := rapid.SampledFrom([]netip.Addr{ours, netip.MustParseAddr("192.0.2.6"), netip.IPv4Unspecified()})
		mac := net.HardwareAddr(rapid.SliceOfN(rapid.Byte(), 6, 6).Draw(t, "mac"))
		op := rapid.SampledFrom([]arp.Operation{arp.OperationRequest, arp.OperationReply}).Draw(t, "op")
		sender, target := pick.Draw(t, "sender"), pick.Draw(t, "target")
		p, err := arp.NewPacket(op, mac, sender, make(net.HardwareAddr, 6), target)
		if err != nil {
			t.Fatal(err)
		}
		payload, err := p.MarshalBinary()
		if err != nil {
			t.Fatal(err)
		}
		f := ethernet.Frame{Destination: broadcast, Source: mac, EtherType: ethernet.EtherTypeARP, Payload: payload}
		b, err := f.MarshalBinary()
		if err != nil {
			t.Fatal(err)
		}
		want := sender == ours || op == arp.OperationRequest && sender.IsUnspecified() && target == ours
		if got := conflictingSender(b, ours); (got != nil) != want || want && got.String() != mac.String() {
			t.Errorf("%s from %s for %s: rival %s, want one: %t", op, sender, target, got, want)
		}
	})
}

func FuzzRival(f *testing.F) {
	f.Add([]byte{})
	f.Fuzz(func(_ *testing.T, frame []byte) { _ = conflictingSender(frame, netip.MustParseAddr("192.0.2.5")) })
}

// A server's reply is accepted only if it is complete.
func FuzzDHCP(f *testing.F) {
	whole, err := dhcpv4.New(dhcpv4.WithYourIP(net.IPv4(192, 0, 2, 5)), dhcpv4.WithNetmask(net.CIDRMask(24, 32)), dhcpv4.WithLeaseTime(60),
		dhcpv4.WithOption(dhcpv4.OptServerIdentifier(net.IPv4(192, 0, 2, 1))))
	if err != nil || leaseOf(whole, time.Time{}) == nil {
		f.Fatalf("%v: %v", err, whole)
	}
	f.Add(whole.ToBytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		answer, err := dhcpv4.FromBytes(b)
		if err != nil {
			return
		}
		if l := leaseOf(answer, time.Time{}); l != nil && (!l.prefix.IsValid() || !l.server.Is4() || l.length <= 0) {
			t.Errorf("% x: %+v", b, l)
		}
	})
}

func TestParseKey(t *testing.T) {
	k, err := parseKey("key \"Clus.Example\" {\n\talgorithm hmac-sha256;\n\tsecret \"c2VjcmV0\";\n};\n")
	if err != nil || *k != (tsigKey{"clus.example.", dns.HmacSHA256, "c2VjcmV0"}) {
		t.Errorf("got %+v, %v", k, err)
	}
	for text, want := range map[string]string{
		"":                                 "no statement",
		"key a { secret \"x\"; };":         "algorithm",
		"key a { algorithm hmac-sha256; }": "no secret",
		"key a { algorithm hmac-md5; secret \"x\"; }": "not one of",
	} {
		if _, err := parseKey(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func FuzzParseKey(f *testing.F) {
	f.Add("key a { algorithm hmac-sha256; secret \"x\"; };")
	f.Fuzz(func(t *testing.T, text string) {
		if k, err := parseKey(text); err == nil && (k.name == "" || k.secret == "") {
			t.Errorf("%q: %+v", text, k)
		}
	})
}

// A name has its providers' addresses on this node, or all of them. A distributed name has the
// addresses of all nodes on client networks.
func TestAddresses(t *testing.T) {
	provider := func(kind, address string) types.Provider {
		return types.Provider{Type: kind, Properties: types.Properties{"Address": address}}
	}
	r := types.Resource{
		Type: typeName, Properties: types.Properties{"RegisterAllProvidersIP": uint32(1)},
		Providers: []types.Provider{provider(typeIPv4, "192.0.2.5"), provider(typeIPv6, "2001:db8::5"), provider("Physical Disk", "192.0.2.6")},
		Networks: []types.Network{
			{ID: "1", Name: "Front", Prefix: "192.0.2.0/24", Role: 3, Nodes: []string{"192.0.2.1", "192.0.2.2", "2001:db8::1"}},
			{ID: "2", Name: "Back", Prefix: "198.51.100.0/24", Role: 1, Nodes: []string{"198.51.100.1"}},
			{ID: "3", Name: "Far", Prefix: "203.0.113.0/24", Role: 3, Nodes: []string{"203.0.113.1"}},
		},
	}
	expect := func(want ...string) {
		t.Helper()
		got, err := addressesOf(r)
		var texts []string
		for _, a := range got {
			texts = append(texts, a.String())
		}
		if err != nil || !slices.Equal(texts, want) {
			t.Errorf("got %v, %v; want %v", texts, err, want)
		}
	}
	expect("192.0.2.5", "2001:db8::5")
	r.Properties["RegisterAllProvidersIP"] = uint32(0)
	expect() // none is here
	r.Type, r.Properties["ExcludeNetworks"] = typeDistributed, "far"
	expect("192.0.2.1", "192.0.2.2", "2001:db8::1")
}
