package address

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"github.com/mdlayher/ndp"
	"github.com/mdlayher/packet"
	"golang.org/x/sys/unix"
)

// probe sends ARP probes for an IPv4 address (RFC 5227 2.1). It returns the hardware address of a
// machine that has the address or is also probing for it, or nil. The proxies do not count.
func (l *link) probe(ctx context.Context, ip netip.Addr, ignored proxies) (net.HardwareAddr, error) {
	return l.probeFor(ctx, ip, conflictExcept(ignored), probeCount, probeEvery)
}

// probeBriefly is probe with one short attempt.
func (l *link) probeBriefly(ctx context.Context, ip netip.Addr, ignored proxies) (net.HardwareAddr, error) {
	return l.probeFor(ctx, ip, conflictExcept(ignored), 1, briefProbeTime)
}

// probeHolder is probe for a node that does not want the address. Other nodes may ask at the same
// time, so their probes do not count.
func (l *link) probeHolder(ctx context.Context, ip netip.Addr) (net.HardwareAddr, error) {
	return l.probeFor(ctx, ip, holdingSender, probeCount, probeEvery)
}

// senderTest returns the hardware address of a frame's sender if that is the one sought.
type senderTest func(frame []byte, ip netip.Addr) net.HardwareAddr

func (l *link) probeFor(ctx context.Context, ip netip.Addr, sought senderTest, count int, wait time.Duration) (net.HardwareAddr, error) {
	if l.mac == nil {
		return nil, nil
	}
	conn, err := packet.Listen(&net.Interface{Index: l.index}, packet.Raw, unix.ETH_P_ARP, nil)
	if err != nil {
		return nil, fmt.Errorf("listen to ARP on %s: %w", l.name, err)
	}
	defer closeInBackground(conn)
	for range count {
		if err := l.sendARP(conn, arp.OperationRequest, netip.IPv4Unspecified(), ip); err != nil {
			return nil, err
		}
		mac, err := l.awaitConflict(ctx, conn, ip, sought, time.Now().Add(wait))
		if mac != nil || err != nil {
			return mac, err
		}
	}
	return nil, nil
}

// closeInBackground closes a packet socket without waiting. The kernel ends that call only after an
// RCU grace period, which on a busy machine can outlast the time for a suspension or a stop.
func closeInBackground(conn *packet.Conn) {
	go conn.Close() //nolint:errcheck // closing cannot lose sent packets
}

// awaitConflict reads ARP packets until one shows that another machine has or wants the address.
func (l *link) awaitConflict(ctx context.Context, conn *packet.Conn, ip netip.Addr, sought senderTest, until time.Time) (net.HardwareAddr, error) {
	if err := conn.SetReadDeadline(until); err != nil {
		return nil, err
	}
	buf := make([]byte, 128)
	for ctx.Err() == nil {
		n, _, err := conn.ReadFrom(buf)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, nil
		}
		if err != nil {
			return nil, fmt.Errorf("listen to ARP on %s: %w", l.name, err)
		}
		if mac := sought(buf[:n], ip); mac != nil && mac.String() != l.mac.String() {
			return mac, nil
		}
	}
	return nil, context.Cause(ctx)
}

// conflictingSender returns the hardware address of a frame's sender if the sender has the address or is
// probing for it.
func conflictingSender(frame []byte, ip netip.Addr) net.HardwareAddr {
	p := parseARP(frame)
	probes := p.Operation == arp.OperationRequest && p.SenderIP.IsUnspecified() && p.TargetIP == ip
	if p.SenderIP == ip || probes {
		return p.SenderHardwareAddr
	}
	return nil
}

// conflictExcept returns conflictingSender without the frames of proxies.
func conflictExcept(ignored proxies) senderTest {
	return func(frame []byte, ip netip.Addr) net.HardwareAddr {
		if mac := conflictingSender(frame, ip); !ignored.has(mac.String()) {
			return mac
		}
		return nil
	}
}

func holdingSender(frame []byte, ip netip.Addr) net.HardwareAddr {
	if p := parseARP(frame); p.SenderIP == ip {
		return p.SenderHardwareAddr
	}
	return nil
}

// parseARP returns a zero packet for other and malformed frames.
func parseARP(frame []byte) (p arp.Packet) {
	var f ethernet.Frame
	if f.UnmarshalBinary(frame) != nil || f.EtherType != ethernet.EtherTypeARP || p.UnmarshalBinary(f.Payload) != nil {
		return arp.Packet{}
	}
	return p
}

var broadcast = net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}

func (l *link) sendARP(conn *packet.Conn, op arp.Operation, sender, target netip.Addr) error {
	p, err := arp.NewPacket(op, l.mac, sender, make(net.HardwareAddr, 6), target)
	if err != nil {
		return err
	}
	payload, err := p.MarshalBinary()
	if err != nil {
		return err
	}
	f := ethernet.Frame{Destination: broadcast, Source: l.mac, EtherType: ethernet.EtherTypeARP, Payload: payload}
	b, err := f.MarshalBinary()
	if err == nil {
		_, err = conn.WriteTo(b, &packet.Addr{HardwareAddr: broadcast})
	}
	if err != nil {
		return fmt.Errorf("send ARP on %s: %w", l.name, err)
	}
	return nil
}

// announce tells neighbours that an address has moved here. For IPv4 it sends gratuitous ARP as
// both request and reply, because neighbours differ in which they accept. For IPv6 it sends an
// unsolicited neighbour advertisement (RFC 4861 7.2.6).
func (l *link) announce(ip netip.Addr) error {
	if l.mac == nil {
		return nil
	}
	if ip.Is6() {
		return l.advertise(ip)
	}
	conn, err := packet.Listen(&net.Interface{Index: l.index}, packet.Raw, unix.ETH_P_ARP, nil)
	if err != nil {
		return fmt.Errorf("announce %s on %s: %w", ip, l.name, err)
	}
	defer closeInBackground(conn)
	return errors.Join(l.sendARP(conn, arp.OperationRequest, ip, ip), l.sendARP(conn, arp.OperationReply, ip, ip))
}

func (l *link) advertise(ip netip.Addr) error {
	ifi, err := net.InterfaceByIndex(l.index)
	if err != nil {
		return fmt.Errorf("announce %s on %s: %w", ip, l.name, err)
	}
	conn, _, err := ndp.Listen(ifi, ndp.Addr(ip.String()))
	if err != nil {
		return fmt.Errorf("announce %s on %s: %w", ip, l.name, err)
	}
	defer conn.Close() //nolint:errcheck // closing cannot lose sent packets
	m := &ndp.NeighborAdvertisement{
		Override: true, TargetAddress: ip,
		Options: []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: l.mac}},
	}
	if err := conn.WriteTo(m, nil, netip.IPv6LinkLocalAllNodes()); err != nil {
		return fmt.Errorf("announce %s on %s: %w", ip, l.name, err)
	}
	return nil
}
