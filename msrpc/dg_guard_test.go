//nolint:thelper // these functions are the bodies of tests, whose own lines must be reported
package msrpc

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

func TestDatagramSourcesWithoutAnswer(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		if got := f.inject(clientPort, firstRequest(nil)); len(got) != 1 || got[0].iface != syntaxConv {
			t.Fatalf("from a client: %+v", got)
		}
		for _, from := range []string{"198.51.100.1:4000", "192.0.2.7:135", "192.0.2.7:1023", "224.0.0.1:4000", "255.255.255.255:4000"} {
			if got := f.inject(netip.MustParseAddrPort(from), firstRequest(nil)); len(got) > 0 {
				t.Errorf("%s got an answer", from)
			}
		}
		if got := f.inject(serverPort, firstRequest(nil)); len(got) != 1 { // the forged packet itself
			t.Error("the server answered itself")
		}
		for name, change := range map[string]func(b []byte) []byte{
			"broadcast": func(b []byte) []byte { b[2] |= pfBroadcast; return b },
			"maybe":     func(b []byte) []byte { b[2] |= pfMaybe; return b },
			"version":   func(b []byte) []byte { b[0] = 5; return b },
			"length":    func(b []byte) []byte { b[75] = 1; return b },
			"short":     func(b []byte) []byte { return b[:79] },
			"long":      func(b []byte) []byte { return append(b, make([]byte, maxPacketSize)...) },
		} {
			if got := f.inject(clientPort, change(firstRequest(nil))); len(got) > 0 {
				t.Errorf("%s: answered", name)
			}
		}
	})
}

// Two servers cannot keep each other busy: nothing that the server sends makes it send again.
func TestDatagramNoLoop(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		other := netip.MustParseAddrPort("192.0.2.9:4000")
		for ptype := range byte(32) {
			for _, boot := range []byte{0, 1} {
				b := firstRequest(nil)
				b[1], b[56] = ptype, boot
				got := f.inject(other, b)
				if asks := packetType(ptype) == pkRequest || packetType(ptype) == pkPing || packetType(ptype) == pkFack; !asks && len(got) > 0 {
					t.Errorf("type %d was answered", ptype)
				}
				for _, p := range got {
					if again := f.inject(other, p.raw); len(again) > 0 && again[0].ptype != pkRequest || len(again) > 1 {
						t.Errorf("the answer to type %d was answered with %+v", ptype, again)
					}
				}
			}
		}
	})
}

// Until a source answers a callback, it gets at most three times the bytes that it sent, and nothing
// on a timer. The failures are not held against it.
func TestDatagramNoAmplification(t *testing.T) {
	name := strings.Repeat("N", 15)
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		request := firstRequest(nil)
		p, _ := parsePacket(request)
		ping := p.as(pkPing)
		in, out := 0, 0
		for i := range 50 {
			b := request
			if i > 0 {
				b = ping.append(nil, nil)
			}
			got := f.inject(clientPort, b)
			if in += len(b); len(got) > 1 || i == 0 && len(got) == 0 {
				t.Fatalf("packet %d got %d answers", i, len(got))
			}
			for _, answer := range got {
				out += len(answer.raw)
			}
			if out > 3*in {
				t.Fatalf("%d bytes for %d", out, in)
			}
		}
		time.Sleep(time.Minute)
		if late := f.drain(); len(late) > 0 || len(f.srv.throttle.seen) > 0 || len(f.srv.peers) > 0 {
			t.Errorf("%d packets on a timer; throttle %v; %d addresses", len(late), f.srv.throttle.seen, len(f.srv.peers))
		}
	}, func(c *Config) {
		c.Mechanisms[auth.TypeNTLM] = auth.NewNTLM(newTestUsers(), auth.Target{NetBIOSName: name, NetBIOSDomain: name, DNSName: strings.Repeat(name, 9)})
	})
}

func TestDatagramRateLimits(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		ping := func() []byte { return (&packetHeader{ptype: pkPing}).append(nil, nil) }
		for _, c := range []struct {
			name   string
			source func(i int) [4]byte
			packet func() []byte
			want   int
		}{
			{"address", func(int) [4]byte { return [4]byte{192, 0, 2, 7} }, ping, unprovenPerAddress},
			{"network", func(i int) [4]byte { return [4]byte{192, 0, 3, byte(i)} }, ping, unprovenPerNetwork},
			{"total", func(i int) [4]byte { return [4]byte{192, 0, byte(i), 7} }, ping, unprovenTotal},
			{"logons of an address", func(int) [4]byte { return [4]byte{192, 0, 2, 7} }, func() []byte { return firstRequest(nil) }, maxLogonsPerAddr},
			{"logons", func(i int) [4]byte { return [4]byte{192, 0, byte(i), 7} }, func() []byte { return firstRequest(nil) }, maxLogons},
		} {
			for i := range c.want + 20 {
				f.send(datagram{netip.AddrPortFrom(netip.AddrFrom4(c.source(i)), 4000), serverPort, c.packet()})
			}
			if got := len(packetsFrom(serverPort, f.drain())); got != c.want {
				t.Errorf("%s: %d answers, want %d", c.name, got, c.want)
			}
			time.Sleep(logonLifetime + 2*sweepInterval)
		}
		for range 2 * unprovenPerAddress { // answered callbacks do not count
			began := time.Now()
			if mustCall(t, f.client(signedBinding()), opEcho, nil); time.Since(began) > 0 {
				t.Fatal("a logon was delayed")
			}
		}
	})
}

// Forged FACKs and pings get a bounded burst, and a bounded number of packets in all.
func TestDatagramForgedAcknowledgements(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		c := f.client(signedBinding())
		mustCall(t, c, opLarge, u32(20_000))
		c.nc.Close() // without an ACK
		sent := packetsFrom(serverPort, f.drain())
		ping := sent[len(sent)-1].as(pkPing)
		if got := f.inject(netip.AddrPortFrom(clientPort.Addr(), 4001), ping.append(nil, nil)); len(got) > 0 {
			t.Error("a ping from another port was answered")
		}
		c = f.client(signedBinding())
		from := netip.AddrPortFrom(clientPort.Addr(), clientPort.Port()+1)
		mustCall(t, c, opEcho, nil)
		c.nc.Close()
		a := c.idle[0]
		h := packetHeader{activity: a.id, seq: 1, iface: testSyntax, opnum: opLarge}
		got, total := f.inject(from, a.sec.append(nil, &h, u32(20_000), uniqueNumber(1, 0))), 0
		for serial := range uint16(200) {
			if total += len(got); len(got) > maxBurst {
				t.Fatalf("a burst of %d", len(got))
			}
			time.Sleep(repeatPause)
			head, body := (&fack{window: 1000, serial: serial * maxBurst}).encode(&h)
			got = f.inject(from, head.append(nil, body))
		}
		if want := repeatsPerFragment*23 + spareRepeats; total != want {
			t.Errorf("%d packets, want %d", total, want)
		}
	})
}

func TestDatagramMapper(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		c := f.client(DatagramBinding{Interface: syntaxMapper})
		in := eptMapIn{Object: &uuid.UUID{}, Tower: newTwr(&ipTower{iface: testSyntax, transfer: SyntaxNDR, udp: true}), MaxTowers: 4}
		question, _ := ndr.Append(nil, ndr.Format{}, &in)
		answer := mustCall(t, c, eptMap, question)
		var out eptMapOut
		if _, err := ndr.Decode(answer, ndr.Format{}, &out); err != nil || len(out.Towers) != 1 || len(answer) > len(question) {
			t.Fatalf("%d bytes for %d: %+v, %v", len(answer), len(question), out, err)
		}
		want := ipTower{iface: testSyntax, transfer: SyntaxNDR, udp: true, port: serverPort.Port(), addr: serverPort.Addr()}
		if got, err := parseIPTower(out.Towers[0].Octets); got != want {
			t.Errorf("tower %+v, %v", got, err)
		}
		in.Object = nil // the answer would be longer
		question, _ = ndr.Append(nil, ndr.Format{}, &in)
		_, err := c.Call(t.Context(), eptMap, question)
		wantFault(t, err, FaultCantPerform)
		question, _ = ndr.Append(nil, ndr.Format{}, &eptLookupIn{MaxEnts: 500})
		_, err = c.Call(t.Context(), eptLookup, question)
		wantFault(t, err, FaultCantPerform)
	})
}

// A socket that is not bound to one address would receive broadcasts.
func TestDatagramNeedsOneAddress(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		for _, at := range []string{"0.0.0.0:135", "224.0.0.1:135", "255.255.255.255:135"} {
			if err := f.srv.serveDatagrams(t.Context(), f.socket(netip.MustParseAddrPort(at)), DatagramConfig{}); err == nil {
				t.Errorf("served on %s", at)
			}
		}
	})
}

// FuzzDatagram sends two datagrams, as a stranger and within a client's activity. The server must not
// panic, leak quota or amplify.
func FuzzDatagram(f *testing.F) {
	h := packetHeader{iface: testSyntax, seq: 1, flags: pfFrag}
	head, body := (&fack{next: 1, later: 6, window: 4}).encode(&h)
	question, _ := ndr.Append(nil, ndr.Format{}, &eptMapIn{Object: &uuid.UUID{}, Tower: newTwr(&ipTower{iface: testSyntax, transfer: SyntaxNDR, udp: true}), MaxTowers: 1})
	f.Add(firstRequest(pattern(9)), h.append(nil, pattern(40)))
	f.Add((&packetHeader{iface: testSyntax, seq: 1, opnum: opEchoWork}).append(nil, pattern(3000)), head.append(nil, body))
	f.Add((&packetHeader{iface: syntaxMapper, opnum: eptMap}).append(nil, question), (&packetHeader{ptype: pkQuit}).append(nil, pattern(8)))
	f.Add((&packetHeader{iface: syntaxConvc}).append(nil, pattern(16)), (&packetHeader{ptype: pkResponse}).append(nil, pattern(44)))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		inBubble(t, func(t *testing.T, f *datagramFixture) {
			f.runs.Handler = echoHandler{}
			c := f.client(DatagramBinding{Interface: testSyntax})
			mustCall(t, c, opEcho, nil)
			c.nc.Close()
			stranger, in, out := netip.MustParseAddrPort("192.0.2.9:4000"), 0, 0
			for _, b := range [][]byte{first, second} {
				in += len(b)
				for _, p := range f.inject(stranger, b) {
					out += len(p.raw)
				}
				if p, err := parsePacket(b); err == nil {
					_, _ = c.callback(&p)
					for _, opnum := range []uint16{convWhoAreYou2, convWhoAreYouAuth, convAuthMore} {
						_, _ = (&pendingLogon{callback: packetHeader{opnum: opnum}}).readAnswer(&p)
					}
					p.activity = c.idle[0].id
					f.inject(clientPort, append(p.append(nil, p.body), b[packetHeaderSize+len(p.body):]...))
				}
			}
			if out > amplification*in {
				t.Errorf("%d bytes for %d", out, in)
			}
		})
	})
}

type echoHandler struct{}

func (echoHandler) Blocks(opnum uint16) bool { return opnum == opEchoWork }

func (echoHandler) Serve(c *Call) error {
	c.Reply = append(c.Reply, c.Stub...)
	return nil
}

// overUDP serves the fixture's interface on a loopback port too, and returns the address.
func overUDP(tb testing.TB, f *fixture) string {
	tb.Helper()
	pc, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		tb.Fatal(err)
	}
	go f.srv.ServeDatagrams(tb.Context(), pc, DatagramConfig{
		Interfaces: []*Interface{f.test.iface}, Networks: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")},
	})
	return pc.LocalAddr().String()
}
