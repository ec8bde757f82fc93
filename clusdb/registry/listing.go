package registry

import (
	"bytes"
	"errors"
	"iter"
	"slices"
	"sync"

	"clusd/internal/host/fallback"
)

// listing holds the sub-keys of a key at an index. It is immutable.
//
// Reading each sub-key from the store would dominate the cost of listing all groups or resources
// again, so the last listing is updated from the change feed.
type listing struct {
	index uint64
	keys  []SubKey
}

// Bounds of listings.
const (
	maxListings = 8
	minListed   = enumPage // smaller listings are not cached
	maxListed   = 32 << 10 // larger listings are not cached
	maxRelisted = 256      // with more changed sub-keys, all are read again
)

// Listings caches the latest sub-key listings of a few keys.
type Listings struct {
	Fallbacks *fallback.Counts // may be nil

	mu sync.Mutex // protects of
	of map[KeyID]listing
}

func (ls *Listings) get(id KeyID) (listing, bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l, ok := ls.of[id]
	return l, ok
}

func (ls *Listings) put(id KeyID, l listing) {
	if len(l.keys) < minListed || len(l.keys) > maxListed {
		return
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	was, ok := ls.of[id]
	if ls.of == nil || !ok && len(ls.of) == maxListings {
		ls.of = make(map[KeyID]listing)
	}
	if l.index > was.index {
		ls.of[id] = l
	}
}

// Clear empties the cache.
func (ls *Listings) Clear() {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.of = nil
}

// listSubKeys implements SubKeys for a read transaction, using the cache.
func (tx *Tx) listSubKeys(id KeyID) iter.Seq2[SubKey, error] {
	return func(yield func(SubKey, error) bool) {
		keys, ok := tx.relist(id)
		if ok {
			tx.host.Listings().put(id, listing{tx.Index(), keys})
			for _, k := range keys {
				if !yield(k, nil) {
					break
				}
			}
			return
		}
		for k, err := range tx.readSubKeys(id) {
			if !yield(k, err) || err != nil {
				return
			}
			if len(keys) <= maxListed {
				keys = append(keys, k)
			}
		}
		tx.host.Listings().put(id, listing{tx.Index(), keys})
	}
}

// relist updates a cached listing. It returns false if it cannot. The caller then reads all
// sub-keys, which also reports any error.
func (tx *Tx) relist(id KeyID) (keys []SubKey, ok bool) {
	l, ok := tx.host.Listings().get(id)
	if !ok {
		return nil, false
	}
	changes, ok := tx.host.Changes(l.index, tx.Index())
	changed := changedBelow(id, changes)
	if !ok || len(changed) > maxRelisted {
		tx.host.Listings().Fallbacks.Add(fallback.Listing)
		return nil, false
	}
	if len(changed) == 0 {
		return l.keys, true
	}
	keys = append(make([]SubKey, 0, len(l.keys)+len(changed)), l.keys...)
	keys = slices.DeleteFunc(keys, func(k SubKey) bool { return changed[k.ID] })
	for child := range changed {
		k, err := tx.subKey(child)
		if errors.Is(err, ErrKeyDeleted) {
			continue
		}
		if err != nil {
			return nil, false
		}
		at, _ := slices.BinarySearchFunc(keys, k, byFoldedName)
		keys = slices.Insert(keys, at, k)
	}
	return keys, len(keys) > 0 // if there are none, the key may have been deleted
}

// changedBelow returns the sub-keys of a key that were created, deleted or changed. A sub-key also
// changes when its own list of sub-keys does.
func changedBelow(id KeyID, changes []*Change) map[KeyID]bool {
	changed := make(map[KeyID]bool)
	for _, c := range changes {
		for i := range c.Ops {
			switch o := &c.Ops[i]; slices.Index(o.Ancestors, id) {
			case 0:
				changed[o.Key] = true
			case 1:
				changed[o.Ancestors[0]] = true
			}
		}
	}
	return changed
}

func byFoldedName(a, b SubKey) int { return CompareNames(a.Name, b.Name) }

// CompareNames compares the names of keys in the order of Tx.SubKeys.
func CompareNames(a, b string) int {
	if a == b {
		return 0
	}
	var x, y [128]byte // a GUID needs no allocation
	foldedA, _, _ := appendFolded(x[:0], a)
	foldedB, _, _ := appendFolded(y[:0], b)
	return bytes.Compare(foldedA, foldedB)
}
