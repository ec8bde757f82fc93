package admin

import (
	"sync/atomic"

	"clusd/clusdb"
)

// memo keeps what was last read from the database. It is good for the index at which it was read,
// so it never shows anything else than reading again would.
type memo[T any] struct {
	last atomic.Pointer[memoized[T]]
}

type memoized[T any] struct {
	index uint64
	value T
}

// at gives the value that read finds. tx must be a View's: an Update may have changes of its own.
func (m *memo[T]) at(tx *clusdb.Tx, read func(tx *clusdb.Tx) (T, error)) (T, error) {
	if last := m.last.Load(); last != nil && last.index == tx.Index() {
		return last.value, nil
	}
	v, err := read(tx)
	if err == nil {
		m.last.Store(&memoized[T]{tx.Index(), v})
	}
	return v, err
}
