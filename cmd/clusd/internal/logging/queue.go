package logging

import (
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"github.com/rs/zerolog"
)

// Queue is a writer that keeps a stalled reader (a pipe, a paused terminal, a journal on a hung
// disk) from blocking goroutines that log. Normally a line has been written when Write returns, so
// a crash loses nothing. Write waits at most writeTimeout. After a timeout, writers do not wait
// until the reader has caught up, unless the queue holds maxQueuedBytes. If that wait times out
// too, lines are dropped until half of the queue has been read, and one line reports their number.
// A Queue is safe for concurrent use. Its goroutine runs only while data is queued.
type Queue struct {
	file io.Writer

	mu       sync.Mutex     // guards the fields below
	log      zerolog.Logger // reports dropped lines; writes directly to file
	lines    []*chunk       // the first is being written
	size     int            // queued bytes
	behind   bool           // a write has timed out
	dropping bool           // a write has timed out with the queue full
}

// chunk is the data of one write: either log lines or the count of lines dropped at this position.
type chunk struct {
	text    []byte
	dropped int
	written chan struct{} // closed after the write
}

// maxChunkBytes limits the lines that share one system call. A pipe write of this size is atomic,
// even if other processes write to the same pipe.
const maxChunkBytes = 4096

// The size of the queue, and limits on waiting for the reader. A goroutine that logs may have a
// lease to renew, and a reload must finish before the lease expires, so both wait only briefly.
const (
	maxQueuedBytes     = 1 << 20
	writeTimeout       = 100 * time.Millisecond
	ExitFlushTimeout   = time.Second
	ReloadFlushTimeout = 100 * time.Millisecond
)

// Stderr is the queue for os.Stderr. All log output of a node goes through it.
var Stderr = &Queue{file: os.Stderr}

// Write queues a line. It never fails, because a logging error could not be reported anywhere.
func (q *Queue) Write(line []byte) (int, error) {
	l, wait := q.add(line)
	if wait && !l.await(writeTimeout) {
		q.mu.Lock()
		q.behind = len(q.lines) > 0
		q.dropping = q.size >= maxQueuedBytes
		q.mu.Unlock()
	}
	return len(line), nil
}

// add queues a line and reports whether the caller should wait for it to be written.
func (q *Queue) add(line []byte) (l *chunk, wait bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.dropping {
		l = q.last(func(l *chunk) bool { return l.dropped > 0 })
		l.dropped++
		return l, false
	}
	wait = !q.behind || q.size >= maxQueuedBytes
	l = q.last(func(l *chunk) bool { return l.dropped == 0 && len(l.text)+len(line) <= maxChunkBytes })
	l.text = append(l.text, line...)
	q.size += len(line)
	return l, wait
}

// last returns the last chunk, or appends a new one if the last is being written or fits rejects
// it. The caller holds mu.
func (q *Queue) last(fits func(*chunk) bool) *chunk {
	if n := len(q.lines); n > 1 && fits(q.lines[n-1]) {
		return q.lines[n-1]
	}
	l := &chunk{written: make(chan struct{})}
	if q.lines = append(q.lines, l); len(q.lines) == 1 {
		go q.drain()
	}
	return l
}

// drain writes chunks until the queue is empty.
func (q *Queue) drain() {
	for l, log := q.next(nil); l != nil; l, log = q.next(l) {
		if l.dropped > 0 {
			log.Warn().Int("lines", l.dropped).Msg("log lines were dropped because the log was not being read")
		} else {
			_, _ = q.file.Write(l.text)
		}
		close(l.written)
	}
}

// next removes the finished chunk, if any, and returns the next one to write.
func (q *Queue) next(done *chunk) (*chunk, zerolog.Logger) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if done != nil {
		q.size -= len(done.text)
		q.dropping = q.dropping && q.size >= maxQueuedBytes/2
		q.lines[0] = nil
		q.lines = q.lines[1:]
	}
	if len(q.lines) == 0 {
		q.lines, q.behind = nil, false
		return nil, q.log
	}
	return q.lines[0], q.log
}

// Check returns an error while lines are dropped.
func (q *Queue) Check() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.dropping {
		return errors.New("nothing reads clusd's standard error")
	}
	return nil
}

// setDropLogger sets the logger that reports dropped lines.
func (q *Queue) setDropLogger(log zerolog.Logger) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.log = log
}

// Flush waits up to limit for the queued lines to be written.
func (q *Queue) Flush(limit time.Duration) {
	q.mu.Lock()
	var last *chunk
	if n := len(q.lines); n > 0 {
		last = q.lines[n-1]
	}
	q.mu.Unlock()
	if last != nil {
		last.await(limit)
	}
}

// await reports whether the chunk was written within limit.
func (l *chunk) await(limit time.Duration) bool {
	select {
	case <-l.written:
		return true
	case <-time.After(limit):
		return false
	}
}
