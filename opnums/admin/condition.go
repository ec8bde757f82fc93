package admin

import "clusd/clusdb/registry"

// OnlyIf makes every later update of the session call check first, in the same transaction. An error
// of check ends the update. The reads of check become preconditions of the commit.
func (s *Session) OnlyIf(check func(tx *registry.Tx) error) { s.condition = check }

// Atomically commits all updates that fn makes on the session as one change, or none if fn fails.
// fn may run several times. It must not send requests to the engine. An operation that invalidates a
// catalog, such as Rename, must be its last.
func (s *Session) Atomically(fn func() error) error {
	return s.Update(func(tx *registry.Tx) error {
		s.joined, s.action = tx, ""
		defer func() { s.joined = nil }()
		return fn()
	})
}
