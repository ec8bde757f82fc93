package netmon

import (
	"cmp"
	"crypto/rand"
	"net"
	"net/netip"
	"slices"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/detect"
	"clusd/internal/api/routed"
)

// networkUpdate is one reconciliation pass of the leader, in one transaction.
type networkUpdate struct {
	tx          *registry.Tx
	now         time.Duration // cluster time
	changed     bool
	transitions []string // interface state changes, for the log

	Snapshot
}

func (u *networkUpdate) run() (err error) {
	if u.Snapshot, err = LoadSnapshot(u.tx); err != nil {
		return err
	}
	var nodes []schema.Adapters
	adapters := make(map[uint32][]schema.Interface)
	for _, n := range u.Nodes {
		if r, ok := u.Reports[n.ID]; ok {
			adapters[n.ID] = ToInterfaces(r.Adapters, r.Label)
			nodes = append(nodes, schema.Adapters{Node: n.ID, Name: n.Name, List: adapters[n.ID]})
		}
	}
	if err = u.holdBackRouters(nodes); err != nil {
		return err
	}
	changed, err := schema.SetInterfaces(u.tx, nodes...)
	if err != nil {
		return err
	}
	narrowed, err := schema.NarrowNetworks(u.tx, adapters)
	if err != nil {
		return err
	}
	u.changed = u.changed || changed || narrowed
	list, err := schema.NetworkInterfaces(u.tx)
	if err != nil {
		return err
	}
	for _, n := range u.Nodes {
		r, ok := u.Reports[n.ID]
		if !ok || len(r.Addresses) == 0 {
			continue
		}
		addresses := slices.Concat(orderByMetric(r.Addresses, n.ID, list), linkDownAddresses(r.Addresses, n.ID, list))
		changed, err := clusdb.SetPeerAddresses(u.tx, n.ID, addresses)
		if err != nil {
			return err
		}
		u.changed = u.changed || changed
	}
	if err := u.writeStates(list); err != nil {
		return err
	}
	return u.advanceKeys()
}

// holdBackRouters prevents new routed networks until every node has reported that it knows them. A
// leader of release 0.3.0 would split such a network again, although resources refer to it.
func (u *networkUpdate) holdBackRouters(nodes []schema.Adapters) error {
	if !slices.ContainsFunc(u.Nodes, func(n schema.Node) bool { return !u.Reports[n.ID].KnowsRouters }) {
		return nil
	}
	networks, err := schema.Objects(u.tx, schema.ClassNetwork)
	if err != nil {
		return err
	}
	exists := map[netip.Prefix]bool{}
	for _, n := range networks {
		subnets, err := schema.SubnetsOf(u.tx, n.Key)
		if err != nil {
			return err
		}
		exists[subnets[0]] = true
	}
	for _, n := range nodes {
		for i, a := range n.List {
			if !exists[routed.Subnet(a.Router)] {
				n.List[i].Router = netip.Addr{}
			}
		}
	}
	return nil
}

// orderByMetric sorts a node's addresses by network metric, which is the order in which peers try
// them. It omits networks that the cluster must not use, unless no address would remain.
func orderByMetric(addresses []string, node uint32, list []schema.NetworkInterface) []string {
	place := func(address string) int {
		host, _, _ := net.SplitHostPort(address)
		a, err := netip.ParseAddr(host)
		if err != nil {
			return len(list)
		}
		for i, n := range list {
			switch {
			case n.Node != node || !slices.Contains(n.Addresses, a):
			case n.Role&schema.RoleInternal == 0:
				return -1
			default:
				return i
			}
		}
		return len(list)
	}
	usable := slices.DeleteFunc(slices.Clone(addresses), func(a string) bool { return place(a) < 0 })
	if len(usable) == 0 {
		return addresses
	}
	slices.SortStableFunc(usable, func(a, b string) int { return cmp.Compare(place(a), place(b)) })
	return usable
}

// linkDownAddresses returns the node's other known addresses, which are on adapters without a link.
// If all networks fail and such an adapter recovers first, it is the only way to reach the node,
// and the node could not announce it.
func linkDownAddresses(addresses []string, node uint32, list []schema.NetworkInterface) (more []string) {
	at, err := netip.ParseAddrPort(addresses[0])
	if err != nil || at.Addr().IsLoopback() {
		return nil
	}
	for _, n := range list {
		if n.Node != node || n.Role&schema.RoleInternal == 0 {
			continue
		}
		for _, a := range n.Addresses {
			if s := netip.AddrPortFrom(a, at.Port()).String(); !slices.Contains(addresses, s) {
				more = append(more, s)
			}
		}
	}
	return more
}

// writeStates writes the states of interfaces, networks and nodes that have changed.
func (u *networkUpdate) writeStates(list []schema.NetworkInterface) error {
	states := u.states(list, detect.AllLost(u.Reports))
	networks := make(map[string][]detect.InterfaceState)
	for _, n := range list {
		s := states[n.ID]
		networks[n.Network] = append(networks[n.Network], s)
		changed, err := u.record(schema.VolatileInterface+n.ID, byte(s), byte(detect.InterfaceUp))
		if err != nil {
			return err
		}
		if changed {
			u.transitions = append(u.transitions, n.Name+" is "+s.String())
		}
	}
	for id, s := range networks {
		if _, err := u.record(schema.VolatileNetwork+id, byte(detect.StateOfNetwork(s)), byte(detect.NetworkUp)); err != nil {
			return err
		}
	}
	for _, n := range u.Nodes {
		s := detect.NodeStatus(n.ID, u.Active[n.ID], u.Reports)
		if _, err := u.record(schema.VolatileNodeStatus+nodeID(n.ID), byte(s), 0); err != nil {
			return err
		}
	}
	return u.removeStale(states, networks)
}

// record writes a one-byte record if its value has changed. A missing record stands for the value
// absent.
func (u *networkUpdate) record(name string, v, absent byte) (changed bool, err error) {
	old, err := volatile(u.tx, name)
	if err != nil || len(old) == 1 && old[0] == v || old == nil && v == absent {
		return false, err
	}
	u.changed = true
	return true, u.tx.SetVolatile(name, []byte{v})
}

// removeStale deletes the records of interfaces, networks and nodes that have been removed.
func (u *networkUpdate) removeStale(interfaces map[string]detect.InterfaceState, networks map[string][]detect.InterfaceState) error {
	for prefix, there := range map[string]func(id string) bool{
		schema.VolatileInterface:  func(id string) bool { _, ok := interfaces[id]; return ok },
		schema.VolatileNetwork:    func(id string) bool { return networks[id] != nil },
		schema.VolatileNodeStatus: u.isNode,
		detect.RecordsAt:          func(id string) bool { return u.isNode(id) || u.isActive(id) },
	} {
		var gone []string
		for v, err := range u.tx.Volatiles(prefix) {
			if err != nil {
				return err
			}
			if !there(v.Name[len(prefix):]) {
				gone = append(gone, v.Name)
			}
		}
		for _, name := range gone {
			u.changed = true
			if err := u.tx.SetVolatile(name, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

func (u *networkUpdate) isNode(id string) bool {
	return slices.ContainsFunc(u.Nodes, func(n schema.Node) bool { return nodeID(n.ID) == id })
}

// isActive reports whether a node is up. An evicted node may still be up and publish reports.
func (u *networkUpdate) isActive(id string) bool {
	for n, active := range u.Active {
		if active && nodeID(n) == id {
			return true
		}
	}
	return false
}

// advanceKeys performs the next step of gossip key rotation, if one is due.
func (u *networkUpdate) advanceKeys() error {
	k, err := readKeys(u.tx)
	if err != nil {
		return err
	}
	var nodes []uint32
	var known []uint64
	for _, n := range u.Nodes {
		nodes = append(nodes, n.ID)
		if u.Active[n.ID] {
			known = append(known, u.Reports[n.ID].Keys) // 0 if the node has not reported yet
		}
	}
	fresh := make([]byte, detect.KeySize)
	_, _ = rand.Read(fresh) // never fails
	next, changed := k.Next(u.now, nodes, known, fresh)
	if !changed {
		return nil
	}
	u.changed = true
	return writeKeys(u.tx, next)
}
