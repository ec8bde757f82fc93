package lan

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
)

var addressCases = map[string]string{
	"192.0.2.50-52":             "[192.0.2.50 192.0.2.51 192.0.2.52]",
	"192.0.2.255-192.0.3.0":     "[192.0.2.255 192.0.3.0]",
	"192.0.2.9, 192.0.2.1-1":    "[192.0.2.9 192.0.2.1]",
	"192.0.2.52-50":             "is neither",
	"192.0.2.50-256":            "is neither",
	"192.0.2.50/24":             "is neither",
	"192.0.2.50,":               "is neither",
	"2001:db8::1":               "is neither",
	"127.0.0.1-4":               "127.0.0.1 is not an address that other machines can use",
	"192.0.2.1-3,192.0.2.2":     "192.0.2.2 is named twice",
	"192.0.2.1-255.255.255.255": "more than 16",
}

func TestParseAddresses(t *testing.T) {
	for text, want := range addressCases {
		if got := fmt.Sprint(ParseAddresses(text)); !strings.Contains(got, want) {
			t.Errorf("%q gives %s; want %s", text, got, want)
		}
	}
}

func FuzzParseAddresses(f *testing.F) {
	for text := range addressCases {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		list, err := ParseAddresses(text)
		if err != nil {
			return
		}
		again, err := ParseAddresses(strings.ReplaceAll(strings.Trim(fmt.Sprint(list), "[]"), " ", ","))
		if err != nil || !slices.Equal(again, list) {
			t.Errorf("%q gives %v, and that gives %v, %v", text, list, again, err)
		}
	})
}

var (
	adapterMAC, clientMAC = net.HardwareAddr{2, 0, 0, 0, 0, 0xa}, net.HardwareAddr{2, 0, 0, 0, 0, 0xc}
	mac1, mac2            = net.HardwareAddr{2, 0, 0, 0, 0, 1}, net.HardwareAddr{2, 0, 0, 0, 0, 2}

	nodeIP, clusterIP   = netip.MustParseAddr("192.0.2.51"), netip.MustParseAddr("192.0.2.50")
	machineIP, clientIP = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
)

func newTranslator() *translator {
	return &newRelay(adapterMAC, []netip.Addr{clusterIP, nodeIP}).translator
}

func ipFrame(source, destination net.HardwareAddr, from, to netip.Addr) []byte {
	header := slices.Concat(make([]byte, 12), from.AsSlice(), to.AsSlice())
	frame, _ := (&ethernet.Frame{Source: source, Destination: destination, EtherType: ethernet.EtherTypeIPv4, Payload: header}).MarshalBinary()
	return frame
}

func arpFrame(source, destination net.HardwareAddr, from, to netip.Addr) []byte {
	p, _ := arp.NewPacket(arp.OperationRequest, source, from, make(net.HardwareAddr, macLen), to)
	payload, _ := p.MarshalBinary()
	frame, _ := (&ethernet.Frame{Source: source, Destination: destination, EtherType: ethernet.EtherTypeARP, Payload: payload}).MarshalBinary()
	return frame
}

func TestTranslator(t *testing.T) {
	tr, all, none := newTranslator(), ethernet.Broadcast, netip.IPv4Unspecified()
	for _, step := range []struct {
		name        string
		translate   func([]byte) bool
		frame, want []byte // want is nil if the frame is dropped
	}{
		{"probe", tr.outward, arpFrame(mac1, all, none, clusterIP), arpFrame(adapterMAC, all, none, clusterIP)},
		{"reflected probe", tr.inward, arpFrame(adapterMAC, all, none, clusterIP), nil},
		{"duplicate", tr.inward, arpFrame(clientMAC, adapterMAC, clusterIP, none), arpFrame(clientMAC, all, clusterIP, none)},
		{"announcement", tr.outward, arpFrame(mac1, all, clusterIP, clusterIP), arpFrame(adapterMAC, all, clusterIP, clusterIP)},
		{"request", tr.inward, ipFrame(clientMAC, adapterMAC, clientIP, clusterIP), ipFrame(clientMAC, mac1, clientIP, clusterIP)},
		{"answer", tr.outward, ipFrame(mac1, clientMAC, clusterIP, clientIP), ipFrame(adapterMAC, clientMAC, clusterIP, clientIP)},
		{"failover", tr.outward, arpFrame(mac2, all, clusterIP, clusterIP), arpFrame(adapterMAC, all, clusterIP, clusterIP)},
		{"request after it", tr.inward, ipFrame(clientMAC, adapterMAC, clientIP, clusterIP), ipFrame(clientMAC, mac2, clientIP, clusterIP)},
		{"broadcast", tr.inward, arpFrame(clientMAC, all, clientIP, clusterIP), arpFrame(clientMAC, all, clientIP, clusterIP)},
		{"between nodes", tr.outward, ipFrame(mac1, mac2, nodeIP, clusterIP), nil},
		{"from the machine's link", tr.outward, arpFrame(mac1, all, machineIP, nodeIP), nil},
		{"for the machine", tr.inward, arpFrame(clientMAC, all, clientIP, machineIP), nil},
	} {
		if passed := step.translate(step.frame); passed != (step.want != nil) || passed && !bytes.Equal(step.frame, step.want) {
			t.Errorf("%s: passed is %t with %x; want %x", step.name, passed, step.frame, step.want)
		}
	}
}

// Only the adapter's hardware address leaves the machine, and only hardware addresses change.
func FuzzTranslator(f *testing.F) {
	f.Add(ipFrame(mac1, clientMAC, nodeIP, clientIP))
	f.Add(arpFrame(clientMAC, adapterMAC, clientIP, nodeIP))
	f.Fuzz(func(t *testing.T, frame []byte) {
		tr, out, in := newTranslator(), bytes.Clone(frame), bytes.Clone(frame)
		if tr.outward(out) && (!bytes.HasPrefix(out[sourceMAC:], adapterMAC) || !bytes.Equal(out[arpSender:], frame[arpSender:])) {
			t.Errorf("%x leaves as %x", frame, out)
		}
		if tr.inward(in) && !bytes.Equal(in[sourceMAC:], frame[sourceMAC:]) {
			t.Errorf("%x enters as %x", frame, in)
		}
	})
}
