package clustersim

import (
	"context"
	"errors"
	"time"

	"clusd/internal/api/migration"
	"clusd/internal/host/guardrules"
	"clusd/resmon"
	"clusd/resmon/types"
)

// slot runs the commands of one resource in order, as resmon does.
type slot struct {
	mon *monitor
	m   *machine
	id  string

	queue   []resmon.Command
	working bool
	cancel  context.CancelFunc // interrupts a running Online or Offline
	busy    bool               // it is carrying out an Online or an Offline
	last    uint64             // highest command number

	online  bool
	adopted bool
	number  uint64 // of the last successful Online
	failure string // not yet reported

	blameless bool // the guardian caused that failure, or the one of the running Online
}

// commandTime limits how long a resource needs to start or to stop.
const commandTime = 300 * time.Millisecond

var errInterrupted = errors.New("cut short by a later command")

func (mon *monitor) slot(id string) *slot {
	if mon.slots[id] == nil {
		mon.slots[id] = &slot{mon: mon, m: mon.m, id: id}
	}
	return mon.slots[id]
}

func (s *slot) take(c resmon.Command) {
	if c.Number <= s.last {
		return
	}
	s.last = c.Number
	if c.Kind == resmon.Terminate || c.Kind == resmon.Close {
		for _, waiting := range s.queue {
			s.finish(waiting, s.interruptedResult(waiting.Kind))
		}
		if s.queue = nil; s.cancel != nil {
			s.cancel()
			s.m.changed.Broadcast()
		}
	}
	s.queue = append(s.queue, c)
	s.start()
}

// interruptedResult returns the event for a command that a Terminate has overtaken.
func (s *slot) interruptedResult(kind resmon.Kind) resmon.Event {
	e := resmon.Event{Kind: resmon.Stopped, Reason: errInterrupted.Error(), Proved: !s.mayRun()}
	switch {
	case kind == resmon.Online:
		e.Kind = resmon.OnlineFailed
	case kind == resmon.Check:
		e.Kind = resmon.Active
	case kind == resmon.Configure:
		e.Kind = resmon.Configured
	case kind == resmon.Receive:
		e.Kind = resmon.Received
	case !e.Proved:
		e.Kind = resmon.NotStopped
	}
	return e
}

func (s *slot) fail(reason string) {
	if s.online && s.failure == "" && s.m.w.mutant != SilentFailure {
		s.failure = reason
		s.start()
	}
}

// halt records that the guardian has stopped the resource.
func (s *slot) halt(reason string) {
	s.blameless = s.blameless || s.failure == ""
	s.fail(reason)
}

func (s *slot) start() {
	if !s.working {
		s.working = true
		s.m.w.spawn(s.work)
	}
}

func (s *slot) finish(c resmon.Command, e resmon.Event) {
	e.Number, e.Resource = c.Number, s.id
	s.mon.emit(e)
}

func (s *slot) work() {
	defer func() { s.working = false }()
	for s.mon.awaitActive(func() bool { return true }) && !s.mon.leaving && s.mon.slots[s.id] == s {
		switch {
		case s.online && s.failure != "":
			e := resmon.Event{Kind: resmon.Failing, Number: s.number, Resource: s.id, Reason: s.failure, Blameless: s.blameless}
			s.mon.emit(e)
			s.terminate()
			e.Kind, e.Proved = resmon.Failed, true
			s.mon.emit(e)
		case len(s.queue) > 0:
			c := s.queue[0]
			s.queue = s.queue[1:]
			s.finish(c, s.carryOut(c))
		default:
			return
		}
	}
}

func (s *slot) carryOut(c resmon.Command) resmon.Event {
	ctx, cancel := context.WithCancel(s.mon.p.life)
	defer cancel()
	s.cancel = cancel
	s.busy = c.Kind == resmon.Online || c.Kind == resmon.Offline
	defer func() { s.busy = false }()
	if e, done := s.whileFrozen(ctx, c); done {
		return e
	}
	switch c.Kind {
	case resmon.Online:
		if err := s.bringOnline(ctx, c); err != nil {
			s.terminate()
			blameless := s.blameless || errors.Is(err, errLeaseOver)
			return resmon.Event{Kind: resmon.OnlineFailed, Reason: err.Error(), Retry: types.RetryAfter(err), Proved: true, Blameless: blameless}
		}
		if c.Resource.Type == typeBulk {
			return resmon.Event{Kind: resmon.Onlined, Host: 1}
		}
		return resmon.Event{Kind: resmon.Onlined, Facts: factsOf(c.Resource)}
	case resmon.Receive:
		return s.receive(ctx, c)
	case resmon.Offline:
		if order := migration.OrderFor(migration.Send, c.In); order != nil {
			return s.send(ctx, order)
		}
		s.takeOffline(ctx)
	case resmon.Terminate:
		s.terminate()
	case resmon.Close:
		s.terminate()
		return resmon.Event{Kind: resmon.Closed, Proved: true}
	case resmon.Check:
		if s.m.programs[s.id] != nil || s.m.copies[s.id] != nil || s.online && s.adopted {
			return resmon.Event{Kind: resmon.Active}
		}
	case resmon.Configure:
		if err := s.configure(c.Resource); err != nil {
			return resmon.Event{Kind: resmon.Configured, Reason: err.Error()}
		}
		return resmon.Event{Kind: resmon.Configured}
	case resmon.Open:
		return resmon.Event{Kind: resmon.Opened}
	}
	return resmon.Event{Kind: resmon.Stopped, Proved: true}
}

func (s *slot) entry() *entry {
	if g := s.mon.guardian; g != nil {
		return g.journal[s.id]
	}
	return nil
}

func (s *slot) mayRun() bool { return s.entry() != nil || s.m.programs[s.id] != nil }

// journal tells the guardian that the resource may run.
func (s *slot) journal(r resmon.Resource, number uint64) error {
	if !s.mon.awaitGuardian() {
		return errInterrupted
	}
	s.mon.sendLease()
	info, _ := s.mon.FindType(r.Type) // an unknown type cannot be suspended
	return s.mon.guardian.enter(&entry{number: number, Resource: guardrules.Resource{
		ID: s.id, Group: r.Group, Suspendable: info.Suspendable, Part: partOf(r), StopTime: int64(r.StopTime),
	}})
}

func (s *slot) configure(r resmon.Resource) error {
	if p := s.m.programs[s.id]; p != nil {
		p.Maintenance = r.Maintenance
	}
	if e := s.entry(); e != nil && (e.Group != r.Group || e.StopTime != int64(r.StopTime)) {
		return s.journal(r, e.number)
	}
	return nil
}

func (s *slot) bringOnline(ctx context.Context, c resmon.Command) error {
	if s.online {
		return nil
	}
	order := migration.OrderFor(migration.Resume, c.In)
	if order == nil || order.Kind != migration.Live {
		s.terminate()
	}
	s.blameless = false
	if err := s.journal(c.Resource, c.Number); err != nil {
		return err
	}
	if err := s.loadMemory(c.Resource, order); err != nil {
		return err
	}
	instance, err := s.instanceToPromote(c.Resource)
	if err != nil {
		return err
	}
	e, p := s.entry(), s.m.startProgram(c.Resource, instance)
	s.setScore(ctx, p, true)
	switch s.runCommand(ctx, p); {
	case ctx.Err() != nil:
		return errInterrupted
	case s.m.programs[s.id] != p && e.reason != "":
		s.blameless = true
		return errors.New(e.reason)
	case s.m.programs[s.id] != p:
		return errors.New("its program has ended")
	}
	s.online, s.adopted, s.number, s.blameless = true, false, c.Number, false
	if instance != nil {
		s.m.w.spawn(func() { s.pollRole(p) })
	}
	return nil
}

// runCommand waits while a program starts or stops. A frozen program makes no progress.
func (s *slot) runCommand(ctx context.Context, p *program) {
	ended := func() bool { return ctx.Err() != nil || s.m.programs[s.id] != p }
	if p.Type == typeBulk { // thousands that wait for the machine would wake each other
		s.m.w.sleep(commandTime)
	} else {
		s.m.awaitFor(s.m.w.upTo(commandTime), ended)
	}
	s.mon.awaitActive(func() bool { return ended() || !p.frozen })
}

func (s *slot) takeOffline(ctx context.Context) {
	s.online, s.failure = false, ""
	s.awaitCleanStop()
	if p := s.m.programs[s.id]; p != nil {
		s.setScore(ctx, p, false)
		if s.runCommand(ctx, p); ctx.Err() == nil && s.m.programs[s.id] == p {
			s.demote(p)
			s.m.endProgram(s.id, "it was taken offline")
		}
	}
	s.terminate()
}

// awaitCleanStop waits while the guardian gives the resource its stop time.
func (s *slot) awaitCleanStop() bool {
	return s.mon.awaitActive(func() bool { return s.entry() == nil || s.entry().State != guardrules.Stopping })
}

// terminate kills the resource, and removes it from the journal.
func (s *slot) terminate() {
	s.online, s.failure = false, ""
	if !s.mayRun() || !s.awaitCleanStop() {
		return
	}
	s.m.endProgram(s.id, "it was terminated")
	if s.mon.awaitGuardian() && !s.mon.guardian.killing {
		delete(s.mon.guardian.journal, s.id)
	}
}
