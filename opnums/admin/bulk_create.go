package admin

import (
	"cmp"
	"encoding/json"
	"errors"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/bulk"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// newObject is an object of a bulk.CreateRequest with its validated properties.
type newObject struct {
	*bulk.Object
	id         string
	properties [2][]property.Assignment // by scope
}

// createInBulk implements control.CreateObjects. It validates in a view, because everything that an update
// reads becomes a precondition.
func createInBulk(x *controlOp) ([]byte, error) {
	var req bulk.CreateRequest
	if !x.decodeJSON(&req) || len(req.Objects) > bulk.MaxObjects {
		return nil, win32.ErrInvalidParameter
	}
	objects := make([]newObject, len(req.Objects))
	err := x.View(func(tx *registry.Tx) (err error) {
		c := &checker{Session: x.Session, tx: tx}
		for i := 0; i < len(objects) && err == nil; i++ {
			objects[i] = newObject{Object: &req.Objects[i], id: schema.NewID()}
			objects[i].properties, err = c.object(&req.Objects[i])
		}
		if len(c.problems) > 0 {
			return win32.ErrInvalidParameter
		}
		return err
	})
	if err == nil {
		_, err = x.create(func(tx *registry.Tx) (Object, error) { return Object{}, x.createAll(tx, objects) })
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(len(objects))
}

// createAll creates groups, each followed by its resources.
func (s *Session) createAll(tx *registry.Tx, objects []newObject) error {
	if err := s.mayCreateAll(tx, objects); err != nil || len(objects) == 0 {
		return err
	}
	if err := s.claimAll(tx, objects); err != nil {
		return err
	}
	var group Object
	for _, o := range objects {
		var created Object
		var err error
		if o.Class == bulk.ClassGroup {
			group, err = s.initGroup(tx, o.id, o.Name, cmp.Or(o.GroupType, schema.GroupTypeUnknown))
			created = group
		} else {
			created, err = initResource(tx, group.Key, o.id, o.Name, o.Type, 0)
		}
		for scope, list := range o.properties {
			switch {
			case err != nil || len(list) == 0:
			case property.Scope(scope) == property.Private:
				err = writePrivate(tx, &entry{key: created.Key, id: o.id, kind: o.Type}, list)
			default:
				err = (&property.Object{Tx: tx, Key: created.Key}).Write(property.Common, list)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// mayCreateAll checks the names and types of new objects, and corrects the case of the types. It
// leaves types with a limited number of instances to CreateResource.
func (s *Session) mayCreateAll(tx *registry.Tx, objects []newObject) error {
	seen, group := map[bulk.Ref]bool{}, ""
	for _, o := range objects {
		switch {
		case o.Class == bulk.ClassGroup:
			group = o.Name
		case o.Class != bulk.ClassResource || group == "" || o.Group != group:
			return win32.ErrInvalidParameter
		case s.types.of(o.Type).Characteristics&(charSingleClusterInstance|charSingleGroupInstance) != 0:
			return win32.ErrInvalidParameter
		default:
			kind, err := s.lookup(tx, schema.ClassResourceType, o.Type)
			if err != nil {
				return err
			}
			o.Type = kind.id
		}
		cat, err := s.catalog(tx, bulkClasses[o.Class])
		if err != nil {
			return err
		}
		ref := bulk.Ref{Class: o.Class, Name: registry.FoldName(o.Name)}
		if seen[ref] || cat.taken(o.Name, o.id) {
			return win32.ErrObjectAlreadyExists
		}
		seen[ref] = true
	}
	return nil
}

// initGroup writes a new, offline group whose home is the node that the client is connected to.
func (s *Session) initGroup(tx *registry.Tx, id, name string, groupType uint32) (Object, error) {
	o, err := createObject(tx, schema.ClassGroup, id, name)
	if err != nil {
		return o, err
	}
	return o, errors.Join(
		tx.SetDWord(o.Key, schema.ValPersistentState, schema.PersistentOffline),
		tx.SetDWord(o.Key, failover.ValueDefaultOwner, s.db.NodeID()),
		tx.SetDWord(o.Key, schema.ValGroupType, groupType),
	)
}

// initResource writes a new, offline resource and adds it to a group.
func initResource(tx *registry.Tx, group registry.KeyID, id, name, kind string, flags uint32) (Object, error) {
	o, err := createObject(tx, schema.ClassResource, id, name)
	if err != nil {
		return o, err
	}
	return o, errors.Join(
		tx.SetString(o.Key, schema.ValType, kind),
		tx.SetDWord(o.Key, schema.ValPersistentState, schema.PersistentOffline),
		tx.SetDWord(o.Key, schema.ValSeparate, flags),
		changeList(tx, group, schema.ValContains, func(l []string) []string { return append(l, id) }),
		schema.Touch(tx, schema.ClassGroup),
	)
}
