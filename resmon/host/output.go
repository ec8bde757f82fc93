package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/internal/api/output"
	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// Limits on the output in a host's memory, in bytes.
const (
	maxQueued    = 4 << 20   // not yet stored by clusd; the oldest lines are dropped beyond it
	maxBatch     = 512 << 10 // in one reply
	lineOverhead = 128       // counted for each line in addition to its text
)

// outputQueue holds the output of all resources until clusd has stored it. A host writes none of it
// to disk: a thread that waits for a stalled disk would keep the guardian from killing the host.
type outputQueue struct {
	mu      sync.Mutex // guards what follows; no other lock is taken under it
	lines   []*pb.OutputLine
	size    int
	last    uint64           // the number of the newest line; lines are numbered from 1
	sent    uint64           // the highest number in a reply
	dropped map[string]int64 // lines that were never sent, by resource
	added   chan struct{}    // closed by the next add; nil if no reader waits
}

// add queues a line. It never blocks.
func (q *outputQueue) add(id, source, text string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.push(id, source, text)
	for q.size > maxQueued {
		if oldest := q.pop(); oldest.GetNumber() > q.sent {
			if q.dropped == nil {
				q.dropped = map[string]int64{}
			}
			q.dropped[oldest.GetId()]++
		}
	}
	if q.added != nil {
		close(q.added)
		q.added = nil
	}
}

// push appends a line. q.mu is held.
func (q *outputQueue) push(id, source, text string) {
	q.last++
	q.lines = append(q.lines, &pb.OutputLine{Number: q.last, Id: id, Time: time.Now().UnixNano(), Source: source, Text: []byte(text)})
	q.size += len(text) + lineOverhead
}

// pop removes the oldest line. q.mu is held.
func (q *outputQueue) pop() *pb.OutputLine {
	oldest := q.lines[0]
	q.lines[0], q.lines = nil, q.lines[1:]
	q.size -= len(oldest.GetText()) + lineOverhead
	return oldest
}

// discard removes the lines up to the given number.
func (q *outputQueue) discard(stored uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.lines) > 0 && q.lines[0].GetNumber() <= stored {
		q.pop()
	}
}

// read returns the oldest lines without removing them. With wait, it returns none only when ctx
// ends.
func (q *outputQueue) read(ctx context.Context, wait bool) []*pb.OutputLine {
	q.mu.Lock()
	defer q.mu.Unlock()
	for id, n := range q.dropped {
		q.push(id, output.Notice, fmt.Sprintf("lost %d earlier lines: clusd did not store them in time", n))
	}
	q.dropped = nil
	for wait && len(q.lines) == 0 && ctx.Err() == nil {
		if q.lines = nil; q.added == nil {
			q.added = make(chan struct{})
		}
		added := q.added
		q.mu.Unlock()
		select {
		case <-added:
		case <-ctx.Done():
		}
		q.mu.Lock()
	}
	n := 0
	for size := 0; n < len(q.lines) && size < maxBatch; n++ {
		size += len(q.lines[n].GetText()) + lineOverhead
		q.sent = max(q.sent, q.lines[n].GetNumber())
	}
	return slices.Clone(q.lines[:n])
}

// lastLines are the lines that the next failure of a resource quotes.
type lastLines struct {
	mu    sync.Mutex // guards lines; no other lock is taken under it
	lines []output.Line
}

func (l *lastLines) add(source, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.lines) == output.QuotedLines {
		l.lines = slices.Delete(l.lines, 0, 1)
	}
	l.lines = append(l.lines, output.Line{Source: source, Text: text})
}

// forget drops the lines of one source.
func (l *lastLines) forget(source string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = slices.DeleteFunc(l.lines, func(line output.Line) bool { return line.Source == source })
}

func (l *lastLines) clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = nil
}

// quote appends the lines to the cause of a failure. The result is valid UTF-8, as gRPC requires.
func (l *lastLines) quote(cause string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	texts := make([]string, len(l.lines))
	for i, line := range l.lines {
		texts[i] = line.Text
	}
	return strings.ToValidUTF8(output.Quote(cause, texts), "?")
}

// quoteError is like quote, and keeps where another attempt may succeed. It returns nil for nil.
func (l *lastLines) quoteError(err error) error {
	if err == nil {
		return nil
	}
	return &types.Failure{Retry: types.RetryAfter(err), Err: errors.New(l.quote(err.Error()))}
}

var _ types.OutputKeeper = (*resource)(nil)

// KeepOutput returns the function that takes the lines of one run of a program.
func (r *resource) KeepOutput(source string) func(line string) {
	r.last.forget(source)
	return func(line string) {
		line = strings.TrimRight(line, "\r\n")
		if rest, ok := strings.CutPrefix(line, types.SkippedOutput); ok {
			r.server.output.add(r.id, output.Notice, "skipped "+rest)
			return
		}
		line = r.hide.remove(line)
		r.server.output.add(r.id, source, line)
		if line = strings.TrimSpace(line); line != "" {
			r.last.add(source, line)
		}
	}
}
