package state

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/host/fallback"
	"clusd/opnums/admin"
)

// maxAge is how long a snapshot is reused without any change. A quarantine ends without one.
const maxAge = time.Second

// Prefixes of the engine's volatile records. The ID of the object follows.
const (
	groupRecord    = "f/g/"
	resourceRecord = "f/r/"
	statusRecord   = "f/s/"
)

// Cache keeps the latest Snapshot for all clients. It has no goroutine: each caller brings it up to
// date with its own session. It is safe for concurrent use.
type Cache struct {
	db     *clusdb.DB
	engine admin.Engine

	mu       sync.Mutex // guards the following; held while a snapshot is read
	snapshot *Snapshot
	index    uint64 // the snapshot has all changes up to here; 0 before the first
	read     time.Time
}

// NewCache returns an empty cache.
func NewCache(db *clusdb.DB, engine admin.Engine) *Cache {
	return &Cache{db: db, engine: engine, snapshot: emptySnapshot()}
}

// Current returns a snapshot with all changes that were complete when s was admitted for reading.
// While no object changes, it returns the same pointer.
func (c *Cache) Current(s *admin.Session) (*Snapshot, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed, index := c.changes()
	if index == c.index && !changed.all && time.Since(c.read) < maxAge {
		return c.snapshot, nil
	}
	var next Snapshot
	if err := Read(s, c.engine, func(r *Reader) { next = c.snapshot.reread(r, changed) }); err != nil {
		return nil, err
	}
	if c.index, c.read = index, time.Now(); next != *c.snapshot {
		c.snapshot = &next
	}
	return c.snapshot, nil
}

// stale names the groups and resources that must be read again.
type stale struct {
	all   bool
	names bool            // an object was renamed or deleted
	ids   map[string]bool // folded
}

func (s *stale) has(id string) bool { return s.all || len(s.ids) > 0 && s.ids[registry.FoldName(id)] }

// hasGroup is has for a group, which also holds the names of its providers and leaders. While it
// is pending, it holds the progress that its guests report.
func (s *stale) hasGroup(g *Group) bool {
	if g.State == "Pending" && slices.ContainsFunc(g.Resources, s.has) {
		return true
	}
	return s.has(g.ID) || s.names && (len(g.DependsOn)+len(g.Follows) > 0 || g.DependsOnSet != "")
}

// changes returns what has changed since the snapshot, and the index up to which it has looked.
func (c *Cache) changes() (*stale, uint64) {
	if c.index == 0 {
		return &stale{all: true}, c.db.Stable()
	}
	w := c.db.Watch(c.index)
	defer w.Close()
	noWait, cancel := context.WithCancel(context.Background())
	cancel()
	s := &stale{ids: map[string]bool{}}
	for {
		change, err := w.Next(noWait)
		if err == context.Canceled { //nolint:errorlint // as the context returns it
			return s, w.Index()
		}
		if err != nil {
			c.db.Fallbacks().Add(fallback.Snapshot)
			return &stale{all: true}, c.db.Stable()
		}
		for i := range change.Ops {
			s.add(&change.Ops[i])
		}
	}
}

func (s *stale) add(op *registry.ChangeOp) {
	switch op.Kind { //nolint:exhaustive // the other kinds have the path of a key, or none
	case registry.VolatilesCleared:
		s.all = true
	case registry.VolatileSet, registry.VolatileDeleted:
		for _, prefix := range []string{groupRecord, resourceRecord, statusRecord} {
			if id, ok := strings.CutPrefix(op.Value.Name, prefix); ok {
				s.ids[registry.FoldName(id)] = true
			}
		}
	default:
		s.names = s.names || op.Kind == registry.KeyDeleted || registry.SameName(op.Value.Name, schema.ValName)
		class, rest, _ := strings.Cut(op.Path, `\`)
		if id, _, _ := strings.Cut(rest, `\`); registry.SameName(class, schema.KeyGroups) || registry.SameName(class, schema.KeyResources) {
			s.ids[registry.FoldName(id)] = true
		}
	}
}

// reread returns the snapshot as r sees it. Classes with few objects are always read in full.
func (s *Snapshot) reread(r *Reader, changed *stale) Snapshot {
	next := Snapshot{
		Cluster:       r.Cluster(),
		ResourceTypes: s.ResourceTypes.rereadAll(r, schema.ClassResourceType, r.ResourceType),
		Nodes:         s.Nodes.rereadAll(r, schema.ClassNode, r.Node),
		Networks:      s.Networks.rereadAll(r, schema.ClassNetwork, r.Network),
		Interfaces:    s.Interfaces.rereadAll(r, schema.ClassNetInterface, r.Interface),
	}
	// Groups and resources name nodes. The owner of a group that was never placed depends on their states.
	members := slices.EqualFunc(s.Nodes.items, next.Nodes.items, func(a, b *item[Node]) bool { return a.id == b.id && a.value.Name == b.value.Name })
	states := slices.EqualFunc(s.Nodes.items, next.Nodes.items, func(a, b *item[Node]) bool { return a.value.State == b.value.State })
	next.Groups = s.Groups.reread(r, schema.ClassGroup, func(o admin.Named, old *Group) *Group {
		if old != nil && members && states && !changed.hasGroup(old) {
			return nil
		}
		return new(r.Group(o))
	})
	groupOf := make(map[string]*Group, len(s.Resources.items))
	for g := range next.Groups.All() {
		for _, id := range g.Resources {
			groupOf[id] = g
		}
	}
	next.Resources = s.Resources.reread(r, schema.ClassResource, func(o admin.Named, old *Resource) *Resource {
		g := groupOf[o.ID]
		if g == nil { // a client has edited the registry
			g = &Group{}
		}
		if old != nil && members && old.GroupID == g.ID && old.Group == g.Name && !changed.has(o.ID) {
			return nil
		}
		return new(r.member(o, g.ID, g.Name))
	})
	return next
}
