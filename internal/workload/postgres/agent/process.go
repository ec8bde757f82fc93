package agent

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"clusd/resmon/types"
)

// lastWords keeps the line of a program that best explains its failure. It is only shown.
type lastWords struct {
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

func (w *lastWords) add(line string) {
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
func (w *lastWords) addCrash(line string, grave []string) {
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

// serve forgets what a server has said before it answered.
func (w *lastWords) serve() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.serving {
		w.serving, w.line = true, ""
	}
}

func (w *lastWords) addAll(text string) {
	for line := range strings.Lines(text) {
		w.add(line)
	}
}

func (w *lastWords) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.line
}

// explain describes the end of a program. how is nil for exit status 0.
func (w *lastWords) explain(program string, how error) error {
	if how == nil {
		return fmt.Errorf("%s ended by itself", program)
	}
	if line := w.String(); line != "" {
		return fmt.Errorf("%s: %s", program, line)
	}
	return fmt.Errorf("%s: %w", program, how)
}

// process is a program in the scope of the instance.
type process struct {
	types.Process
	name  string
	words lastWords
	ended chan struct{}
	how   error // set before ended is closed
}

func newProcess(name string) *process { return &process{name: name, ended: make(chan struct{})} }

// start starts the program in a scope, and calls then after its end.
func (p *process) start(scope types.Scope, c types.Command, then func()) (err error) {
	p.Process, err = scope.Start(c, func(how error) {
		p.how = how
		close(p.ended)
		then()
	})
	return err
}

func (p *process) running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// wait returns when the program has ended, with its failure.
func (p *process) wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-p.ended:
	}
	if p.how != nil {
		return p.words.explain(p.name, p.how)
	}
	return nil
}
