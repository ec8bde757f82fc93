// Package claimindex finds the resource or node that has an address, a disk or another thing. It
// keeps the claims of the database in memory, and applies the rule of package claims to new
// properties, to starts and probes, and to the whole configuration.
package claimindex

import (
	"maps"
	"strings"
	"sync"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/claims"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/host/fallback"
)

// LiveFunc returns the live state of a resource, or nil.
type LiveFunc func(tx *registry.Tx, id string) (*failover.ResourceLive, error)

// Database is a node's replica, or the copy of a dry run.
type Database interface {
	Local(fn func(tx *registry.Tx) error) error
}

// Index caches the claims of a node's replica. It reads all resources on first use, and afterwards
// only those that have changed. It is safe for concurrent use.
type Index struct {
	Fallbacks *fallback.Counts // may be nil

	db   Database
	live LiveFunc

	noting   sync.Mutex // guards the next two; never held while the database is read
	noted    edits
	followed uint64 // the index of the last change that noted covers

	mu     sync.Mutex // guards the rest
	readAt uint64     // the index that the rest shows; 0 if it is invalid
	content
}

// New returns an Index of db.
func New(db Database, live LiveFunc) *Index { return &Index{db: db, live: live} }

// edits lists what has to be read again. The maps are keyed by lower-case ID.
type edits struct {
	all, nodes               bool
	resources, groups, types map[string]bool
}

// maxEdits limits the objects that are noted for an Index that is not used.
const maxEdits = 30000

// Follow passes the Index a change from a watcher. Without it, the Index reads all resources
// whenever the database has dropped the changes since its last use.
func (x *Index) Follow(c *registry.Change) {
	x.noting.Lock()
	defer x.noting.Unlock()
	x.noted.add(c)
	x.followed = c.Index
}

// Lost reports that Follow has missed changes. Call it also after opening the watcher.
func (x *Index) Lost() {
	x.noting.Lock()
	defer x.noting.Unlock()
	x.noted = edits{all: true}
}

func (e *edits) add(c *registry.Change) {
	for i := range c.Ops {
		if o := &c.Ops[i]; o.Key != 0 && !e.all {
			e.addOp(o)
		}
	}
	if len(e.resources)+len(e.groups) > maxEdits {
		*e = edits{all: true}
	}
}

func (e *edits) addOp(o *registry.ChangeOp) {
	top, rest, _ := strings.Cut(o.Path, `\`)
	id, below, _ := strings.Cut(rest, `\`)
	if id == "" {
		return
	}
	value, private := o.Kind == registry.ValueSet || o.Kind == registry.ValueDeleted, strings.EqualFold(below, schema.KeyParameters)
	named := func(names ...string) (is bool) {
		for _, name := range names {
			is = is || strings.EqualFold(name, o.Value.Name)
		}
		return is && below == ""
	}
	if e.resources == nil {
		e.resources, e.groups, e.types = map[string]bool{}, map[string]bool{}, map[string]bool{}
	}
	switch {
	case strings.EqualFold(top, schema.KeyResources):
		if private || !value || named(schema.ValName, schema.ValType, schema.ValPossibleOwners, schema.ValDependencies, clonestore.ValClone, valueRunsWith) {
			e.resources[strings.ToLower(id)] = true
		}
	case strings.EqualFold(top, schema.KeyGroups):
		if named(schema.ValContains) {
			e.groups[strings.ToLower(id)] = true
		}
	case strings.EqualFold(top, schema.KeyResourceTypes):
		if claims.Applies(id) && (private || named(valueUnique)) {
			e.types[strings.ToLower(id)] = true
		}
	case strings.EqualFold(top, schema.KeyNodes), strings.EqualFold(top, schema.KeyNetworkInterfaces):
		e.nodes = true
	}
}

// addResourcesOfTypes adds the resources that inherit from the changed types.
func (e *edits) addResourcesOfTypes(typeOf map[string]string) {
	for changed := range e.types {
		for id, kind := range typeOf {
			if strings.EqualFold(kind, changed) {
				e.resources[id] = true
			}
		}
	}
}

// View calls fn with the claims as the replica has them now, which may be later than a transaction
// of the caller. Nothing that it reads becomes a precondition of an update; see Guard.
func (x *Index) View(fn func(v *View) error) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.noting.Lock()
	todo, followed := x.noted, x.followed // taken first, so that the snapshot has all these changes
	x.noted = edits{}
	x.noting.Unlock()
	readAt := x.readAt
	x.readAt = 0
	return x.db.Local(func(tx *registry.Tx) error {
		complete := readAt != 0
		if from := max(readAt, followed); complete && from != tx.Index() {
			var changes []*registry.Change
			changes, complete = tx.Host().Changes(from, tx.Index())
			for _, c := range changes {
				todo.add(c)
			}
		}
		var err error
		if todo.all || !complete {
			if readAt != 0 {
				x.Fallbacks.Add(fallback.Claims)
			}
			err = x.readAll(tx)
		} else {
			todo.addResourcesOfTypes(x.typeOf)
			err = x.read(tx, maps.Keys(todo.groups), maps.Keys(todo.resources), todo.nodes)
		}
		if err != nil {
			return err
		}
		x.readAt = tx.Index()
		return fn(&View{content: &x.content, tx: tx, live: x.live})
	})
}

// View is the claims at one moment. It is valid only inside the function that gets it.
type View struct {
	*content
	tx   *registry.Tx
	live LiveFunc
}

// Read returns the claims as tx sees them, without a cache. All resources count as stopped.
func Read(tx *registry.Tx) (*View, error) {
	v := &View{content: new(content), tx: tx, live: func(*registry.Tx, string) (*failover.ResourceLive, error) { return nil, nil }}
	return v, v.readAll(tx)
}
