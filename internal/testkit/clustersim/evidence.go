package clustersim

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/rs/zerolog"
)

// eventLog merges the logs of all nodes with the events of the model. It has a lock of its own.
// Lines are formatted only after a violation.
type eventLog struct {
	mu    sync.Mutex
	lines []logLine
}

type logLine struct {
	at     time.Time
	source string
	text   []byte // JSON from clusd, or plain text from the model
}

func (l *eventLog) add(source string, text []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, logLine{time.Now(), source, text})
}

func (l *eventLog) printf(source, format string, args ...any) {
	l.add(source, fmt.Appendf(nil, format+"\n", args...))
}

// logger returns the logger of a process. It falls silent when the process has died.
func (l *eventLog) logger(p *process) zerolog.Logger {
	return zerolog.New(logWriter{l, p}).Level(zerolog.InfoLevel)
}

type logWriter struct {
	log *eventLog
	p   *process
}

func (w logWriter) Write(line []byte) (int, error) {
	if w.p.life.Err() == nil {
		w.log.add(w.p.m.name, bytes.Clone(line))
	}
	return len(line), nil
}

// format returns all lines, with their seconds since the given time.
func (l *eventLog) format(since time.Time) []byte {
	var out bytes.Buffer
	console := zerolog.ConsoleWriter{Out: &out, NoColor: true, PartsExclude: []string{zerolog.TimestampFieldName}}
	for _, line := range l.lines {
		fmt.Fprintf(&out, "%8.3f %-7s ", line.at.Sub(since).Seconds(), line.source)
		if _, err := console.Write(line.text); err != nil { // it is no JSON
			out.Write(line.text)
		}
	}
	return out.Bytes()
}

// keepEvidence saves the log, and each node's trace for `clusd replay`.
func (w *world) keepEvidence() (dir string, err error) {
	if dir, err = os.MkdirTemp("", "clustersim-failure-"); err != nil {
		return "", err
	}
	for _, m := range w.nodes() {
		if err = os.CopyFS(filepath.Join(dir, m.name), os.DirFS(m.traceDir())); err != nil {
			return dir, err
		}
	}
	head := fmt.Appendf(nil, "%s\ndisk witness: %t, suspendable agent: %t\n", w.Sequence, w.diskWitness, w.suspendableAgent)
	return dir, os.WriteFile(filepath.Join(dir, "log"), append(head, w.log.format(w.begun)...), 0o600)
}
