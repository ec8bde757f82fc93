package notify

import (
	"bytes"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/internal/computed"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
)

// This file finds the properties that change although no client has written them.

// inputs supplies the inputs of one object's computed properties from the mirror. It is a
// computed.Source.
type inputs struct {
	m *mirror
	x *mirrorObject
}

func (in inputs) Live() (*computed.Live, error) { return &in.x.facts, nil }

func (in inputs) Stored(name string) (registry.Value, error) {
	v, ok := in.x.stored[name]
	if !ok {
		return v, registry.ErrNotFound
	}
	return v, nil
}

func (in inputs) NameOf(class schema.Class, id string) (string, error) {
	if other := in.m.find(class, id); other != nil {
		return other.name, nil
	}
	return "", nil
}

func (in inputs) TypeTimeout(name string) (uint32, error) {
	if kind := in.m.find(schema.ClassResourceType, in.x.kind); kind != nil {
		return kind.times[registry.FoldName(name)], nil
	}
	return 0, nil
}

func (in inputs) BackupInProgress() (bool, error) {
	nodes := in.m.objects(schema.ClassNode)
	for _, record := range in.m.backups {
		if slices.ContainsFunc(nodes, func(n *mirrorObject) bool { return n.up && schema.BackupIsOf(record, n.incarnation) }) {
			return true, nil
		}
	}
	return false, nil
}

// storeInput records a write to the registry value of a computed common property. It reports
// whether v is such a value.
func (d *delta) storeInput(v registry.Value, set bool) bool {
	list := computed.Of(d.class)
	at := slices.IndexFunc(list, func(p computed.Property) bool { return registry.SameName(p.Name, v.Name) })
	if at < 0 || list[at].Private() {
		return false
	}
	name := list[at].Name
	d.written = append(d.written, name)
	if !set {
		delete(d.stored, name)
		return true
	}
	if d.stored == nil {
		d.stored = make(map[string]registry.Value)
	}
	d.stored[name] = v
	return true
}

// recompute adds the computed properties of an object that have changed or were written.
func (m *mirror) recompute(d *delta) {
	class := property.ClassName(d.class)
	for _, p := range computed.Of(d.class) {
		row, common := m.schemas.Common(class).Find(p.Name)
		if !common {
			row, _ = m.schemas.Private(class, d.kind).Find(p.Name)
		}
		if row == nil {
			continue
		}
		data, _ := p.Value(inputs{m, d.mirrorObject}) // the mirror's inputs cannot fail
		if data == nil {
			data = storedOrDefault(row, d.stored[p.Name])
		}
		if !d.show(row, data) && !slices.Contains(d.written, p.Name) {
			continue
		}
		if one := proplist.One(row.Name, row.Syntax, data); common {
			d.common = append(d.common, one)
		} else {
			d.private = append(d.private, one)
		}
	}
}

func storedOrDefault(row *property.Definition, stored registry.Value) []byte {
	if data, ok := property.Normalize(stored, row.Syntax); ok {
		return data
	}
	return row.Unstored()
}

// show records the value of a computed property, and reports whether it has changed.
func (x *mirrorObject) show(row *property.Definition, data []byte) bool {
	was, differed := x.shown[row.Name]
	if bytes.Equal(data, row.Unstored()) {
		delete(x.shown, row.Name)
		return differed
	}
	if x.shown == nil {
		x.shown = make(map[string]string)
	}
	x.shown[row.Name] = string(data)
	return !differed || was != string(data)
}

// spread adds the objects to a change whose properties follow from those that it has touched.
func (m *mirror) spread(t *changeSet) {
	if t.membership { // the backup of a node ends when it goes down
		t.of(&m.root)
	}
	for i := 0; i < len(t.order); i++ { // the list grows
		switch d := t.order[i]; d.class { //nolint:exhaustive // no property follows from the others
		case schema.ClassNode:
			m.spreadName(t, d)
		case schema.ClassNetwork:
			m.spreadName(t, d)
			m.spreadNetwork(t, d)
		case schema.ClassResourceType:
			m.spreadDefaults(t, d)
		case schema.ClassResource:
			m.spreadProvider(t, d)
		}
	}
}

// spreadName touches the interfaces, which show the names of their node and network.
func (m *mirror) spreadName(t *changeSet, d *delta) {
	if !d.renamed && !d.deleted {
		return
	}
	for _, x := range m.objects(schema.ClassNetInterface) {
		t.of(x)
	}
}

// spreadNetwork marks the addresses, because a change of any network may give them another one.
func (m *mirror) spreadNetwork(t *changeSet, d *delta) {
	if !d.deleted && !hasValueOf(computed.Networks, d.common) {
		return
	}
	for _, x := range m.objects(schema.ClassResource) {
		if computed.OriginOf(x.kind) == computed.Networks {
			t.of(x).privateUnknown = true
		}
	}
}

// spreadDefaults touches the resources of a type, which inherit its timeouts and private
// properties.
func (m *mirror) spreadDefaults(t *changeSet, d *delta) {
	own := m.schemas.Private(property.ClassName(schema.ClassResource), d.id) // nil for an agent
	inherited := d.deleted || slices.ContainsFunc(d.private, func(p proplist.Property) bool {
		_, defined := own.Find(p.Name)
		return defined || own == nil
	})
	if !inherited && !d.timed {
		return
	}
	for _, x := range m.objects(schema.ClassResource) {
		if registry.SameName(x.kind, d.id) {
			r := t.of(x)
			r.privateUnknown = r.privateUnknown || inherited
		}
	}
}

// spreadProvider marks the resources that take their name from a provider.
func (m *mirror) spreadProvider(t *changeSet, d *delta) {
	if d.depends && computed.OriginOf(d.kind) == computed.Providers {
		d.privateUnknown = true
	}
	g := m.find(schema.ClassGroup, d.holder)
	if g == nil || !d.deleted && !d.privateUnknown && !hasValueOf(computed.Providers, d.private) {
		return
	}
	for _, id := range g.list {
		if x := m.find(schema.ClassResource, id); x != nil && contains(x.needs, d.id) && computed.OriginOf(x.kind) == computed.Providers {
			t.of(x).privateUnknown = true
		}
	}
}

// hasValueOf reports whether list has a value that an origin reads.
func hasValueOf(o computed.Origin, list []proplist.Property) bool {
	return slices.ContainsFunc(list, func(p proplist.Property) bool { return o.Reads(p.Name) })
}
