package address

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"clusd/internal/host/carrier"
	"clusd/internal/host/sockets"
)

// link is an interface of this machine.
type link struct {
	name  string
	index int
	mac   net.HardwareAddr // empty if the link has no neighbours to probe
}

func findLink(name string) (*link, error) {
	l, err := netlink.LinkByName(name)
	if err != nil {
		return nil, fmt.Errorf("interface %s of this node: %w", name, err)
	}
	a := l.Attrs()
	n := &link{name: name, index: a.Index}
	if a.Flags&net.FlagLoopback == 0 && len(a.HardwareAddr) == 6 {
		n.mac = a.HardwareAddr
	}
	return n, nil
}

// connected finds an interface and checks its carrier. The lookup is by name, because network
// managers recreate VLANs, bonds and bridges.
func connected(name string) (*link, error) {
	l, err := findLink(name)
	if err != nil {
		return nil, err
	}
	return l, l.carrier()
}

// carrierWait is how long Online waits for a carrier. The leader knows of its absence by then, and
// does not count the failure.
const carrierWait = 3 * time.Second

// awaitConnected is like connected, but waits for up to carrierWait.
func awaitConnected(ctx context.Context, name string) (*link, error) {
	for began := time.Now(); ; {
		l, err := connected(name)
		if err == nil || time.Since(began) >= carrierWait {
			return l, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(probeEvery):
		}
	}
}

// carrier returns an error unless the interface is up and connected.
func (l *link) carrier() error {
	now, err := netlink.LinkByIndex(l.index)
	if err != nil {
		return fmt.Errorf("interface %s of this node: %w", l.name, err)
	}
	return carrier.Check(now)
}

// lifetime is how long the kernel keeps an address that is not renewed. It removes the address if
// all clusd processes, including the guardian, are killed at once. It is long enough for a busy
// machine to renew the address in time.
const (
	lifetime   = 5 * time.Second
	renewEvery = time.Second
)

// ours reports whether a resource added the address. Unlike an administrator's or a DHCP client's,
// such an address has a short lifetime and is deprecated from the start. Deprecation also keeps the
// node from using it for its own outgoing connections.
func ours(a *netlink.Addr) bool {
	return a.PreferedLft == 0 && int64(a.ValidLft) <= int64(lifetime/time.Second)
}

// addresses calls netlink.AddrList, and retries if a concurrent change may have left the list
// incomplete.
func addresses(l netlink.Link, family int) (list []netlink.Addr, err error) {
	for range 10 {
		if list, err = netlink.AddrList(l, family); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return list, err
}

// held is an address on an interface.
type held struct {
	link netlink.Link
	addr netlink.Addr
}

// holders finds an IP address on this machine's interfaces. It returns the copies that resources
// added, and the name of an interface that has the address for another reason.
func holders(ip netip.Addr) (list []held, foreign string, err error) {
	family := netlink.FAMILY_V4
	if ip.Is6() {
		family = netlink.FAMILY_V6
	}
	all, err := addresses(nil, family)
	if err != nil {
		return nil, "", fmt.Errorf("list addresses: %w", err)
	}
	for _, a := range all {
		if got, ok := netip.AddrFromSlice(a.IP); !ok || got.Unmap() != ip {
			continue
		}
		l, err := netlink.LinkByIndex(a.LinkIndex)
		switch {
		case errors.As(err, &netlink.LinkNotFoundError{}):
		case err != nil:
			return nil, "", fmt.Errorf("interface of %s: %w", ip, err)
		case ours(&a):
			list = append(list, held{l, a})
		default:
			foreign = l.Attrs().Name
		}
	}
	return list, foreign, nil
}

// labelOf returns the kernel label for a resource's DHCP address. The label finds the address after
// its value has been forgotten.
func labelOf(resource string) string {
	h := fnv.New32a()
	_, _ = h.Write([]byte(resource)) // never fails
	return fmt.Sprintf("clusd-%08x", h.Sum32())
}

// labelled returns the addresses that resources have added with the given label.
func labelled(label string) ([]netip.Addr, error) {
	all, err := addresses(nil, netlink.FAMILY_V4)
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	var list []netip.Addr
	for _, a := range all {
		if ip, ok := netip.AddrFromSlice(a.IP); ok && a.Label == label && ours(&a) {
			list = append(list, ip.Unmap())
		}
	}
	return list, nil
}

// add adds an address or renews its lifetime.
func (l *link) add(w wanted) error {
	p := w.prefix
	a := &netlink.Addr{
		Label:    w.label,
		IPNet:    &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())},
		ValidLft: int(lifetime / time.Second),
	}
	own, err := l.covers(p)
	if err != nil {
		return err
	}
	if own { // the subnet route exists, and must not get a lifetime
		a.Flags = unix.IFA_F_NOPREFIXROUTE
	}
	if err := netlink.AddrReplace(&netlink.GenericLink{LinkAttrs: netlink.LinkAttrs{Index: l.index}}, a); err != nil {
		return fmt.Errorf("add %s to %s: %w", p, l.name, err)
	}
	return nil
}

// narrowPrefix makes an IPv4 address a /32 if the interface has its own address in that subnet, so that
// neither depends on the other. Among addresses with the same prefix only the primary has a route.
// Some network managers remove the node's address while the carrier is down, and it would come back
// as a secondary, without a route. IPv6 has no primary addresses.
func (l *link) narrowPrefix(w wanted) (wanted, error) {
	own, err := l.covers(w.prefix)
	if own && w.addr().Is4() {
		w.prefix = netip.PrefixFrom(w.addr(), w.addr().BitLen())
	}
	return w, err
}

// covers reports whether the interface has an address in the subnet that no resource added. A
// DHCPv6 address is a /128, and its subnet route comes from a router.
func (l *link) covers(p netip.Prefix) (bool, error) {
	family := netlink.FAMILY_V4
	if p.Addr().Is6() {
		family = netlink.FAMILY_V6
	}
	all, err := addresses(&netlink.GenericLink{LinkAttrs: netlink.LinkAttrs{Index: l.index}}, family)
	if err != nil {
		return false, fmt.Errorf("list addresses of %s: %w", l.name, err)
	}
	for _, a := range all {
		ip, ok := netip.AddrFromSlice(a.IP)
		bits, _ := a.Mask.Size()
		own := netip.PrefixFrom(ip.Unmap(), bits)
		if ok && !ours(&a) && (own.Masked() == p.Masked() || own.IsSingleIP() && p.Contains(own.Addr())) {
			return true, nil
		}
	}
	return false, nil
}

// promote makes the kernel keep the other addresses of a subnet when the primary is removed. By
// default it removes them too, including those of other resources and the node's own.
func (l *link) promote() error {
	// IPV4_DEVCONF_PROMOTE_SECONDARIES; set through netlink, because /proc/sys is read-only in
	// containers.
	const promoteSecondaries = 20
	m := nl.NewIfInfomsg(unix.AF_UNSPEC)
	m.Index = int32(l.index)
	families := nl.NewRtAttr(unix.IFLA_AF_SPEC, nil)
	families.AddRtAttr(unix.AF_INET, nil).AddRtAttr(unix.IFLA_INET_CONF, nil).AddRtAttr(promoteSecondaries, nl.Uint32Attr(1))
	r := nl.NewNetlinkRequest(unix.RTM_SETLINK, unix.NLM_F_ACK)
	r.AddData(m)
	r.AddData(families)
	if _, err := r.Execute(unix.NETLINK_ROUTE, 0); err != nil {
		return fmt.Errorf("set promote_secondaries of %s: %w", l.name, err)
	}
	return nil
}

// claim adds an address unless another machine has it. In that case, holder names the machine, or
// is " " if it is unknown.
func (l *link) claim(ctx context.Context, w wanted) (holder string, err error) {
	if w.addr().Is4() && !slices.Contains(w.proxies, anyProxy) {
		probe := l.probe
		if w.handedOver {
			probe = l.probeBriefly
		}
		mac, perr := probe(ctx, w.addr(), w.proxies)
		if perr != nil {
			return "", perr
		}
		if mac != nil {
			return " (" + mac.String() + ")", nil
		}
	}
	if w.addr().Is4() {
		if err = l.promote(); err != nil {
			return "", err
		}
		return "", l.add(w)
	}
	if err = l.add(w); err != nil {
		return "", err
	}
	unique, err := l.detect(ctx, w)
	if err == nil && unique {
		return "", nil
	}
	return " ", errors.Join(err, release(w.addr()))
}

// detect waits for the kernel's duplicate address detection (RFC 4862).
func (l *link) detect(ctx context.Context, w wanted) (unique bool, err error) {
	const every = 20 * time.Millisecond
	renew := time.Now().Add(renewEvery)
	for {
		list, _, err := holders(w.addr())
		if err != nil {
			return false, err
		}
		if len(list) == 0 { // the kernel removes a duplicate
			return false, nil
		}
		flags := list[0].addr.Flags
		switch {
		case flags&unix.IFA_F_DADFAILED != 0:
			return false, nil
		case flags&unix.IFA_F_TENTATIVE == 0:
			return true, nil
		}
		if now := time.Now(); now.After(renew) {
			renew = now.Add(renewEvery)
			if err := l.add(w); err != nil {
				return false, err
			}
		}
		select {
		case <-ctx.Done():
			return false, context.Cause(ctx)
		case <-time.After(every):
		}
	}
}

// release closes the connections of an address, and removes it from every interface to which a
// resource added it.
func release(ip netip.Addr) error {
	list, _, err := holders(ip)
	if err != nil || len(list) == 0 {
		return err
	}
	cut(ip) // while resets can still be sent
	err = remove(list)
	cut(ip) // connections made in between
	return err
}

// remove takes addresses off their interfaces. Their connections stay open.
func remove(list []held) (err error) {
	for _, h := range list {
		if e := netlink.AddrDel(h.link, &netlink.Addr{IPNet: h.addr.IPNet}); e != nil && !errors.Is(e, unix.EADDRNOTAVAIL) && !errors.Is(e, unix.ENODEV) {
			err = errors.Join(err, fmt.Errorf("remove %s from %s: %w", h.addr.IP, h.link.Attrs().Name, e))
		}
	}
	return err
}

// cut closes the TCP connections of a local address, so that programs do not wait for peers that
// now talk to another node.
func cut(ip netip.Addr) { sockets.Abort(ip, sockets.AnyPort) }
