package registry

import (
	"bytes"
	"errors"
	"iter"
	"slices"
	"sync"
)

// listing is the sub-keys of a key as they were at an index. It is never changed.
//
// Whoever makes a group or a resource has all of them listed again, by the methods and by failover. To read each from the tree was most of the
// work of making one among a thousand; so the last listing is brought up to date by the changes since, while the feed has them.
type listing struct {
	index uint64
	keys  []SubKey
}

// Bounds of listings.
const (
	maxListings = 8
	minListed   = enumPage // fewer sub-keys are read each time,
	maxListed   = 32 << 10 // and so are more
	maxRelisted = 256      // sub-keys that have changed: with more, all are read
)

// Listings are the newest ones of a few keys.
type Listings struct {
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

func (ls *Listings) Clear() {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.of = nil
}

// listSubKeys is SubKeys of a transaction that only reads.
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

// relist gives the sub-keys by an earlier listing, if it can. What is wrong, the reading of all of them tells.
func (tx *Tx) relist(id KeyID) (keys []SubKey, ok bool) {
	l, ok := tx.host.Listings().get(id)
	if !ok {
		return nil, false
	}
	changes, ok := tx.host.Changes(l.index, tx.Index())
	changed := changedBelow(id, changes)
	if !ok || len(changed) > maxRelisted {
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
	return keys, len(keys) > 0 // without any, the key itself may be gone
}

// changedBelow gives the sub-keys of a key that have come, gone or changed. One changes with its own list of sub-keys, too.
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

// byFoldedName is the order of the tree.
func byFoldedName(a, b SubKey) int {
	x, _, _ := appendFolded(nil, a.Name)
	y, _, _ := appendFolded(nil, b.Name)
	return bytes.Compare(x, y)
}
