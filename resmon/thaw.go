package resmon

import (
	"context"
	"errors"
	"slices"

	"clusd/resmon/guard"
	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// This file holds the monitor's part for the guests and disks that the guardian has frozen when the
// last clusd died. Such a resource counts as stopped, and only an Online with a Thaw continues it.

// Frozen is a resource that has outlasted the last clusd, and does nothing.
type Frozen = guard.Frozen

// Thaw lets an Online continue a Frozen resource. Such an Online starts nothing, and leaves the
// configuration as it was.
type Thaw struct {
	From uint64 // the incarnation under which the resource ran
	To   uint64 // the incarnation that the cluster lets continue it
}

var errNotFrozen = errors.New("this node has not kept it frozen")

// inherit marks the frozen resources among those that the monitor has adopted. The command numbers
// of the dead clusd do not apply to this one.
func (m *Monitor) inherit(frozen []Frozen) {
	if len(frozen) == 0 {
		return
	}
	var ids []string
	m.mu.Lock()
	for _, f := range frozen {
		m.slot(f.ID).frozen = &f
		ids = append(ids, f.ID)
	}
	for _, s := range m.slots {
		s.last, s.inherited = 0, true
		if s.frozen == nil {
			s.fail("the guardian has stopped it")
		}
	}
	m.mu.Unlock()
	m.held(guard.OpSuspended, guard.Held{Reason: "clusd has died", IDs: ids})
}

// isFrozen reports whether the resource waits for a Thaw. m.mu is held.
func (s *slot) isFrozen() bool { return s.frozen != nil && s.online && s.failure == "" }

// withoutThawed removes the resources that an Online continues. m.mu is held.
func (m *Monitor) withoutThawed(ids []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return m.slot(id).frozen != nil })
}

// whileFrozen runs a command that thaws the resource, or that leaves a frozen one alone. Any other
// command is left to the caller, and stops a frozen resource like the remains of an earlier run.
func (s *slot) whileFrozen(ctx context.Context, c Command) (e Event, done bool) {
	s.m.mu.Lock()
	frozen := s.isFrozen()
	s.m.mu.Unlock()
	switch {
	case c.Kind == Online && c.Thaw != nil:
		return s.thaw(ctx, c), true
	case !frozen:
		return e, false
	case c.Kind == Check:
		return Event{Kind: Stopped, Proved: true}, true
	case c.Kind == Configure:
		return Event{Kind: Configured}, true
	case c.Kind == Open:
		return Event{Kind: Opened}, true
	}
	s.noLongerOnline()
	return e, false
}

// thaw continues a frozen resource. If that fails, it terminates the resource.
func (s *slot) thaw(ctx context.Context, c Command) Event {
	err := s.resume(ctx, c)
	if err == nil {
		return Event{Kind: Onlined}
	}
	s.noLongerOnline()
	failed := s.stop(s.m.ctx, c.Number)
	return Event{Kind: OnlineFailed, Reason: withReason(err.Error(), failed), Proved: failed == nil}
}

// resume gives the run the number of the new Online, and waits until its host has resumed it.
func (s *slot) resume(ctx context.Context, c Command) error {
	m := s.m
	m.mu.Lock()
	ran, frozen := s.ran, s.isFrozen()
	m.mu.Unlock()
	if !frozen || ran == nil {
		return errNotFrozen
	}
	if err := s.journal(ctx, *ran, c.Number); err != nil {
		return err
	}
	g, err := m.guardianNow(ctx)
	if err != nil {
		return err
	}
	if err = g.link.Call(ctx, guard.OpThaw, guard.Thaw{ID: s.id, From: c.Thaw.From, To: c.Thaw.To}, nil); err != nil {
		return err
	}
	c.In = []byte(types.Readopt)
	if _, err = s.pending(ctx, pb.Verb_ONLINE, c); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	s.frozen, s.adopted = nil, false
	s.number = c.Number
	m.suspensions.end(s.id) // the answer of the host can overtake the notice of the guardian
	if f := s.failedAs; f != nil && f.GetNumber() == c.Number {
		s.fail(f.GetReason())
	}
	return nil
}
