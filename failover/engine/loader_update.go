package engine

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/cluster/clonestore"
)

// This file turns changes of the registry into an event that holds only the objects that they touch.

// reset makes the next update read the whole configuration. Call it after changes were missed.
func (l *loader) reset() { l.stale, l.private = true, nil }

// note records the change of a key at an index, and reports whether update has work because of it.
func (l *loader) note(index uint64, o *registry.ChangeOp) bool {
	if index <= l.index || o.Key == 0 || o.Kind == registry.SecuritySet {
		return false
	}
	clones := changesDetectionTime(o) && l.noteAllClones()
	if isNetworkKey(o.Path) {
		return l.noteNetworks() || clones
	}
	if !l.invalidate(o) && !affectsFailover(o.Path) {
		return clones
	}
	top, rest, _ := strings.Cut(o.Path, `\`)
	id, below, _ := strings.Cut(rest, `\`)
	at := slices.IndexFunc(loadedClasses, func(c schema.Class) bool { return strings.EqualFold(c.Container(), top) })
	switch {
	case l.stale:
	case top == "" || strings.EqualFold(top, schema.KeyQuorum):
		l.cluster = true
	case id == "" && o.Kind != registry.KeyDeleted:
		return false // a container has no configuration; see schema.Touch
	case id != "" && strings.EqualFold(top, clonestore.KeyClones):
		l.clones[cloneKey(id)] = true
	case id == "" || at < 0:
		l.stale = true
	case loadedClasses[at] == schema.ClassResourceType && (below != "" || o.Kind == registry.KeyDeleted):
		for r := range l.referrers[idOf(schema.ClassResourceType, id)] { // they inherit its private properties
			l.dirty[idOf(schema.ClassResource, r.id)] = r.id
		}
		fallthrough
	default:
		l.dirty[idOf(loadedClasses[at], id)] = id
	}
	return true
}

// update returns the event for the changes since the last read. Its Config is nil if they touch
// nothing. The changes up to index noted were passed to note.
func (l *loader) update(tx *registry.Tx, noted uint64) (e failover.Event, err error) {
	// The snapshot may be ahead of the watch. An object from there must not be combined with cached
	// ones that have changed too: a resource that has moved would be in no group, and be stopped.
	changes, all := tx.Host().Changes(max(noted, l.index), tx.Index())
	if !all {
		l.reset()
	}
	for _, c := range changes {
		for i := range c.Ops {
			l.note(c.Index, &c.Ops[i])
		}
	}
	var touched []*read
	if !l.stale {
		if touched, err = l.readDirty(tx); err != nil {
			return e, err
		}
	}
	if l.stale {
		e.Kind = failover.EventConfig
		e.Config, err = l.config(tx)
		return e, err
	}
	clones, instances, err := l.readDirtyClones(tx)
	if err != nil {
		return e, err
	}
	e = l.nameTouched(append(touched, instances...))
	l.index, l.dirty, l.clones, l.cluster = tx.Index(), map[objectID]string{}, map[string]bool{}, false
	if !e.Partial() {
		return e, nil
	}
	if e.Config, err = l.part(tx, e); err == nil {
		e.Config.Clones = clones
	}
	return e, err
}

// readDirty reads the changed objects. It returns their old and new versions, and the objects that
// see a difference through a reference. It sets stale if a node was added or removed.
func (l *loader) readDirty(tx *registry.Tx) (touched []*read, err error) {
	for id, name := range l.dirty {
		was := l.objects[id]
		now, failed := l.reread(tx, id.class, name)
		if failed != nil {
			return nil, fmt.Errorf("read %s\\%s: %w", id.class.Container(), name, failed)
		}
		if was != nil {
			l.drop(id, was)
			touched = append(touched, was)
		}
		if now != nil {
			l.put(id, now)
			touched = append(touched, now)
		}
		if was != nil && now != nil && was.id == now.id && reflect.DeepEqual(was.kind, now.kind) {
			continue // a reference yields only the id, and the defaults of a type
		}
		l.stale = l.stale || id.class == schema.ClassNode
		for o := range l.referrers[id] {
			touched = append(touched, o)
		}
	}
	return touched, nil
}

// nameTouched returns an event without Config that names objects. A resource is named by its group.
func (l *loader) nameTouched(touched []*read) failover.Event {
	e, shared := failover.Event{Kind: failover.EventConfig}, &failover.Shared{Cluster: l.cluster, Clones: slices.Sorted(maps.Keys(l.clones))}
	var resources []string
	for _, o := range touched {
		switch {
		case o.group != nil:
			e.Only = append(e.Only, o.id)
			resources = append(resources, o.members...) // another group may list them too
		case o.resource != nil:
			resources = append(resources, o.id)
		case o.node != nil:
			shared.Cluster = true
		case o.set != nil:
			shared.Sets = append(shared.Sets, o.id)
		case o.rule != nil:
			shared.Rules = append(shared.Rules, o.id)
		}
	}
	for _, r := range resources {
		for _, g := range l.holders[registry.FoldName(r)] {
			e.Only = append(e.Only, l.objects[objectID{schema.ClassGroup, g}].id)
		}
	}
	for _, ids := range []*[]string{&e.Only, &shared.Sets, &shared.Rules} {
		slices.Sort(*ids)
		*ids = slices.Compact(*ids)
	}
	if shared.Cluster || len(shared.Sets)+len(shared.Rules)+len(shared.Clones) > 0 {
		e.Shared = shared
	}
	return e
}

// part returns the configuration of the objects that a partial event names.
func (l *loader) part(tx *registry.Tx, e failover.Event) (c *failover.Config, err error) {
	objects := map[objectID]*read{}
	add := func(class schema.Class, names []string) {
		for _, name := range names {
			if id := idOf(class, name); l.objects[id] != nil {
				objects[id] = l.objects[id]
			}
		}
	}
	shared := cmp.Or(e.Shared, &failover.Shared{})
	add(schema.ClassGroup, e.Only)
	add(schema.ClassGroupSet, shared.Sets)
	add(schema.ClassAffinityRule, shared.Rules)
	var cluster failover.ClusterConfig
	if shared.Cluster {
		maps.Copy(objects, l.nodes)
		if cluster, err = clusterConfig(tx, l.instead[changed("", "")]); err != nil {
			return nil, err
		}
	}
	c = l.assemble(objects)
	c.Cluster = cluster
	return c, l.addPrivate(tx, c)
}
