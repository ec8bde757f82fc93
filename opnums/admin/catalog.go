package admin

import (
	"errors"
	"fmt"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// entry is one object in a catalog. Its fields change only together with the catalog.
type entry struct {
	id      string
	key     registry.KeyID
	changed uint64 // registry.KeyInfo.Changed at the time of the read
	name    string
	kind    string   // the type name of a resource
	members []string // the resource IDs of a group, or the group IDs of a group set
}

// catalog is a cached list of the objects of one class, ordered by ID. It is valid while the
// container key of the class is unchanged. Code that creates, deletes or renames an object, or
// changes its members, must call schema.Touch. One read then validates the cache, regardless of the
// number of objects and of unrelated writes.
type catalog struct {
	top     registry.KeyID
	changed uint64
	list    []entry
	byName  map[string]int // folded names
	byID    map[string]int // folded ids
	holder  map[string]int // folded IDs of members
}

// errStale aborts an update that needs a catalog, or data derived from one, to be read again.
// Session.Update does that in a view, because every value that an update reads becomes a
// precondition.
type errStale struct {
	class schema.Class
	read  func(tx *registry.Tx) error
}

func (e errStale) Error() string { return "catalog of " + e.class.Container() + " is stale" }

// catalog returns the catalog of a class as tx sees it. An update must call it before its first
// write.
func (s *Session) catalog(tx *registry.Tx, class schema.Class) (*catalog, error) {
	last, info, err := s.current(tx, class)
	if err != nil || last != nil {
		return last, err
	}
	if s.updating {
		return nil, errStale{class, func(tx *registry.Tx) error {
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

// current returns the cached catalog of a class if it is still valid. Otherwise it returns nil and
// the container key.
func (s *Session) current(tx *registry.Tx, class schema.Class) (*catalog, registry.KeyInfo, error) {
	top, err := tx.OpenKey(registry.Root, class.Container())
	if errors.Is(err, registry.ErrNotFound) {
		return new(catalog), registry.KeyInfo{}, nil
	}
	if err != nil {
		return nil, registry.KeyInfo{}, err
	}
	info, err := tx.Key(top)
	if last := s.catalogs[class].Load(); err == nil && last != nil && last.top == top && last.changed == info.Changed {
		return last, info, nil
	}
	return nil, info, err
}

// known returns the entry with the given key and ID, or nil if the object was deleted. It does not
// reload a stale catalog.
func (s *Session) known(tx *registry.Tx, class schema.Class, key registry.KeyID, id string) (*entry, error) {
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
	if errors.Is(err, registry.ErrKeyDeleted) || errors.Is(err, registry.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	e, err := readEntry(tx, class, registry.SubKey{ID: key, Name: id})
	if err != nil || e.name == "" {
		return nil, err
	}
	return &e, nil
}

// holder returns the object that contains the object with the given ID. It first tries the holder
// in the cached catalog, to avoid a reload.
func (s *Session) holder(tx *registry.Tx, class schema.Class, id string) (*entry, bool, error) {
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

// readCatalog reads the catalog of a class. It reuses the unchanged entries of before, which may be
// nil.
func readCatalog(tx *registry.Tx, class schema.Class, top registry.KeyInfo, before *catalog) (*catalog, error) {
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
			continue // not an object: a client created the key
		}
		at := len(cat.list)
		cat.list = append(cat.list, e)
		cat.byName[registry.FoldName(e.name)] = at
		cat.byID[registry.FoldName(e.id)] = at
		for _, id := range e.members {
			cat.holder[registry.FoldName(id)] = at
		}
	}
	return cat, nil
}

func readEntry(tx *registry.Tx, class schema.Class, k registry.SubKey) (e entry, err error) {
	e = entry{id: k.Name, key: k.ID, changed: k.Changed}
	switch class {
	case schema.ClassResourceType:
		e.name = e.id // the value Name is the display name
	case schema.ClassNode:
		e.name, err = tx.String(k.ID, schema.ValNodeName)
	case schema.ClassGroup, schema.ClassGroupSet, schema.ClassResource, schema.ClassNetwork, schema.ClassNetInterface, schema.ClassAffinityRule:
		e.name, err = tx.String(k.ID, schema.ValName)
	}
	if err != nil {
		return e, err
	}
	switch class { //nolint:exhaustive // other classes have no members
	case schema.ClassGroup:
		e.members, err = tx.Strings(k.ID, schema.ValContains)
	case schema.ClassGroupSet:
		e.members, err = tx.Strings(k.ID, schema.ValGroups)
	case schema.ClassResource:
		e.kind, err = tx.String(k.ID, schema.ValType)
	}
	return e, err
}

// inCatalog reports whether catalogs cache the named value.
func inCatalog(value string) bool {
	for _, v := range []string{schema.ValName, schema.ValNodeName, schema.ValType, schema.ValContains, schema.ValGroups} {
		if registry.SameName(v, value) {
			return true
		}
	}
	return false
}

// invalidateCatalog invalidates a catalog if key is an object and the catalog caches the named
// value.
func invalidateCatalog(tx *registry.Tx, key registry.KeyID, value string) error {
	if !inCatalog(value) {
		return nil
	}
	info, err := tx.Key(key)
	if err != nil || key == registry.Root {
		return err
	}
	above, err := tx.Key(info.Parent)
	if err != nil || above.Parent != registry.Root {
		return err
	}
	for class := schema.ClassNode; class <= schema.ClassAffinityRule; class++ {
		if registry.SameName(class.Container(), above.Name) {
			return schema.Touch(tx, class)
		}
	}
	return nil
}

// find returns the object with the given name or ID. Names are tried first; no name can equal
// another object's ID.
func (cat *catalog) find(name string) (*entry, bool) {
	folded := registry.FoldName(name)
	if at, ok := cat.byName[folded]; ok {
		return &cat.list[at], true
	}
	if at, ok := cat.byID[folded]; ok {
		return &cat.list[at], true
	}
	return nil, false
}

// id returns the object with the given ID.
func (cat *catalog) id(id string) (*entry, bool) {
	at, ok := cat.byID[registry.FoldName(id)]
	if !ok {
		return nil, false
	}
	return &cat.list[at], true
}

// holderOf returns the group of a resource, or the group set of a group.
func (cat *catalog) holderOf(id string) (*entry, bool) {
	at, ok := cat.holder[registry.FoldName(id)]
	if !ok {
		return nil, false
	}
	return &cat.list[at], true
}

// taken reports whether name is the name or ID of an object other than the one with the given ID.
func (cat *catalog) taken(name, id string) bool {
	e, ok := cat.find(name)
	return ok && !registry.SameName(e.id, id)
}
