package admin

import (
	"cmp"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/opnums/win32"
)

// Needs replaces what a group waits for. It holds names or IDs. A nil field is not changed.
type Needs struct {
	DependsOn    *[]string // the groups that start before it
	DependsOnSet *string   // the set that starts before it, or ""
	NeedsClones  *[]string
	Follows      *[]string // groups and roles
}

func (n Needs) describe() []string {
	details := slices.Concat(describeList("dependsOn", n.DependsOn), describeList("needsClones", n.NeedsClones), describeList("follows", n.Follows))
	if n.DependsOnSet != nil {
		details = append(details, "dependsOnSet "+cmp.Or(*n.DependsOnSet, "none"))
	}
	return details
}

// describeList returns the detail that describes a setting for the audit, or none for nil.
func describeList(setting string, list *[]string) []string {
	if list == nil {
		return nil
	}
	return []string{setting + " " + cmp.Or(listOf(*list, strings.Clone), "none")}
}

// GroupChange changes a group. A nil field is not changed.
type GroupChange struct {
	Name            *string
	PreferredOwners *[]string // IDs of nodes
	Needs
}

// ChangeGroup makes a change in one transaction.
func (s *Session) ChangeGroup(group Object, change GroupChange) error {
	if err := s.requireAll(group); err != nil {
		return err
	}
	return s.Atomically(func() error {
		tx := s.joined
		if details := change.describe(); details != nil {
			s.ask("%s", withDetails("set relations of "+s.Label(group), details))
		}
		g, err := s.entryOf(tx, group, schema.ClassGroup)
		if err != nil {
			return err
		}
		values, err := s.planNeeds(tx, g, change.Needs) // before Rename outdates the catalog
		if err != nil {
			return err
		}
		if change.PreferredOwners != nil {
			if err = s.SetPreferredOwners(group, *change.PreferredOwners); err != nil {
				return err
			}
		}
		if change.Name != nil && *change.Name != g.name {
			if err = s.Rename(group, *change.Name); err != nil {
				return err
			}
		}
		return writeRelations(tx, g.key, values)
	})
}

// planNeeds validates the needs of a group, which may be new, and returns the values to store. A
// cycle leaves the group by only one of them, so each can be checked alone.
func (s *Session) planNeeds(tx *registry.Tx, g *entry, n Needs) ([]registry.Value, error) {
	self := registry.FoldName(g.id)
	e := relationEdit{s, &bulk.Relations{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: g.name}, NeedsClones: n.NeedsClones, Follows: n.Follows}}
	values, err := e.plan(tx, self)
	if err = cmp.Or(e.notInstance(tx, g), err); err != nil {
		return nil, err
	}
	var waits []string
	if n.DependsOn != nil {
		if waits, err = s.resolveAll(tx, schema.ClassGroup, *n.DependsOn); err != nil {
			return nil, err
		}
		values = append(values, listValue(schema.ValDependsOn, waits))
	}
	switch {
	case n.DependsOnSet == nil:
	case *n.DependsOnSet == "":
		values = append(values, registry.Value{Name: schema.ValDependsOnSet})
	default:
		set, missing := s.resolveAll(tx, schema.ClassGroupSet, []string{*n.DependsOnSet})
		if missing != nil {
			return nil, missing
		}
		waits = append(waits, set[0])
		values = append(values, registry.Value{Name: schema.ValDependsOnSet, Type: registry.TypeSZ, Data: registry.EncodeSZ(set[0])})
	}
	if len(waits) == 0 {
		return values, nil
	}
	order, err := s.startOrder(tx)
	if err != nil {
		return nil, err
	}
	return values, order.mayWait([]string{self}, foldAll(waits))
}

// maxListedObjects limits the groups of a set and the providers of a group or set, in one change.
const maxListedObjects = 2048

// resolveAll returns the IDs of the objects with some names or IDs, without repetitions.
func (s *Session) resolveAll(tx *registry.Tx, class schema.Class, names []string) (ids []string, err error) {
	if len(names) > maxListedObjects {
		return nil, refusef(win32.ErrInvalidParameter, "a list has at most %d %ss: name fewer", maxListedObjects, nouns[class])
	}
	cat, err := s.catalog(tx, class)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		e, found := cat.find(name)
		if !found {
			return nil, refusef(MissingStatus(class).Unknown, "there is no %s %.256q", nouns[class], name)
		}
		if !slices.Contains(ids, e.id) {
			ids = append(ids, e.id)
		}
	}
	return ids, nil
}
