package admin

import (
	"fmt"
	"slices"

	"clusd/clusdb"
	"clusd/opnums/win32"
)

// startOrder says which groups wait for which others when they start, and over which sets ([MS-CMRP] 3.1.1.1.4, 3.1.1.1.5; package failover,
// missingProvider). All ids are folded.
type startOrder struct {
	needs   map[string][]string // what a group or a set depends on
	members map[string][]string // of sets; groups have no entry
	holder  map[string]string   // of groups: their set
	global  []string            // sets that all groups wait for which are in no global set
}

func (s *Session) startOrder(tx *clusdb.Tx) (*startOrder, error) {
	groups, err := s.catalog(tx, clusdb.ClassGroup)
	if err != nil {
		return nil, err
	}
	sets, err := s.catalog(tx, clusdb.ClassGroupSet)
	if err != nil {
		return nil, err
	}
	o := &startOrder{needs: map[string][]string{}, members: map[string][]string{}, holder: map[string]string{}}
	for _, e := range slices.Concat(groups.list, sets.list) {
		needs, err := providers(tx, &e)
		if err != nil {
			return nil, err
		}
		set, err := providerSet(tx, &e)
		if err != nil {
			return nil, err
		}
		o.needs[clusdb.FoldName(e.id)] = foldAll(append(needs, set...))
	}
	for i := range sets.list {
		gs := &sets.list[i]
		global, err := tx.DWord(gs.key, clusdb.ValIsGlobal, 0)
		if err != nil {
			return nil, err
		}
		id := clusdb.FoldName(gs.id)
		if global != 0 {
			o.global = append(o.global, id)
		}
		o.members[id] = nil
		for _, g := range foldAll(gs.members) {
			o.put(g, id)
		}
	}
	return o, nil
}

func foldAll(ids []string) []string {
	folded := make([]string, len(ids))
	for i, id := range ids {
		folded[i] = clusdb.FoldName(id)
	}
	return folded
}

// put puts a group into a set, and out of the one that it is in.
func (o *startOrder) put(group, set string) {
	o.take(group)
	o.members[set], o.holder[group] = append(o.members[set], group), set
}

// take takes a group out of the set that it is in.
func (o *startOrder) take(group string) {
	if old, ok := o.holder[group]; ok {
		o.members[old] = without(o.members[old], group)
		delete(o.holder, group)
	}
}

// waits lists what a group or a set waits for directly. A set is there when its groups are.
func (o *startOrder) waits(id string) []string {
	list := slices.Concat(o.needs[id], o.members[id])
	if set := o.holder[id]; set != "" {
		list = append(list, o.needs[set]...)
	}
	if _, isSet := o.members[id]; !isSet && !slices.Contains(o.global, o.holder[id]) {
		list = append(list, o.global...)
	}
	return list
}

// mayWait refuses that some objects wait for others which, over whatever way, wait for them.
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

// mayJoin refuses groups the place that they have now, in a set or out of a global one, if what they wait for there waits for them.
func (o *startOrder) mayJoin(groups []string) error {
	for _, g := range groups {
		if err := o.mayWait([]string{g}, o.waits(g)); err != nil {
			return err
		}
	}
	return nil
}

// mayLeave is mayJoin for groups that leave a global set, with the one code that fits of those that the methods have.
func (o *startOrder) mayLeave(groups []string) error {
	if o.mayJoin(groups) != nil {
		return cycleError(win32.ErrDirNotEmpty)
	}
	return nil
}

// inCircle refuses with the code that a method has for it.
func cycleError(code win32.Status) error {
	return fmt.Errorf("groups would wait for each other when they start: %w", code)
}

// mayBeGlobal refuses that a set becomes global for which a group waits that is not in a global one: it would wait for the set. Nor may a set
// cease to be global on which a global one depends.
func (s *Session) mayBeGlobal(tx *clusdb.Tx, gs *entry, global bool) error {
	o, err := s.startOrder(tx)
	id := clusdb.FoldName(gs.id)
	if err != nil || slices.Contains(o.global, id) == global {
		return err
	}
	if global {
		o.global = append(o.global, id)
		return o.mayWait([]string{id}, o.waits(id))
	}
	o.global = without(o.global, id)
	if slices.ContainsFunc(o.global, func(other string) bool { return slices.Contains(o.needs[other], id) }) {
		return win32.ErrInvalidParameter
	}
	return o.mayJoin(o.members[id])
}
