// Package recorder records the calls of clients with their answers, decoded, in a file of the node.
//
// The switch is in the cluster's database, and each node follows it. While it is off, a call costs
// one atomic load. While it is on, a call is described on its own goroutine and appended to memory;
// no call waits for the disk.
//
// Secrets never reach that memory: a text or a sequence of bytes is kept only if policy.go or
// controls.go lists it as harmless.
package recorder

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"clusd/internal/api/recording"
	"clusd/internal/winproto/refusal"
	"clusd/msrpc/auth"
)

const (
	// maxCallBytes limits the JSON of one call. A larger call is recorded without its parameters.
	maxCallBytes = 1 << 20
	// anonymousShare divides the size limit for clients without a logon, who must not use it up.
	anonymousShare = 16

	filePrefix, fileSuffix = "recording-", ".jsonl"
)

// Config configures a Recorder.
type Config struct {
	Dir           string // receives the file
	Node          string // the name of this node
	MaxBytes      int64  // 0 means recording.MaxBytes
	WindowsReport func() refusal.Report
	Logger        zerolog.Logger
}

// Recorder records the calls of one node. It is safe for concurrent use. It is an msrpc.Tracer and a
// wsman.Tracer.
type Recorder struct {
	cfg      Config
	deadline atomic.Pointer[time.Time] // nil while nothing is recorded

	disk    sync.Mutex // held during I/O; guards setting, and is taken before mu
	setting recording.Setting

	mu      sync.Mutex
	current tally
}

// tally is the state of one recording on this node.
type tally struct {
	pending      []byte // lines that are not in the file yet
	calls, bytes int64  // including pending
	anonymous    int64  // bytes of calls without a logon
	skipped      int64  // calls without a logon that exceeded their share
	full         bool
	failure      error
}

// New returns a recorder that is off.
func New(cfg Config) *Recorder {
	if cfg.MaxBytes == 0 {
		cfg.MaxBytes = recording.MaxBytes
	}
	return &Recorder{cfg: cfg}
}

// Tracing reports whether calls are recorded now.
func (r *Recorder) Tracing() bool {
	deadline := r.deadline.Load()
	return deadline != nil && time.Now().Before(*deadline)
}

// Close ends the recording on this node, and writes what is pending. A new Recorder continues it.
func (r *Recorder) Close() {
	r.disk.Lock()
	defer r.disk.Unlock()
	r.deadline.Store(nil)
	r.flush()
}

// newCall returns the entry of a call that ends now. id may be nil.
func newCall(iface string, began time.Time, from net.Addr, id *auth.Identity) *recording.Call {
	c := &recording.Call{Time: began.UTC(), Micros: time.Since(began).Microseconds(), Interface: iface}
	if from != nil {
		c.Client = from.String()
	}
	if id != nil && !id.Anonymous {
		c.User = strings.TrimPrefix(id.Domain+`\`+id.AuditName(), `\`)
	}
	return c
}

// encodeCall returns a call with its parameters as one line. in and out may be nil.
func encodeCall(c *recording.Call, in, out object) ([]byte, error) {
	var errIn, errOut error
	if in != nil {
		c.In, errIn = recording.Marshal(in)
	}
	if out != nil {
		c.Out, errOut = recording.Marshal(out)
	}
	if errIn != nil || errOut != nil {
		c.In, c.Out, c.Note = nil, nil, "the parameters have no form in JSON"
	}
	if size := len(c.In) + len(c.Out); size > maxCallBytes {
		c.Out, c.Note = nil, fmt.Sprintf("the parameters have %d bytes of JSON, and the limit is %d", size, maxCallBytes)
		if len(c.In) > maxCallBytes {
			c.In = nil
		}
	}
	line, err := recording.Marshal(c)
	return append(line, '\n'), err
}

// add appends a call to the recording, unless that has ended.
func (r *Recorder) add(c *recording.Call, in, out object) {
	c.Node = r.cfg.Node
	line, err := encodeCall(c, in, out)
	if err != nil {
		r.cfg.Logger.Warn().Err(err).Str("method", c.Method).Msg("failed to record a call")
		return
	}
	size := int64(len(line))
	r.mu.Lock()
	defer r.mu.Unlock()
	switch t := &r.current; {
	case !r.Tracing():
		return
	case c.User == "" && t.anonymous+size > r.cfg.MaxBytes/anonymousShare:
		t.skipped++
	case t.bytes+size > r.cfg.MaxBytes:
		t.full = true
		r.deadline.Store(nil)
	default:
		if c.User == "" {
			t.anonymous += size
		}
		t.pending, t.calls, t.bytes = append(t.pending, line...), t.calls+1, t.bytes+size
	}
}

// path returns the file of the recording that began at started.
func (r *Recorder) path(started time.Time) string {
	return filepath.Join(r.cfg.Dir, fmt.Sprint(filePrefix, started.UnixNano(), fileSuffix))
}

// apply follows a setting, and writes what is pending. now returns the cluster's time. The caller
// holds disk.
func (r *Recorder) apply(s recording.Setting, now func() time.Time) {
	defer r.flush()
	if s == r.setting {
		if deadline := r.deadline.Load(); deadline != nil && !r.Tracing() {
			r.deadline.Store(nil)
		}
		return
	}
	if !s.Started.Equal(r.setting.Started) {
		r.deadline.Store(nil)
		next, err := r.open(s.Started)
		next.failure = err
		r.mu.Lock()
		r.current = next
		r.mu.Unlock()
	}
	r.setting = s
	remaining := s.Remaining(now())
	r.mu.Lock()
	defer r.mu.Unlock()
	r.deadline.Store(nil)
	if remaining > 0 && !r.current.full && r.current.failure == nil {
		r.deadline.Store(new(time.Now().Add(remaining)))
	}
}

// open deletes the files of other recordings. It returns the tally of the file that this node has
// written before a restart, if there is one.
func (r *Recorder) open(started time.Time) (t tally, err error) {
	path := r.path(started)
	entries, err := os.ReadDir(r.cfg.Dir)
	for _, e := range entries {
		if name := e.Name(); strings.HasPrefix(name, filePrefix) && strings.HasSuffix(name, fileSuffix) && name != filepath.Base(path) {
			err = errors.Join(err, os.Remove(filepath.Join(r.cfg.Dir, name)))
		}
	}
	if err != nil {
		return t, err
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return t, nil
	}
	if err != nil {
		return t, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	block := make([]byte, 64<<10)
	for offset := int64(0); err == nil; {
		var n int
		n, err = f.Read(block)
		if last := bytes.LastIndexByte(block[:n], '\n'); last >= 0 {
			t.calls, t.bytes = t.calls+int64(bytes.Count(block[:n], []byte{'\n'})), offset+int64(last)+1
		}
		offset += int64(n)
	}
	if !errors.Is(err, io.EOF) {
		return t, err
	}
	return t, f.Truncate(t.bytes) // a crash may have left half a line
}

// flush appends the pending lines to the file. A failure ends the recording on this node. It does
// not sync, so that clients cannot slow the database's disk. The caller holds disk.
func (r *Recorder) flush() {
	r.mu.Lock()
	lines := r.current.pending
	r.current.pending = nil
	r.mu.Unlock()
	if len(lines) == 0 {
		return
	}
	f, err := os.OpenFile(r.path(r.setting.Started), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		_, err = f.Write(lines)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		r.cfg.Logger.Warn().Err(err).Msg("failed to write the recording of calls; it has ended on this node")
		r.mu.Lock()
		defer r.mu.Unlock()
		r.current.failure = err
		r.deadline.Store(nil)
	}
}

// status returns the state of this node.
func (r *Recorder) status() recording.NodeStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := &r.current
	s := recording.NodeStatus{Node: r.cfg.Node, State: recording.Off, Calls: t.calls, Bytes: t.bytes}
	if t.skipped > 0 {
		s.Problem = fmt.Sprintf("%d calls of clients without a logon are missing, because those have used up their share", t.skipped)
	}
	switch {
	case t.failure != nil:
		s.State, s.Problem = recording.Failed, t.failure.Error()
	case t.full:
		s.State, s.Problem = recording.Full, "later calls are missing, because the recording has reached its size limit"
	case r.Tracing():
		s.State = recording.On
	}
	return s
}
