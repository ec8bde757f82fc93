package types

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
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
	env      Env
	resource Resource
	workload workload
}

// unknownVerb is the exit status of a script that does not implement a verb.
const unknownVerb = 3

func (script) Open(env Env, r Resource) (Instance, error) {
	s := &scriptInstance{env, r, newWorkload(env, r, r.Properties.Text("ScriptFilepath"))}
	if r.Properties.Text("ScriptFilepath") == "" || checkScript(r.Properties) != nil {
		return s, nil // Online reports what is missing
	}
	if _, err := os.Stat(r.Properties.Text("ScriptFilepath")); err != nil {
		return s, nil // it may be on a disk that is not online yet
	}
	ctx, cancel := context.WithTimeout(context.Background(), orDefault(r.PendingTimeout, DefaultPendingTimeout))
	defer cancel()
	if err := s.run(ctx, "open"); err != nil && !errors.Is(err, errUnknownVerb) {
		return nil, err
	}
	return s, nil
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

// run runs the script with a verb.
func (s *scriptInstance) run(ctx context.Context, verb string) error {
	path := s.resource.Properties.Text("ScriptFilepath")
	return runVerb(ctx, s.env, path, verb, append(s.env.Environ(), "CLUSD_RESOURCE_TYPE="+s.resource.Type), unknownVerb)
}

// runVerb runs an executable with one argument in the scope of a resource. It returns
// errUnknownVerb if the exit status equals unknown.
func runVerb(ctx context.Context, env Env, path, verb string, environ []string, unknown int) error {
	var mu sync.Mutex // guards last
	last := ""
	ended, keep := make(chan error, 1), KeepOutput(env, verb)
	process, err := env.Scope().Start(Command{
		Path: path, Args: []string{verb}, Env: environ, Dir: "/", NoWait: true,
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

func (s *scriptInstance) Offline(ctx context.Context) error {
	if err := s.run(ctx, "offline"); err != nil && (!errors.Is(err, errUnknownVerb) || s.workload.outside()) {
		return err
	}
	if err := end(ctx, s.env.Scope(), nil); err != nil { // the script may not have waited
		return err
	}
	return s.workload.forget()
}

// Terminate runs the terminate verb and then kills the remaining processes, whatever the result. If
// the verb failed, offline follows. It gets all the time for an external workload, and otherwise
// half, because the script may have started one that was never alive and so never detected. The
// workload decides whether a failure of both is an error.
func (s *scriptInstance) Terminate(ctx context.Context) error {
	_, err := os.Stat(s.resource.Properties.Text("ScriptFilepath"))
	there := err == nil
	run := func(ctx context.Context, verb string) error {
		defer KeepOn(ctx, s.env, "waiting for the script to stop the resource", orDefault(s.resource.PendingTimeout, DefaultPendingTimeout))()
		return s.run(ctx, verb)
	}
	if there {
		err = run(ctx, "terminate")
	}
	if left := s.env.Scope().Kill(ctx); left != nil {
		return left
	}
	if there && err != nil {
		within, cancel := s.workload.stopContext(ctx)
		if last := run(within, "offline"); !errors.Is(last, errUnknownVerb) {
			err = last
		}
		cancel()
		if left := s.env.Scope().Kill(ctx); left != nil {
			return left
		}
	}
	return s.workload.stopped("terminate or offline", err)
}

// poll runs a verb that checks the resource. While the resource's processes or its outside work may
// run, a script that is missing or not executable is a finding and no failure. A deployment can leave
// it so.
func (s *scriptInstance) poll(ctx context.Context, verb string) error {
	path := s.resource.Properties.Text("ScriptFilepath")
	var trouble Trouble
	err := s.run(ctx, verb)
	if unusable := unix.Access(path, unix.X_OK); err != nil && unusable != nil {
		if empty, unknown := s.env.Scope().Empty(); unknown == nil && !empty || s.workload.outside() {
			err = nil
			trouble = Trouble{Kind: CannotCheck, Text: "cannot run " + path + ": " + unusable.Error(), Advice: "restore the script on that node, and make it executable"}
		}
	}
	SetTrouble(s.env, "script", trouble)
	return err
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

// Active runs isalive. If the script is missing, only processes in the scope can be running. A
// recorded workload may merely hang or be queued, so it does not count as inactive until it has
// been stopped.
func (s *scriptInstance) Active(ctx context.Context) (bool, error) {
	if s.workload.declaredInside() { // isalive may check a service that another resource runs
		return false, nil
	}
	if s.workload.diedWithWork() {
		return true, nil
	}
	_, err := os.Stat(s.resource.Properties.Text("ScriptFilepath"))
	if err != nil && s.workload.state() == workloadNone {
		return false, nil
	}
	if err == nil {
		err = s.IsAlive(ctx)
	}
	exit := (*Exit)(nil)
	switch {
	case err == nil:
		return true, nil
	case s.workload.state() != workloadNone:
	case errors.Is(err, errUnknownVerb), errors.As(err, &exit) && exit.Signal == 0:
		return false, nil
	}
	return false, fmt.Errorf("cannot tell whether it is active: %w", err)
}

func (s *scriptInstance) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), orDefault(s.resource.PendingTimeout, DefaultPendingTimeout))
	defer cancel()
	if _, err := os.Stat(s.resource.Properties.Text("ScriptFilepath")); err != nil {
		return nil
	}
	if err := s.run(ctx, "close"); err != nil && !errors.Is(err, errUnknownVerb) {
		return err
	}
	return nil
}
