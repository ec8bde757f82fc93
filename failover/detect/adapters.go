package detect

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"clusd/internal/api/routed"
	"clusd/internal/host/carrier"
)

// Adapter is a network adapter of this machine.
type Adapter struct {
	Name     string // kernel name, such as "eth0"
	Up       bool   // has a carrier
	Gateway  bool   // has a default route
	DHCP     bool   // an address has a lifetime
	Speed    uint32 // Mbit/s; 0 if unknown
	Prefixes []netip.Prefix
	MAC      string
	MTU      int `json:",omitempty"` // 0 in the report of an earlier version

	// Router is set if the IPv4 addresses are all /32, and reach their neighbours through it.
	Router netip.Addr `json:",omitzero"`
}

// Adapters lists the machine's adapters that can belong to a cluster network. It omits the loopback
// adapter and idle bridges. It also omits link-local, secondary and deprecated addresses; clusd
// adds the addresses of resources as deprecated.
func Adapters() (list []Adapter, err error) {
	for range 10 { // retry: a dump that a change interrupted may be incomplete
		if list, err = adapters(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return list, err
}

func adapters() ([]Adapter, error) {
	links, err := netlink.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list adapters: %w", err)
	}
	routes, err := netlink.RouteList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	var list []Adapter
	for _, l := range links {
		a := l.Attrs()
		idle := l.Type() == "bridge" && a.OperState == netlink.OperDown && !slices.ContainsFunc(links, func(p netlink.Link) bool { return p.Attrs().MasterIndex == a.Index })
		if a.Flags&net.FlagLoopback != 0 || idle { // a bridge without ports is unused, not broken
			continue
		}
		addrs, err := netlink.AddrList(l, netlink.FAMILY_ALL)
		if err != nil {
			return nil, fmt.Errorf("list addresses of %s: %w", a.Name, err)
		}
		n := Adapter{
			Name: a.Name, Up: carrier.Check(l) == nil,
			Speed: speed(a.Name), MAC: a.HardwareAddr.String(), MTU: a.MTU,
		}
		own := slices.DeleteFunc(slices.Clone(routes), func(r netlink.Route) bool { return r.LinkIndex != a.Index })
		n.Gateway = slices.ContainsFunc(own, func(r netlink.Route) bool { return len(r.Gw) > 0 && lengthOf(r) == 0 })
		for _, addr := range addrs {
			n.add(addr, own)
		}
		n.Router = routerOf(n.Prefixes, own)
		list = append(list, n)
	}
	return list, nil
}

func (a *Adapter) add(addr netlink.Addr, routes []netlink.Route) {
	ip, ok := netip.AddrFromSlice(addr.IP)
	bits, _ := addr.Mask.Size()
	ip = ip.Unmap()
	p := netip.PrefixFrom(ip, bits)
	if !ok || !p.IsValid() || ip.IsLinkLocalUnicast() || addr.Flags&(unix.IFA_F_TENTATIVE|unix.IFA_F_DEPRECATED) != 0 {
		return
	}
	// A secondary IPv4 address counts only if the primary address of its subnet was omitted, as a
	// resource's address is. A secondary IPv6 address is temporary and never counts.
	if addr.Flags&unix.IFA_F_SECONDARY != 0 && (ip.Is6() || slices.ContainsFunc(a.Prefixes, func(q netip.Prefix) bool { return q.Masked() == p.Masked() })) {
		return
	}
	a.DHCP = a.DHCP || ip.Is4() && addr.ValidLft > 0 && uint32(addr.ValidLft) != ^uint32(0)
	if p.IsSingleIP() {
		p = onLink(ip, routes)
	}
	a.Prefixes = append(a.Prefixes, p)
}

// onLink returns ip with the prefix length of the most specific matching route that has no gateway.
// It is for addresses assigned without a subnet, as DHCPv6 does.
func onLink(ip netip.Addr, routes []netlink.Route) netip.Prefix {
	bits := 0
	for _, r := range routes {
		if n := lengthOf(r); len(r.Gw) == 0 && n > bits && n < ip.BitLen() && r.Dst.Contains(ip.AsSlice()) {
			bits = n
		}
	}
	if bits == 0 {
		bits = ip.BitLen()
	}
	return netip.PrefixFrom(ip, bits)
}

// routerOf returns the router of an adapter on a routed network: the gateway of the most specific
// route that covers one of the adapter's addresses. The result is invalid for other adapters.
func routerOf(addresses []netip.Prefix, routes []netlink.Route) (router netip.Addr) {
	if !routed.Applies(addresses) {
		return netip.Addr{}
	}
	longest := -1
	for _, r := range routes {
		gateway, ok := netip.AddrFromSlice(r.Gw.To4())
		bits := lengthOf(r)
		covers := bits == 0 || slices.ContainsFunc(addresses, func(p netip.Prefix) bool { return r.Dst.Contains(p.Addr().AsSlice()) })
		if ok && covers && bits > longest {
			router, longest = gateway, bits
		}
	}
	return router
}

// lengthOf returns the prefix length of a route's destination, or 0 for a default route.
func lengthOf(r netlink.Route) int {
	if r.Dst == nil {
		return 0
	}
	ones, _ := r.Dst.Mask.Size()
	return ones
}

// speed returns the speed that the driver reports, or 0 if it reports none (virtual adapters).
func speed(name string) uint32 {
	b, err := os.ReadFile(filepath.Join("/sys/class/net", name, "speed"))
	if err != nil {
		return 0
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 32)
	if err != nil || n < 0 {
		return 0
	}
	return uint32(n)
}

// settle is how long changes are batched. It counts from the first change, because changes may
// never pause on a machine that renews many addresses.
const settle = 100 * time.Millisecond

// WatchAdapters calls changed with the list of adapters, once at the start and after each change,
// until ctx ends.
func WatchAdapters(ctx context.Context, changed func([]Adapter)) error {
	ctx, cancel := context.WithCancel(ctx)
	var readers sync.WaitGroup
	defer readers.Wait()
	defer cancel()
	events, failed := make(chan struct{}, 1), make(chan error, 1)
	onError := func(err error) {
		select {
		case failed <- err:
		default:
		}
	}
	links, addrs := make(chan netlink.LinkUpdate), make(chan netlink.AddrUpdate)
	err := netlink.LinkSubscribeWithOptions(links, ctx.Done(), netlink.LinkSubscribeOptions{ErrorCallback: onError})
	if err == nil {
		readers.Go(func() { signalUpdates(links, events) })
		err = netlink.AddrSubscribeWithOptions(addrs, ctx.Done(), netlink.AddrSubscribeOptions{ErrorCallback: onError})
	}
	if err != nil {
		return fmt.Errorf("watch adapters: %w", err)
	}
	readers.Go(func() { signalUpdates(addrs, events) })
	routes := make(chan netlink.RouteUpdate) // they may appear long after the address
	if err = netlink.RouteSubscribeWithOptions(routes, ctx.Done(), netlink.RouteSubscribeOptions{ErrorCallback: onError}); err != nil {
		return fmt.Errorf("watch routes: %w", err)
	}
	readers.Go(func() { signalUpdates(routes, events) })
	var last []Adapter
	return checkAfterEvents(ctx, events, failed, func() error {
		now, err := Adapters()
		if err == nil && (last == nil || !slices.EqualFunc(last, now, equalAdapters)) {
			last = now
			changed(now)
		}
		return err
	})
}

// checkAfterEvents calls check once immediately and again after each batch of events, until ctx
// ends or an error occurs.
func checkAfterEvents(ctx context.Context, events <-chan struct{}, failed <-chan error, check func() error) error {
	due := time.After(0) // nil if nothing has changed since the last check
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-failed:
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("watch adapters: %w", err)
		case <-events:
			if due == nil {
				due = time.After(settle)
			}
		case <-due:
			due = nil
			if err := check(); err != nil {
				return err
			}
		}
	}
}

// signalUpdates signals events for each update. It drains updates until the subscription ends,
// because the subscription blocks without a reader.
func signalUpdates[T any](updates <-chan T, events chan<- struct{}) {
	for range updates {
		select {
		case events <- struct{}{}:
		default:
		}
	}
}

func equalAdapters(a, b Adapter) bool {
	prefixes := slices.Equal(a.Prefixes, b.Prefixes)
	a.Prefixes, b.Prefixes = nil, nil
	return prefixes && a.Name == b.Name && a.Up == b.Up && a.Gateway == b.Gateway && a.DHCP == b.DHCP && a.Speed == b.Speed && a.MAC == b.MAC &&
		a.Router == b.Router && a.MTU == b.MTU
}
