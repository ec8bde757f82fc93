package eventhook

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/alert"
	"clusd/internal/api/health"
	"clusd/internal/cluster/alertstore"
)

const (
	maxQueued = 4096      // events for each receiver; the oldest is dropped
	maxAge    = time.Hour // an older event is dropped

	recordInterval = 100 * time.Millisecond // the least time between two writes during a burst
	recordTimeout  = 5 * time.Second
)

var errDropped = errors.New("too many events were waiting, or they have waited for an hour")

// sender delivers events to one receiver, in order.
type sender struct {
	Config
	receiver       atomic.Pointer[alert.Receiver]
	positionRecord string
	wake           chan struct{}
	stop           context.CancelFunc
	trouble        trouble
	knownDelay     position // the last delay that run has recorded or checked

	mu      sync.Mutex // guards the following
	queue   []Event    // the cluster's events, which only the leader sends
	own     []Event    // this node's events, which go first
	dropped int        // from queue, since the last report
}

func newSender(cfg Config, r alert.Receiver) *sender {
	s := &sender{Config: cfg, positionRecord: alertstore.PositionRecord(r.Name), wake: make(chan struct{}, 1)}
	s.Logger = cfg.Logger.With().Str("receiver", r.Name).Logger()
	s.receiver.Store(&r)
	return s
}

// observe queues the events of a change, and drops those that the leader has dealt with.
func (s *sender) observe(change *registry.Change, events []Event) {
	for i := range change.Ops {
		if op := &change.Ops[i]; op.Kind == registry.VolatileSet && op.Value.Name == s.positionRecord {
			s.dropUpTo(decodePosition(op.Value.Data))
		}
	}
	s.enqueue(events...)
}

// enqueue adds events. One without a position is this node's own.
func (s *sender) enqueue(events ...Event) {
	if len(events) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range events {
		if e.isOwn() {
			s.own = append(s.own, e)
		} else if e.Problem != "" || !s.receiver.Load().ProblemsOnly {
			s.queue = append(s.queue, e)
		}
	}
	if excess := len(s.queue) - maxQueued; excess > 0 {
		s.queue = s.queue[excess:]
		s.dropped += excess
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (e *Event) isOwn() bool { return e.at == position{} }

func (s *sender) dropUpTo(done position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.queue, func(e Event) bool { return e.at.after(done) }); i >= 0 {
		s.queue = s.queue[i:]
	} else {
		s.queue, s.dropped = nil, 0
	}
}

// takeOwn removes and returns the oldest of this node's own events, or returns nil.
func (s *sender) takeOwn() *Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.own) == 0 {
		return nil
	}
	e := s.own[0]
	s.own = s.own[1:]
	return &e
}

// next returns the next event that this node must send, or nil.
func (s *sender) next() *Event {
	if e := s.takeOwn(); e != nil || !s.leads() {
		return e
	}
	_ = s.DB.Local(s.resume) // a damaged store is a finding of its own
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.queue) > 0 && s.tooOld(&s.queue[0]) {
		s.queue = s.queue[1:]
		s.dropped++
	}
	if s.dropped > 0 {
		s.Logger.Warn().Int("events", s.dropped).Msg("dropped events, because too many were waiting or they were too old")
		s.trouble.lose(s.dropped, errDropped)
		s.dropped = 0
	}
	if len(s.queue) == 0 {
		return nil
	}
	return new(s.queue[0])
}

func (s *sender) tooOld(e *Event) bool { return s.DB.Now().Sub(e.Time) > maxAge }

func (s *sender) leads() bool {
	_, ok := s.DB.Leads()
	return ok
}

func (s *sender) conditions() []health.Condition {
	return s.trouble.conditions(s.receiver.Load().Name)
}

func (s *sender) run(ctx context.Context) {
	defer s.DB.Conditions().AddSource(s.conditions)()
	for {
		changed := s.DB.LeadsChanged()
		s.drain(ctx)
		if !s.leads() {
			s.trouble.attempted(nil) // the next leader reports its own attempts
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-s.wake:
		}
	}
}

// drain sends events until none is left for this node.
func (s *sender) drain(ctx context.Context) {
	var unrecorded *Event
	var recordedAt time.Time
	for e := s.next(); e != nil && ctx.Err() == nil; e = s.next() {
		if !s.deliver(ctx, e) || e.isOwn() {
			continue
		}
		s.dropUpTo(e.at)
		if unrecorded = e; time.Since(recordedAt) >= recordInterval {
			s.record(ctx, e.at)
			unrecorded, recordedAt = nil, time.Now()
		}
	}
	if unrecorded != nil {
		s.record(ctx, unrecorded.at)
	}
}

// deliver sends an event until it is accepted or given up. It returns false if it has left the
// event to the next leader.
func (s *sender) deliver(ctx context.Context, e *Event) bool {
	for try := 0; ; try++ {
		err := s.attempt(ctx, s.receiver.Load().Settings, e)
		s.trouble.attempted(err)
		switch {
		case err == nil:
			return true
		case ctx.Err() != nil:
			return false
		case errors.Is(err, errRejected), s.tooOld(e), try >= len(s.Retries) && !unreachable(err):
			s.Logger.Warn().Err(err).Str("id", e.ID).Str("event", e.Text).Msg("failed to send an event")
			s.trouble.lose(1, err)
			return true
		}
		s.recordDelay(ctx, e)
		select {
		case <-ctx.Done():
			return false
		case <-time.After(s.Retries[min(try, len(s.Retries)-1)]):
		}
		if !e.isOwn() && !s.leads() {
			return false
		}
	}
}

// unreachable reports whether an attempt got no connection. The event has then not arrived and is
// not the cause, so it can wait for the receiver.
func unreachable(err error) bool {
	network, ok := errors.AsType[*net.OpError](err)
	return ok && (network.Op == "dial" || network.Op == "proxyconnect")
}
