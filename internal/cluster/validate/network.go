package validate

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// link is a pair of interfaces of two nodes on one network.
type link struct{ own, peer *Interface }

// links omits interfaces with equal addresses. Those are bridges of containers, which exist
// separately on each node.
func links(from, to *Node) (list []link) {
	for i := range from.Interfaces {
		for j := range to.Interfaces {
			own, peer := &from.Interfaces[i], &to.Interfaces[j]
			separate := from.ID != to.ID && len(own.Addresses) > 0 && slices.Equal(own.Addresses, peer.Addresses)
			if own.Network == peer.Network && !separate {
				list = append(list, link{own, peer})
			}
		}
	}
	return list
}

func (l link) lost() bool {
	return slices.Contains(l.own.Lost, l.peer.ID) || slices.Contains(l.peer.Lost, l.own.ID)
}

// addresses returns an address of each end, of the same family. It prefers IPv4.
func (l link) addresses() (own, peer netip.Addr, ok bool) {
	for _, family := range []func(netip.Addr) bool{netip.Addr.Is4, netip.Addr.Is6} {
		i, j := slices.IndexFunc(l.own.Addresses, family), slices.IndexFunc(l.peer.Addresses, family)
		if i >= 0 && j >= 0 {
			return l.own.Addresses[i], l.peer.Addresses[j], true
		}
	}
	return own, peer, false
}

// Targets returns the ports of another node that a node must try. Both must have their Basics.
// Links without heartbeats are omitted, because all their ports would seem closed.
func Targets(from, to *Node) (list []Target) {
	b := to.Basics.Value
	shared := links(from, to)
	if b.Address.IsLoopback() { // such a node listens on no other address
		shared = nil
	}
	addressLost := false
	for _, l := range shared {
		if own, peer, ok := l.addresses(); ok && !l.lost() {
			t := Target{Node: to.Name, Network: l.own.Network, From: own, Cluster: true}
			database, gossip := t, t
			database.Key, database.To, database.Size = "node.port", netip.AddrPortFrom(peer, b.PeerPort), true
			gossip.Key, gossip.To = "node.gossip_port", netip.AddrPortFrom(peer, b.GossipPort)
			list = append(list, database, gossip)
		}
		addressLost = addressLost || l.lost() && slices.Contains(l.peer.Addresses, b.Address)
	}
	if shared == nil {
		list = append(list, Target{Node: to.Name, Key: "node.port", To: netip.AddrPortFrom(b.Address, b.PeerPort), Cluster: true, Size: true})
	}
	for _, p := range b.ClientPorts {
		if !addressLost {
			list = append(list, Target{Node: to.Name, Key: p.Key, To: netip.AddrPortFrom(b.Address, p.Number)})
		}
	}
	return list
}

func (t *Target) destination() string { return cmp.Or(t.Node, "the witness") }

func (t *Target) route(from *Node) string {
	if t.Network == "" {
		return fmt.Sprintf("from %s to %s", from.Name, t.destination())
	}
	return fmt.Sprintf("from %s to %s on %s", from.Name, t.destination(), t.Network)
}

func checkNetwork(f *Facts, out *findings) string {
	checkRivals(f, out)
	if len(f.Nodes) == 1 {
		return "there is only one node"
	}
	checkLinks(f, out)
	checkAdapterMTUs(f, out)
	good := 0
	for n, paths := range results(f, out, func(n *Node) Result[[]Path] { return n.Paths }) {
		for i := range *paths {
			switch p := &(*paths)[i]; {
			case !p.Size || p.Err != "" || p.Untested: // checkPorts reports these
			case p.Dropped:
				out.fail(n.Name, "Set the same MTU on the adapters and on every switch, bridge and tunnel between them.",
					"The path %s drops packets of %d bytes, although small ones arrive. Heartbeats pass, but replication stalls.", p.route(n), p.Packet)
			case p.Packet == 0:
				out.warn(n.Name, "Validate again.", "The MTU of the path %s is unknown, because the connection was closed.", p.route(n))
			default:
				good++
				out.pass(n.Name, "The path %s carries packets of %d bytes, with a round trip of %v.", p.route(n), p.Packet, round(p.RoundTrip))
			}
		}
	}
	return "full-size packets pass on " + plural(good, "path")
}

// checkLinks reports lost heartbeats, and nodes that depend on one network.
func checkLinks(f *Facts, out *findings) {
	var single []string
	for i := range f.Nodes {
		a := &f.Nodes[i]
		for j := i + 1; j < len(f.Nodes); j++ {
			b := &f.Nodes[j]
			if !a.Up || !b.Up {
				continue
			}
			shared := links(a, b)
			if len(shared) == 1 {
				single = append(single, a.Name+" and "+b.Name)
			}
			for _, l := range shared {
				if l.lost() {
					out.fail("", "Check the cables and switches, and allow node.gossip_port (UDP 3343) in the firewalls.",
						"No heartbeats pass between %s and %s on %s.", a.Name, b.Name, l.own.Network)
				}
			}
		}
	}
	if single != nil {
		out.warn("", "Add a second network, unless this one is redundant through bonded adapters and two switches.",
			"Only one network connects %s.", strings.Join(single, "; "))
	}
}

// checkAdapterMTUs compares the adapters of each network. TCP adapts to the smaller MTU of the two
// ends, so the large packet does not reveal a difference.
func checkAdapterMTUs(f *Facts, out *findings) {
	networks := map[string]map[int][]string{} // adapters by network and MTU
	for n, b := range f.answering() {
		for _, i := range n.Interfaces {
			if mtu, ok := b.MTUs[i.Adapter]; ok {
				if networks[i.Network] == nil {
					networks[i.Network] = map[int][]string{}
				}
				networks[i.Network][mtu] = append(networks[i.Network][mtu], n.Name+" "+i.Adapter)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(networks)) {
		var parts []string
		for _, mtu := range slices.Sorted(maps.Keys(networks[name])) {
			parts = append(parts, fmt.Sprintf("%d on %s", mtu, strings.Join(networks[name][mtu], ", ")))
		}
		if len(parts) > 1 {
			out.warn("", "Set the same MTU on all adapters of the network.",
				"The adapters of %s have different MTUs, so large UDP packets are lost: %s.", name, strings.Join(parts, "; "))
		}
	}
}

func checkPorts(f *Facts, out *findings) string {
	if len(f.Nodes) == 1 {
		return "there is only one node"
	}
	type closed struct {
		*Path
		from []string
	}
	var list []*closed
	byAddress := map[netip.AddrPort]*closed{}
	total := 0
	for n, paths := range results(f, out, func(n *Node) Result[[]Path] { return n.Paths }) {
		open, untested := 0, 0
		for i := range *paths {
			switch p := &(*paths)[i]; {
			case p.Untested:
				untested++
			case p.reached():
				open++
			case byAddress[p.To] == nil:
				byAddress[p.To] = &closed{p, []string{n.Name}}
				list = append(list, byAddress[p.To])
			default:
				byAddress[p.To].from = append(byAddress[p.To].from, n.Name)
			}
		}
		if total += open; open > 0 {
			out.pass(n.Name, "%s reaches %s.", n.Name, plural(open, "port"))
		}
		if untested > 0 {
			out.warn(n.Name, "Open the closed ports, and validate again.", "%s had no time left for %s.", n.Name, plural(untested, "port"))
		}
	}
	for _, c := range list {
		c.reportClosed(c.from, out)
	}
	return plural(total, "connection") + " made"
}

func checkNames(f *Facts, out *findings) string {
	if len(f.Names) == 0 {
		return "the nodes use loopback addresses"
	}
	type outcome struct{ name, problem string }
	nodes := map[outcome][]string{}
	var order []outcome
	for n, lookups := range results(f, out, func(n *Node) Result[[]Lookup] { return n.Lookups }) {
		for _, l := range *lookups {
			o := outcome{l.Name, f.lookupProblem(n, l)}
			if nodes[o] == nil {
				order = append(order, o)
			}
			nodes[o] = append(nodes[o], n.Name)
		}
	}
	for _, o := range order {
		if on := strings.Join(nodes[o], ", "); o.problem == "" {
			out.pass("", "%s resolves correctly on %s.", o.name, on)
		} else {
			out.warn("", "Correct the record in DNS or /etc/hosts, and check the search domain. Windows' tools and Kerberos use the names.",
				"On %s, the name %s %s.", on, o.name, o.problem)
		}
	}
	return "every node resolves " + plural(len(f.Names), "name")
}

// lookupProblem returns what is wrong with the addresses that a node has found, or "".
func (f *Facts) lookupProblem(n *Node, l Lookup) string {
	if l.Err != "" {
		return "does not resolve: " + l.Err
	}
	i := slices.IndexFunc(f.Names, func(name Name) bool { return name.Name == l.Name })
	// Debian's installer maps a machine's own name to 127.0.1.1.
	right := func(a netip.Addr) bool {
		return l.Name == n.Name && a.IsLoopback() || i >= 0 && slices.Contains(f.Names[i].Addresses, a)
	}
	if slices.ContainsFunc(l.Addresses, right) {
		return ""
	}
	return fmt.Sprintf("resolves to %v, which is not its address", l.Addresses)
}
