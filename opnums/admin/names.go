package admin

import (
	"errors"
	"fmt"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/names"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// invalidName turns an error of package names into a refusal. It returns nil for nil.
func invalidName(cause error) error {
	if cause == nil {
		return nil
	}
	return refusef(win32.ErrInvalidName, "the name is not allowed: %w", cause)
}

// checkName returns ERROR_INVALID_NAME, with the cause, unless an object may have the name.
func checkName(name string) error { return invalidName(names.Check(name)) }

// checkDisplayName is checkName for the display name of a resource type, which may be empty.
func checkDisplayName(name string) error {
	if err := names.Check(name); err != nil && name != "" {
		return invalidName(fmt.Errorf("display name: %w", err))
	}
	return nil
}

// readName sets the name of an entry from its key.
func (e *entry) readName(tx *registry.Tx) (err error) {
	if e.name, err = schema.ObjectName(tx, e.key, e.id); err != nil {
		return err
	}
	stored, err := tx.String(e.key, schema.ValName)
	if stored != e.name {
		e.substituted, e.storedName = true, stored
	}
	return err
}

// showName makes the property Name of an object agree with lists, if its stored name is invalid.
func showName(p *property.Object, e *entry) {
	if !e.substituted && p.Class != schema.ClassResourceType { // the catalog lacks the display names of types
		return
	}
	others := p.Computed
	p.Computed = func(prop string) ([]byte, bool, error) {
		switch {
		case prop == schema.ValName:
			name, err := schema.ObjectName(p.Tx, e.key, e.id)
			return registry.EncodeSZ(name), name != "", err
		case others == nil:
			return nil, false, nil
		}
		return others(prop)
	}
}

// NameWrites applies the rule for names to a client's direct writes to the registry. Use a new one
// in each run of an update. The zero value is ready for use.
type NameWrites struct {
	given map[givenName]registry.KeyID // the names that this update has written
}

type givenName struct {
	class  schema.Class
	folded string
}

// Check must be called before a client writes v to a key. A value with neither type nor data means
// deletion. Check refuses a write that would leave an object or the cluster without a valid name, or
// give it the name of another object. It accepts the stored name, so that an export can be imported.
func (w *NameWrites) Check(s *Session, tx *registry.Tx, key registry.KeyID, v registry.Value) error {
	class, isName, err := namedBy(tx, key, v.Name)
	if err != nil || !isName {
		return err
	}
	old, err := tx.Value(key, v.Name)
	if err != nil && !errors.Is(err, registry.ErrNotFound) {
		return err
	}
	name := names.Decode(v.Data)
	switch {
	case old.Type == v.Type && names.Decode(old.Data) == name:
		return nil
	case class == schema.ClassResourceType:
		return checkDisplayName(name)
	case v.Type != registry.TypeSZ && v.Type != registry.TypeExpandSZ:
		return invalidName(fmt.Errorf("the value %s must exist and be a string", v.Name))
	case class == 0 || class == schema.ClassNode:
		return invalidName(names.CheckHost(name, names.MaxHost))
	}
	if err = checkName(name); err != nil {
		return err
	}
	return w.claim(s, tx, class, key, name)
}

// namedBy reports whether a value of a key is the name of an object, and returns the object's class.
// Class 0 is the cluster. It reads the container of the class, which becomes a precondition.
func namedBy(tx *registry.Tx, key registry.KeyID, value string) (class schema.Class, isName bool, err error) {
	if key == registry.Root {
		return 0, registry.SameName(value, schema.ValClusterName), nil
	}
	ofNode := registry.SameName(value, schema.ValNodeName)
	if !ofNode && !registry.SameName(value, schema.ValName) {
		return 0, false, nil
	}
	class, err = classOfKey(tx, key)
	return class, class != 0 && ofNode == (class == schema.ClassNode), err
}

// claim refuses a name that another object of the class has.
func (w *NameWrites) claim(s *Session, tx *registry.Tx, class schema.Class, key registry.KeyID, name string) error {
	taken := nameTaken(win32.ErrAlreadyExists, class, name)
	mine := givenName{class, registry.FoldName(name)}
	if other, ok := w.given[mine]; ok && other != key {
		return taken
	}
	if w.given == nil {
		w.given = map[givenName]registry.KeyID{}
	}
	w.given[mine] = key
	// An update that has written cannot read a catalog. This snapshot may be newer than tx, but the
	// update runs again if the container has changed in between.
	var holder *entry
	viewer := Session{Cluster: s.Cluster, ctx: s.ctx, client: s.client}
	err := s.data.Local(func(now *registry.Tx) error {
		cat, failed := viewer.catalog(now, class)
		if failed == nil {
			holder, _ = cat.find(name)
		}
		return failed
	})
	if err != nil || holder == nil || holder.key == key {
		return err
	}
	current, err := schema.ObjectName(tx, holder.key, holder.id) // this update may have renamed or deleted it
	switch {
	case errors.Is(err, registry.ErrKeyDeleted):
		return nil
	case err == nil && (current == holder.name || registry.SameName(name, holder.id)):
		return taken
	}
	return err
}
