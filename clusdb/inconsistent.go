package clusdb

import (
	"errors"
	"fmt"
	"runtime/debug"
)

// ErrInconsistent means that raft or the state machine cannot continue from what the replica has
// stored, although its checksums are right.
var ErrInconsistent = errors.New("the stored state of the cluster database is inconsistent")

// withoutPanic wraps a function that works through stored state, and turns its panic into
// ErrInconsistent. Raft reports a broken invariant only by a panic, which the same files would
// cause again at every start. The database must stop after the error.
func (db *DB) withoutPanic(f func() error) func() error {
	return func() (err error) {
		defer func() {
			if cause := recover(); cause != nil {
				err = fmt.Errorf("%w: %v", ErrInconsistent, cause)
				db.log.Error().Err(err).Bytes("stack", debug.Stack()).Msg("an invariant of the database is broken")
			}
		}()
		return f()
	}
}
