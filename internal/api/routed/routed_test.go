package routed

import (
	"net/netip"
	"testing"
)

func TestChoose(t *testing.T) {
	networks := []string{"10.0.0.0/24", "172.31.1.1/32", "10.128.0.1/32", "100.64.0.7/32", "fd00::1/128"}
	routerOf := func(subnet string) netip.Addr { return Router(netip.MustParsePrefix(subnet), "100.64.0.7") }
	for address, want := range map[string]string{
		"10.128.9.9": "10.128.0.1/32",
		"172.31.9.9": "172.31.1.1/32",
		"100.64.0.8": "10.128.0.1/32", // a node's own /32 is not a router
		"10.128.0.1": "",
		"fd00::2":    "",
	} {
		got, ok := Choose(networks, routerOf, netip.MustParseAddr(address))
		if ok != (want != "") || ok && got != want {
			t.Errorf("%s is on %q (%t), want %q", address, got, ok, want)
		}
	}
}
