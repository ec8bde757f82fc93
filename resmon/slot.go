package resmon

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"clusd/internal/host/guardrules"
	"clusd/resmon/guard"
	"clusd/resmon/pb"
	"clusd/resmon/scope"
	"clusd/resmon/types"
)

// slot is a Monitor's state for one resource, guarded by Monitor.mu. One goroutine runs the slot's
// commands, and exits when there are none.
type slot struct {
	m    *Monitor
	id   string
	spec Resource

	queue      []Command
	working    bool
	current    *Command
	cancel     context.CancelCauseFunc // cancels the current command
	endRoutine context.CancelCauseFunc // cancels the probe of a routine Check, if one runs
	last       uint64                  // highest command number
	answer     Event                   // result of the last finished command

	host *host // where it is open, or nil
	// Killed while running its code but stuck in the kernel, so they may still act.
	hungHosts []*host
	// A shared host that failed to stop it and still has it open; the next clusd would see it as
	// failed.
	refused      *host
	alone        bool // it has crashed or hung a host
	suspect      bool // it was one of several suspects; a graceful Offline clears alone
	online       bool
	adopted      bool                      // it was online when this clusd started
	number       uint64                    // number of the last successful Online
	incarnation  uint64                    // whose lease it runs under; 0 if unknown
	dirty        bool                      // it may be running: it is in the journal, a probe found it, or doubt is set
	doubt        bool                      // dirty only because a probe was inconclusive
	stuck        bool                      // it could not be proved stopped
	ran          *Resource                 // the configuration it runs with and must be stopped with; nil if unknown
	failure      string                    // reason for a failure that has not been handled yet
	blameless    bool                      // the guardian caused that failure, or the one of the running Online
	halted       bool                      // the guardian has begun to stop it since it came online
	failedAs     *pb.State                 // the last FAILED state
	progress     func(delay time.Duration) // restarts the running PendingTimeout after a delay
	cleanStopEnd time.Time                 // latest end of the guardian's clean stop

	hostLoss      string                  // how its host has ended, until a new one takes it over
	endReadoption context.CancelCauseFunc // interrupts a new host that is doing that, or nil

	frozen    *Frozen // valid while online: it waits for a Thaw
	inherited bool    // its host has the configuration of a clusd that has died

	received string // the ticket of the live migration whose copy may wait here; valid while dirty

	text        string
	facts       string     // as in pb.State
	unused      []string   // changed properties that an earlier host does not use
	public      Properties // the last Published properties
	publicBy    uint64     // number of the Online that published them
	information uint64
}

var (
	errInterrupted = errors.New("cut short by a later command")
	errPending     = errors.New("PendingTimeout has expired")
	errDeadlock    = errors.New("DeadlockTimeout has expired")
)

// slot returns the slot of a resource. m.mu is held.
func (m *Monitor) slot(id string) *slot {
	s := m.slots[id]
	if s == nil {
		s = &slot{m: m, id: id}
		m.slots[id] = s
	}
	return s
}

func (s *slot) deadlock() time.Duration {
	return positive(s.spec.DeadlockTimeout, types.DefaultDeadlockTimeout)
}

func positive(d, fallback time.Duration) time.Duration {
	if d <= 0 {
		return fallback
	}
	return d
}

// eventNumber returns the command number for the resource's progress and status events. That is the
// number of the running command, or else of the last Online. A queued Terminate takes precedence:
// it needs every sign of progress, since the resource may already be stopping after a failure. m.mu
// is held, as in all methods up to work.
func (s *slot) eventNumber() uint64 {
	if len(s.queue) > 0 && s.queue[0].Kind == Terminate { // a Terminate is always first
		return s.queue[0].Number
	}
	if c := s.current; c != nil && (c.Kind == Online || c.Kind == Offline || c.Kind == Terminate) {
		return c.Number
	}
	return s.number
}

// take queues a command.
func (s *slot) take(c Command) {
	switch {
	case s.m.leaving || c.Number < s.last:
		return
	case c.Number == s.last:
		if s.answer.Number == c.Number && s.answer.Kind != 0 {
			s.m.events.add(s.answer)
		}
		return
	}
	s.last = c.Number
	if c.Kind == Terminate || c.Kind == Close {
		for _, q := range s.queue {
			s.finish(q, s.failed(q.Kind, errInterrupted))
		}
		s.queue = nil
		if s.endReadoption != nil {
			s.endReadoption(errInterrupted)
		}
		// A first Open is interrupted only as part of an Online; otherwise it could race with the
		// Open that this command needs.
		if r := s.current; r != nil && (r.Kind == Online || r.Kind == Offline || s.host != nil && r.Kind != Terminate && r.Kind != Close) {
			s.cancel(errInterrupted)
		}
	}
	s.interruptRoutine()
	s.queue = append(s.queue, c)
	s.start()
}

// fail records the failure of an online resource.
func (s *slot) fail(reason string) {
	if s.online && s.failure == "" {
		s.failure = reason
		s.start()
	}
}

func (s *slot) start() {
	if s.working {
		return
	}
	s.working = true
	s.m.wg.Go(s.work)
}

// finish reports the result of a command.
func (s *slot) finish(c Command, e Event) {
	e.Number, e.Resource = c.Number, s.id
	if s.host != nil {
		e.Host = s.host.process
	}
	// Include the status that the resource has already reported.
	if e.Kind == Onlined || strings.HasPrefix(s.text, types.CutShort) {
		e.Text, e.StatusInformation = s.text, s.information
	}
	e.Facts = s.allFacts()
	s.answer = e
	s.m.events.add(e)
}

// failed returns the event for a failed command. Its Proved means that nothing was started since
// the last proof.
func (s *slot) failed(k Kind, err error) Event {
	kinds := [...]EventKind{
		Open: OpenFailed, Online: OnlineFailed, Offline: NotStopped, Terminate: NotStopped, Close: NotStopped, Check: Active, Configure: Configured,
		Receive: Received,
	}
	e := Event{Kind: kinds[k], Reason: err.Error(), Proved: !s.dirty}
	if e.Kind == NotStopped && !s.dirty {
		e.Kind = Stopped
	}
	return e
}

// work runs commands, and handles failures between them, until there is nothing left to do.
func (s *slot) work() {
	m := s.m
	m.mu.Lock()
	defer m.mu.Unlock()
	for !m.leaving {
		switch {
		case s.failure != "" && s.online:
			reason, blameless := s.failure, s.blameless
			s.online = false
			m.events.add(Event{Kind: Failing, Number: s.number, Resource: s.id, Reason: reason, Blameless: blameless || s.halted})
			if !blameless && s.stopsOnOrder() {
				s.failure = ""
				continue
			}
			m.mu.Unlock()
			err := s.stop(m.ctx, s.number)
			m.mu.Lock()
			s.failure = ""
			blameless = blameless || s.halted
			m.events.add(Event{Kind: Failed, Number: s.number, Resource: s.id, Reason: withReason(reason, err), Proved: err == nil, Blameless: blameless})
		case s.hostLoss != "":
			s.readopt()
		case len(s.queue) > 0:
			c := s.queue[0]
			s.queue = s.queue[1:]
			ctx, cancel := context.WithCancelCause(m.ctx)
			s.current, s.cancel = &c, cancel
			configured := s.host != nil && !s.inherited
			if c.Kind != Check || !configured || c.Routine {
				s.spec, s.inherited = c.Resource, false
			}
			m.mu.Unlock()
			e := s.carryOut(ctx, c)
			cancel(nil)
			m.mu.Lock()
			s.current, s.cancel = nil, nil
			if e.Kind == OnlineFailed {
				e.Blameless = s.blameless || m.olderGuardianRefused(e.Reason)
			}
			s.finish(c, e)
		default:
			s.working, s.queue = false, nil
			if s.answer.Kind == Closed && s.host == nil && !s.dirty && len(s.hungHosts) == 0 { // it was deleted
				delete(m.slots, s.id)
			}
			return
		}
	}
	s.working = false
}

// stopsOnOrder reports whether the resource is left as it is after a failure, until a command or the
// guardian stops it. An instance of a clone with notifications must get those of its stop first.
func (s *slot) stopsOnOrder() bool {
	return s.spec.Clone != nil && s.spec.Clone.Notify && !strings.EqualFold(s.spec.Type, types.PromotionType)
}

func withReason(reason string, err error) string {
	if err == nil {
		return reason
	}
	return reason + "; " + err.Error()
}

// carryOut runs a command. m.mu is not held, here and below.
func (s *slot) carryOut(ctx context.Context, c Command) Event {
	if e, done := s.whileFrozen(ctx, c); done {
		return e
	}
	var err error
	switch c.Kind {
	case Open:
		if err = s.open(ctx); err == nil {
			return Event{Kind: Opened}
		}
	case Online:
		return s.bringOnline(ctx, c)
	case Offline:
		return s.takeOffline(ctx, c)
	case Receive:
		return s.receive(ctx, c)
	case Terminate:
		s.noLongerOnline()
		if err = s.stop(ctx, c.Number); err == nil {
			return Event{Kind: Stopped, Proved: true}
		}
	case Close:
		s.noLongerOnline()
		if err = s.stop(ctx, c.Number); err == nil {
			s.close(ctx)
			_ = s.m.removeScope(s.id) // PruneScopes tries again, and reports the error
			return Event{Kind: Closed, Proved: true}
		}
	case Check:
		if c.Routine {
			return s.routineCheck(ctx)
		}
		return s.check(ctx)
	case Configure:
		err = s.configure(ctx)
		s.noteUnused()
		e := Event{Kind: Configured}
		if err != nil {
			e.Reason = err.Error()
		}
		return e
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if err == nil {
		err = fmt.Errorf("unknown command kind %d", c.Kind)
		c.Kind = Open
	}
	return s.failed(c.Kind, err)
}

func (s *slot) noLongerOnline() {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.online, s.failure = false, ""
}

// call runs a verb in the host in which the resource is open, within DeadlockTimeout.
func (s *slot) call(ctx context.Context, h *host, verb pb.Verb, number uint64) (*pb.CallResult, error) {
	return s.ask(ctx, h, &pb.CallRequest{Verb: verb, Number: number})
}

// ask is like call, with a complete request. Online and Offline are limited by PendingTimeout
// instead of DeadlockTimeout.
func (s *slot) ask(ctx context.Context, h *host, in *pb.CallRequest) (*pb.CallResult, error) {
	verb := in.GetVerb()
	unbound := verb == pb.Verb_ONLINE || verb == pb.Verb_OFFLINE
	in.Id = s.id
	s.m.mu.Lock()
	limit := s.deadlock()
	switch {
	case verb == pb.Verb_OPEN && s.host == nil && s.dirty && s.ran != nil:
		in.Resource = pb.FromResource(*s.ran)
	case verb == pb.Verb_OPEN, verb == pb.Verb_CONFIGURE:
		in.Resource = pb.FromResource(s.spec)
	}
	s.m.mu.Unlock()
	if !unbound {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, errDeadlock)
		defer cancel()
	}
	r, err := h.client.Call(ctx, in)
	switch {
	case err == nil && r.GetError() != "":
		return r, &types.Failure{Retry: types.Retry(r.GetRetry()), Err: errors.New(r.GetError())}
	case err == nil:
		return r, nil
	case errors.Is(context.Cause(ctx), errDeadlock), !unbound && overdue(ctx, err):
		reason := fmt.Sprintf("%s did not return within %v", verb, limit)
		h.kill(reason, s.id)
		h.awaitEnd()
		return nil, fmt.Errorf("%w: %s", errHostGone, reason)
	case ctx.Err() != nil:
		if verb == pb.Verb_OPEN || verb == pb.Verb_CONFIGURE {
			s.awaitReload(h, verb, limit)
		}
		return nil, context.Cause(ctx)
	case status.Code(err) == codes.Unavailable, status.Code(err) == codes.Canceled:
		h.kill("its connection was lost", "") // in case it is still alive
		h.awaitEnd()
		return nil, fmt.Errorf("%w in %s: %s", errHostGone, verb, h.why())
	}
	return nil, err
}

// awaitReload waits until the host has finished an interrupted Open or Configure, which could
// otherwise start something after the resource was proved stopped. It sends an Offline with number
// 0, which is always rejected, but only after it has waited for its turn.
func (s *slot) awaitReload(h *host, verb pb.Verb, limit time.Duration) {
	ctx, cancel := context.WithTimeout(s.m.ctx, limit)
	defer cancel()
	_, err := h.client.Call(ctx, &pb.CallRequest{Id: s.id, Verb: pb.Verb_OFFLINE})
	if err != nil && ctx.Err() != nil && s.m.ctx.Err() == nil {
		h.kill(fmt.Sprintf("%s was cut short, and did not return within %v", verb, limit), s.id)
		h.awaitEnd()
	}
}

// overdue reports whether a call ended by its deadline although ctx has not expired yet. The host
// enforces the same deadline with its own timer.
func overdue(ctx context.Context, err error) bool {
	deadline, ok := ctx.Deadline()
	code := status.Code(err)
	return ok && (code == codes.DeadlineExceeded || code == codes.Canceled) && time.Until(deadline) < 50*time.Millisecond
}

// open opens the resource in the host that it belongs to.
func (s *slot) open(ctx context.Context) error {
	// Before the ID becomes a host's name.
	if _, err := (scope.Root{}).Scope(s.id, nil); err != nil {
		return err
	}
	s.m.mu.Lock()
	name, h := s.m.common(guard.Shared), s.host
	if s.spec.SeparateMonitor || s.alone {
		name = s.id
	} else if s.spec.Clone != nil {
		name = s.m.common(clonesHost)
	}
	s.m.mu.Unlock()
	// If it stayed open there, both hosts would stop it and neither would prove it.
	if h != nil && (h.name != name || h.adopted && name == s.id) && !s.mayRun() {
		s.m.mu.Lock()
		s.host = nil
		s.m.mu.Unlock()
		s.leave(ctx, h)
		h = nil
	}
	if h == nil {
		var err error
		if h, err = s.m.hostNamed(ctx, name); err != nil {
			return err
		}
	}
	// A resource that is already open takes the new configuration.
	switch _, err := s.call(ctx, h, pb.Verb_OPEN, 0); {
	case errors.Is(err, errHostGone) && h.haltReason() != "":
		// A forced stop killed the host, so try the next one.
		return s.open(ctx)
	case err != nil:
		return err
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	select {
	case <-h.gone:
		return errHostGone
	default:
	}
	s.host = h
	return nil
}

func (s *slot) mayRun() bool {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	return s.dirty
}

// journal tells the guardian that the resource may be running from now on, with configuration spec,
// started by the Online with the given number.
func (s *slot) journal(ctx context.Context, spec Resource, number uint64) error {
	g, err := s.m.guardianNow(ctx)
	if err != nil {
		return err
	}
	s.m.mu.Lock()
	lease, host := s.m.lease, ""
	if s.host != nil {
		host = s.host.name
	}
	s.m.mu.Unlock()
	if lease.Until != 0 { // OpStart needs the newest lease, which may not have been sent yet
		if err = g.link.Notify(guard.OpLease, lease); err != nil {
			return err
		}
	}
	b, err := encodeForJournal(spec)
	if err != nil {
		return err
	}
	kind, _ := s.m.o.Types.Find(spec.Type) // an unknown type is neither contained nor suspendable
	e := guard.Entry{
		ID: s.id, Resource: b, Bare: kind.Contained, Host: host, Number: number,
		Group: spec.Group, Suspend: kind.Suspends(spec.Properties), StopTime: stopTime(spec), Part: guardrules.PartOf(spec.Type),
	}
	if err := g.link.Call(ctx, guard.OpStart, e, nil); err != nil {
		return err
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.dirty, s.doubt, s.ran, s.incarnation = true, false, &spec, lease.Incarnation
	return nil
}
