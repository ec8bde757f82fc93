package engine

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/bulk"
	"clusd/internal/api/proptable"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/address"
	"clusd/resmon/types/all"
)

// This file reads the private properties that affect failover: those of a group, and the
// identity of a resource.

const typeScript = "Generic Script"

// builtInTypes are the types that every node has. The planner asks no other: that may run a
// program.
var builtInTypes = sync.OnceValues(func() (*types.Registry, error) { return all.New(all.Folders{}) })

func builtIn(name string) (types.Info, bool) {
	registry, err := builtInTypes()
	if err != nil {
		return types.Info{}, false // every property then counts, and every resource is probed
	}
	kind, err := registry.Find(name)
	return kind.Info, err == nil
}

// identity returns a digest of the properties that say what a resource runs, or "" for a type that
// only the cluster can have started. Of a built-in type, only the declared properties that clients
// can set count, except for those that apply to a running resource.
func identity(typeName string, p resmon.Properties) string {
	if info, _ := builtIn(typeName); info.Contained {
		return ""
	}
	return digestOf(typeName, p, func(d types.Property) bool { return !d.ReadOnly && !d.Immediate })
}

// revision returns a digest of all properties of a resource that clients can set.
func revision(typeName string, p resmon.Properties) string {
	return digestOf(typeName, p, func(d types.Property) bool { return !d.ReadOnly })
}

// digestOf returns a digest of the declared properties that count, or of all if the type is not built in.
func digestOf(typeName string, p resmon.Properties, counts func(types.Property) bool) string {
	info, known := builtIn(typeName)
	counted := resmon.Properties{"": registry.FoldName(typeName)}
	for name, value := range p {
		if !known || slices.ContainsFunc(info.Properties, func(d types.Property) bool { return counts(d) && strings.EqualFold(d.Name, name) }) {
			counted[strings.ToLower(name)] = value
		}
	}
	const digits = 16
	return digest(counted)[:digits]
}

// identityOf is identity for a configuration that has its secrets. The planner does not read those.
func identityOf(r *resmon.Resource) string {
	p := maps.Clone(r.Properties)
	for _, name := range r.Secrets {
		delete(p, name)
	}
	return identity(r.Type, p)
}

// private is what the loader has derived from the private properties of a group or resource.
type private struct {
	values   valueMap // of a group
	typeName string
	identity string
	revision string
	mount    failover.Mount
	guest    guestPolicy
	promotes string           // the clone of a role
	address  types.Properties // nil unless the resource is an address

	// defaults counts the changes of a type's private properties. A resource has the count that it
	// was read with.
	defaults uint64
}

// addPrivate completes a configuration. It reads only the objects that are not cached.
func (l *loader) addPrivate(tx *registry.Tx, c *failover.Config) (err error) {
	if l.private == nil {
		l.private = map[objectID]private{}
	}
	for id, g := range c.Groups {
		key := idOf(schema.ClassGroup, id)
		p, cached := l.private[key]
		if !cached {
			if p.values, err = groupParameters(tx, id); err != nil {
				return err
			}
			l.private[key] = p
		}
		readPrivate(g, p.values)
	}
	for id, r := range c.Resources {
		key := idOf(schema.ClassResource, id)
		p, cached := l.private[key]
		defaults := l.private[idOf(schema.ClassResourceType, r.Type)].defaults
		if !cached || p.typeName != r.Type || p.defaults != defaults {
			properties, failed := loadProperties(tx, id, r.Type)
			if failed != nil {
				return failed
			}
			p.typeName, p.identity, p.defaults = r.Type, identity(r.Type, properties), defaults
			p.promotes, p.mount = cloneKey(properties.Text(types.PromotionOf)), mountOf(r.Type, properties)
			p.guest, p.revision = guestPolicyOf(r.Type, properties), revision(r.Type, properties)
			if p.address = nil; address.IsAddress(r.Type) {
				p.address = properties
			}
			l.private[key] = p
		}
		// Nothing obliges the online verb of a script to notice that the service already runs.
		r.Identity, r.Adopts = p.identity, !strings.EqualFold(r.Type, typeScript)
		r.Mount, r.Revision = p.mount, p.revision
		r.Guest = p.guest.is
		r.Saves = p.guest.saves
		r.Migration = p.guest.kind
		if r.Role {
			r.Clone = p.promotes
		}
		if r.Network, err = l.networkOf(tx, p.address); err != nil {
			return err
		}
	}
	return l.addAttributes(tx, c)
}

// groupParameters returns the stored private properties of a group that are in the table. It skips
// the others, because clients can store any amount there.
func groupParameters(tx *registry.Tx, group string) (valueMap, error) {
	key, err := tx.OpenKey(registry.Root, schema.KeyGroups+`\`+group+`\`+schema.KeyParameters)
	if errors.Is(err, registry.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	b := valueMap{}
	for _, row := range proptable.Of("group", proptable.Private) {
		v, failed := tx.Value(key, row.Name)
		if failed != nil && !errors.Is(failed, registry.ErrNotFound) {
			return nil, failed
		}
		b[strings.ToLower(row.Name)] = registry.Value{Type: v.Type, Data: slices.Clone(v.Data)}
	}
	return b, nil
}

// invalidate drops from the cache what a change of a key outdates, and reports whether the
// configuration must be read again for it.
func (l *loader) invalidate(o *registry.ChangeOp) bool {
	top, rest, _ := strings.Cut(o.Path, `\`)
	id, below, _ := strings.Cut(rest, `\`)
	if strings.EqualFold(top, clonestore.KeyClones) {
		return true // the template of a connectivity check names its attribute
	}
	if !strings.EqualFold(below, schema.KeyParameters) && !strings.EqualFold(below, bulk.KeySecrets) && (below != "" || o.Kind != registry.KeyDeleted) {
		return false
	}
	key := idOf(schema.ClassResource, id)
	if strings.EqualFold(top, schema.KeyGroups) {
		key.class = schema.ClassGroup
	}
	switch {
	case strings.EqualFold(top, schema.KeyResourceTypes): // its resources inherit the values
		if key.class = schema.ClassResourceType; l.private != nil {
			l.private[key] = private{defaults: l.private[key].defaults + 1}
		}
		return true
	case strings.EqualFold(top, schema.KeyGroups), strings.EqualFold(top, schema.KeyResources):
		delete(l.private, key)
		return true
	}
	return false
}
