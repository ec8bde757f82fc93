package agent

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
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

// launch starts a program as PostgreSQL's account.
func (s *supervisor) launch(path string, args []string, input string) (*process, error) {
	p := &process{name: filepath.Base(path), ended: make(chan struct{})}
	owner, keep := s.dir.owner, types.KeepOutput(s.env, p.name)
	env := slices.DeleteFunc(s.env.Environ(), func(v string) bool { return strings.HasPrefix(v, "PG") && !strings.HasPrefix(v, "PGBACKREST_") })
	c := types.Command{
		Path: path, Args: args, Dir: "/", Account: &owner.Credential, NoWait: true,
		Env:    types.Override(env, "HOME="+owner.home, "USER="+owner.name, "LOGNAME="+owner.name, "LC_ALL=", "LANGUAGE=", "LC_MESSAGES=C"),
		Output: func(line string) { p.words.add(line); keep(line) },
	}
	if input != "" {
		c.Input = []byte(input)
	}
	var err error
	p.Process, err = s.env.Scope().Start(c, func(how error) {
		p.how = how
		close(p.ended)
		s.wake()
	})
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", p.name, err)
	}
	return p, nil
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

// server is one run of the postmaster.
type server struct {
	*process
	id       string
	answered bool         // it has answered a query
	promoted bool         // it was told to promote itself
	raised   bool         // it runs with higher limits than the configuration has
	blind    bool         // it answers no query before its promotion
	outdated bool         // it has yet to be told that its configuration has changed
	replayed postgres.LSN // how far it has said that it has got as a standby

	stopping  atomic.Bool           // it was told to shut down
	condemned atomic.Pointer[error] // why it counts as hung
}

// end returns why the server has ended or must be killed, or nil. Any goroutine may call it.
func (v *server) end() error {
	if why := v.condemned.Load(); why != nil {
		return *why
	}
	if v.running() {
		return nil
	}
	return v.words.explain("the server has stopped", v.how)
}

// reload has the server read its configuration, if there is one.
func (v *server) reload(d directory) {
	if v != nil {
		v.outdated = true
		v.sendReload(d)
	}
}

// sendReload signals a server whose configuration is outdated. The signal would kill a postmaster
// that has not written its lock file yet, so a later call sends it then.
func (v *server) sendReload(d directory) {
	if v != nil && v.outdated && (v.answered || d.runningServer() != 0) {
		v.outdated = false
		v.Signal(unix.SIGHUP)
	}
}
