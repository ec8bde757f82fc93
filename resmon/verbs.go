package resmon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"clusd/internal/api/migration"
	"clusd/resmon/guard"
	"clusd/resmon/link"
	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// bringOnline runs Online. On failure, it terminates the resource before it reports the result.
func (s *slot) bringOnline(ctx context.Context, c Command) Event {
	s.m.mu.Lock()
	already := s.online && s.failure == ""
	if !already {
		s.information &^= types.SignsOfLife
		s.blameless = false
	}
	s.m.mu.Unlock()
	if already {
		return Event{Kind: Onlined}
	}
	resumes, noCopy := s.claimCopy(c)
	var err error
	if !resumes { // stop the remains of an earlier run, which may have had another configuration
		err = s.stopRemains(ctx, c)
	}
	// The earlier run must still be stopped with its own configuration.
	unbegun, earlier := false, err != nil
	err = cmp.Or(err, noCopy)
	// Open starts nothing. It comes before the journal entry so that the host already exists by
	// then. The end of this lease or of the guardian then kills that host too, and a late Online
	// finds no host. A host that started later could run a resource that is in no journal.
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
			s.blameless, s.halted = false, false
			s.frozen = nil
			if f := s.failedAs; f != nil && f.GetNumber() == c.Number {
				s.failure = f.GetReason() // handled after this command
			}
			m.mu.Unlock()
			return Event{Kind: Onlined}
		}
		m.mu.Unlock()
		err = errHostGone
	}
	e := Event{Kind: OnlineFailed, Reason: err.Error(), Retry: types.RetryAfter(err), Proved: true}
	if unbegun && !resumes { // whatever prevented the start may make Terminate fail too
		_ = s.forget(m.ctx) // on failure, it is stopped below
	}
	if s.mayRun() {
		// Use the monitor's context, because the command's may have ended.
		if stop := s.stop(m.ctx, c.Number); stop != nil {
			e.Proved, e.Reason = false, withReason(e.Reason, stop)
			// The type refused to start, so let corrected properties be used to stop it.
			if e.Retry != types.RetryHere && !earlier {
				m.mu.Lock()
				s.ran = nil
				m.mu.Unlock()
			}
		}
	}
	return e
}

// stopRemains stops what may run of the resource before a command begins something new.
func (s *slot) stopRemains(ctx context.Context, c Command) error {
	if !s.mayRun() {
		return nil
	}
	return s.stop(ctx, c.Number-1)
}

// pending runs Online or Offline until it returns or PendingTimeout passes without a progress
// report. proved means that no part of the resource is running.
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

// takeOffline runs Offline, and then Terminate if that fails.
func (s *slot) takeOffline(ctx context.Context, c Command) Event {
	if migration.OrderFor(migration.Send, c.In) != nil {
		return s.send(ctx, c)
	}
	s.noLongerOnline()
	return s.offlineOrTerminate(ctx, c)
}

// offlineOrTerminate is takeOffline without a change of s.online.
func (s *slot) offlineOrTerminate(ctx context.Context, c Command) Event {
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
		if s.keeps(err) {
			return Event{Kind: Kept, Reason: err.Error()}
		}
		if err == nil {
			s.m.mu.Lock()
			s.alone = s.alone && !s.suspect
			s.m.mu.Unlock()
			return Event{Kind: Stopped, Proved: true, Graceful: true}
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

// ended waits for the killed hosts that hung in the resource's code, and fails if one of them may
// still act. Contained types need no wait, because their scope is the proof.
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
				return fmt.Errorf("process %d, a resource host that was killed, hangs in the kernel, and may still complete its call", h.process)
			}
		}
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.hungHosts = s.hungHosts[len(hungHosts):] // more may have been added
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
	// If the guardian died, its replacement checks for itself.
	if err != nil && !errors.Is(err, link.ErrClosed) && s.m.guardian == g {
		s.m.mu.Unlock()
		return err
	}
	s.m.suspensions.end(s.id)
	refused := s.refused
	s.dirty, s.stuck, s.ran, s.refused, s.incarnation = false, false, nil, nil, 0
	s.m.mu.Unlock()
	if refused != nil {
		s.leave(s.m.ctx, refused) // even if ctx is cancelled
	}
	return nil
}

// stopTries limits the attempts of one stop while hosts keep dying or cannot be started.
const stopTries = 100

// stop terminates the resource, and returns nil once it is proved stopped. It first uses the host
// in which the resource is open. If that host dies or fails, it uses a fresh dedicated one.
func (s *slot) stop(ctx context.Context, number uint64) (err error) {
	m := s.m
	m.mu.Lock()
	limit := s.deadlock()
	s.received = ""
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
		if halted { // interrupted by a forced stop
			try--
		}
		hostless := halted || m.ending != "" || errors.Is(err, errNoHost) // no host is to blame
		// The type failed, and gets one more host.
		refused := !hostless && !errors.Is(err, errHostGone)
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

// haltReportEvery is the interval of progress reports while waiting for the guardian.
const haltReportEvery = 5 * time.Second

// awaitHalt waits while the guardian is being replaced, or runs a forced stop within its announced
// time. It reports whether it waited.
func (s *slot) awaitHalt(ctx context.Context) (waited bool) {
	m := s.m
	say := time.NewTicker(haltReportEvery)
	defer say.Stop()
	for ; ; waited = true {
		m.mu.Lock()
		changed, halting := m.changed, m.ending != "" && time.Now().Before(m.endsBy)
		if halting {
			m.events.add(Event{Kind: Progress, Number: s.eventNumber(), Resource: s.id, Text: "the guardian is stopping it: " + m.ending})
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

// leaveHost moves the next attempt to another host. m.mu is held.
func (s *slot) leaveHost(try int) {
	if s.host != nil || try > 0 {
		s.alone, s.suspect = true, false
	}
	if h := s.host; h != nil && h.name == s.id {
		h.kill("Terminate did not stop the resource", s.id)
	}
	s.host = nil
}

// terminate opens the resource if needed and runs Terminate.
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

// close leaves the host and resets the slot's status.
func (s *slot) close(ctx context.Context) {
	m := s.m
	m.mu.Lock()
	h := s.host
	s.host, s.alone = nil, false
	s.text, s.information = "", 0
	s.facts = ""
	m.mu.Unlock()
	if h != nil {
		s.leave(ctx, h)
	}
}

// leave closes the resource in a host that it no longer uses, or kills the host if it is a
// dedicated one.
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
	// Anything that Close fails to free is freed when the host exits.
	if _, err := s.call(ctx, h, pb.Verb_CLOSE, 0); err != nil {
		m.o.Log("warn", "a resource did not close", map[string]string{"resource": s.id, "error": err.Error()})
	}
}

// check probes whether any part of the resource is running, whoever started it. If so, the next
// Terminate stops it. An adopted resource counts as running until its host or the guardian reports
// otherwise, because a probe cannot detect a Network Name, and a resource in maintenance may be
// stopped.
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

// neverRan reports whether a resource that cannot be probed is nevertheless known to be stopped.
// err must say that it cannot come online here, because the node lacks its type or a program, or a
// property is wrong. That alone proves nothing, since a package or file may have been removed while
// the resource ran. But everything that clusd starts stays in the journal until it is proved
// stopped or the machine reboots. So if the resource is not in the journal and its scope is empty,
// this node has not started it. An instance started outside clusd is found only where the type can
// probe.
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

// configure passes a new configuration to the host if the resource is open. The journal keeps the
// old configuration until the running resource has applied the new one. Otherwise a stop would look
// for a changed mount point in the wrong place.
func (s *slot) configure(ctx context.Context) error {
	s.m.mu.Lock()
	h, number, spec := s.host, s.number, s.spec
	var ran Resource
	if s.dirty && s.ran != nil {
		ran = *s.ran
	}
	s.m.mu.Unlock()
	// The group and the stop time apply at once: the planner relies on them when this command has
	// succeeded.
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
		// The change has been applied, so ignore cancellation.
		err = s.journal(s.m.ctx, spec, number)
	}
	return err
}

// adopt takes over the resources in the hosts of an adopted guardian.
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
		m.wg.Go(h.watch) // it starts with all current states, so no report is lost
		if err == nil {
			continue
		}
		select {
		case <-h.died: // as when the lease ends during a reload; the journal still lists its resources
			continue
		case <-time.After(hostEnd):
		case <-ctx.Done():
		}
		return fmt.Errorf("list the resources of a resource host: %w", err)
	}
	return nil
}

func (m *Monitor) adoptOne(h *host, st *pb.State) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.slot(st.GetId())
	if s.host != nil && s.number > st.GetNumber() {
		return // it has left this host, whose report is stale
	}
	s.spec = pb.ToResource(st.GetResource())
	s.host, s.alone = h, h.name == s.id && !s.spec.SeparateMonitor
	s.suspect = s.alone // the real culprit is unknown by now
	s.number, s.last = st.GetNumber(), st.GetNumber()
	s.text, s.information = st.GetText(), st.GetInformation()
	s.facts = st.GetFacts()
	s.dirty = st.GetPhase() != pb.Phase_IDLE
	// A failed resource is PENDING while it is being stopped. The exit of the last clusd
	// interrupted that stop.
	failed := st.GetPhase() == pb.Phase_FAILED || st.GetPhase() == pb.Phase_PENDING && st.GetReason() != ""
	s.online = st.GetPhase() == pb.Phase_ON || failed
	s.adopted = s.online
	if s.online {
		s.answer = Event{Kind: Onlined, Number: s.number, Resource: s.id, Host: h.process}
		// The status may have changed while no clusd was listening.
		m.events.add(Event{
			Kind: StatusText, Number: s.number, Resource: s.id, Host: h.process, Text: s.text, StatusInformation: s.information,
			Facts: pb.ToFacts(s.facts),
		})
	}
	if failed {
		s.fail(st.GetReason())
	}
}
