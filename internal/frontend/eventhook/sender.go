package eventhook

import (
	"context"
	"errors"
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
	maxAge    = time.Hour // an older event is not repeated
	// lastChance is how much older an event may get for its first attempt. It may have waited
	// behind one that the receiver could not process.
	lastChance = maxRetryAfter + 5*time.Minute
	// scriptAttempts limits the runs of a script that fails without asking for another attempt.
	scriptAttempts = 6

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

	// The following belong to run.
	knownDelay position             // the last delay that it has recorded or checked
	finished   position             // of the last event that it has dealt with
	recorded   []byte               // the backlog that it has recorded
	begun      map[string]*delivery // by Event.ID: those that were attempted, and are not finished
	ownOpen    announced            // this node's own problems, as the receiver knows them

	mu      sync.Mutex // guards the following
	queue   []Event    // the cluster's events, which only the leader sends
	own     []Event    // this node's events, which go first
	dropped int        // from queue, since the last report
}

// delivery is an event on its way to one receiver.
type delivery struct {
	Event Event    `json:"event"`
	At    position `json:"at"`
	// Done has the recipients of mail that have got it, or have rejected it for good.
	Done []string `json:"done,omitempty"`

	rejection error    // why one of Done has not got it
	only      []string // if not nil, the present attempt is limited to these recipients
}

func (d *delivery) skips(recipient string) bool {
	return slices.Contains(d.Done, recipient) || d.only != nil && !slices.Contains(d.only, recipient)
}

func newSender(cfg Config, r alert.Receiver) *sender {
	s := &sender{Config: cfg, positionRecord: alertstore.PositionRecord(r.Name), wake: make(chan struct{}, 1)}
	s.Logger = cfg.Logger.With().Str("receiver", r.Name).Logger()
	s.begun, s.ownOpen = map[string]*delivery{}, announced{}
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
		} else if wants(s.receiver.Load().Settings, &e) {
			s.queue = append(s.queue, e)
		}
	}
	if excess := len(s.queue) - maxQueued; excess > 0 {
		s.queue = s.queue[excess:]
		s.dropped += excess
	}
	s.poke()
}

// wants reports whether a receiver gets an event of the cluster. People hear of an outage once. A
// program may wait for a problem of a certain kind, so it gets the repeats too.
func wants(to alert.Settings, e *Event) bool {
	forPeople := to.Mail != nil || to.Format == alert.Slack || to.Format == alert.Teams
	return !to.ProblemsOnly || e.Problem != "" && (!e.Repeats || !forPeople)
}

func (s *sender) poke() {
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
	for len(s.queue) > 0 && s.age(&s.queue[0]) > maxAge+lastChance {
		s.queue = s.queue[1:]
		s.dropped++
	}
	if s.dropped > 0 {
		s.Logger.Warn().Int("events", s.dropped).Msg("dropped events, because too many were waiting or they were too old")
		s.trouble.lose(s.dropped, errDropped)
		s.dropped = 0
	}
	if len(s.queue) == 0 {
		clear(s.begun) // another leader may have finished some
		return nil
	}
	return new(s.queue[0])
}

func (s *sender) age(e *Event) time.Duration { return s.DB.Now().Sub(e.Time) }

func (s *sender) leads() bool {
	_, ok := s.DB.Leads()
	return ok
}

func (s *sender) conditions() []health.Condition {
	return s.trouble.conditions(s.receiver.Load().Name)
}

func (s *sender) run(ctx context.Context) {
	defer s.DB.Conditions().AddSource(s.conditions)()
	var refreshDue <-chan time.Time // nil if it is due at once, or not needed
	for {
		changed := s.DB.LeadsChanged()
		s.drain(ctx)
		if refreshDue == nil && s.receiver.Load().Format == alert.Alertmanager {
			s.refresh(ctx)
			refreshDue = time.After(refreshInterval)
		}
		if !s.leads() {
			s.trouble.attempted(nil) // the next leader reports its own attempts
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
			refreshDue = nil
		case <-refreshDue:
			refreshDue = nil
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
		s.finished = e.at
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
	d := s.begin(e)
	if e.isOwn() {
		s.ownOpen.apply(*e)
	} else if e.Problem != "" { // no later leader would announce it again
		s.recordDelay(ctx, e)
	}
	for try, scriptRuns := 0, 0; ; try++ {
		changed := s.DB.LeadsChanged()
		err := s.attempt(ctx, s.receiver.Load().Settings, d)
		s.trouble.attempted(err)
		if errors.Is(err, errScriptRan) {
			scriptRuns++
		}
		switch {
		case err == nil:
			delete(s.begun, e.ID)
			return true
		case ctx.Err() != nil:
			return false
		case errors.Is(err, errRejected), s.age(e) > maxAge, scriptRuns >= scriptAttempts:
			s.Logger.Warn().Err(err).Str("id", e.ID).Str("event", e.Text).Msg("failed to send an event")
			s.trouble.lose(1, err)
			delete(s.begun, e.ID)
			return true
		}
		s.overtake(ctx, d)
		s.recordDelay(ctx, e)
		busy, _ := errors.AsType[busyError](err)
		select {
		case <-ctx.Done():
			return false
		case <-changed:
		case <-time.After(max(busy.wait, s.Retries[min(try, len(s.Retries)-1)])):
		}
		if !e.isOwn() && !s.leads() {
			return false
		}
	}
}

// begin returns the delivery of an event.
func (s *sender) begin(e *Event) *delivery {
	if s.begun[e.ID] == nil {
		s.begun[e.ID] = &delivery{Event: *e, At: e.at}
	}
	return s.begun[e.ID]
}

// overtake sends the waiting events to the recipients that have got the one before them. So a full
// mailbox delays no other recipient.
func (s *sender) overtake(ctx context.Context, head *delivery) {
	to := s.receiver.Load().Settings
	if to.Mail == nil || len(head.Done) == 0 {
		return
	}
	leads := s.leads()
	s.mu.Lock()
	waiting := slices.Clone(s.own)
	if leads {
		waiting = append(waiting, s.queue...)
	}
	s.mu.Unlock()
	ready := head.Done
	for i := range waiting {
		d := s.begin(&waiting[i])
		d.only = ready
		_ = s.attempt(ctx, to, d) // deliver repeats or reports a failure in its turn
		d.only = nil
		ready = slices.DeleteFunc(slices.Clone(ready), func(recipient string) bool { return !slices.Contains(d.Done, recipient) })
		if len(ready) == 0 {
			return
		}
	}
}
