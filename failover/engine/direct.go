package engine

import (
	"context"
	"encoding/json"
	"sync"
	"time"
)

// A node sends its reports directly to the planner, which includes them in the resulting plan. That
// takes one commit instead of two. Correctness does not depend on it: a report that is in no plan
// after directReportTimeout is committed as a record. It still counts only once, because the plan
// stores the number of each node's last report.

// directReportTimeout limits how long a node waits for a plan that includes its reports.
const directReportTimeout = 200 * time.Millisecond

// directReportBackoff is how long a node sends no direct reports after two timeouts in a row. The
// planner may be of an older version.
const directReportBackoff = 5 * time.Second

// directReports holds the last batch that each node has sent to this node's planner.
type directReports struct {
	planning *inbox

	mu   sync.Mutex // protects the following
	last map[uint32]*reportBatch
}

// put stores a batch that a node has sent.
func (h *directReports) put(node uint32, data []byte) {
	b := &reportBatch{}
	if json.Unmarshal(data, b) != nil || len(b.List) == 0 {
		return // from another version: the reports will arrive as records
	}
	b.arrived = time.Now()
	h.mu.Lock()
	h.last[node] = b
	h.mu.Unlock()
	h.planning.poke()
}

func (h *directReports) forget(node uint32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.last, node)
}

// directInputs returns the direct reports that follow the last ones in the plan without a gap.
func (p *planner) directInputs() []input {
	h := &p.e.directReports
	h.mu.Lock()
	defer h.mu.Unlock()
	var list []input
	for node, b := range h.last {
		l, next := p.state.Live.Nodes[node], uint64(1)
		if s := p.seen[node]; s.Incarnation == b.Incarnation {
			next = s.Number + 1
		}
		late := time.Since(b.arrived) > p.e.executor.reports.directReportTimeout // its statuses may be stale
		if late || l == nil || !l.Up || l.Incarnation != b.Incarnation || b.List[0].Number > next {
			continue
		}
		for i, r := range b.List {
			if r.Number < next { // an earlier, full command included it
				continue
			}
			in := input{event: r.Event, num: r.Number, from: node}
			in.event.Node, in.event.Incarnation = node, b.Incarnation
			if i == 0 {
				in.states = b.States
			}
			list = append(list, in)
		}
	}
	return list
}

// sendDirect sends a batch to the planner and waits until a plan includes it. If it returns false,
// the caller must commit the batch.
func (r *reporter) sendDirect(ctx context.Context, b reportBatch) bool {
	if len(b.List) == 0 || len(b.public) > 0 || time.Now().Before(r.directPausedUntil) {
		return false
	}
	data, err := json.Marshal(b)
	if err != nil {
		return false
	}
	done := make(chan struct{})
	r.mu.Lock()
	r.sent, r.taken = seen{b.Incarnation, b.List[len(b.List)-1].Number}, done
	r.mu.Unlock()
	timer := time.NewTimer(r.directReportTimeout)
	defer timer.Stop()
	if r.e.at(onTell) == nil && !r.e.db.Tell(data) {
		return false
	}
	select {
	case <-done:
		r.missed = 0
		return true
	case <-timer.C:
		if r.missed++; r.missed > 1 {
			r.directPausedUntil = time.Now().Add(directReportBackoff)
		}
	case <-ctx.Done():
	}
	return false
}

// planned wakes sendDirect if a plan includes the reports that it sent. The record is the plan
// record, or this node's seenRecord.
func (r *reporter) planned(name string, data []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.taken == nil {
		return
	}
	var s seen
	if name == planRecord {
		var p plan
		_ = json.Unmarshal(data, &p) // after an error the reports time out, and are committed
		s = p.Seen[r.e.node]
	} else {
		_ = json.Unmarshal(data, &s) // as above
	}
	if s.Incarnation == r.sent.Incarnation && s.Number >= r.sent.Number {
		close(r.taken)
		r.taken = nil
	}
}
