package admin

import (
	"cmp"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/win32"
)

// startOrder is the graph of which groups wait for which groups and sets when they start
// ([MS-CMRP] 3.1.1.1.4, 3.1.1.1.5; see missingProvider in package failover). All IDs are folded.
//
// It reads an object when a search reaches it. So an update depends only on the objects that could
// close a cycle, and must search before it writes their providers.
type startOrder struct {
	needs   lazyMap[[]string] // the providers of each group or set
	members lazyMap[[]string] // the groups of each set
	holder  lazyMap[string]   // the set of each group
	isSet   map[string]bool
	global  []string // the sets that every group outside a global set waits for

	// The relations of relations.go. A clone appears under the IDs of cloneID and cloneNeedsID.
	clones  lazyMap[[]string] // the clones that each group needs
	leaders lazyMap[[]string] // the groups that each group follows, or whose role it follows

	err error // of the first read that failed; every search fails from then on
}

// lazyMap is a map that reads each value on first use.
type lazyMap[V any] struct {
	known map[string]V
	read  func(id string) V
}

func newLazyMap[V any](read func(id string) V) lazyMap[V] { return lazyMap[V]{map[string]V{}, read} }

func (m lazyMap[V]) get(id string) V {
	if _, ok := m.known[id]; !ok {
		m.known[id] = m.read(id)
	}
	return m.known[id]
}

func (m lazyMap[V]) set(id string, v V) { m.known[id] = v }

// listsOf returns a map with a list for each object of some catalogs.
func listsOf(list func(e *entry) []string, catalogs ...*catalog) lazyMap[[]string] {
	return newLazyMap(func(id string) []string {
		for _, cat := range catalogs {
			if e, ok := cat.id(id); ok {
				return list(e)
			}
		}
		return nil
	})
}

func (s *Session) startOrder(tx *registry.Tx) (*startOrder, error) {
	groups, errGroups := s.catalog(tx, schema.ClassGroup)
	sets, errSets := s.catalog(tx, schema.ClassGroupSet)
	if err := cmp.Or(errGroups, errSets); err != nil {
		return nil, err
	}
	o := &startOrder{isSet: map[string]bool{}}
	o.needs = listsOf(func(e *entry) []string {
		needs, err := allProviders(tx, e)
		o.err = cmp.Or(o.err, err)
		return foldAll(needs)
	}, sets, groups)
	o.members = listsOf(func(gs *entry) []string { return foldAll(gs.members) }, sets)
	o.holder = newLazyMap(func(group string) string {
		if gs, ok := sets.holderOf(group); ok {
			return registry.FoldName(gs.id)
		}
		return ""
	})
	for gs := range sets.entries() {
		global, err := tx.DWord(gs.key, schema.ValIsGlobal, 0)
		if err != nil {
			return nil, err
		}
		id := registry.FoldName(gs.id)
		if o.isSet[id] = true; global != 0 {
			o.global = append(o.global, id)
		}
	}
	return o, o.addRelations(tx, groups)
}

// allProviders returns the groups and sets that a group or set depends on.
func allProviders(tx *registry.Tx, e *entry) ([]string, error) {
	needs, errNeeds := providers(tx, e)
	set, errSet := providerSet(tx, e)
	return append(needs, set...), cmp.Or(errNeeds, errSet)
}

// setIsProvider reports whether a group or a set depends on the set with the given ID. It must
// run in an update.
func (s *Session) setIsProvider(tx *registry.Tx, id string) (bool, error) {
	groups, errGroups := s.catalog(tx, schema.ClassGroup)
	sets, errSets := s.catalog(tx, schema.ClassGroupSet)
	if err := cmp.Or(errGroups, errSets); err != nil {
		return false, err
	}
	candidates := groups.dependents(id)
	switch {
	case !s.db.AllKnow(registry.SecretsVersion):
		candidates = groups.entries()
	case !groups.upgraded:
		return false, errStale{schema.ClassGroup, s.rereadGroups}
	}
	for _, e := range slices.AppendSeq(slices.Collect(candidates), sets.entries()) {
		if needs, err := allProviders(tx, e); err != nil || contains(needs, id) {
			return err == nil, err
		}
	}
	return false, nil
}

func foldAll(ids []string) []string {
	folded := make([]string, len(ids))
	for i, id := range ids {
		folded[i] = registry.FoldName(id)
	}
	return folded
}

// put moves a group into a set.
func (o *startOrder) put(group, set string) {
	o.take(group)
	o.members.set(set, append(o.members.get(set), group))
	o.holder.set(group, set)
	o.isSet[set] = true
}

// take removes a group from its set.
func (o *startOrder) take(group string) {
	if old := o.holder.get(group); old != "" {
		o.members.set(old, without(o.members.get(old), group))
		o.holder.set(group, "")
	}
}

// waits lists the groups and sets that a group or set waits for directly. A set waits for its
// members.
func (o *startOrder) waits(id string) []string {
	list := slices.Concat(o.needs.get(id), o.members.get(id), o.clones.get(id), o.leaders.get(id))
	if set := o.holder.get(id); set != "" {
		list = append(list, o.needs.get(set)...)
	}
	if !o.isSet[id] && !isCloneID(id) && !slices.Contains(o.global, o.holder.get(id)) {
		list = append(list, o.global...)
	}
	return list
}

// mayWait returns an error if any of others waits, directly or indirectly, for any of waiting.
func (o *startOrder) mayWait(waiting, others []string) error {
	seen := map[string]bool{}
	for todo := slices.Clone(others); len(todo) > 0; {
		id := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if slices.Contains(waiting, id) {
			return cycleError(win32.ErrInvalidParameter)
		}
		if !seen[id] {
			seen[id] = true
			todo = append(todo, o.waits(id)...)
		}
	}
	return o.err
}

// mayJoin returns an error if any of the groups is part of a cycle after it has joined a set or
// left a global set.
func (o *startOrder) mayJoin(groups []string) error {
	for _, g := range groups {
		if err := o.mayWait([]string{g}, o.waits(g)); err != nil {
			return err
		}
	}
	return nil
}

// mayLeave is mayJoin for groups that leave a global set. It returns the closest code that the
// protocol allows for those methods.
func (o *startOrder) mayLeave(groups []string) error {
	if o.mayJoin(groups) != nil {
		return cmp.Or(o.err, cycleError(win32.ErrDirNotEmpty))
	}
	return nil
}

// cycleError returns the error for a cycle, with the code that the calling method must use.
func cycleError(code win32.Status) error {
	return refusef(code, "groups would wait for each other when they start: remove one of their dependencies first")
}

// mayBeGlobal validates a change of a set's IsGlobal property. A set cannot become global if it
// waits for a group outside the global sets, because that group would then wait for it. It cannot
// stop being global while a global set depends on it.
func (s *Session) mayBeGlobal(tx *registry.Tx, gs *entry, global bool) error {
	o, err := s.startOrder(tx)
	id := registry.FoldName(gs.id)
	if err != nil || slices.Contains(o.global, id) == global {
		return err
	}
	if global {
		o.global = append(o.global, id)
		return o.mayWait([]string{id}, o.waits(id))
	}
	o.global = without(o.global, id)
	if slices.ContainsFunc(o.global, func(other string) bool { return slices.Contains(o.needs.get(other), id) }) {
		return refusef(win32.ErrInvalidParameter, "a global set depends on group set %q, so it must stay global: remove that dependency first", gs.name)
	}
	return cmp.Or(o.err, o.mayJoin(o.members.get(id)))
}
