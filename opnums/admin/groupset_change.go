package admin

import (
	"cmp"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/cluster/clonestore"
	"clusd/opnums/win32"
)

// GroupSet describes a group set. It refers to other objects by name.
type GroupSet struct {
	ID        string   `json:"id"`
	Name      string   `json:"name"`
	Groups    []string `json:"groups"`
	DependsOn []string `json:"dependsOn"`
	Clone     string   `json:"clone,omitempty"` // the clone whose instances it holds
}

// DescribeGroupSets describes all group sets, in the order of their names.
func (s *Session) DescribeGroupSets() ([]GroupSet, error) {
	list := []GroupSet{}
	err := s.read(func(tx *registry.Tx) error {
		sets, err := s.catalog(tx, schema.ClassGroupSet)
		if err != nil {
			return err
		}
		l := &lister{Session: s, tx: tx}
		for set := range sets.entries() {
			list = append(list, l.groupSet(set))
		}
		return l.err
	})
	slices.SortFunc(list, func(a, b GroupSet) int { return registry.CompareNames(a.Name, b.Name) })
	return list, err
}

// DescribeGroupSet describes one group set.
func (s *Session) DescribeGroupSet(set Object) (out GroupSet, err error) {
	err = s.readEntry(set, func(tx *registry.Tx, e *entry) error {
		l := &lister{Session: s, tx: tx}
		out = l.groupSet(e)
		return l.err
	})
	return out, err
}

func (l *lister) groupSet(set *entry) GroupSet {
	out := GroupSet{
		ID: set.id, Name: set.name, Groups: append([]string{}, l.names(schema.ClassGroup, set, memberIDs)...),
		DependsOn: append([]string{}, l.names(schema.ClassGroupSet, set, providers)...),
	}
	if c, err := clonestore.Find(l.tx, set.name); l.ok(err) && c != nil && registry.SameName(c.Set, set.id) {
		out.Clone = c.Name
	}
	return out
}

// GroupSetChange replaces the groups and the providers of a set. A nil field is not changed.
type GroupSetChange struct{ Groups, DependsOn *[]string }

// ChangeGroupSet makes a change in one transaction. A new member leaves its previous set.
func (s *Session) ChangeGroupSet(set Object, change GroupSetChange) error {
	s.ask("%s", withDetails("change "+s.Label(set), append(describeList("groups", change.Groups), describeList("dependsOn", change.DependsOn)...)))
	return s.change(func(tx *registry.Tx) error {
		gs, errSet := s.entryOf(tx, set, schema.ClassGroupSet)
		sets, err := s.catalog(tx, schema.ClassGroupSet)
		if err = cmp.Or(errSet, err); err != nil {
			return err
		}
		members, needs, err := s.planGroupSet(tx, gs, change)
		if err != nil {
			return err
		}
		if err = keepsInstances(tx, gs, members); err != nil {
			return err
		}
		for _, id := range members {
			if old, held := sets.holderOf(id); held && old.key != gs.key {
				err = cmp.Or(err, changeList(tx, old.key, schema.ValGroups, func(l []string) []string { return without(l, id) }))
			}
		}
		return cmp.Or(err, tx.SetStrings(gs.key, schema.ValGroups, members), tx.SetStrings(gs.key, schema.ValDependsOn, needs),
			schema.Touch(tx, schema.ClassGroupSet))
	}, set)
}

// planGroupSet returns the IDs of the groups and providers of a set after a change. Only the final
// start order must be free of cycles.
func (s *Session) planGroupSet(tx *registry.Tx, gs *entry, change GroupSetChange) (members, needs []string, err error) {
	if members = gs.members; change.Groups != nil {
		if members, err = s.resolveAll(tx, schema.ClassGroup, *change.Groups); err != nil {
			return nil, nil, err
		}
	}
	if change.DependsOn != nil {
		needs, err = s.resolveAll(tx, schema.ClassGroupSet, *change.DependsOn)
	} else {
		needs, err = providers(tx, gs)
	}
	order, errOrder := s.startOrder(tx)
	if err = cmp.Or(err, errOrder, s.mayNeed(tx, gs, needs)); err != nil {
		return nil, nil, err
	}
	self, before, after := registry.FoldName(gs.id), foldAll(gs.members), foldAll(members)
	for _, g := range before {
		order.take(g)
	}
	for _, g := range after {
		order.put(g, self)
	}
	order.needs.set(self, foldAll(needs))
	blocked := map[string]bool{}
	for _, id := range append(before, self) { // the set waits for its new members
		if order.neverStarts(id, blocked) {
			return nil, nil, cmp.Or(order.err, cycleError(win32.ErrInvalidParameter))
		}
	}
	return members, needs, nil
}

// keepsInstances refuses members of a set that take an instance out of its clone's set. The groups
// that depend on the clone would no longer wait for that instance.
func keepsInstances(tx *registry.Tx, gs *entry, members []string) error {
	all, err := clonestore.List(tx)
	for _, c := range all {
		own := registry.SameName(c.Set, gs.id)
		for _, i := range c.Instances {
			if stays := contains(members, i.Group); stays != own && stays != contains(gs.members, i.Group) {
				return refusef(win32.ErrInvalidState, "the instances of clone %q stay in its own group set: change the nodes of the clone instead", c.Name)
			}
		}
	}
	return err
}
