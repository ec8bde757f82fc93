package postgresql

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"clusd/resmon/types"
)

// lastWords keeps the line of a program that best explains its failure. It is only shown.
type lastWords struct {
	mu    sync.Mutex // guards what follows
	line  string
	grave bool
}

var graveLine = regexp.MustCompile(`(FATAL|PANIC|error): +(.*)`)

func (w *lastWords) add(line string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	grave := graveLine.FindStringSubmatch(line)
	switch {
	case grave != nil && !strings.HasPrefix(grave[2], "the database system is"): // a client was turned away
		w.line, w.grave = grave[2], true
	case !w.grave && strings.TrimSpace(line) != "":
		w.line = strings.TrimSpace(line)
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
		Env:    types.Override(env, "HOME="+owner.home, "USER="+owner.name, "LOGNAME="+owner.name),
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
	answered bool // it has answered a query
	promoted bool // it was told to promote itself
	raised   bool // it runs with higher limits than the configuration has
	blind    bool // it answers no query before its promotion
}

// reload has the server read its configuration, if there is one.
func (v *server) reload() {
	if v != nil {
		v.Signal(unix.SIGHUP)
	}
}
