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

// Adapters are those of one node.
type Adapters struct {
	Node  uint32
	Name  string
	Label string // of those that have none of their own
	List  []Interface
}

// SetInterfaces makes the cluster's networks and the interfaces of nodes what the nodes' adapters are. Each subnet is a network.
// An adapter is on one network, that of its IPv4 addresses if it has any; a second adapter on the same network is not used, as on
// Windows. What has no adapter any more goes, and with its last interface a network; an adapter that has lost its addresses or its link
// stays what it was, until another one has taken its place. Names, and what an administrator sets, stay, also of a network that comes back.
func SetInterfaces(tx *registry.Tx, nodes ...Adapters) (changed bool, err error) {
	s := netSync{tx: tx, changed: true}
	for _, n := range nodes {
		fresh := s.changed // else what was read for the node before is true still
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

// NarrowNetworks gives a network the mask of the adapters on it when that is narrower on all of its nodes, and their subnet of IPv6 when none has the
// old one; adapters has theirs. SetInterfaces only widens it, for it knows one node, and others may still have to follow.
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

// narrowest gives the widest adapter of a network if that is narrower than the network, which then can be as narrow; of IPv4 only.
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
			return claim{} // it is as wide, not known, or has another part of the network
		}
		if !widest.subnet.IsValid() || c.subnet.Bits() < widest.subnet.Bits() {
			c.adapter.Prefixes = subnetFirst(c.adapter.Prefixes, c.subnet)
			widest = c
		}
	}
	return widest
}

// renumbered gives an adapter with the IPv6 of a network if none on it has the subnet that the network is known by any more.
func (s *netSync) renumbered(n *netRecord, adapters map[uint32][]Interface) (now *Interface) {
	for _, i := range s.interfaces {
		if !registry.SameName(i.network, n.id) {
			continue
		}
		list := adapters[i.node]
		at := slices.IndexFunc(list, func(a Interface) bool { return a.Name == i.adapter })
		if at < 0 || list[at].on(n.subnets[1]) {
			return nil // it is not known, or has the old one
		}
		if now == nil && slices.ContainsFunc(list[at].Prefixes, func(p netip.Prefix) bool { return p.Addr().Is6() }) {
			now = &list[at]
		}
	}
	return now
}

// setIPv6 makes the IPv6 of a network that of an adapter.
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
	subnets [2]netip.Prefix // that it is known by, of IPv4 and of IPv6
	role    uint32
	metric  uint32
	auto    bool
}

type ifaceRecord struct {
	id, name, adapter, network string
	node                       uint32
	key                        registry.KeyID
	used, kept                 bool // by an adapter with an address; for one that may get its address back
}

// claim is what an adapter is to be.
type claim struct {
	adapter Interface // the addresses on the network come first
	subnet  netip.Prefix
	network *netRecord   // nil: new
	iface   *ifaceRecord // nil: new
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
	slices.SortFunc(s.networks, func(a, b *netRecord) int { return cmp.Compare(a.key, b.key) }) // as they were made, by and large
	if list, err = Objects(s.tx, ClassNetInterface); err != nil {
		return err
	}
	for _, o := range list {
		i := &ifaceRecord{id: o.ID, key: o.Key, name: o.Name}
		node, err1 := s.tx.String(o.Key, ValNode)
		adapter, err2 := s.tx.String(o.Key, ValAdapter)
		network, err3 := s.tx.String(o.Key, ValNetwork)
		if err = errors.Join(err1, err2, err3); err != nil {
			return err
		}
		id, _ := strconv.ParseUint(node, 10, 32)
		i.node, i.adapter, i.network = uint32(id), adapter, network
		s.interfaces = append(s.interfaces, i)
	}
	return nil
}

// SubnetsOf are the subnets that a network is known by: the first of IPv4, and of IPv6.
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
			subnets[family], _ = netip.ParsePrefix(addrs[0] + "/" + bits[0]) // or what a client wrote: that is none
		}
	}
	return subnets, nil
}

// place finds, for each adapter, its network and the interface that it is already.
func (s *netSync) place(list []Interface) {
	for _, a := range list {
		known := s.own(func(i *ifaceRecord) bool { return i.adapter == a.Name })
		if !a.Usable() {
			if known != nil { // as it was, until it is back
				known.kept = true
			}
			continue
		}
		subnet, n := s.find(&a, list)
		if slices.ContainsFunc(s.claims, func(c claim) bool { return c.network == n && (n != nil || c.subnet == subnet) }) {
			continue
		}
		if known != nil {
			known.used = true
		}
		a.Prefixes = subnetFirst(a.Prefixes, subnet)
		s.claims = append(s.claims, claim{a, subnet, n, known})
	}
	for i := range s.claims { // an adapter in the place of one that is gone, or that has lost its address to it, as the port of a bridge has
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

// find gives the subnet by which an adapter is on a network, and that network; nil: there is none yet. Of several it is the oldest that has
// no other adapter of the node. So an adapter comes back to its network whatever became of the order of its addresses. Where none is as it should
// be, it stays on its own if only the mask has changed, on this node or on others: resources name that network.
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
	for _, n := range s.networks { // one of IPv6 alone, which gets IPv4 as well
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

// occupied says whether an adapter of the node other than this one is on a network, or will be again when its cable is back.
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

// write makes an interface, and its network, what the claim says.
func (s *netSync) write(c claim) error {
	n := c.network
	if n == nil {
		var err error
		if n, err = s.newNetwork(c); err != nil {
			return err
		}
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
	if !n.subnets[1].IsValid() && len(addrs[1]) > 0 { // there is IPv6, too, by now: by that it is known when IPv4 is away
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

// within says whether a network is a part of a subnet. It becomes that then, as soon as one node has the new mask; narrower
// only when all have it (NarrowNetworks).
func (n *netRecord) within(subnet netip.Prefix) bool {
	return slices.ContainsFunc(n.subnets[:], func(p netip.Prefix) bool { return p.IsValid() && p.Bits() > subnet.Bits() && subnet.Contains(p.Addr()) })
}

// subnetValues are what a network says of the subnet of the claim.
func (c *claim) subnetValues() []any {
	_, nets, bits := c.adapter.byFamily()
	if c.subnet.Addr().Is6() {
		return []any{ValIPv6Addresses, nets[1], ValIPv6PrefixLengths, bits[1]}
	}
	mask := net.IP(net.CIDRMask(c.subnet.Bits(), 32)).String()
	return []any{ValAddress, c.subnet.Addr().String(), ValAddressMask, mask, ValIPv4Addresses, nets[0], ValIPv4PrefixLengths, bits[0]}
}

// valDefaultRole is the property of the cluster that says which role new networks get; without it they are told apart.
const valDefaultRole = "DefaultNetworkRole"

// newNetwork makes a network for an adapter, the one that had its subnet before if there was one. One without a way out is for the nodes alone when another
// one has a way out.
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
	for _, p := range was.Subnets { // also of a family that the adapter gets later: another node may have only that one yet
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

// networkName is the one that a network had, or else "Cluster Network 1" and so on.
func (s *netSync) networkName(name string) string {
	for k := 1; name == "" || slices.ContainsFunc(s.networks, func(o *netRecord) bool { return registry.SameName(o.name, name) }); k++ {
		name = "Cluster Network " + strconv.Itoa(k)
	}
	return name
}

// Metrics that are made: internal networks come before those that clients use too, fast ones before slow ones.
const (
	metricBase    = 40000 // and as much again for clients
	metricPerGbit = 160
	metricFast    = 100 // Gbit/s that still count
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

// interfaceName is "NODE1 - eth0".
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

// sweepNetworks removes the networks that have no interface any more, and keeps automatic metrics in step with roles.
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
		case n.metric == 0: // a database of before there were metrics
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

// NetworkInterfaces lists the interfaces, those of the networks that nodes prefer first: by Metric.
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
