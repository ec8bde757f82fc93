// Package state reads the cluster's objects in the form of the HTTP API. A Cache keeps a Snapshot
// of all of them and rereads only those that have changed. Two snapshots yield the difference that
// an event stream sends.
package state

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/attribute"
	"clusd/internal/cluster/clonestore"
	"clusd/opnums/admin"
	"clusd/opnums/client"
	"clusd/opnums/property"
)

const defaultPriority = 2000 // of a group

// Reader reads objects from one snapshot of the database. It keeps the first error, so that its
// methods need not return one.
type Reader struct {
	session *admin.Session
	tx      *registry.Tx
	engine  admin.Engine
	nodes   []admin.NodeStatus
	err     error
}

// Read runs fn with a Reader. The session must have been admitted for reading.
func Read(s *admin.Session, e admin.Engine, fn func(*Reader)) error {
	return s.Snapshot(func(fixed *admin.Session) error {
		return fixed.View(func(tx *registry.Tx) error {
			r := &Reader{session: fixed, tx: tx, engine: e}
			if r.nodes, r.err = fixed.Nodes(); r.err == nil {
				fn(r)
			}
			return r.err
		})
	})
}

func (r *Reader) check(err error) { r.err = cmp.Or(r.err, err) }

// value returns the data of a registry value, or nil if it is absent or of another type. A client
// can write any value directly to the registry, and that must not make a whole listing fail.
func (r *Reader) value(key registry.KeyID, name string, types ...registry.ValueType) []byte {
	v, err := r.tx.Value(key, name)
	if !errors.Is(err, registry.ErrNotFound) {
		r.check(err)
	}
	if !slices.Contains(types, v.Type) {
		return nil
	}
	return v.Data
}

func (r *Reader) text(key registry.KeyID, name string) string {
	return registry.DecodeSZ(r.value(key, name, registry.TypeSZ, registry.TypeExpandSZ))
}

func (r *Reader) texts(key registry.KeyID, name string) []string {
	return append([]string{}, registry.DecodeMultiSZ(r.value(key, name, registry.TypeMultiSZ))...)
}

func (r *Reader) number(key registry.KeyID, name string, absent uint32) uint32 {
	if data := r.value(key, name, registry.TypeDWord); len(data) == 4 {
		return uint32(property.Number(data))
	}
	return absent
}

// revision returns a number that grows when a stored property of an object changes.
func (r *Reader) revision(key registry.KeyID) uint64 {
	own, err := r.tx.Key(key)
	if r.check(err); own.SubKeys == 0 {
		return own.Changed
	}
	if key, err = r.tx.OpenKey(key, schema.KeyParameters); errors.Is(err, registry.ErrNotFound) {
		return own.Changed
	}
	r.check(err)
	private, err := r.tx.Key(key)
	r.check(err)
	return max(own.Changed, private.Changed)
}

// properties returns the data of an object's common properties by name.
func (r *Reader) properties(o admin.Named) map[string][]byte {
	list, err := r.session.AllProperties(o.Object, property.Common)
	r.check(err)
	data := make(map[string][]byte, len(list))
	for _, p := range list {
		data[p.Name] = p.Values[0].Data
	}
	return data
}

// nodeNames returns the names of the nodes with the given numbers. It omits evicted nodes.
func (r *Reader) nodeNames(ids []string) []string {
	names := []string{}
	for _, id := range ids {
		if i := slices.IndexFunc(r.nodes, func(n admin.NodeStatus) bool { return admin.NodeNumber(n.Node) == id }); i >= 0 {
			names = append(names, r.nodes[i].Name)
		}
	}
	return names
}

// word returns the name of a small number.
func word(n uint64, names string) string {
	if list := strings.Fields(names); n < uint64(len(list)) {
		return list[n]
	}
	return strconv.FormatUint(n, 10)
}

// Cluster reads the cluster.
func (r *Reader) Cluster() Cluster {
	name, err := r.session.Name()
	r.check(err)
	return Cluster{
		Name: name, Description: r.text(registry.Root, schema.ValDescription), Node: r.session.NodeName(),
		Maintenance: r.number(registry.Root, failover.ValueMaintenance, 0) != 0,
	}
}

// Group reads a group.
func (r *Reader) Group(o admin.Named) Group {
	now, err := r.session.GroupState(o.Object)
	r.check(err)
	needs, follows, err := r.session.Relations(o.Object)
	r.check(err)
	providers, set, err := r.session.ProviderNames(o.Object)
	r.check(err)
	guests, err := r.session.Migration(o.Object)
	r.check(err)
	return Group{
		ID: o.ID, Name: o.Name, Description: r.text(o.Key, schema.ValDescription),
		State: client.Groups.StateName(now.State), Owner: now.Node,
		Core:              r.number(o.Key, schema.ValFlags, 0)&schema.FlagCore != 0,
		Priority:          r.number(o.Key, schema.ValPriority, defaultPriority),
		Wanted:            r.number(o.Key, schema.ValPersistentState, 0) == schema.PersistentOnline,
		Maintenance:       r.number(o.Key, failover.ValueMaintenance, 0) != 0,
		PreferredOwners:   r.nodeNames(r.texts(o.Key, schema.ValPreferredOwners)),
		DependsOn:         providers,
		DependsOnSet:      set,
		NeedsClones:       needs,
		Follows:           follows,
		NeedsAttributes:   r.conditions(o.Key, attribute.NeedsProperty),
		PrefersAttributes: r.conditions(o.Key, attribute.PrefersProperty),
		Resources:         r.texts(o.Key, schema.ValContains),
		Revision:          r.revision(o.Key),
		Status:            guests,
	}
}

// Resource reads a resource.
func (r *Reader) Resource(o admin.Named) Resource {
	now, err := r.session.ResourceState(o.Object)
	r.check(err)
	group, err := r.session.Find(schema.ClassGroup, now.Group)
	r.check(err)
	return r.member(o, group.ID, group.Name)
}

// member reads a resource whose group is known.
func (r *Reader) member(o admin.Named, groupID, group string) Resource {
	live, err := r.engine.ViewResource(r.tx, o.ID)
	r.check(err)
	live = cmp.Or(live, &failover.ResourceLive{State: failover.ResourceOffline})
	expression, _ := admin.ParseExpression(r.text(o.Key, schema.ValDependencies)) // an invalid one counts as none
	_, owners, err := r.session.Links(o.Object)
	r.check(err)
	out := Resource{
		ID: o.ID, Name: o.Name, Description: r.text(o.Key, schema.ValDescription), Type: o.Type, Group: group, GroupID: groupID,
		State:          client.Resources.StateName(live.State),
		Wanted:         r.number(o.Key, schema.ValPersistentState, 0) == schema.PersistentOnline,
		Maintenance:    r.number(o.Key, failover.ValueMaintenance, 0) != 0,
		Saved:          engine.Saved(live),
		Clone:          r.text(o.Key, clonestore.ValClone),
		Dependencies:   append([][]string{}, expression...),
		PossibleOwners: append([]string{}, owners...),
		Revision:       r.revision(o.Key),
	}
	status, err := r.engine.ViewStatus(r.tx, o.ID)
	if r.check(err); status != nil {
		out.Status = admin.CurrentHostStatus(*status, live.At).Text
	}
	return out
}

// ResourceType reads a resource type.
func (r *Reader) ResourceType(o admin.Named) ResourceType {
	hosts, err := r.session.EnumOfType(o.ID, admin.EnumHosts)
	r.check(err)
	shown, err := schema.ObjectName(r.tx, o.Key, o.ID)
	r.check(err)
	var nodes []string
	for _, n := range hosts.Items {
		nodes = append(nodes, n.Name)
	}
	return ResourceType{
		Available: len(nodes) > 0, Nodes: nodes,
		ID: o.ID, Name: o.ID, DisplayName: cmp.Or(shown, o.ID), Description: r.text(o.Key, schema.ValDescription),
	}
}

// Node reads a node.
func (r *Reader) Node(o admin.Named) Node {
	now, err := r.session.NodeState(o.Object)
	r.check(err)
	p := r.properties(o)
	n := Node{
		ID: o.ID, Name: o.Name, Description: r.text(o.Key, schema.ValDescription), State: client.Nodes.StateName(now),
		Drain:       word(property.Number(p["NodeDrainStatus"]), "NotInitiated InProgress Completed Failed"),
		Quarantined: property.Number(p["StatusInformation"])&admin.NodeQuarantined != 0,
	}
	id, notNumber := strconv.ParseUint(o.ID, 10, 32)
	if notNumber != nil {
		return n
	}
	n.RebootAttributes, n.Attributes, err = engine.NodeAttributes(r.tx, uint32(id))
	if r.check(err); now == failover.NodeDown {
		down, failed := engine.Down(r.tx, uint32(id))
		if r.check(failed); down != nil {
			n.DownReason = down.Cause
			if !down.Since.IsZero() {
				n.DownSince = down.Since.UTC().Format(time.RFC3339)
			}
		}
	}
	return n
}

// conditions reads a list of conditions from the private properties of a group.
func (r *Reader) conditions(group registry.KeyID, name string) []string {
	key, err := r.tx.OpenKey(group, schema.KeyParameters)
	if errors.Is(err, registry.ErrNotFound) {
		return nil
	}
	r.check(err)
	return r.texts(key, name)
}

// Network reads a network.
func (r *Reader) Network(o admin.Named) Network {
	now, err := r.session.NetworkState(o.Object)
	r.check(err)
	p := r.properties(o)
	n := Network{
		ID: o.ID, Name: o.Name, Description: r.text(o.Key, schema.ValDescription), State: client.Networks.StateName(now),
		Role:    word(property.Number(p[schema.ValRole]), "None Cluster Client ClusterAndClient"),
		Subnets: []string{}, Metric: property.Number(p[schema.ValMetric]),
	}
	subnets, err := schema.SubnetsOf(r.tx, o.Key)
	r.check(err)
	for _, subnet := range subnets {
		if subnet.IsValid() {
			n.Subnets = append(n.Subnets, subnet.String())
		}
	}
	return n
}

// Interface reads a network interface.
func (r *Reader) Interface(o admin.Named) Interface {
	now, err := r.session.InterfaceState(o.Object)
	r.check(err)
	p := r.properties(o)
	return Interface{
		ID: o.ID, Name: o.Name, State: client.Interfaces.StateName(now),
		Node: registry.DecodeSZ(p[schema.ValNode]), Network: registry.DecodeSZ(p[schema.ValNetwork]),
		Adapter: registry.DecodeSZ(p[schema.ValAdapter]), Address: registry.DecodeSZ(p[schema.ValAddress]),
	}
}
