package main

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"clusd/failover/engine"
)

// recentLog keeps the latest lines of the log of this process, as JSON, for clients that ask for the cluster log. It is a writer of the
// logger; any goroutine may use it.
type recentLog struct {
	mu    sync.Mutex // of what follows
	lines []string
	size  int // octets of lines
}

// recentSize bounds what is kept: some hours at level info.
const recentSize = 4 << 20

func (r *recentLog) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = append(r.lines, string(line))
	r.size += len(line)
	for r.size > recentSize {
		r.size -= len(r.lines[0])
		r.lines = r.lines[1:]
	}
	return len(line), nil
}

// since gives the lines that are not older, the oldest first.
func (r *recentLog) since(t time.Time) []json.RawMessage {
	r.mu.Lock()
	lines := r.lines[:len(r.lines):len(r.lines)]
	r.mu.Unlock()
	return newer(lines, t)
}

// newer picks the lines of a log in JSON that are not older.
func newer(lines []string, t time.Time) []json.RawMessage {
	list := []json.RawMessage{}
	for _, line := range lines {
		var at struct{ Time time.Time }
		if json.Unmarshal([]byte(line), &at) == nil && !at.Time.Before(t) {
			list = append(list, json.RawMessage(line))
		}
	}
	return list
}

// askable is the engine with what this process can say besides.
type askable struct {
	*engine.Engine
	node   string
	recent *recentLog
	pid    int
	now    func() time.Time
	status func() (nodeStatus, error)
}

// logQuestion asks for the log of the last minutes; logAnswer is what comes back. clusctl knows both.
type (
	logQuestion struct {
		Kind    string  `json:"kind"`
		Minutes float64 `json:"minutes"` // 0: all that is kept
	}
	logAnswer struct {
		Node    string            `json:"node"`
		Process int               `json:"process"`
		Log     []json.RawMessage `json:"log"`
	}
)

// Ask answers questions about the log and for remarks on nodes here; all others are the engine's.
func (a *askable) Ask(ctx context.Context, question []byte) ([]byte, error) {
	var q logQuestion
	if err := json.Unmarshal(question, &q); err != nil {
		return nil, fmt.Errorf("%w: %w", engine.ErrQuestion, err)
	}
	switch q.Kind {
	case "log":
	case "remarks":
		s, err := a.status()
		if err != nil {
			return nil, err
		}
		return json.Marshal(s.remarks(a.now()))
	default:
		return a.Engine.Ask(ctx, question)
	}
	var from time.Time
	if q.Minutes > 0 {
		from = a.now().Add(-time.Duration(q.Minutes * float64(time.Minute)))
	}
	return json.Marshal(logAnswer{a.node, a.pid, a.recent.since(from)})
}
