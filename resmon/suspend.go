package resmon

import (
	"context"
	"maps"
	"slices"
	"time"

	"clusd/resmon/guard"
)

// suspensions is the monitor's record of the guardian's suspensions. Monitor.mu guards it.
type suspensions struct {
	resources map[string]bool // suspended now
	began     time.Time       // the current or last suspension
	last      time.Duration   // how long the last one took
	count     uint64
	total     time.Duration // of those that have ended
}

// end notes that a resource is no longer suspended. The suspension ends with its last resource.
func (s *suspensions) end(id string) {
	if !s.resources[id] {
		return
	}
	if delete(s.resources, id); len(s.resources) == 0 {
		s.last = time.Since(s.began)
		s.total += s.last
	}
}

func (s *suspensions) show(status *Status) {
	status.Suspended = slices.Sorted(maps.Keys(s.resources))
	status.Suspensions, status.LastSuspension = s.count, s.began
	status.SuspendedTime, status.LastSuspensionTime = s.total, s.last
	if len(s.resources) > 0 {
		status.LastSuspensionTime = time.Since(s.began)
		status.SuspendedTime += status.LastSuspensionTime
	}
}

// held handles the guardian's notice that it has suspended, resumed or begun to stop resources.
func (m *Monitor) held(op string, h guard.Held) {
	m.mu.Lock()
	defer m.mu.Unlock()
	record := &m.suspensions
	if op == guard.OpSuspended && len(record.resources) == 0 {
		record.resources, record.began = map[string]bool{}, time.Now()
		record.count++
	}
	for _, id := range h.IDs {
		s := m.slot(id)
		switch op {
		case guard.OpSuspended:
			record.resources[id] = true
			s.postpone(time.Duration(h.Within))
		case guard.OpResumed:
			record.end(id)
			s.postpone(0)
		case guard.OpCleanStop:
			s.cleanStopEnd = time.Now().Add(time.Duration(h.Within))
			if s.host != nil { // a forced stop may spare it after all
				s.host.ending = ""
			}
		}
	}
	switch op {
	case guard.OpSuspended:
		m.events.add(Event{Kind: Suspended, Resources: h.IDs, Reason: h.Reason})
	case guard.OpResumed:
		if ids := m.withoutThawed(h.IDs); len(ids) > 0 {
			m.events.add(Event{Kind: Resumed, Resources: ids, Reason: h.Reason, Duration: time.Since(record.began)})
		}
	}
}

// postpone restarts the PendingTimeout of a command in progress after a delay, so that the time of a
// suspension does not count. m.mu is held.
func (s *slot) postpone(delay time.Duration) {
	if s.progress != nil {
		s.progress(delay)
		s.m.events.add(Event{Kind: Progress, Number: s.eventNumber(), Resource: s.id, Text: "it was suspended"})
	}
}

// awaitCleanStop waits while the guardian is stopping the resource cleanly. A Terminate would kill
// the resource within the time that it was promised.
func (s *slot) awaitCleanStop(ctx context.Context) {
	m := s.m
	for ctx.Err() == nil {
		m.mu.Lock()
		changed, left := m.changed, time.Until(s.cleanStopEnd)
		if left > 0 {
			m.events.add(Event{Kind: Progress, Number: s.eventNumber(), Resource: s.id, Text: "the guardian is stopping it cleanly"})
		}
		m.mu.Unlock()
		if left <= 0 {
			return
		}
		select {
		case <-changed:
		case <-time.After(min(left, haltReportEvery)):
		case <-ctx.Done():
		}
	}
}
