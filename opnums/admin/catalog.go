package admin

import (
	"errors"
	"fmt"

	"clusd/clusdb"
)

// entry is one object of a class, with what never changes or changes only together with its catalog.
type entry struct {
	id      string
	key     clusdb.KeyID
	changed uint64 // as in clusdb.KeyInfo, when it was read
	name    string
	kind    string   // of a resource: the name of its type
	members []string // of a group: ids of its resources; of a group set: ids of its groups
}

// catalog lists the objects of one class in order of their ids. It holds as long as the container of the class has not changed:
// whoever makes, deletes or names an object or changes what it contains calls clusdb.Touch. So one read tells whether the list is
// good, however many objects there are and whatever else is written.
type catalog struct {
	top     clusdb.KeyID
	changed uint64
	list    []entry
	byName  map[string]int // folded names
	byID    map[string]int // folded ids
	holder  map[string]int // folded ids of members
}

// errStale is what an Update gets for a catalog, or what was read along with one, that must be read anew. The reading is left to a View: each
// value that an Update reads is guarded.
type errStale struct {
	class clusdb.Class
	read  func(tx *clusdb.Tx) error
}

func (e errStale) Error() string { return "catalog of " + e.class.Container() + " is stale" }

// catalog gives the list of a class as tx sees it. In an Update it must be asked for before the first change.
func (s *Session) catalog(tx *clusdb.Tx, class clusdb.Class) (*catalog, error) {
	last, info, err := s.current(tx, class)
	if err != nil || last != nil {
		return last, err
	}
	if s.updating {
		return nil, errStale{class, func(tx *clusdb.Tx) error {
			_, cerr := s.catalog(tx, class)
			return cerr
		}}
	}
	kept := &s.catalogs[class]
	fresh, err := readCatalog(tx, class, info, kept.Load())
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", class.Container(), err)
	}
	if last = kept.Load(); last == nil || last.changed < fresh.changed {
		kept.Store(fresh)
	}
	return fresh, nil
}

// current gives the list of a class if the one at hand still holds, else nil and the container.
func (s *Session) current(tx *clusdb.Tx, class clusdb.Class) (*catalog, clusdb.KeyInfo, error) {
	top, err := tx.OpenKey(clusdb.Root, class.Container())
	if errors.Is(err, clusdb.ErrNotFound) {
		return new(catalog), clusdb.KeyInfo{}, nil
	}
	if err != nil {
		return nil, clusdb.KeyInfo{}, err
	}
	info, err := tx.Key(top)
	if last := s.catalogs[class].Load(); err == nil && last != nil && last.top == top && last.changed == info.Changed {
		return last, info, nil
	}
	return nil, info, err
}

// known gives an object by key and id; nil when it is gone. It does without a list that would have to be read for it.
func (s *Session) known(tx *clusdb.Tx, class clusdb.Class, key clusdb.KeyID, id string) (*entry, error) {
	cat, _, err := s.current(tx, class)
	if err != nil {
		return nil, err
	}
	if cat != nil {
		if e, ok := cat.id(id); ok && e.key == key {
			return e, nil
		}
		return nil, nil
	}
	_, err = tx.Key(key)
	if errors.Is(err, clusdb.ErrKeyDeleted) || errors.Is(err, clusdb.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	e, err := readEntry(tx, class, clusdb.SubKey{ID: key, Name: id})
	if err != nil || e.name == "" {
		return nil, err
	}
	return &e, nil
}

// holder gives the object that contains another: one that held it when the list was read and still does, before a new list.
func (s *Session) holder(tx *clusdb.Tx, class clusdb.Class, id string) (*entry, bool, error) {
	if last := s.catalogs[class].Load(); last != nil {
		if was, ok := last.holderOf(id); ok {
			if e, err := s.known(tx, class, was.key, was.id); err != nil || e != nil && contains(e.members, id) {
				return e, e != nil, err
			}
		}
	}
	cat, err := s.catalog(tx, class)
	if err != nil {
		return nil, false, err
	}
	e, ok := cat.holderOf(id)
	return e, ok, nil
}

// readCatalog lists a class. Of objects that are as they were in the list before, if there is one, it reads nothing again.
func readCatalog(tx *clusdb.Tx, class clusdb.Class, top clusdb.KeyInfo, before *catalog) (*catalog, error) {
	if before == nil {
		before = &catalog{}
	}
	cat := &catalog{
		top: top.ID, changed: top.Changed, list: make([]entry, 0, top.SubKeys),
		byName: make(map[string]int, top.SubKeys), byID: make(map[string]int, top.SubKeys), holder: map[string]int{},
	}
	for k, err := range tx.SubKeys(top.ID) {
		if err != nil {
			return nil, err
		}
		var e entry
		if was, ok := before.id(k.Name); ok && was.key == k.ID && was.changed == k.Changed {
			e = *was
		} else if e, err = readEntry(tx, class, k); err != nil {
			return nil, err
		}
		if e.name == "" {
			continue // a key that a client made here
		}
		at := len(cat.list)
		cat.list = append(cat.list, e)
		cat.byName[clusdb.FoldName(e.name)] = at
		cat.byID[clusdb.FoldName(e.id)] = at
		for _, id := range e.members {
			cat.holder[clusdb.FoldName(id)] = at
		}
	}
	return cat, nil
}

func readEntry(tx *clusdb.Tx, class clusdb.Class, k clusdb.SubKey) (e entry, err error) {
	e = entry{id: k.Name, key: k.ID, changed: k.Changed}
	switch class {
	case clusdb.ClassResourceType:
		e.name = e.id // the value Name is for people
	case clusdb.ClassNode:
		e.name, err = tx.String(k.ID, clusdb.ValNodeName)
	case clusdb.ClassGroup, clusdb.ClassGroupSet, clusdb.ClassResource, clusdb.ClassNetwork, clusdb.ClassNetInterface, clusdb.ClassAffinityRule:
		e.name, err = tx.String(k.ID, clusdb.ValName)
	}
	if err != nil {
		return e, err
	}
	switch class { //nolint:exhaustive // the others contain nothing
	case clusdb.ClassGroup:
		e.members, err = tx.Strings(k.ID, clusdb.ValContains)
	case clusdb.ClassGroupSet:
		e.members, err = tx.Strings(k.ID, clusdb.ValGroups)
	case clusdb.ClassResource:
		e.kind, err = tx.String(k.ID, clusdb.ValType)
	}
	return e, err
}

// listed says whether catalogs keep a value of objects.
func inCatalog(value string) bool {
	for _, v := range []string{clusdb.ValName, clusdb.ValNodeName, clusdb.ValType, clusdb.ValContains, clusdb.ValGroups} {
		if clusdb.SameName(v, value) {
			return true
		}
	}
	return false
}

// touched is for clients that write to the registry: if key is an object and a catalog has the value, the catalog is read anew.
func invalidateCatalog(tx *clusdb.Tx, key clusdb.KeyID, value string) error {
	if !inCatalog(value) {
		return nil
	}
	info, err := tx.Key(key)
	if err != nil || key == clusdb.Root {
		return err
	}
	above, err := tx.Key(info.Parent)
	if err != nil || above.Parent != clusdb.Root {
		return err
	}
	for class := clusdb.ClassNode; class <= clusdb.ClassAffinityRule; class++ {
		if clusdb.SameName(class.Container(), above.Name) {
			return clusdb.Touch(tx, class)
		}
	}
	return nil
}

// find gives the object of a name or an id. Names go first: nobody can take an id for a name.
func (cat *catalog) find(name string) (*entry, bool) {
	folded := clusdb.FoldName(name)
	if at, ok := cat.byName[folded]; ok {
		return &cat.list[at], true
	}
	if at, ok := cat.byID[folded]; ok {
		return &cat.list[at], true
	}
	return nil, false
}

// id gives the object of an id.
func (cat *catalog) id(id string) (*entry, bool) {
	at, ok := cat.byID[clusdb.FoldName(id)]
	if !ok {
		return nil, false
	}
	return &cat.list[at], true
}

// holderOf gives the group of a resource, or the group set of a group.
func (cat *catalog) holderOf(id string) (*entry, bool) {
	at, ok := cat.holder[clusdb.FoldName(id)]
	if !ok {
		return nil, false
	}
	return &cat.list[at], true
}

// taken says whether a name is the name or the id of another object than the one called id.
func (cat *catalog) taken(name, id string) bool {
	e, ok := cat.find(name)
	return ok && !clusdb.SameName(e.id, id)
}
