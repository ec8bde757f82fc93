package admin

import (
	"errors"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/win32"
)

// The kinds of objects for Session.Enum ([MS-CMRP] 3.1.4.2.8).
const (
	EnumNode              = 0x00000001
	EnumResourceType      = 0x00000002
	EnumResource          = 0x00000004
	EnumGroup             = 0x00000008
	EnumNetwork           = 0x00000010
	EnumNetInterface      = 0x00000020
	EnumCapacityNode      = 0x10000000 // only in clusapi.h, for all personas; clusd has none
	EnumSharedVolumeGroup = 0x20000000 // likewise
	EnumSharedVolume      = 0x40000000 // not combinable
	EnumInternalNetwork   = 0x80000000 // not combinable

	EnumCombinable = EnumNode | EnumResourceType | EnumResource | EnumGroup | EnumNetwork | EnumNetInterface
)

// The kinds of related objects for the EnumOf methods. Each class has its own bits.
const (
	EnumProviders        = 1 // of a resource: CLUSTER_RESOURCE_ENUM_DEPENDS
	EnumDependents       = 2 // CLUSTER_RESOURCE_ENUM_PROVIDES
	EnumPossibleOwners   = 4 // CLUSTER_RESOURCE_ENUM_NODES
	EnumContains         = 1 // of a group
	EnumPreferredOwners  = 2
	EnumHosts            = 1 // of a resource type
	EnumInstances        = 2
	EnumNodeInterfaces   = 1 // of a node
	EnumNodeGroups       = 2
	EnumPreferringGroups = 4 // only in clusapi.h: CLUSTER_NODE_ENUM_PREFERRED_GROUPS
	EnumNetworkInterface = 1 // of a network
)

// Enumeration is a list of objects.
type Enumeration struct {
	Items []Item
}

// Item is one object in an Enumeration. Kind is the bit that selected it.
type Item struct {
	Kind     uint32
	ID, Name string
}

func (e *Enumeration) entries(kind uint32, list ...*entry) {
	for _, o := range list {
		e.Items = append(e.Items, Item{kind, o.id, o.name})
	}
}

func (e *Enumeration) nodes(kind uint32, list ...clusdb.Node) {
	for _, n := range list {
		e.Items = append(e.Items, Item{kind, NodeNumber(n), n.Name})
	}
}

// ids adds the objects with the given IDs, in that order.
func (e *Enumeration) ids(kind uint32, cat *catalog, ids []string) {
	for _, id := range ids {
		if o, ok := cat.id(id); ok {
			e.entries(kind, o)
		}
	}
}

// groups adds the groups that match a predicate. It adds none if kind is 0.
func (e *Enumeration) groups(kind uint32, cat *catalog, is func(*entry) (bool, error)) error {
	for g := range cat.entries() {
		if kind == 0 {
			break
		}
		yes, err := is(g)
		if err != nil {
			return err
		}
		if yes {
			e.entries(kind, g)
		}
	}
	return nil
}

// Enum lists the objects of the cluster. kinds is a combination of EnumNode and the related bits.
// The result is ordered by kind, and within a kind as in the database.
func (s *Session) Enum(kinds uint32) (e Enumeration, err error) {
	if err = s.requireRead(); err != nil {
		return e, err
	}
	if kinds != EnumNode {
		if err = s.checkState(clusdb.StateReadWrite); err != nil {
			return e, err
		}
	}
	combined := kinds != 0 && kinds&^(EnumCombinable|EnumCapacityNode|EnumSharedVolumeGroup) == 0
	if !combined && kinds != EnumSharedVolume && kinds != EnumInternalNetwork {
		return e, win32.ErrInvalidParameter
	}
	err = s.View(func(tx *registry.Tx) (err error) {
		for _, k := range []struct {
			bit   uint32
			class schema.Class
		}{
			{EnumNode, schema.ClassNode},
			{EnumResourceType, schema.ClassResourceType},
			{EnumResource, schema.ClassResource},
			{EnumGroup, schema.ClassGroup},
			{EnumNetwork, schema.ClassNetwork},
			{EnumNetInterface, schema.ClassNetInterface},
			{EnumInternalNetwork, schema.ClassNetwork},
		} { // there are no shared volumes or capacity nodes
			if kinds&k.bit == 0 {
				continue
			}
			if cerr := s.enumClass(tx, &e, k.bit, k.class); cerr != nil {
				return cerr
			}
		}
		return nil
	})
	return e, err
}

func (s *Session) enumClass(tx *registry.Tx, e *Enumeration, bit uint32, class schema.Class) error {
	if class == schema.ClassNode {
		nodes, err := s.allNodes(tx) // ordered by number
		e.nodes(bit, nodes...)
		return err
	}
	cat, err := s.catalog(tx, class)
	if err != nil {
		return err
	}
	for o := range cat.entries() {
		if bit == EnumInternalNetwork {
			role, err := tx.DWord(o.key, schema.ValRole, schema.RoleInternalAndClient)
			if err != nil {
				return err
			}
			if role&schema.RoleInternal == 0 {
				continue
			}
		}
		if bit == EnumResourceType { // a type has no ID ([MS-CMRP] 3.1.4.2.124)
			o = &entry{name: o.name}
		}
		e.entries(bit, o)
	}
	return s.enumMajority(tx, e, bit, class, nil)
}

// EnumOfResource lists the objects related to a resource: EnumProviders, EnumDependents and
// EnumPossibleOwners.
func (s *Session) EnumOfResource(resource Object, kinds uint32) (e Enumeration, err error) {
	if err = s.requireRead(resource); err != nil {
		return e, err
	}
	if kinds == 0 || kinds&^(EnumProviders|EnumDependents|EnumPossibleOwners) != 0 {
		return e, win32.ErrInvalidParameter
	}
	err = s.View(func(tx *registry.Tx) (err error) {
		if resource.Key == ShownKeyID {
			return s.enumMajorityNodes(tx, &e, kinds&EnumPossibleOwners)
		}
		m, err := s.member(tx, resource)
		if err != nil {
			return err
		}
		resources, err := s.catalog(tx, schema.ClassResource)
		if err != nil {
			return err
		}
		if kinds&EnumProviders != 0 {
			e.ids(EnumProviders, resources, m.deps.providers(m.id).Members())
		}
		if kinds&EnumDependents != 0 {
			e.ids(EnumDependents, resources, m.deps.dependents(m.id))
		}
		if kinds&EnumPossibleOwners == 0 {
			return nil
		}
		owners, err := s.possibleOwners(tx, m.entry)
		e.nodes(EnumPossibleOwners, owners...)
		return err
	})
	return e, err
}

// EnumOfGroup lists the objects related to a group: EnumContains and EnumPreferredOwners. Unknown
// bits are ignored.
func (s *Session) EnumOfGroup(group Object, kinds uint32) (e Enumeration, err error) {
	if err = s.requireRead(group); err != nil {
		return e, err
	}
	err = s.View(func(tx *registry.Tx) (err error) {
		g, err := s.entryOf(tx, group, schema.ClassGroup)
		if err != nil {
			return err
		}
		if kinds&EnumContains != 0 {
			resources, rerr := s.catalog(tx, schema.ClassResource)
			if rerr != nil {
				return rerr
			}
			e.ids(EnumContains, resources, g.members)
			isCore := func(m *majority) bool { return m.group.key == g.key }
			if rerr = s.enumMajority(tx, &e, EnumContains, schema.ClassResource, isCore); rerr != nil {
				return rerr
			}
		}
		if kinds&EnumPreferredOwners == 0 {
			return nil
		}
		ids, err := tx.Strings(g.key, schema.ValPreferredOwners)
		if err != nil {
			return err
		}
		nodes, err := s.catalog(tx, schema.ClassNode)
		if err != nil {
			return err
		}
		e.ids(EnumPreferredOwners, nodes, ids)
		return nil
	})
	return e, err
}

// EnumOfType lists the objects related to a resource type: EnumHosts and EnumInstances. Unknown
// bits are ignored.
func (s *Session) EnumOfType(typeName string, kinds uint32) (e Enumeration, err error) {
	if err = s.requireRead(); err != nil {
		return e, err
	}
	err = s.View(func(tx *registry.Tx) (err error) {
		kind, err := s.lookupShown(tx, schema.ClassResourceType, typeName)
		switch {
		case err != nil:
		case kind.key == ShownKeyID:
			err = s.enumMajorityNodes(tx, &e, kinds&EnumHosts)
		case kinds&EnumHosts != 0:
			var nodes []schema.Node
			nodes, err = s.hosts(tx, kind)
			e.nodes(EnumHosts, nodes...)
		}
		if err != nil || kinds&EnumInstances == 0 {
			return err
		}
		resources, err := s.catalog(tx, schema.ClassResource)
		if err != nil {
			return err
		}
		for r := range resources.entries() {
			if registry.SameName(r.kind, kind.id) {
				e.entries(EnumInstances, r)
			}
		}
		isKind := func(*majority) bool { return registry.SameName(kind.id, majorityType) }
		return s.enumMajority(tx, &e, EnumInstances, schema.ClassResource, isKind)
	})
	return e, err
}

// EnumOfNode lists the objects related to a node: EnumNodeInterfaces, EnumNodeGroups and
// EnumPreferringGroups. Unknown bits are ignored.
func (s *Session) EnumOfNode(node Object, kinds uint32) (e Enumeration, err error) {
	if err = s.requireRead(node); err != nil {
		return e, err
	}
	err = s.View(func(tx *registry.Tx) (err error) {
		n, err := s.node(tx, node)
		if err != nil {
			return err
		}
		if kinds&EnumNodeInterfaces != 0 {
			list, rerr := s.interfaces(tx, NodeNumber(n), "")
			if rerr != nil {
				return rerr
			}
			e.entries(EnumNodeInterfaces, list...)
		}
		if kinds&(EnumNodeGroups|EnumPreferringGroups) == 0 {
			return nil
		}
		groups, err := s.catalog(tx, schema.ClassGroup)
		if err != nil {
			return err
		}
		hosted := func(g *entry) (bool, error) {
			host, err := s.owner(tx, g)
			return host.ID == n.ID, err
		}
		preferring := func(g *entry) (bool, error) {
			owners, err := tx.Strings(g.key, schema.ValPreferredOwners)
			return contains(owners, NodeNumber(n)), err
		}
		return errors.Join(e.groups(kinds&EnumNodeGroups, groups, hosted), e.groups(kinds&EnumPreferringGroups, groups, preferring))
	})
	return e, err
}

// EnumOfNetwork lists the interfaces on a network if kinds has EnumNetworkInterface. Unknown bits
// are ignored.
func (s *Session) EnumOfNetwork(network Object, kinds uint32) (e Enumeration, err error) {
	if err = s.requireRead(network); err != nil {
		return e, err
	}
	err = s.View(func(tx *registry.Tx) (err error) {
		n, err := s.entryOf(tx, network, schema.ClassNetwork)
		if err != nil || kinds&EnumNetworkInterface == 0 {
			return err
		}
		list, err := s.interfaces(tx, "", n.id)
		e.entries(EnumNetworkInterface, list...)
		return err
	})
	return e, err
}

// GroupSets lists the group sets.
func (s *Session) GroupSets() (e Enumeration, err error) {
	err = s.read(func(tx *registry.Tx) error { return s.enumClass(tx, &e, 0, schema.ClassGroupSet) })
	return e, err
}
