package logging

import (
	"encoding/json"
	"sync"
	"time"
)

// Recent is a writer that keeps the latest JSON log lines for clients that request the cluster log.
// It is safe for concurrent use.
type Recent struct {
	mu    sync.Mutex // guards the fields below
	lines []string
	size  int // total bytes in lines
}

// maxRecentBytes limits the buffer. It holds several hours of lines at level info.
const maxRecentBytes = 4 << 20

// Write stores a line and discards the oldest lines above maxRecentBytes.
func (r *Recent) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = append(r.lines, string(line))
	r.size += len(line)
	for r.size > maxRecentBytes {
		r.size -= len(r.lines[0])
		r.lines = r.lines[1:]
	}
	return len(line), nil
}

// Since returns the lines logged at or after t, oldest first.
func (r *Recent) Since(t time.Time) []json.RawMessage { return linesSince(r.all(), t) }

// all returns the lines, oldest first. The caller must not change them.
func (r *Recent) all() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lines[:len(r.lines):len(r.lines)]
}

// linesSince returns the JSON log lines whose time is t or later.
func linesSince(lines []string, t time.Time) []json.RawMessage {
	list := []json.RawMessage{}
	for _, line := range lines {
		var at struct{ Time time.Time }
		if json.Unmarshal([]byte(line), &at) == nil && !at.Time.Before(t) {
			list = append(list, json.RawMessage(line))
		}
	}
	return list
}
