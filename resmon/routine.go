package resmon

import (
	"context"
	"errors"
	"time"

	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// routineTimeout limits the probe of a routine Check.
const routineTimeout = 30 * time.Second

var errSlowProbe = errors.New("the probe did not return within 30 s")

// routineCheck probes a resource that this node has not started. The result is Active with a Reason
// if the probe cannot tell, and Stopped with one if the resource cannot run here.
func (s *slot) routineCheck(ctx context.Context) Event {
	active, err := s.routineProbe(ctx)
	switch {
	case err != nil && types.RetryAfter(err) != types.RetryHere:
		return Event{Kind: Stopped, Reason: err.Error()}
	case err != nil:
		return Event{Kind: Active, Reason: err.Error()}
	case active:
		return Event{Kind: Active}
	}
	return Event{Kind: Stopped}
}

func (s *slot) routineProbe(ctx context.Context) (bool, error) {
	if err := s.open(ctx); err != nil {
		return false, err
	}
	// It has no deadline, because a call that misses one has its host killed.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(routineTimeout, func() { cancel(errSlowProbe) })
	defer timer.Stop()
	s.m.mu.Lock()
	h := s.host
	s.endRoutine = cancel
	if len(s.queue) > 0 {
		s.interruptRoutine()
	}
	s.m.mu.Unlock()
	if h == nil {
		return false, errHostGone
	}
	r, err := h.client.Call(ctx, &pb.CallRequest{Id: s.id, Verb: pb.Verb_CHECK})
	switch {
	case ctx.Err() != nil:
		return false, context.Cause(ctx)
	case err != nil:
		return false, err
	case r.GetError() != "":
		return false, &types.Failure{Retry: types.Retry(r.GetRetry()), Err: errors.New(r.GetError())}
	}
	return r.GetActive(), nil
}

// interruptRoutine ends the probe of a routine Check, so that the next command need not wait. m.mu
// is held.
func (s *slot) interruptRoutine() {
	if s.endRoutine != nil {
		s.endRoutine(errInterrupted)
		s.endRoutine = nil
	}
}
