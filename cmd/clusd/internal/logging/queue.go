package logging

import (
	"io"
	"os"
	"sync"
	"time"

	"github.com/rs/zerolog"
)

// Queue keeps whoever logs from waiting for the reader of a file: of a pipe, of a terminal that stands still, of a journal whose disk hangs.
// A line is written when Write returns, so that a crash loses none. But that takes logPatience at most: from then on nobody waits until the reader
// has caught up, but for one who finds logQueueSize used up. If that is in vain, too, lines are lost until half of it is read, and one in their place
// says how many. Any goroutine may use it. Its own runs only while there is something to write.
type Queue struct {
	file io.Writer

	mu       sync.Mutex     // guards what follows
	log      zerolog.Logger // tells of lost lines; it writes to file
	lines    []*chunk       // the first is being written
	size     int            // octets of their text
	behind   bool           // somebody has waited in vain for the reader
	dropping bool           // and there was no room
}

// chunk is what is written at once: lines, or one that tells how many were lost in its place.
type chunk struct {
	text    []byte
	dropped int
	written chan struct{} // closed when it is
}

// maxChunkBytes is up to how many octets lines share a system call: a pipe takes so many in one piece, also where other processes write to it.
const maxChunkBytes = 4096

// How much is kept for the reader, and how long he is waited for: by a goroutine that logs, which may have a lease to answer; at the end of the
// process; and before the next program takes its place, which has to be there before the lease ends.
const (
	maxQueuedBytes     = 1 << 20
	writeTimeout       = 100 * time.Millisecond
	ExitFlushTimeout   = time.Second
	ReloadFlushTimeout = 100 * time.Millisecond
)

// Stderr is one for the process, as the file is. What a node writes there goes through it.
var Stderr = &Queue{file: os.Stderr}

// Write never fails: nobody could be told of it.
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

// add queues a line, and says whether to wait for it.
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

// last gives the last that is queued, or another one behind it when that is being written or does not fit. The caller holds mu.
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

// drain writes until nothing is left.
func (q *Queue) drain() {
	for l, log := q.next(nil); l != nil; l, log = q.next(l) {
		if l.dropped > 0 {
			log.Warn().Int("lines", l.dropped).Msg("nobody read the log: these lines of it are lost")
		} else {
			_, _ = q.file.Write(l.text)
		}
		close(l.written)
	}
}

// next takes away what is done, if anything, and gives what to write now.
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

// setDropLogger sets the logger for lost lines.
func (q *Queue) setDropLogger(log zerolog.Logger) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.log = log
}

// Flush waits until all is written, at most for limit.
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

// await says whether it was written within limit.
func (l *chunk) await(limit time.Duration) bool {
	select {
	case <-l.written:
		return true
	case <-time.After(limit):
		return false
	}
}
