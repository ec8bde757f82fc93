package admin

import (
	"sync/atomic"

	"clusd/clusdb/registry"
)

// memo caches a value read from the database. The value is valid only for the index at which it was
// read, so the cache never differs from a fresh read.
type memo[T any] struct {
	last atomic.Pointer[memoized[T]]
}

type memoized[T any] struct {
	index uint64
	value T
}

// at returns the cached value or calls read. tx must belong to a view, because an update may have
// uncommitted writes.
func (m *memo[T]) at(tx *registry.Tx, read func(tx *registry.Tx) (T, error)) (T, error) {
	if last := m.last.Load(); last != nil && last.index == tx.Index() {
		return last.value, nil
	}
	v, err := read(tx)
	if err == nil {
		m.last.Store(&memoized[T]{tx.Index(), v})
	}
	return v, err
}
