package main

import (
	"cmp"
	"fmt"
	"time"

	"clusd/clusdb"
)

// repairNoted is how long status mentions a repair.
const repairNoted = 24 * time.Hour

// remarks returns all remarks on a status: those on nodes, and those on their stores.
func (s nodeStatus) remarks(now time.Time) remarks {
	r := remarksOn(s.Nodes)
	for _, c := range s.Copies {
		name, h := cmp.Or(c.Name, fmt.Sprint("node ", c.Node)), c.Store // a damaged store tells no names
		switch h.Condition {
		case clusdb.StoreRebuilding:
			r.Problems = append(r.Problems, fmt.Sprintf(
				"store damaged: %s (%s; it answers no client until it has rebuilt its store, and its resources keep running)", name, h.Cause))
		case clusdb.StoreFileDamaged:
			r.Problems = append(r.Problems, fmt.Sprintf(
				"database file damaged: %s (%s; do not stop this node before it has replaced the file: see its log)", name, h.Cause))
		case clusdb.StoreDisputed:
			r.Problems = append(r.Problems, fmt.Sprintf(
				"store disputed: %s (%s; start the nodes that are down, or join the node that is wrong again with clusd join --replace)", name, h.Cause))
		case clusdb.StoreIntact:
			if h.Cause != "" && now.Sub(h.Time) < repairNoted {
				r.Notes = append(r.Notes, fmt.Sprintf(
					"store repaired: %s (at %s: %s; check its disk and memory)", name, h.Time.UTC().Format(time.RFC3339), h.Cause))
			}
		}
	}
	return r
}
