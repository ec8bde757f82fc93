package resmon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"clusd/resmon/guard"
	"clusd/resmon/link"
	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// bringOnline carries out Online. When it fails, the resource is terminated before that is told.
func (s *slot) bringOnline(ctx context.Context, c Command) Event {
	s.m.mu.Lock()
	already := s.online && s.failure == ""
	if !already {
		s.information &^= types.SignsOfLife
	}
	s.m.mu.Unlock()
	if already {
		return Event{Kind: Onlined}
	}
	var err error
	if s.mayRun() { // what is left of an earlier run, which may have had another configuration
		err = s.stop(ctx, c.Number-1)
	}
	unbegun, earlier := false, err != nil // that run is still to be stopped as it was started
	// Open starts nothing. It comes before the journal, so that the host is there by then: whatever ends this lease, or the guardian, ends that
	// host too, and an Online that comes late finds none. A host of after that would run what no journal has.
	for _, step := range []func(context.Context) error{
		s.open,
		func(ctx context.Context) error { return s.journal(ctx, c.Resource, c.Number) },
		func(ctx context.Context) (err error) {
			unbegun, err = s.pending(ctx, pb.Verb_ONLINE, c)
			return err
		},
	} {
		if err == nil {
			err = step(ctx)
		}
	}
	m := s.m
	if err == nil {
		m.mu.Lock()
		if s.host != nil {
			s.online, s.adopted, s.number, s.failure, s.stuck = true, false, c.Number, "", false
			if f := s.failedAs; f != nil && f.GetNumber() == c.Number {
				s.failure = f.GetReason() // dealt with after this command
			}
			m.mu.Unlock()
			return Event{Kind: Onlined}
		}
		m.mu.Unlock()
		err = errHostGone
	}
	e := Event{Kind: OnlineFailed, Reason: err.Error(), Retry: types.RetryAfter(err), Proved: true}
	if unbegun { // what keeps the type from starting it may keep it from Terminate, too
		_ = s.forget(m.ctx) // or else it is stopped
	}
	if s.mayRun() {
		// By the monitor's context: that of the command may be what ended.
		if stop := s.stop(m.ctx, c.Number); stop != nil {
			e.Proved, e.Reason = false, withReason(e.Reason, stop)
			if e.Retry != types.RetryHere && !earlier { // it says that it has not begun: once repaired, its properties may stop it
				m.mu.Lock()
				s.ran = nil
				m.mu.Unlock()
			}
		}
	}
	return e
}

// pending runs Online or Offline until it returns or PendingTimeout has passed without a report of progress. proved: nothing of the resource runs.
func (s *slot) pending(ctx context.Context, verb pb.Verb, c Command) (proved bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := positive(c.Resource.PendingTimeout, types.DefaultPendingTimeout)
	timer := time.AfterFunc(limit, func() { cancel(errPending) })
	defer timer.Stop()
	s.m.mu.Lock()
	h := s.host
	s.progress = func(delay time.Duration) { timer.Reset(delay + limit) }
	s.m.mu.Unlock()
	defer func() {
		s.m.mu.Lock()
		s.progress = nil
		s.m.mu.Unlock()
	}()
	if h == nil {
		return false, errHostGone
	}
	r, err := s.ask(ctx, h, &pb.CallRequest{Verb: verb, Number: c.Number, In: c.In})
	return r.GetProved(), err
}

// takeOffline carries out Offline, and Terminate if that does not do it.
func (s *slot) takeOffline(ctx context.Context, c Command) Event {
	s.noLongerOnline()
	s.awaitCleanStop(ctx)
	if !s.mayRun() {
		return Event{Kind: Stopped, Proved: true}
	}
	s.m.mu.Lock()
	open := s.host != nil
	s.m.mu.Unlock()
	var err error
	if open {
		if _, err = s.pending(ctx, pb.Verb_OFFLINE, c); err == nil {
			err = s.forget(ctx)
		}
		if err == nil {
			s.m.mu.Lock()
			s.alone = s.alone && !s.suspect
			s.m.mu.Unlock()
			return Event{Kind: Stopped, Proved: true}
		}
	}
	if stop := s.stop(s.m.ctx, c.Number); stop != nil {
		return Event{Kind: NotStopped, Reason: fmt.Sprint(errors.Join(err, stop))}
	}
	e := Event{Kind: Stopped, Proved: true}
	if err != nil {
		e.Reason = "terminated: " + err.Error()
	}
	return e
}

// ended returns when the hosts that hung with code of the resource have ended, or says that one may still act. That is no matter for a type
// whose scope proves it stopped.
func (s *slot) ended(ctx context.Context) error {
	s.m.mu.Lock()
	hungHosts, kind := s.hungHosts, s.spec.Type
	s.m.mu.Unlock()
	if len(hungHosts) > 0 && !s.m.o.Types.Contained(kind) {
		limit := time.After(hostEnd)
		for _, h := range hungHosts {
			select {
			case <-h.died:
			case <-ctx.Done():
				return ctx.Err()
			case <-limit:
				return fmt.Errorf("process %d, a resource host that was killed, hangs in the kernel, and may still do what it was told", h.process)
			}
		}
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.hungHosts = s.hungHosts[len(hungHosts):] // there may be more by now
	return nil
}

// forget tells the guardian that the resource is proved stopped.
func (s *slot) forget(ctx context.Context) error {
	if err := s.ended(ctx); err != nil {
		return err
	}
	g, err := s.m.guardianNow(ctx)
	if err == nil {
		err = g.link.Call(ctx, guard.OpForget, guard.Forget{ID: s.id}, nil)
	}
	s.m.mu.Lock()
	if err != nil && !errors.Is(err, link.ErrClosed) && s.m.guardian == g { // one that has died is replaced by one that looks for itself
		s.m.mu.Unlock()
		return err
	}
	s.m.suspensions.end(s.id)
	refused := s.refused
	s.dirty, s.stuck, s.ran, s.refused = false, false, nil, nil
	s.m.mu.Unlock()
	if refused != nil {
		s.leave(s.m.ctx, refused) // whatever cuts this short
	}
	return nil
}

// stopTries bounds the tries of one stop, for as long as hosts die or there is none.
const stopTries = 100

// stop terminates the resource, and returns nil when it is proved that nothing of it runs: in the host where it is open, and if that
// dies or does not manage it, in a fresh one of its own.
func (s *slot) stop(ctx context.Context, number uint64) (err error) {
	m := s.m
	m.mu.Lock()
	limit := s.deadlock()
	m.mu.Unlock()
	defer func() {
		m.mu.Lock()
		s.stuck = err != nil && s.dirty
		m.mu.Unlock()
	}()
	s.awaitCleanStop(ctx)
	until := time.Now().Add(2 * limit)
	for try := 0; ; try++ {
		if !s.mayRun() {
			return nil
		}
		err = s.terminate(ctx, number)
		if err == nil || s.neverRan(ctx, err) {
			return s.forget(ctx)
		}
		if ctx.Err() != nil {
			return err
		}
		halted := s.awaitHalt(ctx)
		m.mu.Lock()
		if !s.dirty { // the guardian has stopped it meanwhile
			m.mu.Unlock()
			return nil
		}
		if halted { // which has cut it short
			try--
		}
		hostless := halted || m.ending != "" || errors.Is(err, errNoHost) // none is to blame
		refused := !hostless && !errors.Is(err, errHostGone)              // by the type: it gets one more host
		if refused && try > 0 || try > stopTries || time.Now().After(until) {
			m.mu.Unlock()
			return err
		}
		if hostless {
			s.host = nil
		} else {
			if refused && s.host != nil && s.host.name != s.id {
				s.refused = s.host
			}
			s.leaveHost(try)
		}
		m.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-time.After(time.Duration(min(try, 10)) * 10 * time.Millisecond):
		}
	}
}

// haltSay is how often what waits for the guardian says that it does.
const haltSay = 5 * time.Second

// awaitHalt waits while the guardian stops everything, for as long as it has said that this may take, or is replaced. It reports whether it did.
func (s *slot) awaitHalt(ctx context.Context) (waited bool) {
	m := s.m
	say := time.NewTicker(haltSay)
	defer say.Stop()
	for ; ; waited = true {
		m.mu.Lock()
		changed, halting := m.changed, m.ending != "" && time.Now().Before(m.endsBy)
		if halting {
			m.events.add(Event{Kind: Progress, Number: s.speaksFor(), Resource: s.id, Text: "the guardian stops it: " + m.ending})
		}
		halting = halting || m.guardian == nil
		m.mu.Unlock()
		if !halting {
			return waited
		}
		select {
		case <-changed:
		case <-say.C:
		case <-ctx.Done():
			return true
		}
	}
}

// leaveHost has the next try done in another host. m.mu is held.
func (s *slot) leaveHost(try int) {
	if s.host != nil || try > 0 {
		s.alone, s.suspect = true, false
	}
	if h := s.host; h != nil && h.name == s.id {
		h.kill("Terminate did not stop the resource", s.id)
	}
	s.host = nil
}

// terminate opens the resource if need be and runs Terminate.
func (s *slot) terminate(ctx context.Context, number uint64) error {
	s.m.mu.Lock()
	open := s.host != nil
	s.m.mu.Unlock()
	if !open {
		if err := s.open(ctx); err != nil {
			return err
		}
	}
	s.m.mu.Lock()
	h := s.host
	s.m.mu.Unlock()
	if h == nil {
		return errHostGone
	}
	r, err := s.call(ctx, h, pb.Verb_TERMINATE, number)
	if err == nil && !r.GetProved() {
		err = errors.New("Terminate returned, but proved nothing")
	}
	return err
}

// close leaves the host, and forgets what it was like.
func (s *slot) close(ctx context.Context) {
	m := s.m
	m.mu.Lock()
	h := s.host
	s.host, s.alone = nil, false
	s.text, s.information = "", 0
	m.mu.Unlock()
	if h != nil {
		s.leave(ctx, h)
	}
}

// leave forgets the resource in a host that it had, and ends one of its own.
func (s *slot) leave(ctx context.Context, h *host) {
	m := s.m
	if h.name == s.id {
		if g, err := m.guardianNow(ctx); err == nil {
			h.mu.Lock()
			h.reason = "is no longer needed"
			h.mu.Unlock()
			_ = g.link.Call(ctx, guard.OpKill, guard.HostReply{Name: h.name, Process: h.process}, nil)
		}
		return
	}
	// What Close could not free goes with the host.
	if _, err := s.call(ctx, h, pb.Verb_CLOSE, 0); err != nil {
		m.o.Log("warn", "a resource did not close", map[string]string{"resource": s.id, "error": err.Error()})
	}
}

// check looks whether anything of the resource runs. What does, whoever has started it, is for the next Terminate to stop. What was adopted
// runs until its host or the guardian says otherwise: of a name there is nothing else to find, and what is in maintenance may be stopped.
func (s *slot) check(ctx context.Context) Event {
	s.m.mu.Lock()
	adopted := s.online && s.adopted
	s.m.mu.Unlock()
	if adopted {
		return Event{Kind: Active}
	}
	err := s.open(ctx)
	if err == nil {
		s.m.mu.Lock()
		h := s.host
		s.m.mu.Unlock()
		if h == nil {
			err = errHostGone
		} else {
			var r *pb.CallResult
			r, err = s.call(ctx, h, pb.Verb_CHECK, 0)
			if err == nil && !r.GetActive() {
				return Event{Kind: Stopped, Proved: true}
			}
		}
	}
	if err != nil && s.neverRan(ctx, err) {
		return Event{Kind: Stopped, Proved: true, Reason: err.Error()}
	}
	s.m.mu.Lock()
	s.doubt = err != nil && (s.doubt || !s.dirty)
	s.dirty = true
	s.m.mu.Unlock()
	e := Event{Kind: Active}
	if err != nil {
		e.Reason = "cannot tell: " + err.Error()
	}
	return e
}

// neverRan tells whether a resource that cannot be asked is stopped all the same. err must say that it cannot come online here: the node lacks
// its type or a program, or a property is wrong. That alone proves nothing, since a package or file may have been removed while it ran. But
// whatever clusd starts is in the journal first, until it is proved stopped or the machine has restarted; and no process is in the scope. So
// this node has not started it. What somebody else has started is found only where the type can look.
func (s *slot) neverRan(ctx context.Context, err error) bool {
	s.m.mu.Lock()
	started := s.dirty && !s.doubt
	s.m.mu.Unlock()
	if started || types.RetryAfter(err) == types.RetryHere {
		return false
	}
	g, err := s.m.guardianNow(ctx)
	if err != nil {
		return false
	}
	scope, err := g.welcome.Root.Scope(s.id, nil)
	if err != nil {
		return true
	}
	empty, err := scope.Empty()
	return err == nil && empty
}

// configure passes a new configuration to the host if the resource is open. The journal keeps the old one until what runs has taken it: a
// mount point that is changed meanwhile would else be looked for where it is not, and not be found.
func (s *slot) configure(ctx context.Context) error {
	s.m.mu.Lock()
	h, number, spec := s.host, s.number, s.spec
	var ran Resource
	if s.dirty && s.ran != nil {
		ran = *s.ran
	}
	s.m.mu.Unlock()
	// The guardian's part counts at once: the planner relies on it when this command has succeeded.
	if ran.ID != "" && (ran.Group != spec.Group || ran.StopTime != spec.StopTime) {
		ran.Group, ran.StopTime = spec.Group, spec.StopTime
		if err := s.journal(ctx, ran, number); err != nil {
			return err
		}
	}
	if h == nil {
		return nil
	}
	r, err := s.call(ctx, h, pb.Verb_CONFIGURE, 0)
	if err == nil && r.GetTaken() && s.mayRun() {
		err = s.journal(s.m.ctx, spec, number) // it has been taken, whatever cuts this short
	}
	return err
}

// adopt takes over what runs in the hosts of a guardian that was found.
func (m *Monitor) adopt(ctx context.Context, g *guardian) error {
	for _, r := range g.welcome.Hosts {
		h, err := m.dial(r, false)
		if err != nil {
			return err
		}
		stream, err := h.client.Watch(ctx, &pb.WatchRequest{Beat: int64(time.Minute)})
		for err == nil {
			var st *pb.State
			if st, err = stream.Recv(); err == nil {
				if st.GetSettled() {
					break
				}
				m.adoptOne(h, st)
			}
		}
		m.wg.Go(h.watch) // it begins with all that there is: nothing that was said since is lost
		if err != nil {
			return fmt.Errorf("ask a resource host what it has: %w", err)
		}
	}
	return nil
}

func (m *Monitor) adoptOne(h *host, st *pb.State) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.slot(st.GetId())
	if s.host != nil && s.number > st.GetNumber() {
		return // it has left this host: what that says is old
	}
	s.spec = pb.ToResource(st.GetResource())
	s.host, s.alone = h, h.name == s.id && !s.spec.SeparateMonitor
	s.suspect = s.alone // who was to blame is no longer known
	s.number, s.last = st.GetNumber(), st.GetNumber()
	s.text, s.information = st.GetText(), st.GetInformation()
	s.dirty = st.GetPhase() != pb.Phase_IDLE
	// One that has failed is PENDING while it is being stopped, which the end of the last clusd has cut short.
	failed := st.GetPhase() == pb.Phase_FAILED || st.GetPhase() == pb.Phase_PENDING && st.GetReason() != ""
	s.online = st.GetPhase() == pb.Phase_ON || failed
	s.adopted = s.online
	if s.online {
		s.answer = Event{Kind: Onlined, Number: s.number, Resource: s.id, Host: h.process}
		// It may have changed when there was no clusd to hear it.
		m.events.add(Event{Kind: StatusText, Number: s.number, Resource: s.id, Host: h.process, Text: s.text, StatusInformation: s.information})
	}
	if failed {
		s.fail(st.GetReason())
	}
}
