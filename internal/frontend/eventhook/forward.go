package eventhook

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/tick"
	"clusd/internal/api/alert"
	"clusd/internal/api/health"
	"clusd/internal/api/output"
	"clusd/internal/cluster/alertstore"
	"clusd/internal/host/condition"
)

var readTask = condition.Spec{Kind: health.AlertsFailing, Text: "the alert receivers cannot be read", Advice: "check db.key there", Times: 2}

// Config configures Start.
type Config struct {
	DB     *clusdb.DB
	Node   string           // the name of this node
	InFile []alert.Receiver // the receivers in its clusd.yaml
	Logger zerolog.Logger

	Timeout time.Duration   // of one attempt, or of connecting to a mail server; default 10 s
	Retries []time.Duration // the wait before each further attempt; default 1, 2, 4, 8, 16 and 30 s
}

// attempt sends an event once.
func (c *Config) attempt(ctx context.Context, to alert.Settings, d *delivery) error {
	if to.Mail != nil { // each of its steps has a time limit
		return withTrust(func(roots *x509.CertPool) error { return sendMail(ctx, to.Mail, roots, c.Timeout, d) })
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	err := send(ctx, to, &d.Event, c.DB.Now())
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("no answer within %v: %w", c.Timeout, err)
	}
	return err
}

// Service sends events on one node. Receivers do not delay each other, and none delays the cluster.
type Service struct {
	cfg    Config
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	reloading sync.Mutex // keeps an older list of receivers from replacing a newer one

	mu      sync.Mutex          // guards the following, and additions to wg
	senders map[string]*sender  // by alertstore.PositionRecord
	tests   map[string]*testRun // by ID
	since   time.Time           // when this node got its first receiver
}

// Start sends the events that happen from now on, until Stop is called.
func Start(ctx context.Context, cfg Config) *Service {
	cfg.Timeout = cmp.Or(cfg.Timeout, 10*time.Second)
	if cfg.Retries == nil {
		cfg.Retries = []time.Duration{time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second, 16 * time.Second, 30 * time.Second}
	}
	s := &Service{cfg: cfg, senders: map[string]*sender{}, tests: map[string]*testRun{}}
	s.ctx, s.cancel = context.WithCancel(ctx)
	w := cfg.DB.WatchCommitted(0) // Watch would make every write of the cluster wait for this node
	s.setReceivers(cfg.InFile)    // these work even if the others cannot be read
	s.reload()
	from := s.loadSource()
	s.wg.Go(func() {
		defer w.Close()
		s.follow(w, from)
	})
	s.wg.Go(func() { s.repeat(checkInterval, s.checkNodes) })
	go s.repeat(checkInterval, s.checkScripts) // Stop must not wait for a file system that hangs
	return s
}

// Stop ends all deliveries. The next leader sends the events that are left.
func (s *Service) Stop() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.wg.Wait()
}

func (s *Service) repeat(interval time.Duration, f func()) {
	next := tick.New(interval)
	defer next.Stop()
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-next.C:
			f()
		}
	}
}

func (s *Service) allSenders() []*sender {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.senders))
}

func (s *Service) listeningSince() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.since
}

// reload reads the cluster's receivers. After a failure the last known ones stay.
func (s *Service) reload() {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	_ = s.cfg.DB.Local(func(tx *registry.Tx) error { // a damaged store is a finding of its own
		s.cfg.DB.Conditions().Report(readTask, s.readReceivers(tx))
		return nil
	})
}

func (s *Service) readReceivers(tx *registry.Tx) error {
	stored, err := alertstore.List(tx)
	if err == nil {
		s.setReceivers(slices.Concat(s.cfg.InFile, stored))
	}
	return err
}

// setReceivers starts and stops senders. A receiver whose settings change keeps its queue.
func (s *Service) setReceivers(list []alert.Receiver) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return
	}
	if len(s.senders) == 0 && len(list) > 0 {
		s.since = s.cfg.DB.Now()
	}
	for key, to := range s.senders {
		if !slices.ContainsFunc(list, func(r alert.Receiver) bool { return alertstore.PositionRecord(r.Name) == key }) {
			to.stop()
			delete(s.senders, key)
		}
	}
	for _, r := range list {
		if to := s.senders[alertstore.PositionRecord(r.Name)]; to != nil {
			if to.receiver.Swap(&r).Format != r.Format {
				to.poke()
			}
			continue
		}
		to := newSender(s.cfg, r)
		ctx, stop := context.WithCancel(s.ctx)
		to.stop = stop
		s.senders[to.positionRecord] = to
		s.wg.Go(func() { to.run(ctx) })
	}
}

// loadSource returns a source that takes the present state as reported. Without receivers it
// returns nil, so that such a cluster decodes no changes.
func (s *Service) loadSource() *source {
	if len(s.allSenders()) == 0 {
		return nil
	}
	from := newSource()
	if err := s.cfg.DB.Local(from.load); err != nil {
		s.cfg.Logger.Debug().Err(err).Msg("failed to read the present state; earlier failures may be reported again")
	}
	return from
}

// follow queues the events of each change until the service or the database stops.
func (s *Service) follow(w *clusdb.Watcher, from *source) {
	for s.ctx.Err() == nil {
		change, err := w.Next(s.ctx)
		if errors.Is(err, clusdb.ErrLost) {
			s.cfg.Logger.Debug().Msg("this node has skipped changes; it cannot send their events")
			s.reload()
			from = s.loadSource()
			continue
		}
		if err != nil {
			return
		}
		if alertstore.Changed(change) {
			s.reload()
		}
		if from == nil || len(s.allSenders()) == 0 {
			from = s.loadSource()
		}
		if from != nil {
			s.distribute(from, change)
		}
	}
}

func (s *Service) distribute(from *source, change *registry.Change) {
	var events []Event
	db := s.cfg.DB
	err := db.Local(func(tx *registry.Tx) error {
		events = from.events(tx, db.Epoch(), change, db.Now())
		return nil
	})
	if err != nil {
		s.cfg.Logger.Debug().Err(err).Msg("failed to derive events")
	}
	for _, to := range s.allSenders() {
		to.observe(change, events)
	}
}

// ownEvent completes an event that only this node knows.
func (s *Service) ownEvent(e Event) Event {
	e.ID = rand.Text()
	e.Time = s.cfg.DB.Now().UTC()
	e.Node = s.cfg.Node
	e.Text, e.Reason = output.Escape(e.Text), output.Escape(e.Reason)
	_ = s.cfg.DB.Local(func(tx *registry.Tx) (err error) { // an event without the name is better than none
		e.Cluster, err = schema.ClusterName(tx)
		return err
	})
	return e
}
