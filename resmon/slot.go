package resmon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"clusd/resmon/guard"
	"clusd/resmon/pb"
	"clusd/resmon/scope"
	"clusd/resmon/types"
)

// slot is what a Monitor knows of a resource. Commands are carried out by one goroutine, which lives while there are any.
// Monitor.mu guards it.
type slot struct {
	m    *Monitor
	id   string
	spec Resource

	queue   []Command
	working bool
	current *Command
	cancel  context.CancelCauseFunc // of the current command
	last    uint64                  // the highest number
	answer  Event                   // to the last that was ended

	host         *host   // in which it is open; nil is none
	hungHosts    []*host // that ran its code when they were killed, and hang in the kernel since: they may still do what they were told
	refused      *host   // in which it is open yet, with others, and could not be stopped: the next clusd would take it for failed
	alone        bool    // it has crashed or hung a host
	suspect      bool    // or another one that ran beside it has: that is over when it goes offline in an orderly way
	online       bool
	adopted      bool                      // it was online when this clusd came
	number       uint64                    // of the last Online that succeeded
	dirty        bool                      // something of it may run: it is in the journal, was found, or
	doubt        bool                      // neither, but a probe could not tell
	stuck        bool                      // and could not be proved stopped
	ran          *Resource                 // as what it was brought online, or has taken since, and so has to be stopped; nil is not known
	failure      string                    // of what was online, not dealt with yet
	failedAs     *pb.State                 // the last that said FAILED
	progress     func(delay time.Duration) // restarts the PendingTimeout that runs, after a delay
	cleanStopEnd time.Time                 // the guardian is stopping it cleanly until then at the latest

	text        string
	public      Properties // what was told of Published last,
	publicBy    uint64     // and the number of the Online of which that is
	information uint64
}

var (
	errCut      = errors.New("cut short by a later command")
	errPending  = errors.New("PendingTimeout is over")
	errDeadlock = errors.New("DeadlockTimeout is over")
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

func positive(d, standard time.Duration) time.Duration {
	if d <= 0 {
		return standard
	}
	return d
}

// speaksFor is the number under which what the resource says is told: that of the command that runs, whose progress it may be,
// or else of the last Online, whatever waits behind them. But a Terminate that waits needs whatever goes on: the resource may be stopping by
// itself, after a failure. m.mu is held, as in all methods up to work.
func (s *slot) speaksFor() uint64 {
	if len(s.queue) > 0 && s.queue[0].Kind == Terminate { // nothing can be before it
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
			s.finish(q, s.failed(q.Kind, errCut))
		}
		s.queue = nil
		// But a first Open, unless it is for an Online, could meet the one that this needs.
		if r := s.current; r != nil && (r.Kind == Online || r.Kind == Offline || s.host != nil && r.Kind != Terminate && r.Kind != Close) {
			s.cancel(errCut)
		}
	}
	s.queue = append(s.queue, c)
	s.start()
}

// fail notes the failure of a resource that is online.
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

// finish tells what became of a command.
func (s *slot) finish(c Command, e Event) {
	e.Number, e.Resource = c.Number, s.id
	if s.host != nil {
		e.Host = s.host.process
	}
	if e.Kind == Onlined || strings.HasPrefix(s.text, types.CutShort) { // what it has said before that, or would say again
		e.Text, e.StatusInformation = s.text, s.information
	}
	s.answer = e
	s.m.events.add(e)
}

// failed is the event of a command that has failed. What it says of a proof is that nothing was started since the last one.
func (s *slot) failed(k Kind, err error) Event {
	kinds := [...]EventKind{
		Open: OpenFailed, Online: OnlineFailed, Offline: NotStopped, Terminate: NotStopped, Close: NotStopped, Check: Active, Configure: Configured,
	}
	e := Event{Kind: kinds[k], Reason: err.Error(), Proved: !s.dirty}
	if e.Kind == NotStopped && !s.dirty {
		e.Kind = Stopped
	}
	return e
}

// work carries out commands, and deals with failures between them, until there is nothing left to do.
func (s *slot) work() {
	m := s.m
	m.mu.Lock()
	defer m.mu.Unlock()
	for !m.leaving {
		switch {
		case s.failure != "" && s.online:
			reason := s.failure
			s.online = false
			m.events.add(Event{Kind: Failing, Number: s.number, Resource: s.id, Reason: reason})
			m.mu.Unlock()
			err := s.stop(m.ctx, s.number)
			m.mu.Lock()
			s.failure = ""
			m.events.add(Event{Kind: Failed, Number: s.number, Resource: s.id, Reason: withReason(reason, err), Proved: err == nil})
		case len(s.queue) > 0:
			c := s.queue[0]
			s.queue = s.queue[1:]
			ctx, cancel := context.WithCancelCause(m.ctx)
			s.current, s.cancel = &c, cancel
			if c.Kind != Check || s.host == nil {
				s.spec = c.Resource
			}
			m.mu.Unlock()
			e := s.carryOut(ctx, c)
			cancel(nil)
			m.mu.Lock()
			s.current, s.cancel = nil, nil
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

func withReason(reason string, err error) string {
	if err == nil {
		return reason
	}
	return reason + "; " + err.Error()
}

// carryOut runs a command. m.mu is not held, here and below.
func (s *slot) carryOut(ctx context.Context, c Command) Event {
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
	case Terminate:
		s.noLongerOnline()
		if err = s.stop(ctx, c.Number); err == nil {
			return Event{Kind: Stopped, Proved: true}
		}
	case Close:
		s.noLongerOnline()
		if err = s.stop(ctx, c.Number); err == nil {
			s.close(ctx)
			return Event{Kind: Closed, Proved: true}
		}
	case Check:
		return s.check(ctx)
	case Configure:
		err = s.configure(ctx)
		e := Event{Kind: Configured}
		if err != nil {
			e.Reason = err.Error()
		}
		return e
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if err == nil {
		err = fmt.Errorf("no command of the kind %d", c.Kind)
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

// ask is call with all that a call can carry. Online and Offline have no DeadlockTimeout: PendingTimeout brings their end.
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
		h.kill("its connection was lost", "") // if it is not dead anyway
		h.awaitEnd()
		return nil, fmt.Errorf("%w in %s: %s", errHostGone, verb, h.why())
	}
	return nil, err
}

// awaitReload returns when the host no longer takes a configuration whose call was cut short: that could start something after the proof
// that nothing runs. It asks for an Offline, whose number 0 is barred from the beginning: that does nothing but wait for its turn.
func (s *slot) awaitReload(h *host, verb pb.Verb, limit time.Duration) {
	ctx, cancel := context.WithTimeout(s.m.ctx, limit)
	defer cancel()
	_, err := h.client.Call(ctx, &pb.CallRequest{Id: s.id, Verb: pb.Verb_OFFLINE})
	if err != nil && ctx.Err() != nil && s.m.ctx.Err() == nil {
		h.kill(fmt.Sprintf("%s was cut short, and did not return within %v", verb, limit), s.id)
		h.awaitEnd()
	}
}

// overdue tells whether a call ended by its deadline though ctx, whose timer is another one, has not: the host keeps the deadline too.
func overdue(ctx context.Context, err error) bool {
	deadline, ok := ctx.Deadline()
	code := status.Code(err)
	return ok && (code == codes.DeadlineExceeded || code == codes.Canceled) && time.Until(deadline) < 50*time.Millisecond
}

// open opens the resource in the host that it belongs to.
func (s *slot) open(ctx context.Context) error {
	if _, err := (scope.Root{}).Scope(s.id, nil); err != nil { // before a host gets such a name
		return err
	}
	s.m.mu.Lock()
	name, h := s.m.common(guard.Shared), s.host
	if s.spec.SeparateMonitor || s.alone {
		name = s.id
	}
	s.m.mu.Unlock()
	if h != nil && h.name != name && !s.mayRun() { // one that stays open there would be stopped in both, and neither would prove it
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
	// An open resource takes the configuration that this carries.
	switch _, err := s.call(ctx, h, pb.Verb_OPEN, 0); {
	case errors.Is(err, errHostGone) && h.haltReason() != "": // the next one may live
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

// journal tells the guardian that something of the resource, configured as spec, may run from now on, by the Online of a number.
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
	if lease.Until != 0 { // the newest may be behind on its way, and this needs it
		if err = g.link.Notify(guard.OpLease, lease); err != nil {
			return err
		}
	}
	b, err := protojson.Marshal(pb.FromResource(spec))
	if err != nil {
		return err
	}
	kind, _ := s.m.o.Types.Find(spec.Type) // an unknown type is neither contained nor suspendable
	e := guard.Entry{
		ID: s.id, Resource: json.RawMessage(b), Bare: kind.Contained, Host: host, Number: number,
		Group: spec.Group, Suspend: kind.Suspends(spec.Properties), StopTime: int64(spec.StopTime),
	}
	if err := g.link.Call(ctx, guard.OpStart, e, nil); err != nil {
		return err
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.dirty, s.doubt, s.ran = true, false, &spec
	return nil
}
