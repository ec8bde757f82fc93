package clusdb

import (
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"clusd/clusdb/registry"
)

// crowded makes a key with enough sub-keys to be listed.
func crowded(t *testing.T, db *DB, name string, count int) (id registry.KeyID) {
	t.Helper()
	update(t, db, func(tx *registry.Tx) (err error) {
		id, _, err = tx.CreateKey(registry.Root, name, nil)
		for i := 0; i < count && err == nil; i++ {
			_, _, err = tx.CreateKey(id, fmt.Sprint("k", i), nil)
		}
		return err
	})
	return id
}

// cachedKeys is the smallest number of sub-keys whose listing is cached.
const cachedKeys = 128

// sameSubKeys compares what a transaction lists with what is in its tree.
func sameSubKeys(tx *registry.Tx, id registry.KeyID) error {
	all := func(seq iter.Seq2[registry.SubKey, error]) (keys []registry.SubKey, last error) {
		for k, err := range seq {
			keys, last = append(keys, k), err
		}
		return keys, last
	}
	got, err := all(tx.SubKeys(id))
	uncached := registry.NewTx(tx.Revision(), "", nil)
	defer uncached.Discard()
	if want, wrong := all(uncached.SubKeys(id)); !slices.Equal(got, want) || !errors.Is(err, wrong) {
		return fmt.Errorf("listed at %d: %v, %w\nthere are: %v, %w", tx.Index(), got, err, want, wrong)
	}
	return nil
}

// countingHost counts how often a cached listing can be updated from the feed.
type countingHost struct {
	txHost
	hits *int
}

func (h countingHost) Changes(from, to uint64) ([]*registry.Change, bool) {
	changes, all := h.txHost.Changes(from, to)
	if all {
		*h.hits++
	}
	return changes, all
}

// TestListings: whatever has happened since the last listing, the next one is what the tree has;
// also for a transaction that is older than the last.
func TestListings(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	top := crowded(t, db, "top", 2*cachedKeys)
	r := rand.New(rand.NewPCG(1, 2))
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	change := func(tx *registry.Tx) error {
		path := pick("k", "K", "_", "é", "É", "\U0001F600", "\uFF21") + fmt.Sprint(r.IntN(20)) + pick("", "", `\a`, `\a\b`)
		if r.IntN(3) == 0 {
			if err := tx.DeleteKey(top, path); !errors.Is(err, registry.ErrNotFound) && !errors.Is(err, registry.ErrHasSubKeys) {
				return err
			}
			return nil
		}
		id, _, err := tx.CreateKey(top, path, nil)
		switch r.IntN(4) {
		case 0:
			return errors.Join(err, tx.SetDWord(id, "v", 1))
		case 1:
			return errors.Join(err, tx.SetSecurity(id, []byte("sd")))
		}
		return err
	}
	relisted := 0
	for round := range 300 {
		view(t, db, func(old *registry.Tx) error {
			for range r.IntN(5) {
				update(t, db, change)
			}
			if round%50 == 0 { // the feed lets go of these
				for range 4 { // each but the first counts with its old value
					update(t, db, func(tx *registry.Tx) error {
						return tx.SetValue(registry.Root, "blob", registry.TypeBinary, make([]byte, seenChangeBytes/4))
					})
				}
			}
			view(t, db, func(tx *registry.Tx) error {
				counted := registry.NewTx(tx.Revision(), "", countingHost{txHost{db: db}, &relisted})
				defer counted.Discard()
				for range counted.SubKeys(top) {
					break // who stops early leaves no part of a listing
				}
				return sameSubKeys(tx, top)
			})
			return sameSubKeys(old, top)
		})
	}
	if relisted < 250 || relisted == 300 {
		t.Errorf("%d of 300 listings were made of the last one", relisted)
	}
}

// TestListingOfDeletedKey: a key is not empty but gone, when it has gone with its sub-keys.
func TestListingOfDeletedKey(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	top := crowded(t, db, "top", cachedKeys)
	view(t, db, func(tx *registry.Tx) error { return sameSubKeys(tx, top) })
	update(t, db, func(tx *registry.Tx) (err error) {
		for i := range cachedKeys {
			err = errors.Join(err, tx.DeleteKey(top, fmt.Sprint("k", i)))
		}
		return errors.Join(err, tx.DeleteKey(registry.Root, "top"))
	})
	view(t, db, func(tx *registry.Tx) error { return sameSubKeys(tx, top) })
}

// TestListingCosts: to list a thousand sub-keys again reads those that have changed. Allocations
// stand for reads.
func TestListingCosts(t *testing.T) {
	db := opened(t, formed(t))
	top := crowded(t, db, "top", 1000)
	n := 0
	allocations := testing.AllocsPerRun(20, func() {
		n++
		update(t, db, func(tx *registry.Tx) error { _, _, err := tx.CreateKey(top, fmt.Sprint("new", n), nil); return err })
		view(t, db, func(tx *registry.Tx) (last error) {
			for _, last = range tx.SubKeys(top) {
			}
			return last
		})
	})
	if allocations > 2000 {
		t.Errorf("%.0f allocations to make a key and list all", allocations)
	}
}

// TestBetween: the feed does not answer for what it has not seen, as for the tree of a received
// snapshot before it is told of that.
func TestBetween(t *testing.T) {
	var f feed
	f.restart(10)
	f.add([]*registry.Change{{Index: 11}, {Index: 13}}, 14, 0)
	for _, c := range []struct {
		from, to uint64
		want     int // changes; -1: not all are there
	}{{10, 14, 2}, {11, 13, 1}, {10, 12, 1}, {13, 14, 0}, {9, 14, -1}, {13, 15, -1}, {13, 12, -1}} {
		if got, all := f.between(c.from, c.to); all != (c.want >= 0) || all && len(got) != c.want {
			t.Errorf("after %d up to %d: %d changes, all: %t", c.from, c.to, len(got), all)
		}
	}
}
