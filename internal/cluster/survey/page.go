package survey

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"time"
)

// maxPageBytes limits the entries that one node sends. An answer between nodes has at most 1 MiB.
const maxPageBytes = 900 << 10

// LogEntry is one line of a node's log.
type LogEntry struct {
	Time      time.Time `json:"time"`
	Node      string    `json:"node"`
	Level     string    `json:"level"`
	Subsystem string    `json:"subsystem"`
	Text      string    `json:"text"`
}

// When returns the time of the entry.
func (e LogEntry) When() time.Time { return e.Time }

type timed interface{ When() time.Time }

// Page holds the newest entries that match a filter, newest first.
type Page[T timed] struct {
	Entries []T
	Omitted time.Time // of the newest entry that had no room; zero if all had room
}

// More reports whether older entries match too.
func (p *Page[T]) More() bool { return !p.Omitted.IsZero() }

// keep omits all but the first n entries.
func (p *Page[T]) keep(n int) {
	if n < len(p.Entries) {
		p.Entries, p.Omitted = p.Entries[:n], p.Entries[n].When()
	}
}

// search returns the first entries that match.
func search[T timed](ctx context.Context, entries iter.Seq[T], matches func(T) bool, limit int) (p Page[T], _ error) {
	for e := range entries {
		if err := ctx.Err(); err != nil {
			return p, fmt.Errorf("the search took too long: %w", err)
		}
		if !matches(e) {
			continue
		}
		if p.Entries = append(p.Entries, e); len(p.Entries) > limit {
			break
		}
	}
	p.keep(limit)
	return p, nil
}

// merge combines pages. The result ends where the first of them was cut off, so that it has no gap.
func merge[T timed](pages []Page[T], limit int) Page[T] {
	all := Page[T]{Entries: []T{}}
	for _, p := range pages {
		all.Entries = append(all.Entries, p.Entries...)
		if !p.More() {
			continue
		}
		end := p.Omitted
		for _, e := range p.Entries { // earlier only if the node's clock was set back
			if e.When().Before(end) {
				end = e.When()
			}
		}
		if end.After(all.Omitted) {
			all.Omitted = end
		}
	}
	all.Entries = slices.DeleteFunc(all.Entries, func(e T) bool { return e.When().Before(all.Omitted) })
	slices.SortStableFunc(all.Entries, func(a, b T) int { return b.When().Compare(a.When()) })
	all.keep(limit)
	return all
}

// encode returns as much of a page as fits into an answer.
func encode[T timed](p Page[T]) ([]byte, error) {
	for {
		data, err := json.Marshal(p)
		if err != nil || len(data) <= maxPageBytes {
			return data, err
		}
		p.keep(len(p.Entries) / 2)
	}
}
