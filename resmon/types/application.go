package types

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/internal/host/grace"
)

// application implements Generic Application: a program that runs while the resource is online. If
// the program exits, the resource fails at once. This package does not restart it.
type application struct{}

// applicationInstance is one resource.
type applicationInstance struct {
	env         Env
	properties  Properties
	secrets     []string // variables that replace those of the property Environment
	networkName string

	mu      sync.Mutex // guards what follows
	run     int        // counts the starts, because the exit of an earlier run may be reported late
	running bool
	program Process // nil until it has been started
	how     error
	wanted  bool          // an exit counts as a failure
	ended   chan struct{} // closed when the program exits
}

// errLeft reports a program that has left its cgroup. That is a failure: a process that also lacks
// the scope's tag would keep running if all clusd processes were killed at once.
var errLeft = errors.New("the program has left its control group, as su and sudo do, so it may outlive the resource: " +
	"run it with /usr/bin/setpriv --reuid=USER --regid=GROUP --init-groups PROGRAM")

func (application) Open(env Env, r Resource) (Instance, error) {
	env.PollLooksAlive(false) // exited reports all that LooksAlive could find
	return &applicationInstance{env: env, properties: r.Properties, secrets: r.SecretVariables(), networkName: r.NetworkName}, nil
}

// Online starts the program.
func (a *applicationInstance) Online(context.Context) error {
	p := a.properties
	args, err := SplitCommand(p.Text("CommandLine"))
	if err != nil {
		return fmt.Errorf("property CommandLine: %w", err)
	}
	dir := p.Text("CurrentDirectory")
	if dir == "" {
		dir = "/"
	}
	if s, missing := os.Stat(dir); missing != nil || !s.IsDir() {
		return fmt.Errorf("property CurrentDirectory: %q is not a directory on this node", dir)
	}
	a.mu.Lock()
	a.run++
	run := a.run
	ended := make(chan struct{})
	a.running, a.program, a.wanted, a.how, a.ended = true, nil, true, nil, ended
	a.mu.Unlock()
	program, err := a.env.Scope().Start(
		Command{Path: args[0], Args: args[1:], Env: a.environ(), Dir: dir, Output: KeepOutput(a.env, "program"), NoWait: true},
		func(how error) { a.exited(run, how); close(ended) },
	)
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil {
		a.running, a.wanted = false, false
		return err
	}
	a.program = program
	return nil
}

func (a *applicationInstance) environ() []string {
	p := a.properties
	env := Override(Override(a.env.Environ(), p.Texts("Environment")...), a.secrets...)
	if p.Number("UseNetworkName") == 1 && a.networkName != "" {
		// The variable that Windows sets.
		env = Override(env, "_CLUSTER_NETWORK_NAME_="+a.networkName)
	}
	return env
}

// Override sets variables in env, replacing those of the same name. Appending is not enough,
// because most programs use the first of two duplicates.
func Override(env []string, variables ...string) []string {
	for _, v := range variables {
		name, _, _ := strings.Cut(v, "=")
		env = append(slices.DeleteFunc(env, func(old string) bool { return strings.HasPrefix(old, name+"=") }), v)
	}
	return env
}

// exited records the exit of the program. The Terminate that follows a failure kills any processes
// that the program started.
func (a *applicationInstance) exited(run int, how error) {
	a.mu.Lock()
	wanted := a.wanted && a.run == run
	if a.run == run {
		a.running, a.how = false, how
	}
	a.mu.Unlock()
	if wanted {
		a.env.Failed(ending(how))
	}
}

func ending(how error) string {
	if how == nil {
		return "the program ended by itself, with exit status 0"
	}
	return "the program " + how.Error()
}

// Offline asks the program and its descendants to exit.
func (a *applicationInstance) Offline(ctx context.Context) error {
	a.mu.Lock()
	a.wanted = false
	ended := a.ended
	a.mu.Unlock()
	return end(ctx, a.env.Scope(), ended)
}

// end sends SIGTERM to all processes in a scope and waits until the scope is empty. Waiting for the
// main process is not enough: a shell exits at once, while its child may still be saving data.
// After an error, the following Terminate kills the rest. Closing ended, which may be nil, triggers
// an immediate check.
func end(ctx context.Context, s Scope, ended <-chan struct{}) error {
	if err := grace.AskToExit(ctx, s); err != nil && ctx.Err() == nil {
		return err
	}
	return awaitEmpty(ctx, s, ended)
}

// awaitEmpty is the wait of end.
func awaitEmpty(ctx context.Context, s Scope, ended <-chan struct{}) error {
	for began := time.Now(); ; {
		if empty, err := s.Empty(); err != nil || empty {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("processes did not exit after SIGTERM: %w", context.Cause(ctx))
		case <-ended:
			ended = nil
		case <-time.After(Pause(time.Since(began))):
		}
	}
}

// Terminate kills the program and its descendants.
func (a *applicationInstance) Terminate(ctx context.Context) error {
	a.mu.Lock()
	a.wanted = false
	a.mu.Unlock()
	return a.env.Scope().Kill(ctx)
}

func (a *applicationInstance) LooksAlive(context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.running {
		return errors.New(ending(a.how))
	}
	return nil
}

// IsAlive also checks that the program is still in its cgroup.
func (a *applicationInstance) IsAlive(ctx context.Context) error {
	if err := a.LooksAlive(ctx); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.program != nil && a.program.Left() {
		return errLeft
	}
	return nil
}

func (a *applicationInstance) Active(context.Context) (bool, error) {
	empty, err := a.env.Scope().Empty()
	return !empty, err
}

func (a *applicationInstance) Close() error { return nil }

// Pause returns the delay between two checks for an exit. It grows with the time already passed.
func Pause(passed time.Duration) time.Duration {
	return min(max(passed/8, time.Millisecond), 50*time.Millisecond)
}
