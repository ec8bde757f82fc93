package admin

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/cluster/clonestore"
	"clusd/opnums/win32"
)

// This file keeps what a group or a clone needs on its own node: the instances of clones, and the
// groups and roles that a group follows.

// SetRelations replaces the clones that a group or a clone needs, or the leaders that a group
// follows. A group that runs elsewhere then stops, and moves to them.
func (s *Session) SetRelations(change bulk.Relations) error {
	s.ask("%s", describeRelations(&change))
	if err := s.requireAll(); err != nil {
		return err
	}
	return s.commit(relationEdit{s, &change}.apply, change.DryRun)
}

// setRelations implements control.SetRelations.
func setRelations(s *Session, change bulk.Relations) (int, error) { return 1, s.SetRelations(change) }

func describeRelations(r *bulk.Relations) string {
	var settings []string
	if r.NeedsClones != nil {
		settings = append(settings, "needsClones "+cmp.Or(strings.Join(*r.NeedsClones, " "), "none"))
	}
	if r.Follows != nil {
		settings = append(settings, "follows "+cmp.Or(strings.Join(*r.Follows, " "), "none"))
	}
	if r.DryRun {
		settings = append(settings, "dry run")
	}
	return withDetails("set relations of "+string(r.Class)+" "+r.Name, settings)
}

// Relations returns the names of the clones that a group needs, and of the groups and roles that it
// follows.
func (s *Session) Relations(group Object) (needsClones, follows []string, err error) {
	err = s.readEntry(group, func(tx *registry.Tx, g *entry) error {
		l := &lister{Session: s, tx: tx}
		needsClones, follows = slices.Clone(g.clones), l.leaderNames(g)
		return l.err
	})
	return needsClones, follows, err
}

// readRelations reads what a group waits for.
func (e *entry) readRelations(tx *registry.Tx) error {
	var errs [3]error
	e.providers, errs[0] = allProviders(tx, e)
	e.clones, errs[1] = tx.Strings(e.key, schema.ValNeedsClones)
	e.leaders, errs[2] = tx.Strings(e.key, schema.ValFollows)
	return errors.Join(errs[:]...)
}

// leaderNames returns the names of the groups and roles that a group follows. It returns the ID of
// one that a client has deleted from the registry.
func (l *lister) leaderNames(g *entry) (names []string) {
	for _, id := range g.leaders {
		ids := []string{id}
		names = append(names, slices.Concat(l.entries(schema.ClassGroup, ids), l.entries(schema.ClassResource, ids), []*entry{{name: id}})[0].name)
	}
	return names
}

// lackingClone returns a clone that c needs and that is not meant to run on a node, or "".
func (l *lister) lackingClone(c *clonestore.Clone, node uint32) string {
	for _, name := range c.NeedsClones {
		if other, err := clonestore.Find(l.tx, name); l.ok(err) && (other == nil || !other.Wants(node)) {
			return name
		}
	}
	return ""
}

// relationEdit carries out a change of relations.
type relationEdit struct {
	*Session
	change *bulk.Relations
}

// apply reads all that it needs before it writes, because writes outdate the catalogs.
func (e relationEdit) apply(tx *registry.Tx) error {
	key, self, err := e.subject(tx)
	if err != nil {
		return err
	}
	values, err := e.plan(tx, self)
	if err != nil {
		return err
	}
	return writeRelations(tx, key, values)
}

// lists returns the clones and the leaders that the change names.
func (e relationEdit) lists() (needs, follows []string) {
	return *cmp.Or(e.change.NeedsClones, new([]string)), *cmp.Or(e.change.Follows, new([]string))
}

// plan validates the change, and returns the values to store. self is the ID of its subject in a
// startOrder. The subject need not exist yet.
func (e relationEdit) plan(tx *registry.Tx, self string) (values []registry.Value, err error) {
	needs, follows := e.lists()
	adds := len(needs)+len(follows) > 0
	switch {
	case e.change.NeedsClones == nil && e.change.Follows == nil:
		return nil, nil
	case max(len(needs), len(follows)) > bulk.MaxRelations:
		return nil, e.refuse("it can have at most %d clones and as many leaders: name fewer", bulk.MaxRelations)
	case adds && !e.db.AllKnow(registry.SecretsVersion):
		return nil, refusef(win32.ErrClusterUpgradeIncompatible, "needsClones and follows need a newer version of clusd on every node: upgrade the nodes first")
	}
	names, waits, err := neededClones(tx, needs)
	if err != nil {
		return nil, err
	}
	ids, groups, err := e.leaders(tx, follows)
	if err != nil {
		return nil, err
	}
	if adds {
		if err = e.mayRelate(tx, self, slices.Concat(waits, groups)); err != nil {
			return nil, err
		}
		tx.Requires(registry.SecretsVersion)
	}
	if e.change.NeedsClones != nil {
		values = append(values, listValue(schema.ValNeedsClones, names))
	}
	if e.change.Follows != nil {
		values = append(values, listValue(schema.ValFollows, ids))
	}
	return values, nil
}

func listValue(name string, list []string) registry.Value {
	return registry.Value{Name: name, Type: registry.TypeMultiSZ, Data: registry.EncodeMultiSZ(list)}
}

// writeRelations stores planned values in the key of a group or clone. It deletes those without
// data.
func writeRelations(tx *registry.Tx, key registry.KeyID, values []registry.Value) (err error) {
	if len(values) == 0 {
		return nil
	}
	for _, v := range values {
		if v.Data == nil {
			err = tx.DeleteValue(key, v.Name)
		} else {
			err = tx.SetValue(key, v.Name, v.Type, v.Data)
		}
		if err != nil && !errors.Is(err, registry.ErrNotFound) {
			return err
		}
	}
	return schema.Touch(tx, schema.ClassGroup)
}

func (e relationEdit) refuse(format string, args ...any) error {
	return refusef(win32.ErrInvalidParameter, "%s %q: "+format, append([]any{e.change.Class, e.change.Name}, args...)...)
}

// subject returns the key of the group or clone that changes, and its ID in a startOrder.
func (e relationEdit) subject(tx *registry.Tx) (key registry.KeyID, id string, err error) {
	if e.change.Class == bulk.ClassClone && e.change.Follows == nil {
		c, missing := findClone(tx, e.change.Name)
		if missing != nil {
			return 0, "", missing
		}
		return c.Key, cloneNeedsID(c.Name), nil
	}
	if e.change.Class != bulk.ClassGroup {
		return 0, "", e.refuse("only groups and clones need clones, and only groups follow: name one of those")
	}
	g, err := e.lookup(tx, schema.ClassGroup, e.change.Name)
	if err != nil {
		return 0, "", err
	}
	return g.key, registry.FoldName(g.id), e.notInstance(tx, g)
}

// notInstance refuses relations for the group of a clone's instance.
func (e relationEdit) notInstance(tx *registry.Tx, g *entry) error {
	if needs, follows := e.lists(); len(needs)+len(follows) == 0 {
		return nil
	}
	clone, err := cloneHolding(tx, g)
	if clone != "" {
		return e.refuse("it holds an instance of clone %q: set needsClones of that clone instead", clone)
	}
	return err
}

// findClone reads a clone that must exist.
func findClone(tx *registry.Tx, name string) (*clonestore.Clone, error) {
	c, err := clonestore.Find(tx, name)
	if c == nil {
		return nil, cmp.Or(err, refusef(win32.ErrGroupsetNotFound, "there is no clone %q", name))
	}
	return c, err
}

// cloneHolding returns the name of the clone whose instance a group holds, or "".
func cloneHolding(tx *registry.Tx, g *entry) (string, error) {
	list, err := clonestore.List(tx)
	for _, c := range list {
		if slices.ContainsFunc(c.Instances, func(i clonestore.Instance) bool { return registry.SameName(i.Group, g.id) }) {
			return c.Name, err
		}
	}
	return "", err
}

// neededClones returns the stored names of clones without repetitions, and their IDs in a startOrder.
func neededClones(tx *registry.Tx, asked []string) (names, ids []string, err error) {
	for _, name := range asked {
		c, missing := findClone(tx, name)
		if missing != nil {
			return nil, nil, missing
		}
		if !contains(names, c.Name) {
			names = append(names, c.Name)
		}
	}
	return names, cloneIDs(names), nil
}

// leaders returns the IDs of the named groups and roles without repetitions, and the folded IDs of
// their groups.
func (e relationEdit) leaders(tx *registry.Tx, names []string) (ids, holders []string, err error) {
	groups, noGroups := e.catalog(tx, schema.ClassGroup)
	resources, noResources := e.catalog(tx, schema.ClassResource)
	if err = cmp.Or(noGroups, noResources); err != nil {
		return nil, nil, err
	}
	for _, name := range names {
		g, found := groups.find(name)
		leader := g
		if r, ok := resources.find(name); ok && registry.SameName(r.kind, clones.RoleType) {
			leader = r
			g, found = groups.holderOf(r.id)
		}
		if !found {
			return nil, nil, refusef(win32.ErrGroupNotFound, "there is no group or role %q", name)
		}
		if clone, failed := cloneHolding(tx, g); clone != "" || failed != nil {
			return nil, nil, cmp.Or(failed, e.refuse("%q belongs to one instance of clone %q: let the group need that clone instead", name, clone))
		}
		if !contains(ids, leader.id) {
			ids, holders = append(ids, leader.id), append(holders, registry.FoldName(g.id))
		}
	}
	return ids, holders, nil
}

// mayRelate refuses relations that close a cycle with other relations or with the start order.
func (e relationEdit) mayRelate(tx *registry.Tx, self string, others []string) error {
	order, err := e.startOrder(tx)
	if err == nil && order.mayWait([]string{self}, others) != nil {
		return cmp.Or(order.err,
			e.refuse("it would wait for itself, through the clones and leaders that it names: remove one of their relations or dependencies first"))
	}
	return err
}

// notFollowed refuses to delete a group or role that a group follows.
func (s *Session) notFollowed(tx *registry.Tx, id, name string) error {
	groups, err := s.catalog(tx, schema.ClassGroup)
	if err != nil {
		return err
	}
	if g, followed := groups.follow(roleLeader, id); followed {
		return refusef(win32.ErrDependentResourceExists, "group %q follows %q: remove that relation first", g.name, name)
	}
	return nil
}

// mayLead refuses to move a role into a group that waits for a follower of the role.
func (s *Session) mayLead(tx *registry.Tx, role, to *entry) error {
	groups, err := s.catalog(tx, schema.ClassGroup)
	if err != nil {
		return err
	}
	var followers []string
	for g := range groups.linked(roleLeader, role.id) {
		followers = append(followers, registry.FoldName(g.id))
	}
	if followers == nil {
		return nil
	}
	order, err := s.startOrder(tx)
	if err == nil && order.mayWait(followers, []string{registry.FoldName(to.id)}) != nil {
		return cmp.Or(order.err,
			refusef(win32.ErrInvalidParameter, "in group %q, role %q would wait for a group that follows it: remove that relation first", to.name, role.name))
	}
	return err
}

// notNeeded refuses to delete a clone that a group or a clone needs, or whose roles have followers.
// The groups in doomed are deleted with it.
func (s *Session) notNeeded(tx *registry.Tx, c *clonestore.Clone, roles []*entry, doomed ...*entry) error {
	all, unlisted := clonestore.List(tx)
	groups, err := s.catalog(tx, schema.ClassGroup)
	if err = cmp.Or(unlisted, err); err != nil {
		return err
	}
	const needed = "%s %q needs clone %q: remove that relation first"
	for g := range groups.linked(roleClone, c.Name) {
		if !hasEntry(doomed, g) {
			return refusef(win32.ErrDirNotEmpty, needed, bulk.ClassGroup, g.name, c.Name)
		}
	}
	for _, other := range all {
		if other.Key != c.Key && contains(other.NeedsClones, c.Name) {
			return refusef(win32.ErrDirNotEmpty, needed, bulk.ClassClone, other.Name, c.Name)
		}
	}
	for _, r := range roles {
		err = cmp.Or(err, s.notFollowed(tx, r.id, r.name))
		if g, held := groups.holderOf(r.id); held && len(g.members) == 1 { // it is deleted with the role
			err = cmp.Or(err, s.notFollowed(tx, g.id, g.name))
		}
	}
	return err
}
