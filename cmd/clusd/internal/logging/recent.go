package logging

import (
	"encoding/json"
	"sync"
	"time"
)

// Recent keeps the latest lines of the log of this process, as JSON, for clients that ask for the cluster log. It is a writer of the
// logger; any goroutine may use it.
type Recent struct {
	mu    sync.Mutex // of what follows
	lines []string
	size  int // octets of lines
}

// maxRecentBytes bounds what is kept: some hours at level info.
const maxRecentBytes = 4 << 20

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

// Since gives the lines that are not older, the oldest first.
func (r *Recent) Since(t time.Time) []json.RawMessage {
	r.mu.Lock()
	lines := r.lines[:len(r.lines):len(r.lines)]
	r.mu.Unlock()
	return linesSince(lines, t)
}

// linesSince picks the lines of a log in JSON that are not older.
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
