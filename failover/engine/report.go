package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/resmon"
)

// reporter delivers this node's reports after a call of poke. add, status and publish are safe for
// concurrent use.
type reporter struct {
	e                   *Engine
	wake                chan struct{}
	directReportTimeout time.Duration
	chainReportDelay    time.Duration

	// Owned by the reporting goroutine.
	missed            int       // consecutive direct reports that timed out
	directPausedUntil time.Time // no direct reports are sent before this time

	mu     sync.Mutex // protects the following
	busy   bool       // a batch is being delivered
	inc    uint64
	number uint64
	queue  []report
	states map[string]Status
	public map[string]resmon.Properties
	sent   seen          // the last report that was sent directly
	taken  chan struct{} // closed when a plan includes it; nil if none is awaited
}

func newReporter(e *Engine) *reporter {
	return &reporter{e: e, wake: make(chan struct{}, 1), directReportTimeout: directReportTimeout, chainReportDelay: chainReportDelay, states: map[string]Status{}, public: map[string]resmon.Properties{}}
}

func (r *reporter) add(e failover.Event) {
	r.mu.Lock()
	if e.Incarnation != r.inc {
		r.inc, r.number, r.queue = e.Incarnation, 0, nil
	}
	r.number++
	e.Text = short(e.Text)
	r.queue = append(r.queue, report{Number: r.number, Event: e})
	r.mu.Unlock()
}

// short truncates a text for storage in a record.
func short(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxText)], "?") }

func (r *reporter) status(resource string, s Status) {
	r.mu.Lock()
	r.states[resource] = s
	r.mu.Unlock()
}

func (r *reporter) publish(resource string, p resmon.Properties) {
	r.mu.Lock()
	r.public[resource] = p
	r.mu.Unlock()
}

// chainReportDelay limits how long a result waits for the next results of its chain. One plan for
// all of them is faster than one for each.
const chainReportDelay = 20 * time.Millisecond

// poke starts the delivery of the queued reports.
func (r *reporter) poke() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// ReportCall names the commands that commit reports. Their only registry changes are properties
// that a resource type has published.
const ReportCall = "report"

// Limits on one batch of reports.
const (
	maxReports = 256  // reports, and resource statuses
	maxPublic  = 16   // resources whose properties are published
	maxText    = 1024 // bytes of a reason
)

// run is the reporting goroutine. It keeps reports in order: a batch is committed, or included in a
// plan, before the next one is sent.
func (r *reporter) run(ctx context.Context) {
	for {
		b := r.take()
		if len(b.List) == 0 && len(b.States) == 0 && len(b.public) == 0 {
			select {
			case <-r.wake:
				continue
			case <-ctx.Done():
				return
			}
		}
		if r.sendDirect(ctx, b) {
			continue
		}
		for ctx.Err() == nil {
			err := r.e.db.Commit(ctx, registry.Who{Call: ReportCall}, b.write)
			if err == nil {
				break
			}
			if now, _ := r.e.db.RunLease(); now != b.Incarnation && len(b.List) > 0 {
				break // the incarnation was revoked, so its reports are void
			}
			if errors.Is(err, registry.ErrTooLarge) || errors.Is(err, registry.ErrInvalidName) {
				// Only published properties are unbounded.
				r.e.log.Error().Err(err).Strs("resources", slices.Sorted(maps.Keys(b.public))).Msg("published properties cannot be stored")
				b.public = nil
			}
			r.e.log.Debug().Err(err).Msg("failed to commit a report, retrying")
			wait(ctx, retryPause)
		}
	}
}

// reportBatch holds the reports of one command or direct message.
type reportBatch struct {
	Incarnation uint64            `json:"incarnation"`
	List        []report          `json:"list"`
	States      map[string]Status `json:"states"`
	public      map[string]resmon.Properties
	arrived     time.Time // when the planner received it
}

// empty reports whether nothing is queued. The caller holds r.mu.
func (r *reporter) empty() bool { return len(r.queue)+len(r.states)+len(r.public) == 0 }

// last returns the number of the last report. ok is true if all reports are committed.
func (r *reporter) last() (number uint64, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.number, !r.busy && r.empty()
}

func (r *reporter) take() reportBatch {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.busy = !r.empty()
	n := min(len(r.queue), maxReports)
	b := reportBatch{Incarnation: r.inc, List: r.queue[:n:n], States: some(r.states, maxReports), public: some(r.public, maxPublic)}
	r.queue = r.queue[n:]
	return b
}

// some removes up to n elements from m and returns them.
func some[V any](m map[string]V, n int) map[string]V {
	part := map[string]V{}
	for k, v := range m {
		if len(part) == n {
			break
		}
		part[k] = v
		delete(m, k)
	}
	return part
}

func (b *reportBatch) write(tx *registry.Tx) error {
	for _, e := range b.List {
		if err := put(tx, numbered(eventsAt, b.Incarnation, e.Number), e); err != nil {
			return err
		}
	}
	for id, s := range b.States {
		if err := put(tx, statusRecord(id), s); err != nil {
			return fmt.Errorf("status of %s: %w", id, err)
		}
	}
	for id, p := range b.public {
		if err := publish(tx, id, p); err != nil {
			return fmt.Errorf("properties of %s: %w", id, err)
		}
	}
	return nil
}
