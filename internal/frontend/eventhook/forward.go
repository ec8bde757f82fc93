package eventhook

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/internal/api/health"
	"clusd/internal/host/condition"
)

const (
	maxQueued = 4096      // events for each receiver; the oldest is dropped
	maxAge    = time.Hour // an older event is dropped

	// recordPrefix begins the name of the volatile record with a receiver's position.
	recordPrefix   = `eventhook\`
	recordInterval = 100 * time.Millisecond // the least time between two writes during a burst
	recordTimeout  = 5 * time.Second
)

// Config configures Start.
type Config struct {
	DB        *clusdb.DB
	Receivers []Receiver
	Logger    zerolog.Logger

	Timeout time.Duration   // of one attempt; default 10 s
	Retries []time.Duration // the wait before each further attempt; default 1, 2, 4, 8 and 16 s
}

// Start sends the events that happen from now on, until stop is called. Receivers do not delay each
// other, and none delays the cluster.
func Start(ctx context.Context, cfg Config) (stop func()) {
	if len(cfg.Receivers) == 0 {
		return func() {}
	}
	if cfg.Timeout == 0 {
		cfg.Timeout = 10 * time.Second
	}
	if cfg.Retries == nil {
		cfg.Retries = []time.Duration{time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second, 16 * time.Second}
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	var senders []*sender
	for _, r := range cfg.Receivers {
		s := &sender{Config: cfg, Receiver: r, wake: make(chan struct{}, 1)}
		s.Logger = cfg.Logger.With().Str("receiver", r.Name).Logger()
		s.task = cfg.DB.Conditions().Register(condition.Spec{
			Kind: health.AlertsFailing, Text: "events do not reach the " + r.Name, Advice: "check events." + r.Name + " and its receiver", Expires: maxAge,
		})
		senders = append(senders, s)
		wg.Go(func() { s.run(ctx) })
	}
	// Not Watch, which would make every write of the cluster wait for this node.
	w, from := cfg.DB.WatchCommitted(0), newSource()
	if err := cfg.DB.Local(from.load); err != nil {
		cfg.Logger.Debug().Err(err).Msg("failed to read the present state; earlier failures may be reported again")
	}
	wg.Go(func() {
		defer w.Close()
		follow(ctx, cfg, w, from, senders)
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// follow queues the events of each change until ctx ends or the database stops.
func follow(ctx context.Context, cfg Config, w *clusdb.Watcher, from *source, senders []*sender) {
	for ctx.Err() == nil {
		change, err := w.Next(ctx)
		var events []Event
		switch {
		case errors.Is(err, clusdb.ErrLost):
			cfg.Logger.Debug().Msg("this node has skipped changes; it cannot send their events")
			err = cfg.DB.Local(from.load)
		case err != nil:
			return
		default:
			epoch := cfg.DB.Epoch()
			err = cfg.DB.Local(func(tx *registry.Tx) error {
				events = from.events(tx, epoch, change, cfg.DB.Now())
				return nil
			})
			for _, s := range senders {
				s.observe(change, events)
			}
		}
		if err != nil {
			cfg.Logger.Debug().Err(err).Msg("failed to derive events")
		}
	}
}

// sender delivers events to one receiver, in order.
type sender struct {
	Config
	Receiver
	wake chan struct{}
	task *condition.Task

	mu      sync.Mutex // guards the following
	queue   []Event
	dropped int // since the last report
}

// observe queues the events of a change, and drops those that the leader has dealt with.
func (s *sender) observe(change *registry.Change, events []Event) {
	for i := range change.Ops {
		if op := &change.Ops[i]; op.Kind == registry.VolatileSet && op.Value.Name == recordPrefix+s.Name {
			s.dropUpTo(decodePosition(op.Value.Data))
		}
	}
	if len(events) == 0 {
		return
	}
	s.mu.Lock()
	s.queue = append(s.queue, events...)
	if excess := len(s.queue) - maxQueued; excess > 0 {
		s.queue, s.dropped = s.queue[excess:], s.dropped+excess
	}
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// decodePosition returns the zero position for invalid data.
func decodePosition(data []byte) (p position) {
	_ = json.Unmarshal(data, &p)
	return p
}

func (s *sender) dropUpTo(done position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.queue, func(e Event) bool { return e.at.after(done) }); i >= 0 {
		s.queue = s.queue[i:]
	} else {
		s.queue, s.dropped = nil, 0
	}
}

// next returns the oldest event that no leader has dealt with, or nil.
func (s *sender) next() *Event {
	// A new leader has applied the record of the old one, but follow may not have seen it yet.
	_ = s.DB.Local(func(tx *registry.Tx) error {
		data, err := tx.Volatile(recordPrefix + s.Name)
		if err == nil {
			s.dropUpTo(decodePosition(data))
		}
		return err
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.queue) > 0 && s.DB.Now().Sub(s.queue[0].Time) > maxAge {
		s.queue, s.dropped = s.queue[1:], s.dropped+1
	}
	if s.dropped > 0 {
		s.Logger.Warn().Int("events", s.dropped).Msg("dropped events, because too many were waiting or they were too old")
		s.dropped = 0
	}
	if len(s.queue) == 0 {
		return nil
	}
	return new(s.queue[0])
}

func (s *sender) leads() bool {
	_, ok := s.DB.Leads()
	return ok
}

func (s *sender) run(ctx context.Context) {
	defer s.task.Close()
	for {
		changed := s.DB.LeadsChanged()
		s.drain(ctx)
		if !s.leads() {
			s.task.Report(nil) // the next leader reports its own attempts
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-s.wake:
		}
	}
}

// drain sends the queued events while this node leads.
func (s *sender) drain(ctx context.Context) {
	var unrecorded *Event
	var recordedAt time.Time
	for s.leads() {
		e := s.next()
		if e == nil || !s.deliver(ctx, e) {
			break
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
		limited, cancel := context.WithTimeout(ctx, s.Timeout)
		err := s.Send(limited, e)
		cancel()
		s.task.Report(err)
		switch {
		case err == nil:
			return true
		case ctx.Err() != nil:
			return false
		case errors.Is(err, errRejected) || try == len(s.Retries):
			s.Logger.Warn().Err(err).Str("id", e.ID).Str("event", e.Text).Msg("failed to send an event")
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(s.Retries[try]):
		}
		if !s.leads() {
			return false
		}
	}
}

// record tells the other nodes how far this one has got.
func (s *sender) record(ctx context.Context, done position) {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	data, _ := json.Marshal(done) // numbers cannot fail
	err := s.DB.Commit(ctx, registry.Who{}, func(tx *registry.Tx) error { return tx.SetVolatile(recordPrefix+s.Name, data) })
	if err != nil {
		s.Logger.Debug().Err(err).Msg("failed to record the last event; the next leader may send it again")
	}
}
