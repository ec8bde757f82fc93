package role

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

// subnet is one prefix of a cluster network.
type subnet struct {
	network string
	prefix  netip.Prefix
	clients bool // the network's role allows them
}

func readSubnets(c *client.Client) (subnets []subnet, err error) {
	const clientAccess = 2
	err = c.Each(client.Networks, func(o *client.Object) error {
		properties, failed := o.Properties()
		use := valueOf[uint64](properties, "Role")
		for _, family := range []string{"IPv4", "IPv6"} {
			addresses, lengths := valueOf[[]string](properties, family+"Addresses"), valueOf[[]string](properties, family+"PrefixLengths")
			for i := range min(len(addresses), len(lengths)) {
				prefix, invalid := netip.ParsePrefix(addresses[i] + "/" + lengths[i])
				if invalid != nil {
					return invalid
				}
				subnets = append(subnets, subnet{o.Name, prefix, use&clientAccess != 0})
			}
		}
		return failed
	})
	return subnets, err
}

// valueOf returns the value of a common property, or the zero value.
func valueOf[T any](properties []client.Property, name string) (value T) {
	for i := range properties {
		if p := &properties[i]; p.Name == name && !p.Private {
			value, _ = p.Value().(T)
		}
	}
	return value
}

func (s *Spec) addresses(subnets []subnet) ([]resource, error) {
	if len(s.Addresses) == 0 {
		return s.leasedAddresses(subnets)
	}
	var list []resource
	for _, text := range s.Addresses {
		address, err := staticAddress(text, subnets)
		if err != nil {
			return nil, err
		}
		list = append(list, address)
	}
	return list, nil
}

func (s *Spec) leasedAddresses(subnets []subnet) (list []resource, err error) {
	for _, n := range subnets {
		if n.clients && n.prefix.Addr().Is4() && !contains(s.IgnoredNetworks, n.network) && !contains(s.IgnoredNetworks, n.prefix.String()) {
			name := fmt.Sprintf("%s IP Address %s", s.Name, n.prefix.Addr())
			list = append(list, resource{name: name, kind: "IP Address", settings: []string{"EnableDhcp=1", "Network=" + n.network}})
		}
	}
	if len(list) == 0 {
		return nil, exit.Usagef("no network for clients is left for DHCP: give a static address")
	}
	return list, nil
}

// staticAddress returns the resource for ADDRESS or ADDRESS/PREFIX.
func staticAddress(text string, subnets []subnet) (resource, error) {
	bare, _, hasPrefix := strings.Cut(text, "/")
	ip, err := netip.ParseAddr(bare)
	var prefix netip.Prefix
	if hasPrefix {
		prefix, err = netip.ParsePrefix(text)
	}
	if err != nil || ip.Zone() != "" || ip.Is4In6() {
		return resource{}, exit.Usagef("%.80q is no address: write it as 192.0.2.80 or 192.0.2.80/24", text)
	}
	r := resource{name: "IP Address " + ip.String(), settings: []string{"Address=" + ip.String()}}
	if i := slices.IndexFunc(subnets, func(n subnet) bool { return n.prefix.Contains(ip) }); i >= 0 {
		r.settings = append(r.settings, "Network="+subnets[i].network)
		if !hasPrefix {
			prefix = subnets[i].prefix
		}
	}
	switch {
	case !prefix.IsValid():
		return resource{}, exit.Usagef("no cluster network contains %s: choose another address, or add its prefix length", ip)
	case ip.Is4():
		r.kind, r.settings = "IP Address", append(r.settings, "SubnetMask="+net.IP(net.CIDRMask(prefix.Bits(), 32)).String())
	default:
		r.kind, r.settings = "IPv6 Address", append(r.settings, fmt.Sprint("PrefixLength=", prefix.Bits()))
	}
	return r, nil
}
