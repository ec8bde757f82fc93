package engine

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/internal/cluster/incidents"
)

const (
	// recordDelay keeps the recorder's commits away from those of a move, and collects many changes
	// in one.
	recordDelay = 500 * time.Millisecond
	// recordTimeout limits a commit, and lastRecordTimeout that of a node which stops.
	recordTimeout     = 10 * time.Second
	lastRecordTimeout = time.Second

	recordCall = "record" // names the recorder's commands
)

// recorder stores incidents and the history in hidden records, which outlast a stop of the whole
// cluster. It works on the leader, and no plan waits for it. What a lost leader has not stored, the
// next one finds in the planner's records.
type recorder struct {
	e     *Engine
	node  *nodeWatch
	ready chan struct{} // signals work

	backlog atomic.Uint64 // entries of the history since the last recording
	urgent  chan struct{} // signals that the backlog cannot wait for recordDelay

	mu        sync.Mutex // guards the following
	queueTerm uint64
	queue     []sightings
	news      bool // attributes have changed

	// The following belong to run.
	term     uint64
	tracker  *incidents.Tracker // nil until the planner of term has reported
	refusals refusals
}

func newRecorder(e *Engine) *recorder {
	return &recorder{e: e, node: &nodeWatch{e: e}, ready: make(chan struct{}, 1), urgent: make(chan struct{}, 1)}
}

// count notes new entries of the history. They must be archived before the ring overwrites them. It
// does not block.
func (r *recorder) count(entries uint64) {
	if r.backlog.Add(entries) < historySlots/2 {
		return
	}
	select {
	case r.urgent <- struct{}{}:
	default:
	}
}

// put receives the observations of a committed plan. It does not block.
func (r *recorder) put(term uint64, s sightings) {
	r.mu.Lock()
	if term != r.queueTerm {
		r.queueTerm, r.queue = term, nil
	}
	if s.list != nil || s.all != nil {
		r.queue = append(r.queue, s)
	}
	r.mu.Unlock()
	r.poke()
}

// follow notes a change that may begin or end a refusal. It does not block.
func (r *recorder) follow(c *registry.Change) {
	if !changesAttributes(c) {
		return
	}
	if _, leads := r.e.db.Leads(); !leads {
		return
	}
	r.mu.Lock()
	r.news = true
	r.mu.Unlock()
	r.poke()
}

func (r *recorder) poke() {
	select {
	case r.ready <- struct{}{}:
	default:
	}
}

func (r *recorder) run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			return
		case <-r.ready:
		}
		select {
		case <-ctx.Done():
		case <-r.urgent:
		case <-time.After(recordDelay):
		}
		r.backlog.Store(0)
		waiting, err := r.record(ctx)
		if err != nil && !errors.Is(err, registry.ErrNotLeader) && !errors.Is(err, clusdb.ErrNotReady) && ctx.Err() == nil {
			r.e.log.Warn().Err(err).Msg("failed to record incidents or the history, retrying")
			wait(ctx, recordTimeout)
		}
		if waiting || err != nil {
			r.poke()
		}
	}
}

// record stores what has happened. waiting means that time alone will change something. It also
// works for a moment after ctx has ended, so that a node which stops leaves its last decisions.
func (r *recorder) record(ctx context.Context) (waiting bool, err error) {
	clusterTime, term, leads := r.e.db.ClusterNow()
	if !leads || term != r.term {
		r.term, r.tracker = term, nil
		r.refusals = refusals{}
	}
	if !leads {
		return false, nil
	}
	now := incidents.Clock{Wall: r.e.wall(), ClusterTime: clusterTime}
	if err = r.absorb(now.Wall); err != nil || r.tracker == nil {
		return false, err
	}
	waiting = r.tracker.Settle(now.Wall)
	commits, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lastRecordTimeout, cancel) })()
	for more := true; more && err == nil; {
		more, err = r.commit(commits, now)
	}
	return waiting || r.refusals.waiting(), err
}

// absorb passes the queued observations to the tracker.
func (r *recorder) absorb(now time.Time) error {
	if err := r.loadTracker(); err != nil || r.tracker == nil {
		return err
	}
	r.mu.Lock()
	var queue []sightings
	if r.queueTerm == r.term {
		queue, r.queue = r.queue, nil
	}
	r.refusals.stale, r.news = r.refusals.stale || r.news, false
	r.mu.Unlock()
	if slices.ContainsFunc(queue, func(s sightings) bool { return s.all != nil }) { // changes may be lost
		r.refusals.stale = true
	}
	err := r.e.db.Local(r.refusals.read)
	for _, s := range queue {
		r.apply(s)
	}
	for _, o := range r.refusals.due(now) {
		r.tracker.Observe(o)
	}
	return err
}

func (r *recorder) apply(s sightings) {
	for _, o := range s.list {
		if r.refusals.admits(o) {
			r.tracker.Observe(o)
		}
	}
	if s.all == nil {
		return
	}
	for _, id := range r.tracker.Known() {
		if !s.all[id] {
			r.tracker.Observe(incidents.Observation{ID: id, State: incidents.Gone, At: s.clock.Wall})
		}
	}
}

// loadTracker reads the records once the planner of the term has reported.
func (r *recorder) loadTracker() error {
	r.mu.Lock()
	queue, queueTerm := r.queue, r.queueTerm
	r.mu.Unlock()
	if r.tracker != nil || queueTerm != r.term || queue == nil {
		return nil
	}
	db, now := r.e.db, r.e.wall()
	start := db.TermStart()
	term := incidents.Term{
		Epoch: db.Epoch(), Elected: now.Add(-start.ElectedAgo), Lease: db.Constants().Length, ClusterTimeLoss: start.ClusterTimeLoss,
	}
	if start.GrantAgo != 0 {
		term.LastGrant = now.Add(-start.GrantAgo)
	}
	return db.Local(func(tx *registry.Tx) (err error) {
		r.tracker, err = incidents.Load(tx, term, queue[0].clock)
		return err
	})
}

// commit stores a part of the changes, and reports whether more are left.
func (r *recorder) commit(ctx context.Context, now incidents.Clock) (more bool, err error) {
	var pending archivePart
	err = r.e.db.Local(pending.read)
	if err != nil || pending.entries == nil && !r.tracker.Unstored() {
		return false, err
	}
	var stored func()
	err = r.e.db.Commit(ctx, registry.Who{Call: recordCall}, func(tx *registry.Tx) (failed error) {
		if failed = errors.Join(tx.RequireTerm(r.term), pending.write(tx)); failed != nil {
			return failed
		}
		stored, failed = r.tracker.Write(tx, now)
		return failed
	})
	if err != nil {
		return false, err
	}
	stored()
	return pending.more || r.tracker.Unstored(), nil
}
