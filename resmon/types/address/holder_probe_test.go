package address

import (
	"net"
	"net/netip"
	"testing"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
)

// All nodes ask for the holder of a new address at once. None may take another for the holder.
func TestProbeIsNoHolder(t *testing.T) {
	ip, mac := netip.MustParseAddr("192.0.2.100"), net.HardwareAddr{2, 0, 0, 0, 0, 1}
	for sender, holds := range map[netip.Addr]bool{netip.IPv4Unspecified(): false, ip: true} {
		p, err := arp.NewPacket(arp.OperationRequest, mac, sender, make(net.HardwareAddr, 6), ip)
		if err != nil {
			t.Fatal(err)
		}
		payload, _ := p.MarshalBinary()
		frame, _ := (&ethernet.Frame{Destination: broadcast, Source: mac, EtherType: ethernet.EtherTypeARP, Payload: payload}).MarshalBinary()
		if holder, rival := holdingSender(frame, ip), conflictingSender(frame, ip); (holder != nil) != holds || rival == nil {
			t.Errorf("a request from %v shows the holder %q and the rival %q", sender, holder, rival)
		}
	}
}
