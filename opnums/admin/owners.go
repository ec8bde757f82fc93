package admin

import (
	"errors"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

// ownerSet reads the numbers of the possible owners of a resource. Until a client changes them no
// list is stored, and all present and future nodes are possible owners. An empty list also excludes
// no node.
func ownerSet(tx *registry.Tx, r *entry) (list []string, stored bool, err error) {
	_, err = tx.Value(r.key, schema.ValPossibleOwners)
	if errors.Is(err, registry.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	list, err = tx.Strings(r.key, schema.ValPossibleOwners)
	return list, true, err
}

// possibleOwners lists the nodes that may host a resource.
func (s *Session) possibleOwners(tx *registry.Tx, r *entry) ([]schema.Node, error) {
	nodes, err := s.allNodes(tx)
	if err != nil {
		return nil, err
	}
	list, _, err := ownerSet(tx, r)
	if err != nil || len(list) == 0 {
		return nodes, err
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n schema.Node) bool { return !contains(list, NodeNumber(n)) }), nil
}

// canHost reports whether a node is a possible owner of a resource and has the handler of its type.
func (s *Session) canHost(tx *registry.Tx, n schema.Node, r *entry) (bool, error) {
	is := func(x schema.Node) bool { return x.ID == n.ID }
	owners, err := s.possibleOwners(tx, r)
	if err != nil || !slices.ContainsFunc(owners, is) {
		return false, err
	}
	kind, err := s.lookup(tx, schema.ClassResourceType, r.kind)
	if err != nil {
		return false, err
	}
	able, err := s.hosts(tx, kind)
	return slices.ContainsFunc(able, is), err
}

// hosts lists the nodes that have the handler of a type. If the type stores a list, that is the
// answer, even if it is empty. Otherwise all nodes have an installed built-in type, and no node has
// a type that a client created.
func (s *Session) hosts(tx *registry.Tx, kind *entry) ([]schema.Node, error) {
	nodes, err := s.allNodes(tx)
	if err != nil {
		return nil, err
	}
	list, err := tx.Strings(kind.key, schema.ValPossibleNodes)
	if err != nil {
		return nil, err
	}
	_, err = tx.Value(kind.key, schema.ValPossibleNodes)
	if err != nil && !errors.Is(err, registry.ErrNotFound) {
		return nil, err
	}
	if err != nil { // no list is stored
		if t := s.types.of(kind.id); t.Name == "" || !t.present {
			return nil, nil
		}
		return nodes, nil
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n schema.Node) bool { return !contains(list, NodeNumber(n)) }), nil
}

// AddPossibleOwner allows a node to host a resource.
func (s *Session) AddPossibleOwner(resource, node Object) error {
	s.ask("add %s to the possible owners of %s", s.Label(node), s.Label(resource))
	return s.changeOwners(resource, node, func(tx *registry.Tx, r *entry, n schema.Node, list []string) ([]string, error) {
		if contains(list, NodeNumber(n)) {
			return nil, refusef(win32.ErrObjectAlreadyExists, "node %q is a possible owner of resource %q already", n.Name, r.name)
		}
		return append(list, NodeNumber(n)), s.mayAddOwner(tx, r, n)
	})
}

// mayAddOwner refuses a node that lacks the handler of a resource's type.
func (s *Session) mayAddOwner(tx *registry.Tx, r *entry, n schema.Node) error {
	kind, err := s.lookup(tx, schema.ClassResourceType, r.kind)
	if err != nil {
		return err
	}
	able, err := s.hosts(tx, kind)
	if err != nil || slices.ContainsFunc(able, func(h schema.Node) bool { return h.ID == n.ID }) {
		return err
	}
	return refusef(win32.ErrClusterRestypeNotSupported, "node %q cannot run resource %q: install its type %q there first", n.Name, r.name, r.kind)
}

// RemovePossibleOwner forbids a node to host a resource. The resource must not be running there.
func (s *Session) RemovePossibleOwner(resource, node Object) error {
	s.ask("remove %s from the possible owners of %s", s.Label(node), s.Label(resource))
	return s.changeOwners(resource, node, func(tx *registry.Tx, r *entry, n schema.Node, list []string) ([]string, error) {
		if len(list) == 0 { // an empty list means all nodes
			var err error
			if list, err = s.everyNode(tx); err != nil {
				return nil, err
			}
		}
		if !contains(list, NodeNumber(n)) {
			return nil, reason.Owners.Resource(r.name).Errorf(win32.ErrClusterNodeNotFound, "node %q is not a possible owner of resource %q", n.Name, r.name)
		}
		return without(list, NodeNumber(n)), s.mayRemoveOwner(tx, r, n)
	})
}

// mayRemoveOwner refuses the node on which a resource runs.
func (s *Session) mayRemoveOwner(tx *registry.Tx, r *entry, n schema.Node) error {
	g, err := s.groupOf(tx, r)
	if err != nil {
		return err
	}
	host, err := s.owner(tx, g)
	if err != nil {
		return err
	}
	state, err := s.resourceState(tx, r)
	if err != nil {
		return err
	}
	if busy, failed := s.busyV2(tx, g); failed != nil || host.ID != n.ID || stopped(state) && !busy {
		return failed
	}
	return reason.Move.Group(g.name).Errorf(win32.ErrInvalidState, "resource %q runs on node %q: move group %q to another node first", r.name, n.Name, g.name)
}

// SetPossibleOwners replaces the possible owners of a resource in one transaction. nodes holds at
// least one name or ID. The resource must not be running on a node that it omits.
func (s *Session) SetPossibleOwners(resource Object, nodes []string) error {
	s.ask("set possible owners of %s to %s", s.Label(resource), s.nodeNames(nodes))
	return s.change(func(tx *registry.Tx) error {
		r, err := s.entryOf(tx, resource, schema.ClassResource)
		if err != nil {
			return err
		}
		if len(nodes) == 0 { // an empty list would allow all nodes
			return refusef(win32.ErrInvalidParameter, "resource %q needs at least one possible owner", r.name)
		}
		wanted, err := s.nodeNumbers(tx, nodes)
		if err != nil {
			return err
		}
		all, err := s.allNodes(tx)
		if err != nil {
			return err
		}
		have, _, err := ownerSet(tx, r)
		changed := false
		for _, n := range all {
			had, wants := len(have) == 0 || contains(have, NodeNumber(n)), contains(wanted, NodeNumber(n))
			switch changed = changed || had != wants; {
			case err != nil || had == wants:
			case wants:
				err = s.mayAddOwner(tx, r, n)
			default:
				err = s.mayRemoveOwner(tx, r, n)
			}
		}
		if err != nil || !changed { // without a list, nodes that join later stay possible owners
			return err
		}
		return tx.SetStrings(r.key, schema.ValPossibleOwners, wanted)
	}, resource)
}

// setOwners implements control.SetPossibleOwners.
func setOwners(s *Session, req bulk.Object) (int, error) {
	r, err := s.Open(schema.ClassResource, req.Name, LevelAll)
	if err != nil {
		return 0, err
	}
	return 1, s.SetPossibleOwners(r, req.Owners)
}

// nodeNumbers returns the numbers of the nodes with the given names or IDs, without repetitions.
func (s *Session) nodeNumbers(tx *registry.Tx, names []string) (numbers []string, err error) {
	for _, name := range names {
		n, failed := s.lookup(tx, schema.ClassNode, name)
		if errors.Is(failed, win32.ErrClusterNodeNotFound) {
			return nil, refusef(win32.ErrClusterNodeNotFound, "there is no node %.256q", name)
		}
		if failed != nil {
			return nil, failed
		}
		if !contains(numbers, n.id) {
			numbers = append(numbers, n.id)
		}
	}
	return numbers, nil
}

// everyNode lists the numbers of all nodes.
func (s *Session) everyNode(tx *registry.Tx) ([]string, error) {
	nodes, err := s.allNodes(tx)
	list := make([]string, len(nodes))
	for i, n := range nodes {
		list[i] = NodeNumber(n)
	}
	return list, err
}

// changeOwners replaces the possible owners of a resource with the list that fn derives from the
// current one.
func (s *Session) changeOwners(resource, node Object, fn func(tx *registry.Tx, r *entry, n schema.Node, list []string) ([]string, error)) error {
	return s.change(func(tx *registry.Tx) error {
		r, err := s.entryOf(tx, resource, schema.ClassResource)
		if err != nil {
			return err
		}
		n, err := s.node(tx, node)
		if err != nil {
			return err
		}
		list, stored, err := ownerSet(tx, r)
		if err != nil {
			return err
		}
		if !stored {
			if list, err = s.everyNode(tx); err != nil {
				return err
			}
		}
		if list, err = fn(tx, r, n, list); err != nil {
			return err
		}
		return tx.SetStrings(r.key, schema.ValPossibleOwners, list)
	}, resource, node)
}

// SetPreferredOwners sets the preferred owners of a group, by node number. [MS-CMRP] 3.1.4.2.55
// says that a server should append the remaining nodes, but clusd does not: clients write back the
// list that they read, and a group with failback would then move to a node that no administrator
// chose.
func (s *Session) SetPreferredOwners(group Object, ids []string) error {
	s.ask("set preferred owners of %s to %s", s.Label(group), s.nodeNames(ids))
	return s.change(func(tx *registry.Tx) error {
		g, err := s.entryOf(tx, group, schema.ClassGroup)
		if err != nil {
			return err
		}
		nodes, err := s.allNodes(tx)
		if err != nil {
			return err
		}
		var rest, list []string
		for _, n := range nodes {
			rest = append(rest, NodeNumber(n))
		}
		for _, id := range ids {
			switch {
			case contains(rest, id):
				rest, list = without(rest, id), append(list, id)
			case !contains(list, id):
				return refusef(win32.ErrAssertionFailure, "no node has the number %.20q: name only nodes of the cluster", id)
			}
		}
		return tx.SetStrings(g.key, schema.ValPreferredOwners, list)
	}, group)
}
