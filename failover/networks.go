package failover

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// This file says how well clients can reach a group on a node. outage.go acts on that.

// Networks describes the interfaces of all nodes. It is replaced, never modified.
type Networks struct {
	ByID map[string]Network `json:"byId,omitempty"`
	// Known lists the nodes that have reported their adapters. Others count as connected.
	Known []uint32 `json:"known,omitempty"`
	// Timeout is how long a node or a link may be silent.
	Timeout time.Duration `json:"timeout,omitempty"`
}

// Network is a network of the cluster.
type Network struct {
	Name       string               `json:"name"`
	Interfaces map[uint32]Interface `json:"interfaces"` // by node
}

// Interface is the interface of one node on one network.
type Interface struct {
	Name    string    `json:"name"`
	Adapter string    `json:"adapter"`
	State   LinkState `json:"state,omitempty"`
}

// LinkState says whether clients can reach an interface. A lower value is better.
type LinkState int

// Values of LinkState.
const (
	LinkUp LinkState = iota
	// LinkSilent has a carrier, but reaches no other node. A firewall can cause that, so clients may
	// still reach it.
	LinkSilent
	// LinkDown has no carrier, is switched off or does not exist.
	LinkDown
)

// Equal reports whether two descriptions are the same. Either may be nil.
func (n *Networks) Equal(other *Networks) bool {
	if n == nil || other == nil {
		return n == other
	}
	same := func(a, b Network) bool { return a.Name == b.Name && maps.Equal(a.Interfaces, b.Interfaces) }
	return n.Timeout == other.Timeout && slices.Equal(n.Known, other.Known) && maps.EqualFunc(n.ByID, other.ByID, same)
}

// Attachment says where an address was last brought online.
type Attachment struct {
	Network string `json:"network"`
	Adapter string `json:"adapter"`
	Run     uint64 `json:"run"` // ResourceLive.Run at that time
}

// link is the state of the interface that one address needs. The zero value is a working one.
type link struct {
	state   LinkState
	address string // ID of the resource
}

func compareLinks(a, b link) int { return cmp.Compare(a.state, b.state) }

func worseLink(a, b link) link {
	if b.state > a.state {
		return b
	}
	return a
}

// networkOf returns the ID of the network of an address, or "" for any other resource. A changed
// property applies from the next start. A network is deleted with its last adapter, and its
// addresses then keep the old ID.
func (s *State) networkOf(r string) string {
	l := s.Live.Resources[r]
	if s.Config.Networks == nil || l == nil {
		return ""
	}
	if _, exists := s.Config.Networks.ByID[l.Attached.Network]; exists && l.At != nil && l.Run == l.Attached.Run {
		return l.Attached.Network
	}
	return cmp.Or(s.Config.Resources[r].Network, l.Attached.Network)
}

func (s *State) hasAddress(g string) bool {
	return slices.ContainsFunc(s.members(g), func(r string) bool { return s.networkOf(r) != "" })
}

// reported reports whether the interfaces of a node are known.
func (s *State) reported(n uint32) bool {
	return s.Config.Networks != nil && slices.Contains(s.Config.Networks.Known, n)
}

// addressLink returns the link of a resource on a node, without regard to its providers.
func (s *State) addressLink(r string, n uint32) link {
	network := s.networkOf(r)
	if network == "" || !s.reported(n) {
		return link{}
	}
	if i, has := s.Config.Networks.ByID[network].Interfaces[n]; has {
		return link{i.State, r}
	}
	return link{LinkDown, r}
}

// linkText describes a link of a node that is not up.
func (s *State) linkText(l link, n uint32) string {
	network, exists := s.Config.Networks.ByID[s.networkOf(l.address)]
	switch i, has := network.Interfaces[n]; {
	case !exists:
		return "no node has an interface for " + s.resourceName(l.address)
	case !has:
		return s.nodeName(n) + ` has no interface on network "` + network.Name + `"`
	case l.state == LinkSilent:
		return `interface "` + i.Name + `" reaches no other node`
	default:
		return `interface "` + i.Name + `" has no carrier`
	}
}

// ownLink returns the worst link that the wanted members of a group need on a node. Of an OR set,
// the best provider counts.
func (s *State) ownLink(g string, n uint32) (worst link) {
	members := s.members(g)
	if !slices.ContainsFunc(members, func(r string) bool { return s.addressLink(r, n).state != LinkUp }) {
		return link{}
	}
	links := make(map[string]link, len(members))
	for _, r := range members { // providers first
		links[r] = s.addressLink(r, n)
		for _, set := range s.Config.Resources[r].Providers {
			best := slices.MinFunc(set, func(p, q string) int { return compareLinks(links[p], links[q]) })
			links[r] = worseLink(links[r], links[best])
		}
		if s.wanted(r) && !slices.ContainsFunc(s.index.dependents[r], s.wanted) {
			worst = worseLink(worst, links[r])
		}
	}
	return worst
}

// withFollowers returns a group and the groups that follow it, directly or not.
func (s *State) withFollowers(g string) []string {
	list := []string{g}
	for i := 0; i < len(list); i++ {
		for _, f := range s.followers(list[i]) {
			if !slices.Contains(list, f) {
				list = append(list, f)
			}
		}
	}
	return list
}

// groupLink is ownLink for a group and its followers, which cannot move without it.
func (s *State) groupLink(g string, n uint32) (worst link) {
	if !s.reported(n) {
		return link{}
	}
	for _, other := range s.withFollowers(g) {
		worst = worseLink(worst, s.ownLink(other, n))
	}
	return worst
}

// disconnected returns a link that is down if a resource is an address on such a link, or else
// depends on addresses that all are. Otherwise it returns the zero link.
func (s *State) disconnected(r string, n uint32) (down link) {
	if !s.reported(n) {
		return link{}
	}
	needed := map[string]bool{r: true}
	for _, m := range slices.Backward(s.members(s.Config.Resources[r].Group)) { // dependents first
		switch {
		case !needed[m]:
		case s.networkOf(m) == "":
			for _, p := range slices.Concat(s.Config.Resources[m].Providers...) {
				needed[p] = true
			}
		case s.addressLink(m, n).state == LinkDown:
			down = link{LinkDown, m}
		default:
			return link{}
		}
	}
	return down
}

// againstNetwork returns why its interfaces keep a group from moving to a node, or "". They never
// decide the election of a primary, because the instance there may have the newest data.
func (s *State) againstNetwork(g string, n uint32) string {
	owner, there := s.Live.Groups[g].Owner, s.groupLink(g, n)
	if there.state == LinkUp || n == owner || s.electing(g) {
		return ""
	}
	if own := s.ownLink(g, n); own.state == LinkDown {
		return s.linkText(own, n)
	}
	if s.up(owner) && s.hostable(g, owner) && there.state > s.groupLink(g, owner).state {
		return s.linkText(there, n)
	}
	return ""
}

// electing reports whether a group has a role that should be online and is not.
func (s *State) electing(g string) bool {
	r := s.roleOf(g)
	return r != "" && !s.online(r)
}

// awaitsInterfaces reports whether a group needs interfaces of a node that has only just joined.
func (s *State) awaitsInterfaces(g string, n uint32) bool {
	return !s.reported(n) && s.reported(s.Live.Groups[g].Owner) && slices.ContainsFunc(s.withFollowers(g), s.hasAddress)
}

// networkCriterion prefers the nodes on which clients can reach a group.
func (s *State) networkCriterion(g string) criterion {
	return criterion{"its network interface has failed", "its network interface works", func(n uint32) int {
		return int(s.groupLink(g, n).state)
	}}
}
