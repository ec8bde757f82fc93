package state

import (
	"bytes"
	"encoding/json"
	"iter"
	"slices"

	"clusd/clusdb/schema"
	"clusd/opnums/admin"
)

// item is an object with its encoding. It is immutable, and is replaced only if the encoding
// changes, so equal pointers mean an unchanged object.
type item[T any] struct {
	id      string
	value   T
	encoded []byte
}

// Table holds the objects of one class, in the order of the database.
type Table[T any] struct {
	items []*item[T]
	byID  map[string]*item[T]
}

// All yields the objects. The caller must not modify them.
func (t *Table[T]) All() iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for _, it := range t.items {
			if !yield(&it.value) {
				return
			}
		}
	}
}

// Get returns the object with an ID, or nil. The caller must not modify it.
func (t *Table[T]) Get(id string) *T {
	if it := t.byID[id]; it != nil {
		return &it.value
	}
	return nil
}

// JSON returns the objects for which keep returns true, as an array.
func (t *Table[T]) JSON(keep func(*T) bool) json.RawMessage {
	return appendItems(nil, slices.DeleteFunc(slices.Clone(t.items), func(it *item[T]) bool { return !keep(&it.value) }))
}

func appendItems[T any](b []byte, items []*item[T]) []byte {
	b = append(b, '[')
	for i, it := range items {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, it.encoded...)
	}
	return append(b, ']')
}

// reread returns the table as r sees it. read gets each object's former value, or nil, and returns
// nil if that is still valid. A table without changes is returned as it is.
func (t *Table[T]) reread(r *Reader, class schema.Class, read func(o admin.Named, old *T) *T) *Table[T] {
	list, err := r.session.List(class)
	r.check(err)
	items := make([]*item[T], 0, len(list))
	for _, o := range list {
		it := t.byID[o.ID]
		if value := read(o, t.Get(o.ID)); value != nil {
			encoded, failed := json.Marshal(value)
			if r.check(failed); it == nil || !bytes.Equal(it.encoded, encoded) {
				it = &item[T]{o.ID, *value, encoded}
			}
		}
		items = append(items, it)
	}
	if slices.Equal(items, t.items) {
		return t
	}
	next := &Table[T]{items, make(map[string]*item[T], len(items))}
	for _, it := range items {
		next.byID[it.id] = it
	}
	return next
}

// rereadAll is reread for a class with few objects.
func (t *Table[T]) rereadAll(r *Reader, class schema.Class, read func(admin.Named) T) *Table[T] {
	return t.reread(r, class, func(o admin.Named, _ *T) *T { return new(read(o)) })
}

// Snapshot holds all objects. It is immutable.
type Snapshot struct {
	Cluster       Cluster
	Groups        *Table[Group]
	Resources     *Table[Resource]
	ResourceTypes *Table[ResourceType]
	Nodes         *Table[Node]
	Networks      *Table[Network]
	Interfaces    *Table[Interface]
}

func emptySnapshot() *Snapshot {
	return &Snapshot{
		Groups: new(Table[Group]), Resources: new(Table[Resource]), ResourceTypes: new(Table[ResourceType]),
		Nodes: new(Table[Node]), Networks: new(Table[Network]), Interfaces: new(Table[Interface]),
	}
}

// JSON returns the snapshot in the schema State.
func (s *Snapshot) JSON() json.RawMessage { return s.encode(emptySnapshot(), true) }

// ChangeSince returns the difference from an earlier snapshot in the schema Change.
func (s *Snapshot) ChangeSince(old *Snapshot) json.RawMessage { return s.encode(old, false) }

// encoder builds a JSON object from parts that are already encoded.
type encoder struct {
	b       []byte
	full    bool // write empty lists too
	deleted map[string][]string
}

func (e *encoder) key(name string) {
	if len(e.b) > 1 {
		e.b = append(e.b, ',')
	}
	e.b = append(e.b, `"`+name+`":`...)
}

func (e *encoder) field(name string, v any) {
	encoded, _ := json.Marshal(v) // strings and booleans cannot fail
	e.key(name)
	e.b = append(e.b, encoded...)
}

func (s *Snapshot) encode(old *Snapshot, full bool) []byte {
	e := &encoder{b: []byte{'{'}, full: full, deleted: map[string][]string{}}
	if full || s.Cluster != old.Cluster {
		e.field("cluster", s.Cluster)
	}
	s.Groups.encode(e, "groups", old.Groups)
	s.Resources.encode(e, "resources", old.Resources)
	s.ResourceTypes.encode(e, "resourceTypes", old.ResourceTypes)
	s.Nodes.encode(e, "nodes", old.Nodes)
	s.Networks.encode(e, "networks", old.Networks)
	s.Interfaces.encode(e, "interfaces", old.Interfaces)
	if len(e.deleted) > 0 {
		e.field("deleted", e.deleted)
	}
	return append(e.b, '}')
}

func (t *Table[T]) encode(e *encoder, name string, old *Table[T]) {
	if t == old {
		return
	}
	changed := slices.DeleteFunc(slices.Clone(t.items), func(it *item[T]) bool { return old.byID[it.id] == it })
	if len(changed) > 0 || e.full {
		e.key(name)
		e.b = appendItems(e.b, changed)
	}
	for _, it := range old.items {
		if t.byID[it.id] == nil {
			e.deleted[name] = append(e.deleted[name], it.id)
		}
	}
}
