package role

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

var testSubnets = []subnet{
	{"Front", netip.MustParsePrefix("192.0.2.0/25"), true},
	{"Front", netip.MustParsePrefix("2001:db8::/64"), true},
	{"Back", netip.MustParsePrefix("198.51.100.0/24"), true},
	{"Private", netip.MustParsePrefix("10.0.0.0/8"), false},
}

func TestResources(t *testing.T) {
	at := func(addresses ...string) Spec { return Spec{Kind: Server, Name: "A", Addresses: addresses} }
	for want, spec := range map[string]Spec{
		"IP Address [Address=192.0.2.8 Network=Front SubnetMask=255.255.255.128]": at("192.0.2.8"),
		"[Address=192.0.2.8 Network=Front SubnetMask=255.255.255.255]":            at("192.0.2.8/32"),
		"[Address=203.0.113.8 SubnetMask=255.255.255.0]":                          at("203.0.113.8/24"),
		"IPv6 Address [Address=2001:db8::8 Network=Front PrefixLength=64]":        at("2001:DB8::8"),
		"[DnsName=A Name=A] [A IP Address 192.0.2.0 A IP Address 198.51.100.0]}]": at(),

		"no cluster network contains 203.0.113.8": at("203.0.113.8"),
		`"192.0.2" is no address`:                 at("192.0.2"),
		`"192.0.2.8/33" is no address`:            at("192.0.2.8/33"),
		"no network for clients is left":          {Kind: Server, IgnoredNetworks: []string{"front", "198.51.100.0/24"}},
		"{B Network Name [DnsName=c Name=B]":      {Kind: Server, Name: "A", NetworkName: "B", DNSName: "c"},
		"[DnsName=longer-than-netbios]":           {Kind: Server, Name: "longer-than-netbios"},
		`{File Server (\\A) File Server [] [A]}`:  {Kind: FileServer, Name: "A"},
		"Generic Service [ServiceName=b] [A]}":    {Kind: Service, Name: "A", Runs: "b"},
	} {
		if got := fmt.Sprint(spec.resources(testSubnets)); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestFreeName(t *testing.T) {
	if got := freeName("PRODUCTION", Application, []string{"productgenapp", "PRODUCTGenApp1"}); got != "PRODUCTGenApp2" {
		t.Error(got)
	}
}

func FuzzStaticAddress(f *testing.F) {
	for _, seed := range []string{"192.0.2.8", "192.0.2.8/0", "2001:db8::8/64", "::ffff:192.0.2.8/120", "fe80::1%eth0", "/"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if r, err := staticAddress(text, testSubnets); err == nil && strings.ContainsAny(fmt.Sprint(r.settings), "%<-/") {
			t.Errorf("%q gives %v", text, r.settings)
		}
	})
}
