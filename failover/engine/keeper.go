package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/attribute"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/cluster/netmon"
	"clusd/resmon/types"
)

// This file serves the types that keep a record of their clone. Unlike an agent, such a type gets
// no answer from a node without a run lease.

var _ types.RecordKeeper = agentView{}

// commitStably commits a change, and returns once every node that answers has it. It may use the
// reserve of a full disk, because promotions depend on it. It never writes for a later incarnation.
func (v agentView) commitStably(ctx context.Context, fn func(tx *registry.Tx) error) error {
	asked, _ := v.e.db.RunLease()
	return v.whileLeased(ctx, func(ctx context.Context) error {
		err := v.e.db.Commit(ctx, registry.Who{Call: agentCall}, func(tx *registry.Tx) error {
			if now, _ := v.e.db.RunLease(); now != asked {
				return errNoLease
			}
			return fn(tx)
		})
		if err != nil {
			return err
		}
		return v.e.db.Settled(ctx)
	})
}

// cloneOf returns the clone that lists a resource as its instance on this node.
func (v agentView) cloneOf(tx *registry.Tx, resource string) (*clonestore.Clone, error) {
	none := fmt.Errorf("%w: resource %s is no instance on this node", types.ErrNoClone, resource)
	key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+resource)
	if errors.Is(err, registry.ErrNotFound) {
		return nil, none
	}
	if err != nil {
		return nil, err
	}
	name, err := tx.String(key, clonestore.ValClone)
	if err != nil {
		return nil, err
	}
	c, err := clonestore.Find(tx, name)
	if c == nil {
		return nil, cmp.Or(err, none)
	}
	if own, _ := c.On(v.e.node); !registry.SameName(own.Resource, resource) {
		return nil, none
	}
	return c, nil
}

func (v agentView) SwapRecord(ctx context.Context, resource, old, next string) error {
	return v.commitStably(ctx, func(tx *registry.Tx) error {
		c, err := v.cloneOf(tx, resource)
		if err != nil {
			return err
		}
		stored, err := c.Record(tx)
		switch {
		case err != nil || stored == next: // an attempt with an unknown outcome may have stored it
			return err
		case stored != old:
			return types.ErrRecordChanged
		}
		return c.SetRecord(tx, next)
	})
}

func (v agentView) SetAttributes(ctx context.Context, resource string, values map[string]*string) error {
	changes := make(map[string]*string, len(values))
	for name, value := range values {
		name = strings.ToLower(name)
		if err := attribute.Validate(name, value); err != nil {
			return err
		}
		changes[name] = value
	}
	return v.commitStably(ctx, func(tx *registry.Tx) error {
		if err := writeReboot(tx, v.e.node, changes); err != nil {
			return err
		}
		return v.endCreation(tx, resource)
	})
}

func (v agentView) ViewClone(ctx context.Context, resource string) (view *types.CloneView, err error) {
	err = v.whileLeased(ctx, func(ctx context.Context) error {
		return v.e.db.View(ctx, func(tx *registry.Tx) error {
			c, failed := v.cloneOf(tx, resource)
			if failed == nil {
				view, failed = describePeers(tx, c, v.e.node)
			}
			return failed
		})
	})
	if err != nil {
		return nil, err
	}
	return view, nil
}

// describePeers reads the view of a clone for a node. Its cost does not depend on other clones or
// groups.
func describePeers(tx *registry.Tx, c *clonestore.Clone, self uint32) (*types.CloneView, error) {
	record, recordErr := c.Record(tx)
	live, liveErr := ViewClone(tx, c.Name)
	roles, rolesErr := roleNodes(tx, live)
	nodes, nodesErr := schema.Nodes(tx)
	states, statesErr := tx.NodeStates()
	nodes = slices.DeleteFunc(nodes, func(n schema.Node) bool {
		_, at := c.On(n.ID)
		return at < 0
	})
	routes, addressesErr := netmon.ReplicationRoutes(tx, nodes, self)
	names, floating, namesErr := clientNames(tx, live)
	move, moveErr := preparedMove(tx, live, nodes)
	stop, stopErr := stoppingGroup(tx, live)
	if err := errors.Join(stopErr, moveErr, namesErr, recordErr, liveErr, rolesErr, nodesErr, statesErr, addressesErr); err != nil {
		return nil, err
	}
	view := &types.CloneView{Record: record, HadData: c.HadData, Names: names, Addresses: floating, Move: move, Stop: stop}
	suffix := strings.ToLower(c.Name)
	for _, n := range nodes {
		peer := types.PeerView{
			ID: n.ID, Node: strings.ToLower(n.Name), Name: n.Name, Addresses: routes.Addresses[n.ID], Failed: routes.Failed[n.ID], Role: roles[n.ID],
		}
		if at := slices.IndexFunc(states, func(s registry.NodeState) bool { return s.Node == n.ID && s.Up }); at >= 0 {
			all, err := rebootAttributes(tx, states[at].Incarnation)
			if err != nil {
				return nil, err
			}
			maps.DeleteFunc(all, func(name, _ string) bool { return !strings.HasSuffix(name, suffix) })
			peer.Up, peer.Attributes = true, all
		}
		view.Addresses = slices.DeleteFunc(view.Addresses, func(a netip.Addr) bool { return slices.Index(peer.Addresses, a.String()) == 0 })
		if live.Named != nil && live.Named.Node == n.ID {
			view.Named = peer.Node
		}
		view.Peers = append(view.Peers, peer)
	}
	return view, nil
}

// preparedMove returns the move that the primary of a clone should prepare, or nil.
func preparedMove(tx *registry.Tx, clone *failover.CloneLive, nodes []schema.Node) (move *types.MoveView, err error) {
	for _, id := range clone.Roles {
		role, failed := peek[failover.ResourceLive](tx, resourceRecord(id))
		err = errors.Join(err, failed)
		if role == nil {
			continue
		}
		g, failed := peek[failover.GroupLive](tx, groupRecord(role.Group))
		err = errors.Join(err, failed)
		if g == nil || g.Move == nil || g.Move.Preparation == nil {
			continue
		}
		if at := slices.IndexFunc(nodes, func(n schema.Node) bool { return n.ID == g.Move.To }); at >= 0 {
			move = &types.MoveView{Number: g.Move.Preparation.Number, To: strings.ToLower(nodes[at].Name), Forced: g.Move.Preparation.Forced}
		}
	}
	return move, err
}

// clientNames returns the addresses and host names by which clients reach the primary, sorted. It
// also returns the addresses alone, with those of agents.
func clientNames(tx *registry.Tx, clone *failover.CloneLive) (names []string, addresses []netip.Addr, err error) {
	for _, role := range clone.Roles {
		members, failed := groupMates(tx, role)
		err = errors.Join(err, failed)
		for _, id := range members {
			if p, _, unread := Provider(tx, id); !errors.Is(unread, registry.ErrNotFound) {
				names, err = append(names, namesOf(p)...), errors.Join(err, unread)
				addresses = append(addresses, addressesOf(p)...)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), addresses, err
}

// addressProperties names the property with the address, for each type that adds one to its node.
var addressProperties = map[string]string{
	"ip address": "Address", "ipv6 address": "Address",
	"ocf:heartbeat:ipaddr": "ip", "ocf:heartbeat:ipaddr2": "ip", "ocf:heartbeat:ipv6addr": "ipv6addr",
}

func addressesOf(p types.Provider) []netip.Addr {
	address, none := netip.ParseAddr(strings.TrimSpace(p.Properties.Text(addressProperties[strings.ToLower(p.Type)])))
	if none != nil {
		return nil
	}
	return []netip.Addr{address.WithZone("")}
}

// groupMates returns the IDs of the resources in the group of a resource.
func groupMates(tx *registry.Tx, id string) ([]string, error) {
	l, err := peek[failover.ResourceLive](tx, resourceRecord(id))
	if err != nil || l == nil || l.Group == "" {
		return nil, err
	}
	key, err := tx.OpenKey(registry.Root, schema.KeyGroups+`\`+l.Group)
	if errors.Is(err, registry.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return tx.Strings(key, schema.ValContains)
}

// namesOf returns the address or the host names that a resource provides.
func namesOf(p types.Provider) []string {
	text := func(name string) string { return strings.ToLower(strings.Trim(p.Properties.Text(name), " .")) }
	switch strings.ToLower(p.Type) {
	case "ip address", "ipv6 address":
		if address, err := netip.ParseAddr(text("Address")); err == nil && !address.IsUnspecified() {
			return []string{address.WithZone("").String()}
		}
	case "network name":
		if host := cmp.Or(text("DnsName"), text("Name")); host != "" {
			return []string{host, strings.TrimSuffix(host+"."+text("DnsZone"), ".")}
		}
	}
	return nil
}

// roleNodes returns the nodes on which a role of a clone may be running.
func roleNodes(tx *registry.Tx, clone *failover.CloneLive) (map[uint32]bool, error) {
	nodes := map[uint32]bool{}
	for _, id := range clone.Roles {
		l, err := peek[failover.ResourceLive](tx, resourceRecord(id))
		if err != nil {
			return nil, err
		}
		if l != nil && l.At != nil {
			nodes[l.At.Node] = true
		}
	}
	return nodes, nil
}
