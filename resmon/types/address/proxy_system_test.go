//go:build system || long

package address

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/packet"
	"golang.org/x/sys/unix"

	"clusd/internal/api/rivals"
)

// answerARP plays a machine at the other end of anyLink that answers for some addresses.
func answerARP(t *testing.T, mac string, addresses netip.Prefix) {
	t.Helper()
	other, err := net.InterfaceByName("other")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := packet.Listen(other, packet.Raw, unix.ETH_P_ARP, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	machine := &link{name: other.Name, index: other.Index}
	machine.mac, _ = net.ParseMAC(mac)
	go func() {
		for frame := make([]byte, 128); ; {
			n, _, failed := conn.ReadFrom(frame)
			if failed != nil {
				return
			}
			if p := parseARP(frame[:n]); p.Operation == arp.OperationRequest && addresses.Contains(p.TargetIP) {
				_ = machine.sendARP(conn, arp.OperationReply, p.TargetIP, p.SenderIP) // the test may have ended
			}
		}
	}()
}

// A proxy is told from a machine that has the address. Ignoring it does not hide that machine.
func TestProxyAndDuplicate(t *testing.T) {
	const proxy, duplicate = "02:00:00:00:00:01", "02:00:00:00:00:02"
	l := anyLink(t, "eth8")
	shell(t, "ip addr add 203.0.113.11/24 dev eth8")
	w := on(l, "203.0.113.80/32")
	wantRivals := func(ignore string, want ...rivals.Rival) {
		t.Helper()
		got, err := findRivals(t.Context(), rivals.Request{w.addr(): {IgnoreARPFrom: ignore}})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("ignoring %q, the rivals are %v, want %v: %v", ignore, got, want, err)
		}
	}
	wantRefusal := func(want string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		holder, err := l.claim(ctx, w)
		if got := holder + l.explainHolder(ctx, w); err != nil || !strings.Contains(got, want) {
			t.Errorf("ignoring %q: %q, want %q: %v", w.proxies, got, want, err)
		}
	}
	wantRivals("")

	answerARP(t, proxy, netip.MustParsePrefix("203.0.113.0/24"))
	wantRivals("", rivals.Rival{Address: w.addr(), MAC: proxy, Proxy: true})
	wantRivals(proxy)
	wantRefusal("seems to be an ARP proxy: turn that off, or set IgnoreARPFrom=" + proxy)
	w.proxies = proxies{proxy}
	if holder, err := l.claim(t.Context(), w); holder != "" || err != nil {
		t.Fatal(holder, err)
	}

	wantRivals(proxy) // the other end of the link is this machine's, and answers too

	answerARP(t, duplicate, w.prefix)
	wantRivals(proxy, rivals.Rival{Address: w.addr(), MAC: duplicate})
	if err := release(w.addr()); err != nil {
		t.Fatal(err)
	}
	wantRivals(proxy) // it may be the owner
	wantRefusal(duplicate + "); if that is only an ARP proxy")
}
