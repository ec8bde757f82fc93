package proxy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"clusd/internal/witness"
)

const (
	openTimeout   = 10 * time.Second
	retryInterval = time.Second     // between probes while the store does not work
	writeInterval = time.Hour       // between probes that write, while no peer checks the stamps
	reopenAfter   = 5               // consecutive failures
	staleFor      = 5 * time.Second // how long a refusal by the tag is reported; elections repeat sooner
)

// LogonPause is for how long a store is left alone after it has refused the account.
const LogonPause = time.Minute

// Counters count the operations on stores.
type Counters struct{ Reads, Writes, Failures atomic.Uint64 }

// Target names one slot of a witness.
type Target struct {
	Open   func(context.Context) (witness.Store, error)
	Header witness.Header
	Key    []byte
	Slot   int
}

// LinkOptions configure a Link. All fields are required.
type LinkOptions struct {
	Target
	Interval time.Duration        // between probes
	Lease    func() time.Duration // returns the current length of a lease
	Changed  func()               // called when the condition or the Sharing changes; must not block
	Counters *Counters

	// Peer returns the name of a slot's owner, and whether that votes or may get a vote. It must
	// not block or call the link.
	Peer func(slot int) (name string, mayVote bool)
}

// Question is a request with the context of its raft message.
type Question struct {
	witness.Request
	Context string
}

type job struct {
	Question
	answer func(witness.Answer, error)
}

// Link is one replica's connection to a witness. It performs one request at a time, and probes the
// store in between. Its methods are safe for concurrent use, and only Run and the methods for areas block.
type Link struct {
	o         LinkOptions
	medium    timedMedium
	client    *witness.Client
	wake      chan struct{}
	early     chan struct{} // holds a token when a report calls for a probe before its time
	refusedAt time.Time     // when the store last refused the account
	work      chan func()   // operations on the areas of a disk

	mu      sync.Mutex // protects the following
	waiting []job      // at most one of each kind, oldest first
	running Question
	judge   judge
	sharing sharing
	silent  bool // the last request got no answer
	staleAt time.Time
	refusal witness.Answer
}

// NewLink returns a link, which does nothing until Run is called.
func NewLink(o LinkOptions) (*Link, error) {
	l := &Link{o: o, wake: make(chan struct{}, 1), work: make(chan func()), medium: timedMedium{counters: o.Counters}}
	l.early, l.sharing = make(chan struct{}, 1), newSharing(o.Header.Slots, o.Slot, o.Interval)
	var err error
	l.client, err = witness.NewClient(&l.medium, o.Header, o.Key, o.Slot)
	return l, err
}

// Submit queues a question. Its operation begins after this call. answer runs on the link's
// goroutine. It is never called if the same question is running, or a newer one of its kind
// replaces this one.
func (l *Link) Submit(q Question, answer func(witness.Answer, error)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if q == l.running {
		return
	}
	if i := slices.IndexFunc(l.waiting, func(j job) bool { return j.Kind == q.Kind }); i >= 0 {
		l.waiting[i] = job{q, answer}
		return
	}
	l.waiting = append(l.waiting, job{q, answer})
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Health returns the store's health.
func (l *Link) Health() Health {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.judge.Health
	if err := l.unshared(); err != nil && h.Condition == Working {
		h.Condition, h.Error = Unshared, Describe(err)
	}
	return h
}

// Answers reports whether the store has answered the last request, however slowly, and may be asked.
func (l *Link) Answers() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.silent && l.unshared() == nil
}

// Refusal returns the witness's answer, if it refuses this replica its vote because the replica
// lacks an entry.
func (l *Link) Refusal() (a witness.Answer, stale bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refusal, !l.staleAt.IsZero() && time.Since(l.staleAt) < staleFor
}

// Run serves the link until ctx ends.
func (l *Link) Run(ctx context.Context) {
	defer l.medium.close()
	probe := time.NewTimer(l.probe(ctx, witness.Probe))
	defer probe.Stop()
	written := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
			for j, ok := l.take(); ok && ctx.Err() == nil; j, ok = l.take() {
				j.answer(l.askIfShared(ctx, j.Request))
			}
		case f := <-l.work:
			f()
		case <-l.early:
			l.probeEarly(ctx)
		case <-probe.C:
			kind := witness.Look
			if l.stampDue() || !l.client.Prepared() || time.Since(written) >= writeInterval {
				kind, written = witness.Probe, time.Now()
			}
			probe.Reset(l.probe(ctx, kind))
		}
	}
}

func (l *Link) take() (j job, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ok = len(l.waiting) > 0; ok {
		j = l.waiting[0]
		l.waiting = slices.Delete(l.waiting, 0, 1)
	}
	l.running = j.Question
	return j, ok
}

// probe opens the store if necessary, tests it, and returns the time until the next probe. Only
// probes open the store, which limits the rate of that.
func (l *Link) probe(ctx context.Context, kind witness.Kind) time.Duration {
	if l.Health().Condition == RolledBack {
		return writeInterval
	}
	if l.medium.failures >= reopenAfter {
		l.medium.close()
	}
	err := l.medium.open(ctx, l.o.Open)
	if err == nil {
		_, err = l.ask(ctx, witness.Request{Kind: kind})
	} else {
		l.record(witness.Request{}, witness.Answer{}, err)
	}
	if c := l.Health().Condition; err != nil || c != Working && c != Unshared || l.medium.slowest > l.o.Lease()/4 {
		return min(l.o.Interval, retryInterval)
	}
	return l.o.Interval
}

var errNotOpen = errors.New("the store is not open")

func (l *Link) ask(ctx context.Context, r witness.Request) (witness.Answer, error) {
	switch {
	case l.Health().Condition == RolledBack:
		return witness.Answer{}, witness.ErrWentBack
	case time.Since(l.refusedAt) < LogonPause:
		return witness.Answer{}, witness.ErrLogon
	case l.medium.Store == nil:
		return witness.Answer{}, errNotOpen
	}
	l.medium.timeout, l.medium.slowest = max(l.o.Lease(), time.Second), 0
	began := l.beginRead()
	a, err := l.client.Ask(ctx, r)
	if err == nil {
		l.endRead(began)
	}
	if errors.Is(err, witness.ErrLogon) {
		l.refusedAt = time.Now()
	}
	l.record(r, a, err)
	return a, err
}

// record updates the health with the result of a request.
func (l *Link) record(r witness.Request, a witness.Answer, err error) {
	limit := l.o.Lease() / 4 // a slower round is abandoned
	l.mu.Lock()
	before := l.judge.Condition
	// A stamp does not count, so that the latency does not alternate between reads and writes.
	if l.silent = err != nil; err == nil && (r.Kind != witness.Probe || before != Working) {
		l.judge.Latency = l.medium.slowest
	}
	switch {
	case err != nil:
		l.o.Counters.Failures.Add(1)
		l.judge.failed(err)
	case l.medium.slowest > limit:
		l.judge.failed(fmt.Errorf("the store is too slow: an operation took %v, and the leases allow %v", l.medium.slowest.Round(time.Millisecond), limit))
	case l.client.Prepared(): // otherwise the store may be full
		l.judge.succeeded()
	}
	if err == nil && (r.Kind == witness.PreVote || r.Kind == witness.Vote) {
		if l.staleAt = (time.Time{}); a.Tag.Compare(r.Last) > 0 {
			l.staleAt, l.refusal = time.Now(), a
		}
	}
	changed := l.judge.Condition != before
	l.mu.Unlock()
	if changed {
		l.o.Changed()
	}
}

// timedMedium limits, measures and counts the operations on a store. It outlives the store, so
// that a client remembers what it has read when the store is opened again.
type timedMedium struct {
	witness.Store // nil while it is closed
	counters      *Counters
	timeout       time.Duration
	slowest       time.Duration
	failures      int // consecutive
}

func (m *timedMedium) open(ctx context.Context, open func(context.Context) (witness.Store, error)) error {
	if m.Store != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	s, err := open(ctx)
	if err != nil {
		return fmt.Errorf("open the store: %s", Describe(err)) // not wrapped: a missing directory is no damage
	}
	m.Store, m.failures = s, 0
	return nil
}

func (m *timedMedium) close() {
	if m.Store != nil {
		_ = m.Close() // every write that counts has returned
		m.Store = nil
	}
}

func (m *timedMedium) Read(ctx context.Context, size int) ([]byte, error) {
	m.counters.Reads.Add(1)
	return m.timed(ctx, func(ctx context.Context) ([]byte, error) { return m.Store.Read(ctx, size) })
}

func (m *timedMedium) Exchange(ctx context.Context, offset int, sector []byte, size int) ([]byte, error) {
	m.counters.Writes.Add(1)
	return m.timed(ctx, func(ctx context.Context) ([]byte, error) { return m.Store.Exchange(ctx, offset, sector, size) })
}

func (m *timedMedium) timed(ctx context.Context, op func(context.Context) ([]byte, error)) ([]byte, error) {
	limited, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	began := time.Now()
	image, err := op(limited)
	m.slowest = max(m.slowest, time.Since(began))
	if m.failures++; err == nil {
		m.failures = 0
	} else if limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("the store did not answer within %v", m.timeout)
	}
	return image, err
}
