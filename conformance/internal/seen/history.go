// Package seen records what the clients of a database have seen, and finds two primaries in it.
package seen

import (
	"slices"
	"sync"
	"time"
)

// Event is an operation of a client that has succeeded.
type Event struct {
	Value      int
	Begin, End time.Time
}

// History collects events. It is safe for concurrent use.
type History struct {
	mu     sync.Mutex
	events []Event
}

// Add records an operation that has just ended.
func (h *History) Add(value int, begin time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = append(h.events, Event{value, begin, time.Now()})
}

// Since returns the events that began after a time.
func (h *History) Since(t time.Time) []Event {
	h.mu.Lock()
	defer h.mu.Unlock()
	ended := len(h.events) // they are in the order of their ends
	for ended > 0 && !h.events[ended-1].End.Before(t) {
		ended--
	}
	return slices.DeleteFunc(slices.Clone(h.events[ended:]), func(e Event) bool { return e.Begin.Before(t) })
}
