package engine

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon/types"
)

// loader reads the configuration and caches its objects. After config, the planner passes every
// change to note, and update then reads only the objects that have changed.
type loader struct {
	seen      map[registry.KeyID]*read
	objects   map[objectID]*read
	holders   map[string][]string         // the groups that list a resource; all ids are folded
	referrers map[objectID]map[*read]bool // the objects that refer to one, which need not exist
	private   map[objectID]private        // of groups and resources; see invalidate
	instead   map[string][]registry.Value // what-if overrides of stored values, keyed by changed(class, id)

	cloneNeeds      map[string][]string // by clone: the clones that its instances need
	cloneConditions map[string][]string // by clone: the conditions that the nodes of its instances must meet

	networks []types.Network // nil until an address needs them

	nodes map[objectID]*read        // the nodes among objects
	keys  map[string]registry.KeyID // of groups and resources, by id
	known map[registry.KeyID]uint64 // the last change of each key that the planner's state reflects

	index   uint64              // of the snapshot that was read last
	dirty   map[objectID]string // objects that have changed since, with their key names
	cluster bool                // a value of the cluster has changed
	clones  map[string]bool     // the clones that have changed, by cloneKey
	stale   bool                // the whole configuration must be read
}

// objectID identifies an object, ignoring case.
type objectID struct {
	class  schema.Class
	folded string
}

func idOf(class schema.Class, id string) objectID { return objectID{class, registry.FoldName(id)} }

// classClone is the class of a reference to a clone. The registry has no such class.
const classClone schema.Class = 0

// loadedClasses are the classes of the objects that the loader caches.
var loadedClasses = []schema.Class{
	schema.ClassNode, schema.ClassGroup, schema.ClassResource, schema.ClassResourceType, schema.ClassGroupSet, schema.ClassAffinityRule,
}

// config reads the whole configuration.
func (l *loader) config(tx *registry.Tx) (*failover.Config, error) {
	next := loader{
		seen: make(map[registry.KeyID]*read), objects: map[objectID]*read{}, holders: map[string][]string{},
		keys: map[string]registry.KeyID{}, known: make(map[registry.KeyID]uint64), dirty: map[objectID]string{},
		referrers: map[objectID]map[*read]bool{}, nodes: map[objectID]*read{},
		cloneNeeds: map[string][]string{}, cloneConditions: map[string][]string{}, clones: map[string]bool{},
		private: l.private, instead: l.instead, index: tx.Index(),
	}
	for _, class := range loadedClasses {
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
	list, err := clonestore.List(tx)
	if err != nil {
		return nil, err
	}
	clones, err := next.loadClones(tx, list)
	if err != nil {
		return nil, err
	}
	*l = next
	c := l.assemble(l.objects)
	c.Clones = clones
	if c.Cluster, err = clusterConfig(tx, l.instead[changed("", "")]); err != nil {
		return nil, err
	}
	if c.Networks, err = readNetworks(tx); err != nil {
		return nil, err
	}
	return c, l.addPrivate(tx, c)
}

// clone returns a loader that shares only the immutable objects with l.
func (l *loader) clone() loader {
	c := loader{
		seen: maps.Clone(l.seen), objects: maps.Clone(l.objects), holders: maps.Clone(l.holders), referrers: maps.Clone(l.referrers),
		private: maps.Clone(l.private), cloneNeeds: maps.Clone(l.cloneNeeds), cloneConditions: maps.Clone(l.cloneConditions),
		nodes: maps.Clone(l.nodes), keys: maps.Clone(l.keys), known: maps.Clone(l.known), dirty: maps.Clone(l.dirty), clones: maps.Clone(l.clones),
		networks: l.networks, index: l.index, cluster: l.cluster, stale: l.stale,
	}
	for id, groups := range c.holders {
		c.holders[id] = slices.Clone(groups)
	}
	for id, objects := range c.referrers {
		c.referrers[id] = maps.Clone(objects)
	}
	return c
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
	for _, to := range o.references() {
		if l.referrers[to] == nil {
			l.referrers[to] = map[*read]bool{}
		}
		l.referrers[to][o] = true
	}
	if o.node != nil {
		l.nodes[id] = o
	}
}

// drop undoes put.
func (l *loader) drop(id objectID, o *read) {
	delete(l.objects, id)
	delete(l.nodes, id)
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
	for _, to := range o.references() {
		if delete(l.referrers[to], o); len(l.referrers[to]) == 0 {
			delete(l.referrers, to)
		}
	}
}

// references returns the objects that the configuration of an object is linked with, except for
// those within a group.
func (o *read) references() (list []objectID) {
	add := func(class schema.Class, ids ...string) {
		for _, id := range ids {
			if id != "" {
				list = append(list, idOf(class, id))
			}
		}
	}
	switch {
	case o.group != nil:
		add(schema.ClassGroup, o.group.DependsOn...)
		add(schema.ClassGroup, o.group.Follows...)
		add(schema.ClassResource, o.group.Follows...)
		add(schema.ClassGroupSet, o.group.DependsOnSet)
	case o.resource != nil:
		add(schema.ClassResourceType, o.resource.Type)
		add(classClone, o.resource.Clone)
	case o.set != nil:
		add(schema.ClassGroup, o.set.Groups...)
		add(schema.ClassGroupSet, o.set.DependsOn...)
	case o.rule != nil:
		add(schema.ClassGroup, o.rule.Groups...)
	}
	return list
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

// assemble links cached objects into a configuration.
func (l *loader) assemble(objects map[objectID]*read) *failover.Config {
	c := &failover.Config{
		Nodes: map[uint32]*failover.NodeConfig{}, Groups: map[string]*failover.GroupConfig{},
		Resources: map[string]*failover.ResourceConfig{}, Sets: map[string]*failover.SetConfig{}, Rules: map[string]*failover.RuleConfig{},
	}
	for _, o := range objects {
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
