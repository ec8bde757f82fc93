package types

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"clusd/internal/host/savedscript"
)

// script implements Generic Script: an executable that gets the name of the entry point as its only
// argument (open, online, offline, terminate, looksalive, isalive or close). Exit status 0 means
// success. Status 3 means that the script does not implement the verb, which is a failure only for
// online and isalive. Output lines that start with "progress:" or "status:" are passed on; the last
// other line is the reason for a failure. Processes that the script leaves running belong to the
// resource.
//
// A script may also start an external workload, such as a systemd unit or a container. The type
// workload says when terminate or offline must then succeed.
type script struct{}

// scriptInstance is one resource.
type scriptInstance struct {
	executable
	env      Env
	resource Resource
}

// unknownVerb is the exit status of a script that does not implement a verb.
const unknownVerb = 3

func (script) Open(env Env, r Resource) (Instance, error) {
	path := r.Properties.Text("ScriptFilepath")
	s := &scriptInstance{env: env, resource: r, executable: executable{
		Script: newSavedScript(r, path), workload: newWorkload(env, r, path), unknown: unknownVerb, aliveIf: "isalive",
		forcedStop: []string{"terminate", "offline"},
		environ:    func() []string { return append(env.Environ(), "CLUSD_RESOURCE_TYPE="+r.Type) },
	}}
	if path == "" || checkScript(r.Properties) != nil {
		return s, nil // Online reports what is missing
	}
	err := s.runOptional("open")
	switch {
	case err == nil, s.Change() != "": // a new host must be able to stop it with the saved version
		return s, nil
	case s.workload.state() != workloadNone || s.workload.diedWithWork():
		return nil, err
	}
	return nil, &Failure{Retry: RetryElsewhere, Err: err} // so it blocks nothing unless this node has started it
}

// runOptional runs open or close. It skips a script that cannot be run, because that may be on a
// disk that is offline. Online reports such a script.
func (s *scriptInstance) runOptional(verb string) error {
	if !exists(s.Path) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), s.resource.pendingTimeout())
	defer cancel()
	err := s.run(ctx, verb)
	if errors.Is(err, errUnknownVerb) || savedscript.CannotRun(err) {
		return nil
	}
	return err
}

var errUnknownVerb = errors.New("the script does not implement this verb")

// cutShortError is the reason for which runVerb has killed a script.
type cutShortError struct{ error }

func (e cutShortError) Unwrap() error { return e.error }

// wasKilled reports whether an error of runVerb means that the script ran, but not to its end.
func wasKilled(err error) bool {
	exit := (*Exit)(nil)
	return errors.As(err, &cutShortError{}) || errors.As(err, &exit) && exit.Signal != 0
}

// runVerb runs an executable with one argument in the scope of a resource. It returns
// errUnknownVerb if the exit status equals unknown.
func runVerb(ctx context.Context, env Env, v savedscript.Version, verb string, environ []string, unknown int) error {
	var mu sync.Mutex // guards last
	last := ""
	ended, keep := make(chan error, 1), KeepOutput(env, verb)
	process, err := env.Scope().Start(Command{
		Path: v.Path, Args: append(slices.Clone(v.Args), verb), Env: environ, Dir: "/", NoWait: true,
		Output: func(raw string) {
			line := strings.TrimSpace(raw)
			if text, ok := strings.CutPrefix(line, "progress:"); ok {
				env.Progress(strings.TrimSpace(text))
			} else if text, ok := strings.CutPrefix(line, "status:"); ok {
				env.Status(strings.TrimSpace(text), 0)
			} else if keep(raw); line != "" {
				mu.Lock()
				last = line
				mu.Unlock()
			}
		},
	}, func(how error) { ended <- how })
	if err != nil {
		return fmt.Errorf("%s: %w", verb, err)
	}
	why := func(how error) error {
		mu.Lock()
		defer mu.Unlock()
		if last != "" {
			return fmt.Errorf("%s: %w: %s", verb, how, last)
		}
		return fmt.Errorf("%s: %w", verb, how)
	}
	var how error
	select {
	case how = <-ended:
	case <-ctx.Done():
		process.Signal(unix.SIGKILL)
		return why(cutShortError{context.Cause(ctx)})
	}
	exit := (*Exit)(nil)
	switch {
	case how == nil:
		return nil
	case errors.As(how, &exit) && exit.Signal == 0 && exit.Status == unknown:
		return fmt.Errorf("%s: %w", verb, errUnknownVerb)
	}
	return why(how)
}

// Online runs isalive at once if the script has left no process. That detects an external workload,
// which may hang before the first poll. A failure of this isalive counts like any other.
func (s *scriptInstance) Online(ctx context.Context) error {
	s.Save()
	return s.workload.start(func() error { return s.run(ctx, "online") }, func() error {
		empty, err := s.env.Scope().Empty()
		switch {
		case err != nil:
			return err
		case empty:
			return s.IsAlive(ctx)
		}
		return s.workload.judge(false)
	})
}

func (s *scriptInstance) Offline(ctx context.Context) error { return s.offline(ctx, "offline") }

// Terminate runs the terminate verb and then kills the remaining processes, whatever the result. If
// the verb failed, offline follows. It gets all the time for an external workload, and otherwise
// half, because the script may have started one that was never alive and so never detected. The
// workload decides whether a failure of both is an error.
func (s *scriptInstance) Terminate(ctx context.Context) error {
	stop := func(ctx context.Context, verb string) error {
		defer KeepOn(ctx, s.env, "waiting for the script to stop the resource", s.resource.pendingTimeout())()
		return s.stop(ctx, verb)
	}
	err := stop(ctx, "terminate")
	if left := s.env.Scope().Kill(ctx); left != nil {
		return left
	}
	if err != nil {
		within, cancel := s.workload.stopContext(ctx)
		if last := stop(within, "offline"); !errors.Is(last, errUnknownVerb) {
			err = last
		}
		cancel()
		if left := s.env.Scope().Kill(ctx); left != nil {
			return left
		}
	}
	return s.stopped("terminate or offline", err)
}

// LooksAlive turns its polls off if the script does not implement the verb.
func (s *scriptInstance) LooksAlive(ctx context.Context) error {
	err := s.poll(ctx, "looksalive")
	if errors.Is(err, errUnknownVerb) {
		s.env.PollLooksAlive(false)
		return nil
	}
	return err
}

// IsAlive also records an external workload.
func (s *scriptInstance) IsAlive(ctx context.Context) error {
	return s.workload.check(func() error { return s.poll(ctx, "isalive") })
}

// Active runs isalive. If the script cannot be run, only processes in the scope can be running. A
// recorded workload may merely hang or be queued, so it does not count as inactive until it has
// been stopped.
func (s *scriptInstance) Active(ctx context.Context) (bool, error) {
	if s.workload.declaredInside() { // isalive may check a service that another resource runs
		return s.absent()
	}
	if s.workload.diedWithWork() {
		return true, nil
	}
	err := s.probe(ctx)
	exit := (*Exit)(nil)
	switch {
	case err == nil:
		return true, nil
	case s.workload.state() != workloadNone:
	case s.isUnusable(err), errors.Is(err, errUnknownVerb), errors.As(err, &exit) && exit.Signal == 0:
		return s.absent()
	}
	return false, fmt.Errorf("cannot tell whether it is active: %w", err)
}

func (s *scriptInstance) Close() error { return s.runOptional("close") }
