package schema

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"clusd/clusdb/registry"
)

// Adapters lists the adapters of one node.
type Adapters struct {
	Node  uint32
	Name  string
	Label string // default label of the adapters
	List  []Interface
}

// SetInterfaces updates the cluster's networks and interfaces to match the nodes' adapters.
//
// Each subnet is a network. An adapter is on one network, chosen by its IPv4 addresses if it has
// any. As on Windows, a second adapter on the same network is ignored. An interface without an
// adapter is removed, and a network is removed with its last interface. An adapter that has lost
// its addresses or link keeps its interface until another adapter replaces it. Names and settings
// are kept, also for a network that comes back.
func SetInterfaces(tx *registry.Tx, nodes ...Adapters) (changed bool, err error) {
	s := netSync{tx: tx, changed: true}
	for _, n := range nodes {
		fresh := s.changed // otherwise the records read for the previous node are current
		if fresh {
			if err = s.load(); err != nil {
				return false, fmt.Errorf("read networks: %w", err)
			}
		}
		s.node, s.name, s.label, s.claims, s.changed = n.Node, n.Name, n.Label, nil, false
		s.place(n.List)
		for _, c := range s.claims {
			if err = s.write(c); err != nil {
				return false, fmt.Errorf("interface %s of %s: %w", c.adapter.Name, n.Name, err)
			}
		}
		err = s.sweep()
		if err == nil && (fresh || s.changed) {
			err = s.sweepNetworks()
		}
		if err != nil {
			return false, fmt.Errorf("networks of %s: %w", n.Name, err)
		}
		changed = changed || s.changed
	}
	return changed, nil
}

// NarrowNetworks narrows a network's mask once the adapters of all its nodes have a narrower one.
// It also changes the IPv6 subnet once no adapter has the old one. SetInterfaces only widens masks,
// because it sees one node at a time.
func NarrowNetworks(tx *registry.Tx, adapters map[uint32][]Interface) (changed bool, err error) {
	s := netSync{tx: tx}
	if err := s.load(); err != nil {
		return false, fmt.Errorf("read networks: %w", err)
	}
	for _, n := range s.networks {
		if c := s.narrowest(n, adapters); c.subnet.IsValid() {
			if err := s.set(n.key, c.subnetValues()...); err != nil {
				return false, fmt.Errorf("mask of network %s: %w", n.name, err)
			}
		}
		if a := s.renumbered(n, adapters); a != nil {
			if err := s.setIPv6(n, a); err != nil {
				return false, fmt.Errorf("IPv6 of network %s: %w", n.name, err)
			}
		}
	}
	return s.changed, nil
}

// narrowest returns the network's adapter with the widest IPv4 subnet, if that is narrower than the
// network.
func (s *netSync) narrowest(n *netRecord, adapters map[uint32][]Interface) (widest claim) {
	for _, i := range s.interfaces {
		if !registry.SameName(i.network, n.id) {
			continue
		}
		c := claim{}
		for _, a := range adapters[i.node] {
			at := slices.IndexFunc(a.subnets(), n.subnets[0].Overlaps)
			if a.Name == i.adapter && at >= 0 {
				c = claim{adapter: a, subnet: a.subnets()[at]}
			}
		}
		if c.subnet.Bits() <= n.subnets[0].Bits() || widest.subnet.IsValid() && !widest.subnet.Overlaps(c.subnet) {
			return claim{} // not narrower, unknown, or in another part of the network
		}
		if !widest.subnet.IsValid() || c.subnet.Bits() < widest.subnet.Bits() {
			c.adapter.Prefixes = subnetFirst(c.adapter.Prefixes, c.subnet)
			widest = c
		}
	}
	return widest
}

// renumbered returns an adapter with the network's new IPv6 subnet, if no adapter still has the old
// one.
func (s *netSync) renumbered(n *netRecord, adapters map[uint32][]Interface) (now *Interface) {
	for _, i := range s.interfaces {
		if !registry.SameName(i.network, n.id) {
			continue
		}
		list := adapters[i.node]
		at := slices.IndexFunc(list, func(a Interface) bool { return a.Name == i.adapter })
		if at < 0 || list[at].on(n.subnets[1]) {
			return nil // unknown, or still has the old subnet
		}
		if now == nil && slices.ContainsFunc(list[at].Prefixes, func(p netip.Prefix) bool { return p.Addr().Is6() }) {
			now = &list[at]
		}
	}
	return now
}

// setIPv6 sets a network's IPv6 subnets to those of an adapter.
func (s *netSync) setIPv6(n *netRecord, a *Interface) error {
	_, nets, bits := a.byFamily()
	return s.set(n.key, ValIPv6Addresses, nets[1], ValIPv6PrefixLengths, bits[1])
}

// netSync is one run of SetInterfaces.
type netSync struct {
	tx          *registry.Tx
	node        uint32
	name, label string
	networks    []*netRecord
	interfaces  []*ifaceRecord
	claims      []claim
	changed     bool
}

type netRecord struct {
	id      string
	key     registry.KeyID
	name    string
	subnets [2]netip.Prefix // the identifying IPv4 and IPv6 subnets
	role    uint32
	metric  uint32
	auto    bool
}

type ifaceRecord struct {
	id, name, adapter, network string
	address                    string // its first IPv4 address
	node                       uint32
	key                        registry.KeyID
	used, kept                 bool // its adapter has an address; or may get it back
}

// claim assigns an adapter to a network and an interface.
type claim struct {
	adapter Interface // the addresses on the network come first
	subnet  netip.Prefix
	network *netRecord   // nil: new
	iface   *ifaceRecord // nil: new
	lone    *netRecord   // the network that the adapter had to itself until its router was known
}

func (s *netSync) load() error {
	s.networks, s.interfaces = nil, nil
	list, err := Objects(s.tx, ClassNetwork)
	if err != nil {
		return err
	}
	for _, o := range list {
		n := &netRecord{id: o.ID, key: o.Key, name: o.Name, role: o.Role}
		auto, err1 := s.tx.DWord(o.Key, ValAutoMetric, 1)
		metric, err2 := s.tx.DWord(o.Key, ValMetric, 0)
		subnets, err3 := SubnetsOf(s.tx, o.Key)
		if err = errors.Join(err1, err2, err3); err != nil {
			return err
		}
		n.auto, n.metric, n.subnets = auto != 0, metric, subnets
		s.networks = append(s.networks, n)
	}
	slices.SortFunc(s.networks, func(a, b *netRecord) int { return cmp.Compare(a.key, b.key) }) // roughly in the order of creation
	if list, err = Objects(s.tx, ClassNetInterface); err != nil {
		return err
	}
	for _, o := range list {
		i := &ifaceRecord{id: o.ID, key: o.Key, name: o.Name}
		node, err1 := s.tx.String(o.Key, ValNode)
		adapter, err2 := s.tx.String(o.Key, ValAdapter)
		network, err3 := s.tx.String(o.Key, ValNetwork)
		address, err4 := s.tx.String(o.Key, ValAddress)
		if err = errors.Join(err1, err2, err3, err4); err != nil {
			return err
		}
		id, _ := strconv.ParseUint(node, 10, 32)
		i.node, i.adapter, i.network, i.address = uint32(id), adapter, network, address
		s.interfaces = append(s.interfaces, i)
	}
	return nil
}

// NetworkUnused reports whether a network has the Role 0, so that the cluster does not use it.
func NetworkUnused(tx *registry.Tx, network registry.KeyID) (bool, error) {
	role, err := tx.DWord(network, ValRole, RoleInternalAndClient)
	return role == 0, err
}

// SubnetsOf returns the subnets that identify a network: its first IPv4 and its first IPv6 subnet.
func SubnetsOf(tx *registry.Tx, network registry.KeyID) (subnets [2]netip.Prefix, err error) {
	for family, v := range [2][2]string{{ValIPv4Addresses, ValIPv4PrefixLengths}, {ValIPv6Addresses, ValIPv6PrefixLengths}} {
		addrs, err := tx.Strings(network, v[0])
		if err != nil {
			return subnets, err
		}
		bits, err := tx.Strings(network, v[1])
		if err != nil {
			return subnets, err
		}
		if len(addrs) > 0 && len(bits) > 0 {
			subnets[family], _ = netip.ParsePrefix(addrs[0] + "/" + bits[0]) // invalid client data counts as none
		}
	}
	return subnets, nil
}

// place finds each adapter's network and existing interface.
func (s *netSync) place(list []Interface) {
	for _, a := range list {
		known := s.own(func(i *ifaceRecord) bool { return i.adapter == a.Name })
		if !a.Usable() {
			if known != nil { // keep the interface until the adapter is back
				known.kept = true
			}
			continue
		}
		a.Router = cmp.Or(a.Router, s.lastRouter(&a, known))
		subnet, n := s.find(&a, list)
		if slices.ContainsFunc(s.claims, func(c claim) bool { return c.network == n && (n != nil || c.subnet == subnet) }) {
			continue
		}
		if known != nil {
			known.used = true
		}
		a.Prefixes = subnetFirst(a.Prefixes, subnet)
		s.claims = append(s.claims, claim{a, subnet, n, known, s.loneNetwork(&a, known)})
	}
	for i := range s.claims { // take over the interface of an adapter that is gone or lost its address, as a bridge port does
		c := &s.claims[i]
		for _, o := range s.interfaces {
			if o.node != s.node || o.used || c.network == nil || !registry.SameName(o.network, c.network.id) {
				continue
			}
			o.kept = false
			if c.iface == nil {
				c.iface, o.used = o, true
			}
		}
	}
}

// find returns an adapter's subnet and network. The network is nil if none exists yet. It prefers
// the oldest matching network that has no other adapter of the node, so the order of the addresses
// does not matter. If only the mask has changed, the adapter stays on its network, because
// resources refer to it.
func (s *netSync) find(a *Interface, list []Interface) (subnet netip.Prefix, on *netRecord) {
	subnets := a.subnets()
	for _, n := range s.networks {
		i := slices.IndexFunc(subnets, func(p netip.Prefix) bool { return slices.Contains(n.subnets[:], p) })
		if i >= 0 && !s.occupied(n, a.Name, list) {
			return subnets[i], n
		}
		if i == 0 && on == nil {
			on = n
		}
	}
	if on != nil {
		return subnets[0], on
	}
	for _, n := range s.networks { // an IPv6-only network that gains IPv4
		if !n.subnets[0].IsValid() && a.on(n.subnets[1]) && !s.occupied(n, a.Name, list) &&
			!slices.ContainsFunc(s.claims, func(c claim) bool { return c.network == n }) {
			return subnets[0], n
		}
	}
	for _, n := range s.networks {
		same := func(p netip.Prefix) bool { return n.subnets[0].Overlaps(p) || n.subnets[1].Overlaps(p) }
		if i := slices.IndexFunc(subnets, same); i >= 0 && s.own(func(o *ifaceRecord) bool { return o.adapter == a.Name && registry.SameName(o.network, n.id) }) != nil {
			return subnets[i], n
		}
	}
	return subnets[0], nil
}

// occupied reports whether another adapter of the node is on a network, or will be when its link
// returns.
func (s *netSync) occupied(n *netRecord, adapter string, list []Interface) bool {
	return s.own(func(i *ifaceRecord) bool {
		return i.adapter != adapter && registry.SameName(i.network, n.id) &&
			slices.ContainsFunc(list, func(a Interface) bool { return a.Name == i.adapter && len(a.Prefixes) > 0 })
	}) != nil
}

func (s *netSync) own(is func(*ifaceRecord) bool) *ifaceRecord {
	i := slices.IndexFunc(s.interfaces, func(o *ifaceRecord) bool { return o.node == s.node && is(o) })
	if i < 0 {
		return nil
	}
	return s.interfaces[i]
}

// write updates an interface and its network to match a claim.
func (s *netSync) write(c claim) error {
	n, failed := s.networkFor(c)
	if failed != nil {
		return failed
	}
	i := c.iface
	if i == nil {
		i = &ifaceRecord{id: NewID(), node: s.node, used: true, name: s.interfaceName(c.adapter)}
		err := CreateObject(s.tx, KeyNetworkInterfaces, i.id, ValName, i.name, ValDescription, "", ValNode, strconv.Itoa(int(s.node)), ValAdapterID, NewID())
		if err == nil {
			i.key, err = s.tx.OpenKey(registry.Root, KeyNetworkInterfaces+`\`+i.id)
		}
		if err != nil {
			return err
		}
		s.interfaces, s.changed = append(s.interfaces, i), true
	}
	i.network, i.adapter = n.id, c.adapter.Name
	addrs, _, _ := c.adapter.byFamily()
	if !n.subnets[1].IsValid() && len(addrs[1]) > 0 { // record IPv6 too, which identifies the network while IPv4 is missing
		if err := s.setIPv6(n, &c.adapter); err != nil {
			return err
		}
	}
	if !n.subnets[0].IsValid() && c.subnet.Addr().Is4() || n.within(c.subnet) {
		if err := s.set(n.key, c.subnetValues()...); err != nil {
			return err
		}
	}
	address := ""
	if len(addrs[0]) > 0 {
		address = addrs[0][0]
	}
	dhcp := uint32(0)
	if c.adapter.DHCP {
		dhcp = 1
	}
	return s.set(i.key, ValNetwork, n.id, ValAdapter, c.adapter.Name, ValAddress, address,
		ValIPv4Addresses, addrs[0], ValIPv6Addresses, addrs[1], ValDHCPEnabled, dhcp)
}

// networkFor returns the network of a claim, which it creates if necessary. The first lone network
// of a router becomes the routed one, with its name and settings. The others are merged into it.
func (s *netSync) networkFor(c claim) (*netRecord, error) {
	switch {
	case c.network == nil && c.lone == nil:
		return s.newNetwork(c)
	case c.network == nil:
		return c.lone, s.set(c.lone.key, c.subnetValues()...)
	case c.lone != nil && c.lone != c.network:
		return c.network, s.moveResources(c.lone, c.network)
	}
	return c.network, nil
}

// within reports whether a network lies inside a wider subnet. It is then widened as soon as one
// node has the new mask. See NarrowNetworks for the opposite.
func (n *netRecord) within(subnet netip.Prefix) bool {
	return slices.ContainsFunc(n.subnets[:], func(p netip.Prefix) bool { return p.IsValid() && p.Bits() > subnet.Bits() && subnet.Contains(p.Addr()) })
}

// subnetValues returns the network's values for the subnet of the claim.
func (c *claim) subnetValues() []any {
	_, nets, bits := c.adapter.byFamily()
	if c.subnet.Addr().Is6() {
		return []any{ValIPv6Addresses, nets[1], ValIPv6PrefixLengths, bits[1]}
	}
	mask := net.IP(net.CIDRMask(c.subnet.Bits(), 32)).String()
	return []any{ValAddress, c.subnet.Addr().String(), ValAddressMask, mask, ValIPv4Addresses, nets[0], ValIPv4PrefixLengths, bits[0]}
}

// valDefaultRole is the cluster property with the role of new networks. Without it, newNetwork
// chooses.
const valDefaultRole = "DefaultNetworkRole"

// newNetwork creates a network for an adapter, or restores the removed network that had its subnet.
// A network without a gateway is internal if another network has one.
func (s *netSync) newNetwork(c claim) (*netRecord, error) {
	was, err := s.recall(c.subnet)
	if err != nil {
		return nil, err
	}
	if was == nil {
		was = &removedNetwork{ID: NewID(), Role: RoleInternalAndClient, Auto: true}
		if out := slices.ContainsFunc(s.claims, func(o claim) bool { return o.adapter.Gateway }); out && !c.adapter.Gateway {
			was.Role = RoleInternal
		}
		if was.Role, err = s.tx.DWord(registry.Root, valDefaultRole, was.Role); err != nil {
			return nil, err
		}
	}
	n := &netRecord{id: was.ID, name: s.networkName(was.Name), role: was.Role, metric: was.Metric, auto: was.Auto}
	if n.auto {
		n.metric = s.freeMetric(autoMetric(n.role, c.adapter.Speed))
	}
	for _, p := range was.Subnets { // keep a family that the adapter lacks: another node may have only that one
		if p.IsValid() && !slices.ContainsFunc(c.adapter.Prefixes, func(o netip.Prefix) bool { return o.Addr().Is4() == p.Addr().Is4() }) {
			c.adapter.Prefixes = append(slices.Clip(c.adapter.Prefixes), p)
		}
	}
	c.subnet = c.adapter.subnets()[0]
	_, nets, bits := c.adapter.byFamily()
	address, mask := "", ""
	if c.subnet.Addr().Is4() {
		address, mask = c.subnet.Addr().String(), net.IP(net.CIDRMask(c.subnet.Bits(), 32)).String()
	}
	err = CreateObject(s.tx, KeyNetworks, n.id,
		ValName, n.name, ValDescription, was.Description, ValRole, n.role, ValMetric, n.metric,
		ValAddress, address, ValAddressMask, mask, ValPriority, uint32(len(s.networks)+1),
		ValIPv4Addresses, nets[0], ValIPv4PrefixLengths, bits[0], ValIPv6Addresses, nets[1], ValIPv6PrefixLengths, bits[1])
	if err != nil {
		return nil, err
	}
	if n.key, err = s.tx.OpenKey(registry.Root, KeyNetworks+`\`+n.id); err == nil && !n.auto {
		err = s.tx.SetDWord(n.key, ValAutoMetric, 0)
	}
	s.networks, s.changed = append(s.networks, n), true
	return n, err
}

// networkName returns name if it is set and free, and otherwise the first free "Cluster Network N".
func (s *netSync) networkName(name string) string {
	for k := 1; name == "" || slices.ContainsFunc(s.networks, func(o *netRecord) bool { return registry.SameName(o.name, name) }); k++ {
		name = "Cluster Network " + strconv.Itoa(k)
	}
	return name
}

// Automatic metrics put internal networks before client networks, and fast ones before slow ones.
const (
	metricBase    = 40000 // doubled for client networks
	metricPerGbit = 160
	metricFast    = 100 // speeds above this many Gbit/s count as equal
)

func autoMetric(role, speed uint32) uint32 {
	m := uint32(metricBase)
	if role&^RoleInternal != 0 {
		m += metricBase
	}
	gbit := max(1, min(metricFast, speed/1000))
	return m - metricPerGbit*gbit
}

func (s *netSync) freeMetric(m uint32) uint32 {
	for slices.ContainsFunc(s.networks, func(n *netRecord) bool { return n.metric == m }) {
		m++
	}
	return m
}

// interfaceName returns a free name such as "NODE1 - eth0".
func (s *netSync) interfaceName(a Interface) string {
	taken := func(name string) bool {
		return slices.ContainsFunc(s.interfaces, func(i *ifaceRecord) bool { return registry.SameName(i.name, name) })
	}
	label := cmp.Or(a.Label, s.label, a.Name)
	name := s.name + " - " + label
	for k := 2; taken(name); k++ {
		name = s.name + " - " + label + " " + strconv.Itoa(k)
	}
	return name
}

// set writes the values that differ.
func (s *netSync) set(key registry.KeyID, values ...any) error {
	for i := 0; i < len(values); i += 2 {
		name := values[i].(string)
		_, want := registry.EncodeValue(values[i+1])
		old, err := s.tx.Value(key, name)
		if err != nil && !errors.Is(err, registry.ErrNotFound) {
			return err
		}
		if err == nil && bytes.Equal(old.Data, want) {
			continue
		}
		if err := SetTyped(s.tx, key, name, values[i+1]); err != nil {
			return err
		}
		s.changed = true
	}
	return nil
}

// sweep removes the interfaces that have no adapter any more.
func (s *netSync) sweep() error {
	for _, i := range s.interfaces {
		if i.node == s.node && !i.used && !i.kept {
			if err := s.remove(KeyNetworkInterfaces, i.id); err != nil {
				return err
			}
			i.network = ""
		}
	}
	return nil
}

// sweepNetworks removes the networks that have no interface any more, and keeps automatic metrics
// in step with roles.
func (s *netSync) sweepNetworks() error {
	used := make(map[string]bool)
	for _, i := range s.interfaces {
		used[registry.FoldName(i.network)] = true
	}
	for _, n := range s.networks {
		if !used[registry.FoldName(n.id)] {
			if err := errors.Join(s.remember(n), s.remove(KeyNetworks, n.id)); err != nil {
				return err
			}
			continue
		}
		if !n.auto {
			continue
		}
		want := n.metric
		switch client := n.role&^RoleInternal != 0; {
		case n.metric == 0: // written by a version without metrics
			want = s.freeMetric(autoMetric(n.role, 0))
		case client && n.metric <= metricBase:
			want = s.freeMetric(n.metric + metricBase)
		case !client && n.metric > metricBase:
			want = s.freeMetric(n.metric - metricBase)
		}
		n.metric = want
		if err := s.set(n.key, ValMetric, want); err != nil {
			return err
		}
	}
	return nil
}

func (s *netSync) remove(container, id string) error {
	s.changed = true
	return s.tx.DeleteTree(registry.Root, container+`\`+id)
}

// NetworkInterface is one interface of the cluster, with its network.
type NetworkInterface struct {
	ID, Network  string
	Name         string
	Node         uint32
	Adapter      string // of the system
	Addresses    []netip.Addr
	Role, Metric uint32 // of the network
}

// NetworkInterfaces lists the interfaces in the order of their networks' Metric, preferred ones
// first.
func NetworkInterfaces(tx *registry.Tx) ([]NetworkInterface, error) {
	s := netSync{tx: tx}
	if err := s.load(); err != nil {
		return nil, fmt.Errorf("read networks: %w", err)
	}
	var list []NetworkInterface
	for _, i := range s.interfaces {
		n := NetworkInterface{ID: i.id, Name: i.name, Network: i.network, Node: i.node, Adapter: i.adapter, Role: RoleInternalAndClient}
		for _, o := range s.networks {
			if registry.SameName(o.id, i.network) {
				n.Network, n.Role, n.Metric = o.id, o.role, o.metric
			}
		}
		for _, v := range []string{ValIPv4Addresses, ValIPv6Addresses} {
			texts, err := tx.Strings(i.key, v)
			if err != nil {
				return nil, err
			}
			for _, t := range texts {
				if a, err := netip.ParseAddr(t); err == nil {
					n.Addresses = append(n.Addresses, a)
				}
			}
		}
		list = append(list, n)
	}
	slices.SortStableFunc(list, func(a, b NetworkInterface) int {
		return cmp.Or(cmp.Compare(a.Metric, b.Metric), cmp.Compare(a.Network, b.Network), cmp.Compare(a.Node, b.Node))
	})
	return list, nil
}
