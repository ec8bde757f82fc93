package admin

import (
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/win32"
)

// startOrder is the graph of which groups wait for which groups and sets when they start
// ([MS-CMRP] 3.1.1.1.4, 3.1.1.1.5; see missingProvider in package failover). All IDs are folded.
type startOrder struct {
	needs   map[string][]string // the providers of each group or set
	members map[string][]string // the groups of each set
	holder  map[string]string   // the set of each group
	global  []string            // the sets that every group outside a global set waits for

	// The relations of relations.go. A clone appears under the IDs of cloneID and cloneNeedsID.
	clones  map[string][]string // the clones that each group needs
	leaders map[string][]string // the groups that each group follows, or whose role it follows
}

func (s *Session) startOrder(tx *registry.Tx) (*startOrder, error) {
	groups, err := s.catalog(tx, schema.ClassGroup)
	if err != nil {
		return nil, err
	}
	sets, err := s.catalog(tx, schema.ClassGroupSet)
	if err != nil {
		return nil, err
	}
	o := &startOrder{needs: map[string][]string{}, members: map[string][]string{}, holder: map[string]string{}}
	for _, e := range slices.AppendSeq(slices.Collect(groups.entries()), sets.entries()) {
		needs, err := providers(tx, e)
		if err != nil {
			return nil, err
		}
		set, err := providerSet(tx, e)
		if err != nil {
			return nil, err
		}
		o.needs[registry.FoldName(e.id)] = foldAll(append(needs, set...))
	}
	for gs := range sets.entries() {
		global, err := tx.DWord(gs.key, schema.ValIsGlobal, 0)
		if err != nil {
			return nil, err
		}
		id := registry.FoldName(gs.id)
		if global != 0 {
			o.global = append(o.global, id)
		}
		o.members[id] = nil
		for _, g := range foldAll(gs.members) {
			o.put(g, id)
		}
	}
	return o, o.addRelations(tx, groups)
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
	o.members[set], o.holder[group] = append(o.members[set], group), set
}

// take removes a group from its set.
func (o *startOrder) take(group string) {
	if old, ok := o.holder[group]; ok {
		o.members[old] = without(o.members[old], group)
		delete(o.holder, group)
	}
}

// waits lists the groups and sets that a group or set waits for directly. A set waits for its
// members.
func (o *startOrder) waits(id string) []string {
	list := slices.Concat(o.needs[id], o.members[id], o.clones[id], o.leaders[id])
	if set := o.holder[id]; set != "" {
		list = append(list, o.needs[set]...)
	}
	if _, isSet := o.members[id]; !isSet && !isCloneID(id) && !slices.Contains(o.global, o.holder[id]) {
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
	return nil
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
		return cycleError(win32.ErrDirNotEmpty)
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
	if slices.ContainsFunc(o.global, func(other string) bool { return slices.Contains(o.needs[other], id) }) {
		return refusef(win32.ErrInvalidParameter, "a global set depends on group set %q, so it must stay global: remove that dependency first", gs.name)
	}
	return o.mayJoin(o.members[id])
}
