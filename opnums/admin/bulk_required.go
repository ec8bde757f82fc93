package admin

import (
	"errors"
	"maps"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/engine"
	"clusd/internal/api/bulk"
	"clusd/internal/api/restypes"
	"clusd/opnums/win32"
)

// starts reports the planned resources and clones that lack a property without which they cannot
// come online.
func (c *checker) starts(objects []bulk.Object) error {
	for i := range objects {
		o := &objects[i]
		info, unknown := c.engine.FindType(o.Type)
		if unknown != nil { // only other nodes may have the type
			continue
		}
		values, err := c.valuesAtStart(o)
		if err != nil {
			return err
		}
		if missing := engine.CheckRequired(info, values); missing != nil {
			c.report(o.Ref, "it cannot come online: %v", missing)
		}
	}
	return nil
}

// valuesAtStart returns the private properties after a planned change. A stored secret has its
// name as its value.
func (c *checker) valuesAtStart(o *bulk.Object) ([]registry.Value, error) {
	e, err := c.standIn(o)
	if err != nil {
		return nil, err
	}
	p, err := c.propertiesOf(c.tx, schema.ClassResource, e)
	if err != nil {
		return nil, err
	}
	changes := privateValues(o.Properties)
	merged, err := mergedValues(p, changes)
	if err != nil {
		return nil, err
	}
	setSecret := func(name string) {
		merged[registry.FoldName(name)] = registry.Value{Name: name, Type: registry.TypeSZ, Data: registry.EncodeSZ(name)}
	}
	for _, generated := range restypes.Find(e.kind).GeneratedSecrets {
		setSecret(generated)
	}
	stored, err := e.asOwner().List(c.tx)
	for _, secret := range stored {
		if a := assignmentOf(changes, secret.Name); !secret.Lost && (a == nil || a.Data != nil) {
			setSecret(secret.Name)
		}
	}
	return slices.Collect(maps.Values(merged)), err
}

// standIn returns the resource that has the present properties of a resource or a clone. It has no
// key if there is none yet.
func (c *checker) standIn(o *bulk.Object) (*entry, error) {
	planned := &entry{name: o.Name, kind: o.Type}
	name := o.Name
	if o.Class == bulk.ClassClone {
		clone, err := findClone(c.tx, o.Name)
		if errors.As(err, new(win32.Status)) || err == nil && len(clone.Instances) == 0 {
			return planned, nil
		}
		if err != nil {
			return nil, err
		}
		name = clone.Instances[0].Resource
	}
	e, err := c.find(bulk.Ref{Class: bulk.ClassResource, Name: name})
	if e == nil {
		return planned, err
	}
	return e, nil
}
