package detect

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vishvananda/netlink"
)

// TestCheckAfterEvents checks that a continuous stream of changes is processed, in batches.
func TestCheckAfterEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		events, checks := make(chan struct{}), 0
		go func() {
			defer cancel()
			for range 100 {
				time.Sleep(settle / 10)
				events <- struct{}{}
			}
		}()
		if err := checkAfterEvents(ctx, events, nil, func() error { checks++; return nil }); err != nil || checks < 8 || checks > 11 {
			t.Errorf("%d checks: %v", checks, err)
		}
	})
}

// TestAdapterSubnet checks that an address without a subnet (DHCPv6) gets the on-link subnet.
func TestAdapterSubnet(t *testing.T) {
	to := func(prefix, gateway string) netlink.Route {
		_, dst, err := net.ParseCIDR(prefix)
		if err != nil {
			t.Fatal(err)
		}
		return netlink.Route{Dst: dst, Gw: net.ParseIP(gateway)}
	}
	routes := []netlink.Route{
		{Gw: net.ParseIP("fe80::1")},
		to("::/0", ""),
		to("2001:db8::/32", ""),
		to("2001:db8::/64", ""),
		to("2001:db8::5/128", ""),
		to("2001:db8::/80", "fe80::1"),
		to("10.0.0.1/32", ""),
		to("0.0.0.0/0", "10.0.0.1"),
	}
	for address, want := range map[string]string{
		"2001:db8::5/128": "2001:db8::5/64", "2001:db8:1::5/128": "2001:db8:1::5/32", "2001:db8::5/56": "2001:db8::5/56", "fd00::5/128": "fd00::5/128",
		"10.0.0.5/32": "10.0.0.5/32",
	} {
		addr, err := netlink.ParseAddr(address)
		if err != nil {
			t.Fatal(err)
		}
		var a Adapter
		if a.add(*addr, routes); len(a.Prefixes) != 1 || a.Prefixes[0].String() != want {
			t.Errorf("%s is on %v, want %s", address, a.Prefixes, want)
		}
	}
}

func TestRouterOf(t *testing.T) {
	via := func(gateway, to string) netlink.Route {
		_, dst, _ := net.ParseCIDR(to)
		return netlink.Route{Dst: dst, Gw: net.ParseIP(gateway)}
	}
	routes := []netlink.Route{via("fe80::1", "::/0"), via("10.0.0.1", "0.0.0.0/0"), via("10.1.0.1", "10.1.0.0/16"), via("", "10.0.0.1/32")}
	for addresses, router := range map[string]string{
		"10.0.0.5/32 fd00::5/64":  "10.0.0.1",
		"10.1.0.5/32":             "10.1.0.1",
		"10.0.0.5/32 10.2.0.5/24": "",
		"fd00::5/128":             "",
	} {
		var list []netip.Prefix
		for text := range strings.FieldsSeq(addresses) {
			list = append(list, netip.MustParsePrefix(text))
		}
		want, _ := netip.ParseAddr(router)
		if got := routerOf(list, routes); got != want {
			t.Errorf("the router of %s is %s, want %s", addresses, got, want)
		}
	}
}
