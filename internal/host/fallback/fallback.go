// Package fallback counts how often a cache could not follow the changes and read everything again.
// The result stays correct, so nothing else shows that the work has begun to grow with the cluster.
package fallback

import (
	"iter"
	"sync/atomic"
)

// Cache names something that is normally updated from the changes of the database.
type Cache int

// The caches. docs/reference/metrics.md explains them.
const (
	Catalog Cache = iota
	Listing
	Claims
	Configuration
	Planner
	Executor
	Notifications
	Snapshot
	caches
)

var names = [caches]string{"catalog", "listing", "claims", "configuration", "planner", "executor", "notifications", "snapshot"}

// Counts has the fallbacks of one node. It is safe for concurrent use.
type Counts struct{ of [caches]atomic.Uint64 }

// Add counts a fallback. The first filling of a cache is none. A nil Counts ignores the call.
func (c *Counts) Add(cache Cache) {
	if c != nil {
		c.of[cache].Add(1)
	}
}

// Of returns the count of a cache.
func (c *Counts) Of(cache Cache) uint64 { return c.of[cache].Load() }

// All returns the name and the count of each cache.
func (c *Counts) All() iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		for cache := range caches {
			if !yield(names[cache], c.Of(cache)) {
				return
			}
		}
	}
}
