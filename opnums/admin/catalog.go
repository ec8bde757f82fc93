package admin

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/host/fallback"
)

// This file keeps the catalogs current. catalog_index.go has their data structure.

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
	s.usedCatalog = true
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
	before, upgraded := s.catalogs[class].Load(), s.db.AllKnow(registry.SecretsVersion)
	fresh, err := updateCatalog(tx, class, info, before)
	if fresh == nil && err == nil {
		if before != nil && slices.Contains(largeClasses, class) {
			s.db.Fallbacks().Add(fallback.Catalog)
		}
		fresh, err = readCatalog(tx, class, info, before)
	}
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", class.Container(), err)
	}
	if before != nil {
		upgraded = before.upgraded
	}
	fresh.upgraded = upgraded
	s.keep(class, fresh)
	s.pin(class, fresh)
	return fresh, nil
}

// rereadGroups discards the catalog of groups, and reads it again.
func (s *Session) rereadGroups(tx *registry.Tx) error {
	s.catalogs[schema.ClassGroup].Store(nil)
	_, err := s.catalog(tx, schema.ClassGroup)
	return err
}

// current returns the cached catalog of a class if it is still valid. Otherwise it returns nil and
// the container key.
func (s *Session) current(tx *registry.Tx, class schema.Class) (*catalog, registry.KeyInfo, error) {
	if s.pinned != nil && s.pinned.catalogs[class] != nil {
		return s.pinned.catalogs[class], registry.KeyInfo{}, nil
	}
	top, err := tx.OpenKey(registry.Root, class.Container())
	if errors.Is(err, registry.ErrNotFound) {
		return emptyCatalog(), registry.KeyInfo{}, nil
	}
	if err != nil {
		return nil, registry.KeyInfo{}, err
	}
	info, err := tx.Key(top)
	if last := s.catalogs[class].Load(); err == nil && last != nil && last.top == top && last.changed == info.Changed {
		if tx.Index() > last.validAt.Load() {
			last.validAt.Store(tx.Index()) // a race may store a lower index, which is valid too
		}
		s.pin(class, last)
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
			if e, err := s.known(tx, class, was.key, was.id); err != nil || e == was || e != nil && contains(e.members, id) {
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

// readCatalog returns the catalog of a class. It reuses the unchanged entries of before, which may
// be nil.
func readCatalog(tx *registry.Tx, class schema.Class, top registry.KeyInfo, before *catalog) (*catalog, error) {
	if before == nil {
		before = emptyCatalog()
	}
	cat := newCatalog()
	for k, err := range tx.SubKeys(top.ID) {
		if err != nil {
			return nil, err
		}
		if was, ok := before.id(k.Name); ok && was.key == k.ID && was.changed == k.Changed {
			cat.add(was)
		} else if err = cat.read(tx, class, k); err != nil {
			return nil, err
		}
	}
	cat.seal(top, tx.Index())
	return cat, nil
}

// largeClasses are the classes whose catalogs grow with the number of groups.
var largeClasses = []schema.Class{schema.ClassGroup, schema.ClassResource, schema.ClassGroupSet}

// updateCatalog derives the catalog of a large class from another version of it, by reading
// only the objects that have changed in between. It returns nil if the changes are not known.
func updateCatalog(tx *registry.Tx, class schema.Class, top registry.KeyInfo, other *catalog) (*catalog, error) {
	if other == nil || other.top != top.ID || !slices.Contains(largeClasses, class) {
		return nil, nil
	}
	valid := other.validAt.Load() // it is the later index if another session has overtaken tx
	changes, all := tx.Host().Changes(min(valid, tx.Index()), max(valid, tx.Index()))
	if !all {
		return nil, nil
	}
	changed := make(map[registry.KeyID]string)
	for _, c := range changes {
		for i := range c.Ops {
			o := &c.Ops[i]
			value := o.Kind == registry.ValueSet || o.Kind == registry.ValueDeleted
			if len(o.Ancestors) > 0 && o.Ancestors[0] == top.ID && (!value || inCatalog(o.Value.Name)) {
				_, changed[o.Key], _ = strings.Cut(o.Path, `\`)
			}
		}
	}
	cat := other.clone()
	for _, id := range changed {
		cat.remove(id)
	}
	for key := range changed {
		info, err := tx.Key(key)
		if err == nil {
			err = cat.read(tx, class, registry.SubKey{ID: key, Name: info.Name, Changed: info.Changed})
		}
		if err != nil && !errors.Is(err, registry.ErrKeyDeleted) {
			return nil, err
		}
	}
	cat.seal(top, tx.Index())
	return cat, nil
}

// refreshCatalogs brings the catalogs of the large classes up to date after an update. The
// database keeps changes only briefly, and a later call would have to read all objects.
func (s *Session) refreshCatalogs() {
	_ = s.data.Local(func(tx *registry.Tx) error { // after an error, the next call reads the catalog
		for _, class := range largeClasses {
			valid, top, err := s.current(tx, class)
			if err != nil || valid != nil {
				continue
			}
			if fresh, _ := updateCatalog(tx, class, top, s.catalogs[class].Load()); fresh != nil {
				s.keep(class, fresh)
			}
		}
		return nil
	})
}

// keep caches a catalog unless a newer one is cached.
func (s *Session) keep(class schema.Class, fresh *catalog) {
	if last := s.catalogs[class].Load(); last == nil || last.changed < fresh.changed {
		s.catalogs[class].Store(fresh)
	}
}

// read adds the object of a key to a catalog that is being built.
func (cat *catalog) read(tx *registry.Tx, class schema.Class, k registry.SubKey) error {
	e, err := readEntry(tx, class, k)
	if err == nil && class == schema.ClassGroup {
		err = e.readRelations(tx)
	}
	if err == nil && e.name != "" { // otherwise it is no object: a client created the key
		cat.add(&e)
	}
	return err
}

func readEntry(tx *registry.Tx, class schema.Class, k registry.SubKey) (e entry, err error) {
	e = entry{id: k.Name, key: k.ID, changed: k.Changed}
	switch class {
	case schema.ClassResourceType:
		e.name = e.id // the value Name is the display name
	case schema.ClassNode:
		e.name, err = tx.String(k.ID, schema.ValNodeName)
	case schema.ClassGroup, schema.ClassGroupSet, schema.ClassResource, schema.ClassNetwork, schema.ClassNetInterface, schema.ClassAffinityRule:
		err = e.readName(tx)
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
	for _, v := range []string{
		schema.ValName, schema.ValNodeName, schema.ValType, schema.ValContains, schema.ValGroups, schema.ValDependsOn,
		schema.ValDependsOnSet, schema.ValNeedsClones, schema.ValFollows,
	} {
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
	class, err := classOfKey(tx, key)
	if err != nil || class == 0 {
		return err
	}
	return schema.Touch(tx, class)
}

// classOfKey returns the class whose container is the parent of key, or 0 if there is none.
func classOfKey(tx *registry.Tx, key registry.KeyID) (schema.Class, error) {
	info, err := tx.Key(key)
	if err != nil || key == registry.Root {
		return 0, err
	}
	above, err := tx.Key(info.Parent)
	if err != nil || above.Parent != registry.Root {
		return 0, err
	}
	for class := schema.ClassNode; class <= schema.ClassAffinityRule; class++ {
		if registry.SameName(class.Container(), above.Name) {
			return class, nil
		}
	}
	return 0, nil
}
