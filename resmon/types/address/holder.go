package address

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/mdlayher/ndp"
	"github.com/vishvananda/netlink"
)

// Holder returns the hardware address of the neighbour that has an IP address, or nil. It changes
// nothing. An answer of the router for another address does not count, because a cloud's network
// may answer for all of them.
func Holder(ctx context.Context, ip netip.Addr) (net.HardwareAddr, error) {
	routes, err := netlink.RouteGet(ip.AsSlice())
	if err != nil {
		return nil, fmt.Errorf("find the route to %s: %w", ip, err)
	}
	if len(routes) == 0 || routes[0].Gw != nil {
		return nil, nil
	}
	adapter, err := netlink.LinkByIndex(routes[0].LinkIndex)
	if err != nil {
		return nil, fmt.Errorf("find the interface for %s: %w", ip, err)
	}
	l, err := findLink(adapter.Attrs().Name)
	if err != nil || l.mac == nil {
		return nil, err
	}
	ask, family := l.probeHolder, netlink.FAMILY_V4
	if ip.Is6() {
		ask, family = l.solicit, netlink.FAMILY_V6
	}
	holder, err := ask(ctx, ip)
	if holder == nil {
		return nil, err
	}
	if routes, err = netlink.RouteList(adapter, family); err != nil {
		return nil, fmt.Errorf("list the routes of %s: %w", l.name, err)
	}
	for i := range routes {
		router, ok := netip.AddrFromSlice(routes[i].Gw)
		if !ok || router.Unmap() == ip {
			continue
		}
		if mac, failed := ask(ctx, router.Unmap()); failed != nil || bytes.Equal(mac, holder) {
			return nil, failed
		}
		break
	}
	return holder, nil
}

// solicit resolves an IPv6 address (RFC 4861 7.2). It returns nil if no neighbour answers.
func (l *link) solicit(_ context.Context, ip netip.Addr) (net.HardwareAddr, error) {
	group, err := ndp.SolicitedNodeMulticast(ip)
	if err != nil {
		return nil, err
	}
	conn, _, err := ndp.Listen(&net.Interface{Index: l.index, Name: l.name, MTU: 1500}, ndp.Unspecified)
	if err != nil {
		return nil, fmt.Errorf("listen to neighbours on %s: %w", l.name, err)
	}
	defer conn.Close() //nolint:errcheck // closing cannot lose sent packets
	question := &ndp.NeighborSolicitation{TargetAddress: ip, Options: []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: l.mac}}}
	if err = errors.Join(conn.WriteTo(question, nil, group), conn.SetReadDeadline(time.Now().Add(probeCount*probeEvery))); err != nil {
		return nil, fmt.Errorf("ask the neighbours on %s: %w", l.name, err)
	}
	for {
		m, _, _, failed := conn.ReadFrom()
		if errors.Is(failed, os.ErrDeadlineExceeded) {
			return nil, nil
		}
		if failed != nil {
			return nil, fmt.Errorf("listen to neighbours on %s: %w", l.name, failed)
		}
		answer, ok := m.(*ndp.NeighborAdvertisement)
		if !ok || answer.TargetAddress != ip {
			continue
		}
		for _, option := range answer.Options {
			if holder, found := option.(*ndp.LinkLayerAddress); found {
				return holder.Addr, nil
			}
		}
	}
}
