package admin

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/google/btree"

	"clusd/clusdb/registry"
)

// entry is one object in a catalog. It is immutable.
type entry struct {
	id      string
	key     registry.KeyID
	changed uint64 // registry.KeyInfo.Changed at the time of the read
	name    string
	kind    string   // the type name of a resource
	members []string // the resource IDs of a group, or the group IDs of a group set

	providers []string // the groups and the set that a group depends on, and perhaps some that it did earlier
	clones    []string // the names of the clones that a group needs
	leaders   []string // the IDs of the groups and roles that a group follows

	substituted bool   // the stored name is invalid, and name is its substitute
	storedName  string // if substituted, the stored name up to its first NUL
}

// catalog is a cached list of the objects of one class, ordered by ID. It is valid while the
// container key of the class is unchanged. Code that creates, deletes or renames an object, changes
// its members or gives a group a provider must call schema.Touch. One read then validates the
// cache, regardless of the number of objects and of unrelated writes.
//
// A sealed catalog is immutable. Its trees are copied on write, so the next version shares most of
// its memory.
type catalog struct {
	top     registry.KeyID
	changed uint64
	validAt atomic.Uint64 // a recent index at which it was valid

	// upgraded is set if all nodes had registry.SecretsVersion when its first version was read. Older
	// nodes make a group depend on a set without invalidating the catalog.
	upgraded bool

	cloning sync.Mutex // a tree must not be cloned concurrently
	ordered *btree.BTreeG[*entry]
	links   *btree.BTreeG[link]
}

// link leads from a name or an ID to an entry.
type link struct {
	role   role
	folded string
	entry  *entry // nil sorts last
}

// role says what the text of a link is to its entry.
type role uint8

const (
	roleID role = iota
	roleName
	roleMember
	roleProvider
	roleStoredName
	roleClone
	roleLeader
	roleType
)

func compareEntries(a, b *entry) int { return registry.CompareNames(a.id, b.id) }

func linkLess(a, b link) bool {
	if c := cmp.Or(cmp.Compare(a.role, b.role), strings.Compare(a.folded, b.folded)); c != 0 {
		return c < 0
	}
	return a.entry != nil && (b.entry == nil || compareEntries(a.entry, b.entry) < 0)
}

func newCatalog() *catalog {
	const degree = 8 // small nodes make a copy on write cheap
	return &catalog{
		ordered: btree.NewG(degree, func(a, b *entry) bool { return compareEntries(a, b) < 0 }),
		links:   btree.NewG(degree, linkLess),
	}
}

// emptyCatalog returns the shared catalog without objects.
var emptyCatalog = sync.OnceValue(newCatalog)

// clone returns a copy that may be changed until it is sealed.
func (cat *catalog) clone() *catalog {
	cat.cloning.Lock()
	defer cat.cloning.Unlock()
	return &catalog{ordered: cat.ordered.Clone(), links: cat.links.Clone(), upgraded: cat.upgraded}
}

// seal records the container key and the index that a finished catalog shows.
func (cat *catalog) seal(top registry.KeyInfo, index uint64) {
	cat.top, cat.changed = top.ID, top.Changed
	cat.validAt.Store(index)
}

// links returns all links to an entry.
func (e *entry) links() []link {
	list := []link{{roleID, registry.FoldName(e.id), e}, {roleName, registry.FoldName(e.name), e}}
	if e.storedName != "" {
		list = append(list, link{roleStoredName, registry.FoldName(e.storedName), e})
	}
	if e.kind != "" {
		list = append(list, link{roleType, registry.FoldName(e.kind), e})
	}
	for _, id := range e.members {
		list = append(list, link{roleMember, registry.FoldName(id), e})
	}
	for _, id := range e.providers {
		list = append(list, link{roleProvider, registry.FoldName(id), e})
	}
	for _, name := range e.clones {
		list = append(list, link{roleClone, registry.FoldName(name), e})
	}
	for _, id := range e.leaders {
		list = append(list, link{roleLeader, registry.FoldName(id), e})
	}
	return list
}

func (cat *catalog) add(e *entry) {
	cat.ordered.ReplaceOrInsert(e)
	for _, l := range e.links() {
		cat.links.ReplaceOrInsert(l)
	}
}

// remove removes the object with the given ID, if there is one.
func (cat *catalog) remove(id string) {
	if e, ok := cat.id(id); ok {
		cat.ordered.Delete(e)
		for _, l := range e.links() {
			cat.links.Delete(l)
		}
	}
}

// entries yields all objects, ordered by ID.
func (cat *catalog) entries() iter.Seq[*entry] {
	return func(yield func(*entry) bool) { cat.ordered.Ascend(yield) }
}

// linked yields the entries that a text leads to, from the last ID to the first.
func (cat *catalog) linked(r role, text string) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		last := link{role: r, folded: registry.FoldName(text)}
		cat.links.DescendLessOrEqual(last, func(l link) bool { return l.role == r && l.folded == last.folded && yield(l.entry) })
	}
}

// follow returns the entry that a text leads to. Only a client that edits the registry can cause
// several, and the one with the last ID then counts.
func (cat *catalog) follow(r role, text string) (*entry, bool) {
	for e := range cat.linked(r, text) {
		return e, true
	}
	return nil, false
}

// find returns the object with the given name or ID. Names are tried first; no name can equal
// another object's ID. An invalid name that an earlier release stored is tried last.
func (cat *catalog) find(name string) (*entry, bool) {
	if e, ok := cat.follow(roleName, name); ok {
		return e, true
	}
	if e, ok := cat.id(name); ok {
		return e, true
	}
	return cat.follow(roleStoredName, name)
}

// id returns the object with the given ID.
func (cat *catalog) id(id string) (*entry, bool) { return cat.follow(roleID, id) }

// holderOf returns the group of a resource, or the group set of a group.
func (cat *catalog) holderOf(id string) (*entry, bool) { return cat.follow(roleMember, id) }

// dependents yields at least the groups that depend on the group or set with the given ID.
func (cat *catalog) dependents(id string) iter.Seq[*entry] { return cat.linked(roleProvider, id) }

// ofType returns the resources of a type, ordered by ID.
func (cat *catalog) ofType(name string) []*entry {
	list := slices.Collect(cat.linked(roleType, name))
	slices.Reverse(list)
	return list
}

// taken reports whether name is the name or ID of an object other than the one with the given ID.
func (cat *catalog) taken(name, id string) bool {
	e, ok := cat.find(name)
	return ok && !registry.SameName(e.id, id)
}
