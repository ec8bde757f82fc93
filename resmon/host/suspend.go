package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"clusd/internal/host/grace"
	"clusd/resmon/pb"
	"clusd/resmon/types"
)

var (
	errSuspended = errors.New("the resource is suspended until this node has a run lease again")
	errOvertaken = errors.New("a later suspension or resumption has overtaken this one")
	errBusy      = errors.New("it is starting, stopping or has failed")
)

// takeTurn accepts a suspension or resumption unless the guardian has sent a later one. It cancels a
// resumption in progress and locks r.turn.
func (r *resource) takeTurn(ctx context.Context, number uint64) error {
	r.mu.Lock()
	r.lastHold = max(r.lastHold, number)
	if r.cancel != nil && r.phase == pb.Phase_ON && number == r.lastHold {
		r.cancel(errOvertaken)
	}
	r.mu.Unlock()
	if err := r.lockTurn(ctx); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var err error
	switch {
	case number != r.lastHold:
		err = errOvertaken
	case r.phase != pb.Phase_ON:
		err = errors.New("it is not online")
	}
	if err != nil {
		r.turn.Unlock()
	}
	return err
}

// suspend prepares a resource for the guardian's freeze. It refuses at once a resource that is
// between offline and online, because that could not resume. barred then says that the freeze still
// ends all its activity, so that the forced stop which follows need not hurry.
func (r *resource) suspend(ctx context.Context, number uint64) (barred bool, err error) {
	r.starts.Lock() // waits for programs that are being started
	r.mu.Lock()
	busy := r.phase == pb.Phase_PENDING || r.phase == pb.Phase_FAILED
	_, actsInHost := r.instance.(types.Suspender)
	barred = busy && !r.external && (!actsInHost || r.isRole())
	r.suspended = r.suspended || barred
	r.mu.Unlock()
	r.starts.Unlock()
	if busy {
		return barred, errBusy
	}
	return false, r.suspendOnline(ctx, number)
}

// suspendOnline ends the polls of an online resource, and lets no program start in its scope. The
// type ends what it does outside of the scope.
func (r *resource) suspendOnline(ctx context.Context, number uint64) error {
	if err := r.takeTurn(ctx, number); err != nil {
		return err
	}
	defer r.turn.Unlock()
	if err := r.drain(ctx); err != nil {
		return err
	}
	r.starts.Lock() // waits for programs that are being started
	r.mu.Lock()
	r.suspended = true
	r.round++ // a poll in progress no longer counts
	able, ok := r.instance.(types.Suspender)
	external := r.external
	r.mu.Unlock()
	r.starts.Unlock()
	if ok {
		defer r.server.calls.enter(r.id)()
		return able.Suspend(ctx)
	}
	empty, err := r.scope.Empty()
	if err == nil && (empty || external) {
		err = errors.New("it has no process in its scope, so it runs where it cannot be frozen")
	}
	return err
}

// drain lets the type run the programs that its suspension needs. r.turn is held.
func (r *resource) drain(ctx context.Context) error {
	able, ok := r.instance.(types.Drainer)
	if !ok {
		return nil
	}
	defer r.server.calls.enter(r.id)()
	return able.Drain(ctx)
}

// suspendsItself reports whether the type ends what the resource does outside of its scope.
func (r *resource) suspendsItself() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, able := r.instance.(types.Suspender)
	return able
}

// runsExternally reports whether the suspension of a resource relies on a scope that is empty. Call
// it before the polls begin, because their programs are in the scope too.
func (r *resource) runsExternally() bool {
	r.mu.Lock()
	_, actsInHost := r.instance.(types.Suspender)
	relies := !actsInHost && !r.info.Contained && r.info.Suspends(r.spec.Properties)
	r.mu.Unlock()
	if !relies {
		return false
	}
	empty, err := r.scope.Empty()
	return empty || err != nil
}

// resume undoes suspend after the guardian has thawed the scope. A resource that cannot resume fails.
func (r *resource) resume(ctx context.Context, number uint64) error {
	if err := r.takeTurn(ctx, number); err != nil {
		return err
	}
	defer r.turn.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r.mu.Lock()
	if r.phase != pb.Phase_ON || number != r.lastHold { // again under the lock that publishes cancel
		r.mu.Unlock()
		return errOvertaken
	}
	r.suspended, r.cancel = false, cancel
	able, ok := r.instance.(types.Suspender)
	r.mu.Unlock()
	var err error
	if ok {
		done := r.server.calls.enter(r.id)
		err = able.Resume(ctx)
		done()
	}
	r.mu.Lock()
	r.cancel = nil
	if err == nil {
		r.round++
		r.server.poller.plan(r, 0)
	}
	r.mu.Unlock()
	if err != nil && ctx.Err() == nil {
		r.fail("failed to resume: " + err.Error())
	}
	return err
}

// renumber passes a run to the Online of a later clusd, once the guardian has resumed it.
func (r *resource) renumber(ctx context.Context, number uint64) error {
	if err := r.lockResumed(ctx); err != nil {
		return err
	}
	defer r.turn.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.phase != pb.Phase_ON {
		return errors.New(cmp.Or(r.reason, "it is not online"))
	}
	r.number = number
	r.changed()
	return nil
}

func (r *resource) isSuspended() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.suspended
}

// lockResumed locks r.turn once the resource is not suspended.
func (r *resource) lockResumed(ctx context.Context) error {
	for began := time.Now(); ; {
		if r.turn.Lock(); !r.isSuspended() {
			return nil
		}
		r.turn.Unlock()
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", errSuspended, ctx.Err())
		case <-time.After(types.Pause(time.Since(began))):
		}
	}
}

// killSuspended kills the processes of a suspended resource while they are frozen. That removes the
// frozen control group, so the type's Terminate can run programs again.
func (r *resource) killSuspended(ctx context.Context) error {
	if !r.isSuspended() {
		return nil
	}
	if err := r.scope.Kill(ctx); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.suspended = false
	return nil
}

// settle bars the commands up to number, and returns when no call for the resource is in progress.
func (r *resource) settle(ctx context.Context, number uint64) error {
	r.mu.Lock()
	r.floor = max(r.floor, number)
	r.mu.Unlock()
	for began := time.Now(); r.busy.Load() > 0; {
		select {
		case <-ctx.Done():
			return fmt.Errorf("a call does not return: %w", ctx.Err())
		case <-time.After(types.Pause(time.Since(began))):
		}
	}
	return nil
}

// gatedScope is the scope that a type sees. It starts no program while the resource is suspended: the
// start of a program in a frozen control group would block the host until the thaw.
type gatedScope struct {
	types.Scope
	r *resource
}

// Start runs a program unless the resource is suspended.
func (s gatedScope) Start(c types.Command, exited func(error)) (types.Process, error) {
	s.r.starts.RLock()
	defer s.r.starts.RUnlock()
	if s.r.isSuspended() {
		return nil, errSuspended
	}
	return s.Scope.Start(c, exited)
}

var _ grace.Asker = gatedScope{}

// AskToExit passes the call on, because the embedded interface lacks it.
func (s gatedScope) AskToExit(ctx context.Context) error { return grace.AskToExit(ctx, s.Scope) }

var _ grace.StopAsker = gatedScope{}

// BeforeStopCommand passes the call on too.
func (s gatedScope) BeforeStopCommand() func(context.Context) error {
	return grace.BeforeStopCommand(s.Scope)
}
