package resmon

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"clusd/internal/api/control"
	"clusd/internal/api/migration"
	"clusd/resmon/types"
)

// This file holds the monitor's part in the migration of a guest: receiving it, sending it, and
// recognizing the one Online that may use a received copy.

var errNoCopy = errors.New("the copy that this node received is gone")

// receive has the type check that it can run a guest, and expect its copy in a live migration.
func (s *slot) receive(ctx context.Context, c Command) Event {
	out, err := s.admit(ctx, c)
	if err != nil {
		return Event{Kind: Received, Reason: err.Error()}
	}
	return Event{Kind: Received, Out: out}
}

// admit returns the type's answer to a Receive command.
func (s *slot) admit(ctx context.Context, c Command) ([]byte, error) {
	order := migration.OrderFor(migration.Receive, c.In)
	s.m.mu.Lock()
	online := s.online
	s.m.mu.Unlock()
	switch {
	case order == nil:
		return nil, errors.New("the command has no order to receive a guest")
	case online:
		return nil, errors.New("the guest is online on this node")
	}
	if err := s.stopRemains(ctx, c); err != nil {
		return nil, err
	}
	// As in bringOnline, the host exists before the journal entry.
	if err := s.open(ctx); err != nil {
		return nil, err
	}
	if order.Kind == migration.Live {
		paused := c.Resource
		paused.Group, paused.StopTime = s.id, 0 // a copy gets no clean stop, and dooms no other resource
		if err := s.journal(ctx, paused, c.Number); err != nil {
			return nil, err
		}
		s.m.mu.Lock()
		s.received = order.Ticket
		s.m.mu.Unlock()
	}
	out, code, err := s.m.Control(ctx, ControlRequest{Resource: c.Resource, Code: control.MigrateGuest, In: c.In})
	if err == nil && code != 0 {
		err = fmt.Errorf("its resource type has answered with error %d", code)
	}
	return out, err
}

// claimCopy reports whether an Online resumes the copy that this node has received. It returns
// errNoCopy if the Online should do so and cannot. Other properties may name another guest.
func (s *slot) claimCopy(c Command) (resumes bool, err error) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	received := s.received
	s.received = ""
	order := migration.OrderFor(migration.Resume, c.In)
	switch {
	case order == nil || order.Kind != migration.Live:
		return false, nil
	case order.Ticket != received || !s.dirty || s.ran == nil || !reflect.DeepEqual(s.ran.Properties, c.Resource.Properties):
		return false, errNoCopy
	}
	return true, nil
}

// send runs an Offline that may leave the guest running. The resource counts as online meanwhile, so
// that a failure or a halt is recorded. The slot handles that after a Kept.
func (s *slot) send(ctx context.Context, c Command) Event {
	e := s.offlineOrTerminate(ctx, c)
	if e.Kind != Kept {
		s.noLongerOnline()
	}
	return e
}

// keeps reports whether the error of an Offline leaves the resource online.
func (s *slot) keeps(err error) bool {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	return s.online && types.RetryAfter(err) == types.RetryKept
}
