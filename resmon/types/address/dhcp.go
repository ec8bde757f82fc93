package address

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/insomniacslk/dhcp/dhcpv4/nclient4"
)

// dhcpClient requests an address from the DHCP servers on a link (RFC 2131). It uses a packet
// socket, because it has no address yet and the node's own DHCP client holds the port.
type dhcpClient struct {
	link *link
	id   []byte // option 61: identifies the resource to servers, on any node
}

// lease is an address that a DHCP server has assigned for a limited time.
type lease struct {
	prefix   netip.Prefix
	server   netip.Addr
	obtained time.Time
	length   time.Duration
}

func (l *lease) expires() time.Time { return l.obtained.Add(l.length) }

// The initial reply timeout, which doubles with each attempt, and the number of attempts. Servers
// spend a second checking that an address is free before they offer it.
const (
	dhcpWait  = 1500 * time.Millisecond
	dhcpTries = 3
)

// DHCP errors.
var (
	errNoDHCP  = fmt.Errorf("no DHCP server answers: %w", os.ErrDeadlineExceeded)
	errRefused = errors.New("the DHCP server refuses the address")
)

// clientID builds a client identifier from a resource's GUID: RFC 4361 with a UUID (RFC 6355).
func clientID(resource string) []byte {
	id, _ := hex.DecodeString(strings.ReplaceAll(resource, "-", "")) // a GUID is always valid hex
	return append([]byte{255, 0, 0, 0, 0, 0, 4}, id...)
}

// obtain gets an address, the preferred one if the server still has it for this client.
func (c *dhcpClient) obtain(ctx context.Context, preferred netip.Addr) (*lease, error) {
	offer, err := c.ask(ctx, dhcpv4.MessageTypeDiscover, preferred, netip.Addr{}, dhcpv4.MessageTypeOffer)
	if err != nil {
		return nil, err
	}
	return c.ask(ctx, dhcpv4.MessageTypeRequest, offer.prefix.Addr(), offer.server, dhcpv4.MessageTypeAck)
}

// renew asks the server to confirm and extend a lease. It uses the INIT-REBOOT request (RFC 2131
// 4.3.2), which is broadcast: it reaches whichever server holds the lease, and needs no socket
// bound to the address.
func (c *dhcpClient) renew(ctx context.Context, l *lease) (*lease, error) {
	fresh, err := c.ask(ctx, dhcpv4.MessageTypeRequest, l.prefix.Addr(), netip.Addr{}, dhcpv4.MessageTypeAck)
	if err == nil && fresh.prefix.Addr() != l.prefix.Addr() {
		err = errRefused
	}
	return fresh, err
}

// tell sends a message that has no reply: a release or a decline.
func (c *dhcpClient) tell(kind dhcpv4.MessageType, l *lease) error {
	m, err := c.message(kind, l.prefix.Addr(), l.server)
	if err != nil {
		return err
	}
	conn, err := c.open()
	if err != nil {
		return err
	}
	_, err = conn.WriteTo(m.ToBytes(), nclient4.DefaultServers)
	if err = errors.Join(err, conn.Close()); err != nil {
		return fmt.Errorf("send DHCP on %s: %w", c.link.name, err)
	}
	return nil
}

// ask sends a message until a server replies with the expected message type or a refusal.
func (c *dhcpClient) ask(ctx context.Context, kind dhcpv4.MessageType, addr, server netip.Addr, expected dhcpv4.MessageType) (*lease, error) {
	m, err := c.message(kind, addr, server)
	if err != nil {
		return nil, err
	}
	conn, err := c.open()
	if err != nil {
		return nil, err
	}
	client, err := nclient4.NewWithConn(conn, c.link.mac, nclient4.WithTimeout(dhcpWait), nclient4.WithRetry(dhcpTries))
	if err != nil {
		return nil, fmt.Errorf("ask for DHCP on %s: %w", c.link.name, errors.Join(err, conn.Close()))
	}
	defer client.Close() //nolint:errcheck // closing cannot lose sent packets
	begun := time.Now()  // the lease starts here
	var l *lease
	_, err = client.SendAndRead(ctx, nclient4.DefaultServers, m, func(answer *dhcpv4.DHCPv4) bool {
		if answer.MessageType() == expected {
			l = leaseOf(answer, begun)
		}
		return l != nil || answer.MessageType() == dhcpv4.MessageTypeNak
	})
	switch {
	case errors.Is(err, nclient4.ErrNoResponse):
		return nil, fmt.Errorf("interface %s: %w", c.link.name, errNoDHCP)
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err != nil:
		return nil, fmt.Errorf("ask for DHCP on %s: %w", c.link.name, err)
	case l == nil:
		return nil, errRefused
	}
	return l, nil
}

func (c *dhcpClient) open() (net.PacketConn, error) {
	conn, err := nclient4.NewRawUDPConn(c.link.name, nclient4.ClientPort)
	if err != nil {
		return nil, fmt.Errorf("listen to DHCP on %s: %w", c.link.name, err)
	}
	return conn, nil
}

// message builds a DHCP message. addr is the address to request, decline or release.
func (c *dhcpClient) message(kind dhcpv4.MessageType, addr, server netip.Addr) (*dhcpv4.DHCPv4, error) {
	with := []dhcpv4.Modifier{
		dhcpv4.WithMessageType(kind), dhcpv4.WithHwAddr(c.link.mac), dhcpv4.WithBroadcast(true),
		dhcpv4.WithOption(dhcpv4.OptClientIdentifier(c.id)),
	}
	switch {
	case kind == dhcpv4.MessageTypeRelease:
		with = append(with, dhcpv4.WithClientIP(addr.AsSlice()))
	case addr.IsValid():
		with = append(with, dhcpv4.WithOption(dhcpv4.OptRequestedIPAddress(addr.AsSlice())))
	}
	if server.IsValid() {
		with = append(with, dhcpv4.WithOption(dhcpv4.OptServerIdentifier(server.AsSlice())))
	}
	if kind == dhcpv4.MessageTypeDiscover || kind == dhcpv4.MessageTypeRequest {
		with = append(with, dhcpv4.WithRequestedOptions(dhcpv4.OptionSubnetMask))
	}
	return dhcpv4.New(with...)
}

// leaseOf returns the lease in an offer or acknowledgement, or nil if it is incomplete.
func leaseOf(answer *dhcpv4.DHCPv4, obtained time.Time) *lease {
	addr, _ := netip.AddrFromSlice(answer.YourIPAddr.To4())
	server, ok := netip.AddrFromSlice(answer.ServerIdentifier().To4())
	bits, _ := answer.SubnetMask().Size()
	length := answer.IPAddressLeaseTime(0)
	if !ok || !addr.IsValid() || addr.IsUnspecified() || bits == 0 || length == 0 {
		return nil
	}
	return &lease{prefix: netip.PrefixFrom(addr, bits), server: server, obtained: obtained, length: length}
}
