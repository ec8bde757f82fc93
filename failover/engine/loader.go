package engine

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
)

// loader reads the configuration and caches its objects. After config, the planner passes every
// change to note, and update then reads only the groups that have changed.
type loader struct {
	seen    map[registry.KeyID]*read
	objects map[objectID]*read
	holders map[string][]string         // the groups that list a resource; all ids are folded
	named   map[string]int              // by folded group id: how many groups, sets and rules refer to it
	private map[objectID]private        // of groups and resources; see invalidate
	instead map[string][]registry.Value // what-if overrides of stored values, keyed by changed(class, id)

	cloneNeeds      map[string][]string // by clone: the clones that its instances need
	cloneConditions map[string][]string // by clone: the conditions that the nodes of its instances must meet

	keys  map[string]registry.KeyID // of groups and resources, by id
	known map[registry.KeyID]uint64 // the last change of each key that the planner's state reflects

	index uint64              // of the snapshot that was read last
	dirty map[objectID]string // groups and resources that have changed since, with their key names
	stale bool                // anything else has changed
}

// objectID identifies an object, ignoring case.
type objectID struct {
	class  schema.Class
	folded string
}

func idOf(class schema.Class, id string) objectID { return objectID{class, registry.FoldName(id)} }

// config reads the whole configuration.
func (l *loader) config(tx *registry.Tx) (*failover.Config, error) {
	next := loader{
		seen: make(map[registry.KeyID]*read), objects: map[objectID]*read{}, holders: map[string][]string{}, named: map[string]int{},
		keys: map[string]registry.KeyID{}, known: make(map[registry.KeyID]uint64), dirty: map[objectID]string{},
		private: l.private, instead: l.instead, index: tx.Index(),
	}
	for _, class := range []schema.Class{
		schema.ClassNode, schema.ClassGroup, schema.ClassResource, schema.ClassResourceType, schema.ClassGroupSet, schema.ClassAffinityRule,
	} {
		top, err := tx.OpenKey(registry.Root, class.Container())
		if errors.Is(err, registry.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for k, err := range tx.SubKeys(top) {
			if err != nil {
				return nil, err
			}
			if tooLong(class, k.Name) {
				continue
			}
			o, err := l.object(tx, class, k)
			if err != nil {
				return nil, fmt.Errorf("read %s\\%s: %w", class.Container(), k.Name, err)
			}
			next.put(idOf(class, k.Name), o)
		}
	}
	var err error
	if next.cloneNeeds, err = loadCloneNeeds(tx); err != nil {
		return nil, err
	}
	*l = next
	c := l.assemble()
	if c.Cluster, err = clusterConfig(tx, l.instead[changed("", "")]); err != nil {
		return nil, err
	}
	if c.Clones, err = loadClones(tx); err != nil {
		return nil, err
	}
	if err = l.loadCloneConditions(tx, c); err != nil {
		return nil, err
	}
	return c, l.addPrivate(tx, c)
}

// tooLong reports whether an id does not fit into a record name. No plan with that object could be
// committed.
func tooLong(class schema.Class, id string) bool {
	return (class == schema.ClassGroup || class == schema.ClassResource) && len(id) > registry.MaxVolatileName-len(groupsAt)
}

// put adds an object to the cache.
func (l *loader) put(id objectID, o *read) {
	l.objects[id], l.seen[o.key], l.known[o.key] = o, o, o.changed
	if o.group != nil || o.resource != nil {
		l.keys[o.id] = o.key
	}
	for _, r := range o.members {
		r = registry.FoldName(r)
		l.holders[r] = append(l.holders[r], id.folded)
	}
	for _, g := range o.namedGroups() {
		l.named[registry.FoldName(g)]++
	}
}

// drop undoes put.
func (l *loader) drop(id objectID, o *read) {
	delete(l.objects, id)
	delete(l.seen, o.key)
	delete(l.known, o.key)
	if l.keys[o.id] == o.key {
		delete(l.keys, o.id)
	}
	for _, r := range o.members {
		r = registry.FoldName(r)
		if l.holders[r] = slices.DeleteFunc(l.holders[r], func(g string) bool { return g == id.folded }); len(l.holders[r]) == 0 {
			delete(l.holders, r)
		}
	}
	for _, g := range o.namedGroups() {
		g = registry.FoldName(g)
		if l.named[g]--; l.named[g] == 0 {
			delete(l.named, g)
		}
	}
}

// namedGroups returns the groups that an object refers to.
func (o *read) namedGroups() []string {
	switch {
	case o.group != nil:
		return slices.Concat(o.group.DependsOn, o.group.Follows)
	case o.set != nil:
		return o.set.Groups
	case o.rule != nil:
		return o.rule.Groups
	}
	return nil
}

// reset makes the next update read the whole configuration. Call it after changes were missed.
func (l *loader) reset() { l.stale, l.private = true, nil }

// note records the change of a key at an index, and reports whether update has work because of it.
func (l *loader) note(index uint64, o *registry.ChangeOp) bool {
	if index <= l.index || o.Key == 0 || o.Kind == registry.SecuritySet || !l.invalidate(o) && !affectsFailover(o.Path) {
		return false
	}
	top, rest, _ := strings.Cut(o.Path, `\`)
	id, _, _ := strings.Cut(rest, `\`)
	value := o.Kind == registry.ValueSet || o.Kind == registry.ValueDeleted
	switch {
	case l.stale:
	case id == "" && value && top != "" && !strings.EqualFold(top, schema.KeyQuorum):
		return false // a container has no configuration; see schema.Touch
	case id != "" && strings.EqualFold(top, schema.KeyGroups):
		l.dirty[idOf(schema.ClassGroup, id)] = id
	case id != "" && strings.EqualFold(top, schema.KeyResources):
		l.dirty[idOf(schema.ClassResource, id)] = id
	default:
		l.stale = true
	}
	return true
}

// update returns the event for the changes since the last read. Its Config is nil if they affect no
// group. The changes up to index noted were passed to note.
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
	e.Kind = failover.EventConfig
	if !l.stale {
		if e.Only, err = l.readDirty(tx); err != nil {
			return e, err
		}
	}
	switch {
	case l.stale:
		e.Only = nil
		e.Config, err = l.config(tx)
	case len(e.Only) > 0:
		e.Config = &failover.Config{Groups: map[string]*failover.GroupConfig{}, Resources: map[string]*failover.ResourceConfig{}}
		for _, id := range e.Only {
			if o := l.objects[idOf(schema.ClassGroup, id)]; o != nil {
				l.addGroup(e.Config, o)
			}
		}
		err = l.addPrivate(tx, e.Config)
	}
	return e, err
}

// readDirty reads the changed groups and resources, and returns the ids of the affected groups. It
// sets stale if a group was created or deleted that other objects refer to.
func (l *loader) readDirty(tx *registry.Tx) ([]string, error) {
	affected := map[string]bool{}
	var resources []string // folded; their groups are affected
	for id, name := range l.dirty {
		was := l.objects[id]
		now, err := l.reread(tx, id.class, name)
		if err != nil {
			return nil, fmt.Errorf("read %s\\%s: %w", id.class.Container(), name, err)
		}
		if was != nil {
			l.drop(id, was)
		}
		if now != nil {
			l.put(id, now)
		}
		if id.class == schema.ClassResource {
			resources = append(resources, id.folded)
			continue
		}
		l.stale = l.stale || l.named[id.folded] > 0 && (was == nil || now == nil || was.id != now.id)
		for _, o := range []*read{was, now} {
			if o != nil {
				affected[o.id] = true
				for _, r := range o.members { // another group may list it too
					resources = append(resources, registry.FoldName(r))
				}
			}
		}
	}
	for _, r := range resources {
		for _, g := range l.holders[r] {
			affected[l.objects[objectID{schema.ClassGroup, g}].id] = true
		}
	}
	l.index, l.dirty = tx.Index(), map[objectID]string{}
	return slices.Sorted(maps.Keys(affected)), nil
}

// reread returns the current version of an object, or nil if it does not exist.
func (l *loader) reread(tx *registry.Tx, class schema.Class, id string) (*read, error) {
	key, err := tx.OpenKey(registry.Root, class.Container()+`\`+id)
	if errors.Is(err, registry.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	info, err := tx.Key(key)
	if err != nil || tooLong(class, info.Name) {
		return nil, err
	}
	return l.object(tx, class, registry.SubKey{ID: key, Name: info.Name, Changed: info.Changed})
}

// assemble links all cached objects into a configuration.
func (l *loader) assemble() *failover.Config {
	c := &failover.Config{
		Nodes: map[uint32]*failover.NodeConfig{}, Groups: map[string]*failover.GroupConfig{},
		Resources: map[string]*failover.ResourceConfig{}, Sets: map[string]*failover.SetConfig{}, Rules: map[string]*failover.RuleConfig{},
	}
	for _, o := range l.objects {
		switch {
		case o.node != nil:
			// The id must be canonical, or a key that a client has named "01" could replace node 1.
			if n, err := strconv.ParseUint(o.id, 10, 32); err == nil && o.id == strconv.FormatUint(n, 10) {
				c.Nodes[uint32(n)] = o.node
			}
		case o.group != nil:
			l.addGroup(c, o)
		case o.set != nil:
			s := *o.set
			s.Groups, s.DependsOn = l.resolve(schema.ClassGroup, s.Groups), l.resolve(schema.ClassGroupSet, s.DependsOn)
			c.Sets[o.id] = &s
		case o.rule != nil:
			r := *o.rule
			r.Groups = l.resolve(schema.ClassGroup, r.Groups)
			c.Rules[o.id] = &r
		}
	}
	return c
}

// addGroup adds a group and its members to a configuration. A resource that several groups list
// belongs to the first of them. One that no group lists is in no configuration.
func (l *loader) addGroup(c *failover.Config, o *read) {
	g := *o.group
	g.DependsOn, g.DependsOnSet = l.resolve(schema.ClassGroup, g.DependsOn), ""
	if set := l.objects[idOf(schema.ClassGroupSet, o.group.DependsOnSet)]; set != nil {
		g.DependsOnSet = set.id
	}
	g.Follows = l.leaders(g.Follows)
	c.Groups[o.id] = &g
	earlier := func(other string) bool {
		return registry.CompareNames(l.objects[objectID{schema.ClassGroup, other}].id, o.id) < 0
	}
	for _, name := range o.members {
		id := idOf(schema.ClassResource, name)
		if member := l.objects[id]; member != nil && !slices.ContainsFunc(l.holders[id.folded], earlier) {
			r := l.resource(member)
			if r.Group = o.id; member.inherits {
				r.Online = g.Online
			}
			c.Resources[member.id] = r
			g.NeedsClones = slices.Concat(g.NeedsClones, l.cloneNeeds[r.Clone])
		}
	}
}

// resource returns the configuration of a resource with its providers and the defaults of its type.
func (l *loader) resource(o *read) *failover.ResourceConfig {
	r := *o.resource
	r.Providers = slices.Clone(r.Providers)
	for i := range r.Providers {
		r.Providers[i] = l.resolve(schema.ClassResource, r.Providers[i])
	}
	if t := l.objects[idOf(schema.ClassResourceType, r.Type)]; t != nil {
		if t.kind.pending != 0 && !o.pending {
			r.PendingTimeout = t.kind.pending
		}
		r.PossibleOwners = intersect(r.PossibleOwners, t.kind.nodes)
	}
	return &r
}

// resolve maps references to ids, ignoring case, and drops those of missing objects.
func (l *loader) resolve(class schema.Class, list []string) []string {
	var out []string
	for _, name := range list {
		if o := l.objects[idOf(class, name)]; o != nil {
			out = append(out, o.id)
		}
	}
	return out
}
