package admin

import (
	"cmp"
	"errors"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/reason"
	"clusd/internal/cluster/clonestore"
)

// This file adds the relations of groups and clones to the start order, so that one check finds all
// cycles. A clone waits for the groups of its instances, and each of those for the clone's needs.

// clonePrefix begins the IDs of clones in a startOrder. No key name has a backslash.
const clonePrefix = `\`

func isCloneID(id string) bool { return strings.HasPrefix(id, clonePrefix) }

// cloneID returns the ID of a clone in a startOrder.
func cloneID(name string) string { return clonePrefix + registry.FoldName(name) }

// cloneNeedsID returns the ID that stands for the clones that a clone needs.
func cloneNeedsID(name string) string { return clonePrefix + cloneID(name) }

func cloneIDs(names []string) (ids []string) {
	for _, name := range names {
		ids = append(ids, cloneID(name))
	}
	return ids
}

// addRelations adds the stored relations.
func (o *startOrder) addRelations(tx *registry.Tx, groups *catalog) error {
	o.clones = listsOf(func(g *entry) []string { return cloneIDs(g.clones) }, groups)
	o.leaders = listsOf(func(g *entry) (ids []string) {
		for _, id := range g.leaders {
			if holder, isRole := groups.holderOf(id); isRole {
				id = holder.id
			}
			ids = append(ids, registry.FoldName(id))
		}
		return ids
	}, groups)
	list, err := clonestore.List(tx)
	for _, c := range list {
		o.setCloneNeeds(c.Name, c.NeedsClones)
		for _, i := range c.Instances {
			g := registry.FoldName(i.Group)
			o.needs.set(cloneID(c.Name), append(o.needs.get(cloneID(c.Name)), g))
			o.clones.set(g, append(o.clones.get(g), cloneNeedsID(c.Name)))
		}
	}
	return err
}

// setCloneNeeds replaces the clones that a clone needs.
func (o *startOrder) setCloneNeeds(name string, needs []string) {
	o.clones.set(cloneID(name), []string{cloneNeedsID(name)})
	o.clones.set(cloneNeedsID(name), cloneIDs(needs))
}

// relations adds planned relations to a start order, and reports those that could not be set. It
// returns the answers of neverStarts so far. id returns the ID of a group.
func (c *checker) relations(order *startOrder, changes []bulk.Relations, id func(bulk.Ref) string) (blocked map[string]bool) {
	subjects := make([]string, len(changes))
	for i, change := range changes {
		if change.Class == bulk.ClassClone {
			if subjects[i] = cloneID(change.Name); change.NeedsClones != nil {
				order.setCloneNeeds(change.Name, *change.NeedsClones)
			}
			continue
		}
		if subjects[i] = id(change.Ref); change.NeedsClones != nil {
			order.clones.set(subjects[i], cloneIDs(*change.NeedsClones))
		}
		if change.Follows != nil {
			order.leaders.set(subjects[i], nil)
			for _, name := range *change.Follows {
				order.leaders.set(subjects[i], append(order.leaders.get(subjects[i]), id(bulk.Ref{Class: bulk.ClassGroup, Name: name})))
			}
		}
	}
	blocked = map[string]bool{}
	for i, change := range changes {
		if order.neverStarts(subjects[i], blocked) {
			c.report(change.Ref, "it would never start, because groups or clones would wait for each other")
		}
	}
	return blocked
}

// deletions reports the groups that have followers, or whose roles have.
func (c *checker) deletions(groups []string) error {
	for _, name := range groups {
		g, err := c.lookup(c.tx, schema.ClassGroup, name)
		if err != nil {
			return err
		}
		for _, id := range append([]string{g.id}, g.members...) {
			err = cmp.Or(err, c.notFollowed(c.tx, id, g.name))
		}
		if refusal, refused := errors.AsType[*reason.Error](err); refused {
			c.report(bulk.Ref{Class: bulk.ClassGroup, Name: name}, "%v", refusal)
		} else if err != nil {
			return err
		}
	}
	return nil
}
