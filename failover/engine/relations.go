package engine

import (
	"cmp"

	"clusd/clusdb/schema"
)

// This file reads what groups and clones need on their own node.

// cloneKeys applies cloneKey to a list.
func cloneKeys(names []string) (keys []string) {
	for _, name := range names {
		keys = append(keys, cloneKey(name))
	}
	return keys
}

// leaders maps the references of a follower to the ids of groups and roles, ignoring case. It keeps
// those of missing objects, because the follower must not run without its leader.
func (l *loader) leaders(list []string) (ids []string) {
	for _, id := range list {
		ids = append(ids, cmp.Or(l.objects[idOf(schema.ClassGroup, id)], l.objects[idOf(schema.ClassResource, id)], &read{id: id}).id)
	}
	return ids
}
