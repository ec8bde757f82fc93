package mscluster

import (
	"errors"
	"fmt"

	"clusd/clusdb/schema"
	"clusd/internal/api/health"
	"clusd/internal/api/migration"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// guestTransition is transition for a move or a stop. Its wait also fails if a virtual machine is
// not migrated or saved, which the state does not show.
func guestTransition(request func(*invocation, admin.Action) error, progress func(*invocation) error) method {
	return transition(
		func(m *invocation, a admin.Action) (err error) {
			q := migration.Query{Group: m.self.ID}
			if m.self.Class == schema.ClassResource {
				q = migration.Query{Resource: m.self.ID}
			}
			if m.guests, err = m.FollowGuests(q); err != nil {
				return err
			}
			if err = request(m, a); err != nil {
				return err
			}
			return m.withGuestFailure(nil) // the request has ended at once
		},
		func(m *invocation) error { return m.withGuestFailure(progress(m)) },
	)
}

// withGuestFailure returns the failure of a migration or a save, or else the verdict on the state.
func (m *invocation) withGuestFailure(verdict error) error {
	var p admin.Progress
	if !errors.Is(verdict, win32.ErrIOPending) {
		p.Result = health.Reached
	}
	p, err := m.guests.Complete(p)
	if err != nil {
		return err
	}
	if p.Result == health.Failed {
		return fmt.Errorf("%s: %w", p.Cause, win32.ErrResourceFailed)
	}
	return verdict
}

// cancelOperation cancels a queued move or a migration. It does not wait until a migration has ended.
func cancelOperation(m *invocation) error { return accepted(m.CancelGroupOperation(m.self.Object)) }
