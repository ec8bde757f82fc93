package address

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"clusd/internal/api/routed"
	"clusd/resmon/types"
)

// wanted is an address and the interface for it.
type wanted struct {
	prefix  netip.Prefix // with DHCP, unknown until there is a lease
	adapter string       // this node's interface: "eth0"
	network string       // name of the cluster's network
	label   string       // kernel label; "" uses the interface name

	// handedOver means that another node has just released the address.
	handedOver bool
	// proxies are the machines whose answer to an ARP probe does not prove a duplicate.
	proxies proxies
}

// proxiesOf returns the machines whose answers a resource ignores. Behind a load balancer that is
// all of them, because a cloud's network may answer for every address.
func proxiesOf(ignored string, probePort uint32) proxies {
	if probePort != 0 {
		return proxies{anyProxy}
	}
	list, _ := parseProxies(ignored) // checkIPv4 reports the error
	return list
}

func (w wanted) addr() netip.Addr { return w.prefix.Addr() }

// status returns the status text of an address that works.
func (w wanted) status() string { return fmt.Sprintf("%s on %s", w.prefix, w.adapter) }

// thing returns the value to register with the guardian.
func (w wanted) thing() string { return w.adapter + " " + w.prefix.String() }

// inUse returns the message for an address that another machine has. holder comes from link.claim.
func (w wanted) inUse(holder string) string {
	return fmt.Sprintf("%s is in use by another machine on %s%s", w.addr(), w.network, holder)
}

// clientRole is the bit of a network's role that lets clients use it.
const clientRole = 2

// want determines the address and interface that a resource needs on this node.
func want(r types.Resource) (wanted, error) {
	addr, err := netip.ParseAddr(r.Properties.Text("Address"))
	if err != nil && !byDHCP(r.Properties) {
		return wanted{}, fmt.Errorf("property Address: %q is not an IP address", r.Properties.Text("Address"))
	}
	n, err := NetworkOf(r)
	if err != nil {
		return wanted{}, err
	}
	switch {
	case n.Adapter == "":
		return wanted{}, &types.Failure{Retry: types.RetryForeign, Err: fmt.Errorf("this node, %s, has no interface on network %q", r.Node, n.Name)}
	case n.Role&clientRole == 0:
		return wanted{}, fmt.Errorf("network %q is not for clients: set its property Role to 3, or property Network to another one", n.Name)
	}
	if byDHCP(r.Properties) {
		return wanted{adapter: n.Adapter, network: n.Name, label: labelOf(r.ID)}, nil
	}
	switch router := routerOf(n); {
	case router == addr:
		return wanted{}, fmt.Errorf("property Address: %s is the router of network %q", addr, n.Name)
	case router.IsValid() && addr.Is4(): // a wider mask would add a route that bypasses the router
		return wanted{prefix: netip.PrefixFrom(addr, addr.BitLen()), adapter: n.Adapter, network: n.Name}, nil
	}
	subnet := subnetFor(n, addr)
	bits := cmp.Or(prefixLength(r.Properties), defaultLength(n, addr))
	if addr.Is4() && r.Properties.Number("OverrideAddressMatch") == 0 && n.Prefix != "" && !subnet.Contains(addr) {
		return wanted{}, fmt.Errorf("%s is not in network %q, which is %s: set property Network to another one, or OverrideAddressMatch to 1",
			addr, n.Name, n.Prefix)
	}
	if bits == 0 {
		return wanted{}, errors.New("property SubnetMask is not set")
	}
	// The length may come from the network, which was unknown when the address was validated.
	if err := inside(addr, bits); err != nil {
		return wanted{}, err
	}
	return wanted{prefix: netip.PrefixFrom(addr, bits), adapter: n.Adapter, network: n.Name}, nil
}

// defaultLength returns the prefix length of an address that has none of its own, or 0.
func defaultLength(n types.Network, addr netip.Addr) int {
	switch subnet := subnetFor(n, addr); {
	case subnet.IsValid() && subnet.Bits() > 0:
		return subnet.Bits()
	case addr.Is6():
		return 64 // the standard for host subnets, RFC 4291
	}
	return 0
}

// Derived returns the values that an address resource uses for those of its properties that are unset.
func Derived(r types.Resource) types.Properties {
	p := types.Properties{}
	n, err := NetworkOf(r)
	if err != nil {
		return p
	}
	p["Network"] = n.Name
	addr, _ := netip.ParseAddr(r.Properties.Text("Address")) // there may be none yet
	switch bits := defaultLength(n, addr); {
	case byDHCP(r.Properties):
		p["Address"], p["SubnetMask"] = r.Properties.Text("DhcpAddress"), r.Properties.Text("DhcpSubnetMask")
	case addr.Is6():
		p["PrefixLength"] = uint32(bits)
	case addr.Is4() && bits > 0:
		p["SubnetMask"] = net.IP(net.CIDRMask(bits, 32)).String()
	}
	return p
}

// byDHCP reports whether a resource gets its address from a DHCP server.
func byDHCP(p types.Properties) bool { return p.Number("EnableDhcp") == 1 }

// preferred returns the address to request from a DHCP server: the previous one, or else the
// Address property.
func preferred(p types.Properties) netip.Addr {
	for _, name := range []string{"DhcpAddress", "Address"} {
		if addr, err := netip.ParseAddr(p.Text(name)); err == nil && addr.Is4() {
			return addr
		}
	}
	return netip.Addr{}
}

// IsAddress reports whether a type is IP Address or IPv6 Address.
func IsAddress(typeName string) bool {
	return strings.EqualFold(typeName, typeIPv4) || strings.EqualFold(typeName, typeIPv6)
}

// Of returns a provider's address on this node. The result is invalid if the provider is not an
// address resource or has no address.
func Of(p types.Provider) (netip.Addr, error) {
	switch {
	case !IsAddress(p.Type):
		return netip.Addr{}, nil
	case !byDHCP(p.Properties):
		addr, _ := netip.ParseAddr(p.Properties.Text("Address")) // without one it cannot be online
		return addr, nil
	}
	here, err := labelled(labelOf(p.ID)) // the database may not have the new lease yet
	if len(here) > 0 {
		return here[0], nil
	}
	return preferred(p.Properties), err
}

// subnetFor returns the network's subnet in the address family of addr.
func subnetFor(n types.Network, addr netip.Addr) netip.Prefix {
	for _, text := range []string{n.Prefix, n.IPv6Prefix} {
		if p, err := netip.ParsePrefix(text); err == nil && p.Addr().Is4() == addr.Is4() {
			return p
		}
	}
	return netip.Prefix{}
}

// routerOf returns the router of a routed network. The result is invalid for other networks.
func routerOf(n types.Network) netip.Addr {
	return routed.Router(subnetFor(n, netip.IPv4Unspecified()), n.Nodes...)
}

// NetworkOf returns the network of a resource's address. That is the network that the Network
// property names, by name or ID. Otherwise it is the network that contains the address, because a
// removed network may have returned under another name. If several contain it, the longest prefix
// wins, as in routing: an interface with too wide a mask covers other networks' addresses. With
// OverrideAddressMatch, the address cannot stand in for a named network that is missing. If no
// network is named and none contains the address, a routed network takes it.
func NetworkOf(r types.Resource) (types.Network, error) {
	addr, _ := netip.ParseAddr(r.Properties.Text("Address")) // there may be none yet
	name := r.Properties.Text("Network")
	var known []string
	var holds types.Network
	narrowest := -1 // prefix length of holds
	for _, n := range r.Networks {
		if name != "" && (strings.EqualFold(n.Name, name) || strings.EqualFold(n.ID, name)) {
			return n, nil
		}
		if subnet := subnetFor(n, addr); subnet.Contains(addr) && subnet.Bits() > narrowest {
			holds, narrowest = n, subnet.Bits()
		}
		known = append(known, fmt.Sprintf("%q (%s)", n.Name, strings.TrimSpace(n.Prefix+" "+n.IPv6Prefix)))
	}
	if narrowest >= 0 && (name == "" || r.Properties.Number("OverrideAddressMatch") == 0) {
		return holds, nil
	}
	if n, ok := routed.Choose(r.Networks, routerOf, addr); ok && name == "" {
		return n, nil
	}
	if name == "" && !addr.IsValid() {
		return types.Network{}, fmt.Errorf("property Network is not set: one of %s", strings.Join(known, ", "))
	}
	if name == "" {
		return types.Network{}, fmt.Errorf("no network of the cluster holds %s: set property Address to an address in one of %s; "+
			"to keep it, set Network to one of them and OverrideAddressMatch to 1", addr, strings.Join(known, ", "))
	}
	advice := "set property Network to one of them"
	if addr.IsValid() && r.Properties.Number("OverrideAddressMatch") == 0 { // a new address finds its network
		advice = "set property Address to an address in one of them"
	}
	return types.Network{}, fmt.Errorf("property Network: the cluster has no network %q, only %s: %s", name, strings.Join(known, ", "), advice)
}

// prefixLength returns the length given by SubnetMask or PrefixLength, or 0 if neither is set.
func prefixLength(p types.Properties) int {
	if mask, err := netip.ParseAddr(p.Text("SubnetMask")); err == nil && mask.Is4() {
		ones, _ := net.IPMask(mask.AsSlice()).Size()
		return ones
	}
	return int(p.Number("PrefixLength"))
}

// checkIPv4 validates the properties of an IP Address.
func checkIPv4(p types.Properties) error {
	mask := p.Text("SubnetMask")
	if mask != "" {
		a, err := netip.ParseAddr(mask)
		ones, bits := 0, 0
		if err == nil && a.Is4() {
			ones, bits = net.IPMask(a.AsSlice()).Size()
		}
		if bits == 0 || ones == 0 {
			return fmt.Errorf("property SubnetMask: %q is not a mask such as 255.255.255.0", mask)
		}
	}
	if _, err := parseProxies(p.Text("IgnoreARPFrom")); err != nil {
		return err
	}
	// Cloud clusters use link-local addresses as placeholders.
	addr, err := usable(p, p.Number("OverrideAddressMatch") == 1)
	switch {
	case err != nil || !addr.IsValid():
		return err
	case !addr.Is4():
		return fmt.Errorf("property Address: %s is not an IPv4 address: make the resource an %s", addr, typeIPv6)
	}
	return inside(addr, prefixLength(p))
}

// inside rejects the network address and the broadcast address of an IPv4 subnet.
func inside(addr netip.Addr, bits int) error {
	if addr.Is6() || bits == 0 || bits > 30 {
		return nil
	}
	p := netip.PrefixFrom(addr, bits)
	first := p.Masked().Addr()
	last := first.As4()
	for i := bits; i < 32; i++ {
		last[i/8] |= 0x80 >> (i % 8)
	}
	switch addr {
	case first:
		return fmt.Errorf("property Address: %s is the address of the subnet %s", addr, p.Masked())
	case netip.AddrFrom4(last):
		return fmt.Errorf("property Address: %s is the broadcast address of the subnet %s", addr, p.Masked())
	}
	return nil
}

// checkIPv6 validates the properties of an IPv6 Address.
func checkIPv6(p types.Properties) error {
	addr, err := usable(p, false)
	if err == nil && addr.IsValid() && !addr.Is6() {
		err = fmt.Errorf("property Address: %s is not an IPv6 address: make the resource an %s", addr, typeIPv4)
	}
	return err
}

// usable parses the Address property, which may be unset. It rejects addresses that a host cannot
// own, and link-local ones unless linkLocal is set.
func usable(p types.Properties, linkLocal bool) (netip.Addr, error) {
	text := p.Text("Address")
	if text == "" {
		return netip.Addr{}, nil
	}
	addr, err := netip.ParseAddr(text)
	switch {
	case err != nil:
		return addr, fmt.Errorf("property Address: %q is not an IP address", text)
	case addr.Zone() != "" || addr.Is4In6() || addr.IsUnspecified() || addr.IsLoopback() || addr.IsMulticast() || addr.IsLinkLocalUnicast() && !linkLocal,
		addr == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		return addr, fmt.Errorf("property Address: %s cannot be the address of a service", text)
	}
	return addr, nil
}
