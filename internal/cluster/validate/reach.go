package validate

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Address is an address resource, whether online or not.
type Address struct {
	Resource  string
	Address   netip.Addr
	ProbePort uint16 // not 0 behind a load balancer
}

// Server is an online instance of a PostgreSQL database.
type Server struct {
	Database, Node string
	Port           uint16
}

// Purpose says what a Target shows about a resource. It is empty for the ports of clusd itself.
type Purpose string

// The purposes of a Target.
const (
	ForAddress     Purpose = "address"     // packets to the address arrive
	ForProbe       Purpose = "probe"       // a load balancer can find the owner
	ForReplication Purpose = "replication" // the server could have standbys
)

// maxResourceTargets limits the targets of one node, which must fit in a message.
const maxResourceTargets = 1000

// ResourceTargets returns the addresses and ports of resources that each of the nodes must try. The
// nodes must have their Basics. Nodes of release 0.3.0 do not take part.
func (f *Facts) ResourceTargets(nodes []*Node) map[*Node][]Target {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return n.Basics.Value.Held == nil })
	targets := map[*Node][]Target{}
	add := func(from *Node, t Target) {
		if len(targets[from]) < maxResourceTargets {
			targets[from] = append(targets[from], t)
		}
	}
	for i, owner := range nodes {
		others := slices.Concat(nodes[i+1:], nodes[:i])
		for _, s := range f.Servers {
			if s.Node != owner.Name {
				continue
			}
			for _, from := range others {
				to := netip.AddrPortFrom(preferredAddress(from, owner), s.Port)
				add(from, Target{Purpose: ForReplication, Resource: s.Database, Node: owner.Name, To: to})
			}
		}
		for _, a := range f.Addresses {
			if !slices.Contains(owner.Basics.Value.Held, a.Address) {
				continue
			}
			t := a.target(owner)
			if from := slices.IndexFunc(others, func(n *Node) bool { return n.canTry(t.To.Addr()) }); from >= 0 {
				add(others[from], t)
			}
		}
	}
	return targets
}

// target returns the port that shows whether clients can reach an address. Firewalls admit the
// gossip port, and nothing listens on it at a resource's address, so the owner's kernel answers
// with a reset. A load balancer does not forward that port, so its probe is imitated instead.
func (a Address) target(owner *Node) Target {
	b := owner.Basics.Value
	if a.ProbePort != 0 {
		return Target{Purpose: ForProbe, Resource: a.Resource, Node: owner.Name, To: netip.AddrPortFrom(b.Address, a.ProbePort)}
	}
	return Target{Purpose: ForAddress, Resource: a.Resource, Node: owner.Name, To: netip.AddrPortFrom(a.Address, b.GossipPort)}
}

// canTry reports whether a connection from the node to an address would cross the network.
func (n *Node) canTry(to netip.Addr) bool {
	held := n.Basics.Value.Held
	return to.IsGlobalUnicast() && !slices.Contains(held, to) &&
		slices.ContainsFunc(held, func(a netip.Addr) bool { return a.IsGlobalUnicast() && a.Is4() == to.Is4() })
}

// preferredAddress returns the address of a node on the best working network that it shares with
// another.
func preferredAddress(from, to *Node) netip.Addr {
	for _, l := range links(from, to) {
		if _, peer, ok := l.addresses(); ok && !l.lost() {
			return peer
		}
	}
	return to.Basics.Value.Address
}

// reached reports whether the path serves its purpose.
func (p *Path) reached() bool { return p.Err == "" || p.Purpose == ForAddress && p.Refused }

// reportClosed adds the finding for a target that some nodes cannot reach.
func (p *Path) reportClosed(from []string, out *findings) {
	cause := fmt.Sprintf("is not reachable from %s: %s.", strings.Join(from, ", "), p.Err)
	port := func(use string) string {
		return fmt.Sprintf("TCP port %d (%s) of %s at %s %s", p.To.Port(), use, p.destination(), p.To.Addr(), cause)
	}
	const allow = "Allow the port between all nodes in the firewalls."
	switch {
	case p.Purpose == ForAddress:
		advice := fmt.Sprintf("In a cloud, deliver the address by a load balancer or an agent (docs/guides/clouds.md). "+
			"Otherwise check the routes, and that the firewalls admit TCP port %d at this address.", p.To.Port())
		out.warn(p.Node, advice, "The address %s of resource %q is on %s, but %s", p.To.Addr(), p.Resource, p.Node, cause)
	case p.Purpose == ForProbe:
		out.warn(p.Node, "Allow the port in the firewalls, unless they admit only the load balancer.", "%s", port(fmt.Sprintf("ProbePort of %q", p.Resource)))
	case p.Purpose == ForReplication && p.Refused:
		out.warn(p.Node, allow+" If the server is starting or being repaired, validate again later.", "%s", port(fmt.Sprintf("database %q", p.Resource)))
	case p.Purpose == ForReplication:
		out.fail(p.Node, allow+" A primary on this node has no standbys until then.", "%s", port(fmt.Sprintf("database %q", p.Resource)))
	case p.Cluster:
		out.fail(p.Node, allow, "%s", port(p.Key))
	default:
		out.warn(p.Node, "Allow the port in the firewalls, unless only other machines may administer the cluster.", "%s", port(p.Key))
	}
}
