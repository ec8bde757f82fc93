package netmon

import (
	"net/netip"

	"clusd/clusdb/schema"
	"clusd/failover/detect"
)

func (c Config) loopback() []detect.Adapter {
	return []detect.Adapter{{Name: "lo", Up: true, Prefixes: []netip.Prefix{netip.PrefixFrom(c.Address, 8)}}}
}

// Label returns the text that follows the node name in interface names. "" means the adapter's own
// name. A loopback node uses "Ethernet", the usual name on Windows.
func (c Config) Label() string {
	if c.AdapterLabel == "" && c.Address.IsLoopback() {
		return "Ethernet"
	}
	return c.AdapterLabel
}

// Adapters lists the machine's adapters, for the node's initial record in the database.
func (c Config) Adapters() ([]detect.Adapter, error) {
	if c.Address.IsLoopback() {
		return c.loopback(), nil
	}
	return detect.Adapters()
}

// ToInterfaces converts adapters to database records. If label is "", the interfaces are named
// after their adapters.
func ToInterfaces(list []detect.Adapter, label string) []schema.Interface {
	out := make([]schema.Interface, len(list))
	for i, a := range list {
		out[i] = schema.Interface{
			Name: a.Name, Label: label, Prefixes: a.Prefixes, Gateway: a.Gateway, Speed: a.Speed, DHCP: a.DHCP, Down: !a.Up, Router: a.Router,
		}
		if label == "" {
			out[i].Label = a.Name
		}
	}
	return out
}

// Config describes the local node.
type Config struct {
	Address      netip.Addr // node.address
	PeerPort     uint16
	GossipPort   uint16
	AdapterLabel string // "": interfaces are named after their adapters
	Version      string // of the binary, announced to the other nodes
}

// PeerAddresses returns the addresses at which other nodes reach this node. Every cluster network
// is an interconnect, so these are node.address and, unless that is a loopback address, the
// addresses of all adapters with a link. Adapters do not list the addresses of resources, which can
// move to other nodes.
func (c Config) PeerAddresses(adapters []detect.Adapter) []string {
	addrs := []string{netip.AddrPortFrom(c.Address, c.PeerPort).String()}
	if c.Address.IsLoopback() {
		return addrs
	}
	for _, a := range adapters {
		for _, p := range a.Prefixes {
			if a.Up && p.Addr() != c.Address {
				addrs = append(addrs, netip.AddrPortFrom(p.Addr(), c.PeerPort).String())
			}
		}
	}
	return addrs
}
