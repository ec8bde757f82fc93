package pgdata

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"clusd/resmon/types"
)

// FailureLog keeps the line of a program that best explains its failure. It is only shown.
type FailureLog struct {
	mu      sync.Mutex // guards what follows
	line    string
	grave   bool
	serving bool   // the server has started, so most errors concern only one session
	fatal   string // the last error since then
}

var (
	graveLine = regexp.MustCompile(`(FATAL|PANIC|error): +(.*)`)
	crashLine = regexp.MustCompile(`(?:PANIC: +(.*)|LOG: +(.* was terminated by signal .*|performing immediate shutdown .*))`)
	// A standby goes on after these errors.
	harmless = regexp.MustCompile(`^(the database system is|(streaming replication receiver \S+ )?could not (connect to the primary|receive data|start WAL))`)
)

// Add takes one line of output.
func (w *FailureLog) Add(line string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	grave := graveLine.FindStringSubmatch(line)
	switch {
	case w.serving:
		w.addCrash(line, grave)
	case grave != nil && (grave[1] == "error" || !harmless.MatchString(grave[2])):
		w.line, w.grave = grave[2], true
	case !w.grave && strings.TrimSpace(line) != "":
		w.line = strings.TrimSpace(line)
	}
}

// addCrash keeps the first line that says why a whole server ends.
func (w *FailureLog) addCrash(line string, grave []string) {
	switch crash := crashLine.FindStringSubmatch(line); {
	case w.line != "":
	case crash != nil && !strings.Contains(line, "archive command"):
		w.line = crash[1] + crash[2]
	case grave != nil:
		w.fatal = grave[2]
	case strings.Contains(line, "startup process") && strings.Contains(line, "exited with"):
		w.line = w.fatal
	}
}

// NoteServing forgets what a server has said before it answered.
func (w *FailureLog) NoteServing() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.serving {
		w.serving, w.line = true, ""
	}
}

func (w *FailureLog) addAll(text string) {
	for line := range strings.Lines(text) {
		w.Add(line)
	}
}

func (w *FailureLog) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.line
}

// Explain describes the end of a program. how is nil for exit status 0.
func (w *FailureLog) Explain(program string, how error) error {
	if how == nil {
		return fmt.Errorf("%s ended by itself", program)
	}
	if line := w.String(); line != "" {
		return fmt.Errorf("%s: %s", program, line)
	}
	return fmt.Errorf("%s: %w", program, how)
}

// Process is a program in the scope of the instance.
type Process struct {
	types.Process
	Name  string
	Log   FailureLog
	Ended chan struct{}
	Err   error // set before ended is closed
}

// NewProcess returns a process that has not started. name appears in its errors.
func NewProcess(name string) *Process { return &Process{Name: name, Ended: make(chan struct{})} }

// Start starts the program in a scope, and calls then after its end.
func (p *Process) Start(scope types.Scope, c types.Command, then func()) (err error) {
	p.Process, err = scope.Start(c, func(how error) {
		p.Err = how
		close(p.Ended)
		then()
	})
	return err
}

// Running reports whether the program has yet to end.
func (p *Process) Running() bool {
	select {
	case <-p.Ended:
		return false
	default:
		return true
	}
}

// Wait returns when the program has ended, with its failure.
func (p *Process) Wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-p.Ended:
	}
	if p.Err != nil {
		return p.Log.Explain(p.Name, p.Err)
	}
	return nil
}
