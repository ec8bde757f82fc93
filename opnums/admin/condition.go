package admin

import (
	"errors"

	"clusd/clusdb/registry"
)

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

// errRehearsed ends an operation inside Rehearse at the point where it would change the cluster.
var errRehearsed = errors.New("the rehearsal has succeeded")

// Rehearse runs fn up to its first update or request to the engine. The update is checked but not
// committed, and the request is not sent. fn must return the error of either. Rehearse returns nil if
// nothing was refused until then.
func (s *Session) Rehearse(fn func() error) error {
	s.rehearsing = true
	defer func() { s.rehearsing = false }()
	if err := fn(); !errors.Is(err, errRehearsed) {
		return err
	}
	return nil
}
