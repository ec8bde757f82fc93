package nodes

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file injects faults at the switch. A host gets no error from them, and they also affect the
// traffic of clients.

// PeerPort is the TCP port on which the nodes accept each other's connections.
const PeerPort = 3344

// PortFault describes what a switch port drops, in both directions. The port keeps its carrier. The
// zero value drops nothing.
type PortFault struct {
	Dead      bool // every frame, as in a wrong VLAN
	Loss      int  // this percentage of the IPv4 packets
	MTU       int  // IPv4 packets of more bytes than this, but not those of ClientAddress(0)
	NoConnect bool // new connections to PeerPort; established ones go on
	NoUDP     bool // all UDP
}

// matches returns an nftables expression for each kind of frame to drop.
func (f PortFault) matches() (list []string) {
	if f.Dead {
		list = append(list, "")
	}
	if f.Loss > 0 {
		list = append(list, fmt.Sprint("ether type ip numgen random mod 100 <= ", f.Loss-1))
	}
	if f.MTU > 0 {
		list = append(list, fmt.Sprintf("ip saddr != %s ip daddr != %[1]s ip length > %d", ClientAddress(0), f.MTU))
	}
	if f.NoConnect {
		list = append(list, fmt.Sprintf("tcp dport %d tcp flags & (syn | ack) == syn", PeerPort))
	}
	if f.NoUDP {
		list = append(list, "meta l4proto udp")
	}
	return list
}

// port returns the name of the host's switch port on an interconnect.
func (h *Host) port(interconnect int) string { return fmt.Sprintf("p%d.%d", interconnect, h.index) }

// orAll returns the given hosts, or all hosts if there are none.
func (n *Network) orAll(hosts []*Host) []*Host {
	if len(hosts) == 0 {
		return n.Hosts
	}
	return hosts
}

// Interconnects returns the number of networks between the hosts.
func (n *Network) Interconnects() int { return n.Hosts[0].links }

// SetCarrier gives or takes the carrier of the hosts on an interconnect. No hosts means all.
func (n *Network) SetCarrier(interconnect int, up bool, hosts ...*Host) error {
	var script strings.Builder
	for _, h := range n.orAll(hosts) {
		fmt.Fprintln(&script, "link set", h.port(interconnect), linkState(up))
	}
	return Command(script.String(), "ip", "-n", n.Clients, "-batch", "-")
}

// SetPorts replaces the fault of the hosts' ports on an interconnect. No hosts means all. A packet
// between two hosts passes two ports.
func (n *Network) SetPorts(interconnect int, f PortFault, hosts ...*Host) error {
	var rules strings.Builder
	for _, h := range n.orAll(hosts) {
		if f.MTU > 0 {
			// With segmentation offload, the switch would see many small segments as one large packet.
			if err := Command("", "ip", "-n", h.Namespace, "link", "set", fmt.Sprint("eth", interconnect), "gso_max_segs", "1"); err != nil {
				return err
			}
		}
		port := h.port(interconnect)
		for hook, side := range map[string]string{"prerouting": "iifname", "postrouting": "oifname"} {
			rules.WriteString(emptyChain(hook+port, hook))
			for _, match := range f.matches() {
				fmt.Fprintf(&rules, "add rule bridge faults %s %s %q %s drop\n", hook+port, side, port, match)
			}
		}
	}
	return n.filterSwitch(rules.String())
}

// Separate drops all frames between the given hosts and the others, and replaces an earlier
// separation. Unlike Partition, it tells apart two hosts with the same address. Clients reach both
// sides.
func (n *Network) Separate(side ...*Host) error {
	var rules strings.Builder
	rules.WriteString(emptyChain("sides", "forward"))
	for _, from := range n.Hosts {
		for _, to := range n.Hosts {
			if slices.Contains(side, from) == slices.Contains(side, to) {
				continue
			}
			for k := range from.links {
				fmt.Fprintf(&rules, "add rule bridge faults sides iifname %q oifname %q drop\n", from.port(k), to.port(k))
			}
		}
	}
	return n.filterSwitch(rules.String())
}

// RepairSwitch undoes SetCarrier, SetPorts and Separate.
func (n *Network) RepairSwitch() error {
	err := n.filterSwitch("flush table bridge faults\n")
	for k := range n.Interconnects() {
		err = errors.Join(err, n.SetCarrier(k, true))
	}
	return err
}

// emptyChain returns the commands that create or flush a chain of the switch.
func emptyChain(name, hook string) string {
	return fmt.Sprintf("add chain bridge faults %s { type filter hook %s priority 0; }\nflush chain bridge faults %[1]s\n", name, hook)
}

func (n *Network) filterSwitch(commands string) error {
	return n.Do(func() error { return Command("add table bridge faults\n"+commands, "nft", "-f", "-") })
}
