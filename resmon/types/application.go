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

	"golang.org/x/sys/unix"
)

// application is the code of Generic Application: a program that runs for as long as the resource is online. Its end is a
// failure, noticed at once; it is not restarted here.
type application struct{}

// applicationInstance is one resource.
type applicationInstance struct {
	env         Env
	properties  Properties
	networkName string

	mu      sync.Mutex // guards what follows
	run     int        // counts the programs: the end of an earlier one may be told late
	running bool
	program Process // nil until it has been started
	how     error
	wanted  bool          // its end is a failure
	ended   chan struct{} // closed at its end
}

// errLeft is a failure, since what has no mark either would run on if all processes of clusd were killed at once.
var errLeft = errors.New("the program has left its control group, as su and sudo have it, where it is not sure to end with the resource: " +
	"run it by /usr/bin/setpriv --reuid=USER --regid=GROUP --init-groups PROGRAM")

func (application) Open(env Env, r Resource) (Instance, error) {
	return &applicationInstance{env: env, properties: r.Properties, networkName: r.NetworkName}, nil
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
		return fmt.Errorf("property CurrentDirectory: %q is no directory on this node", dir)
	}
	a.mu.Lock()
	a.run++
	run := a.run
	ended := make(chan struct{})
	a.running, a.program, a.wanted, a.how, a.ended = true, nil, true, nil, ended
	a.mu.Unlock()
	program, err := a.env.Scope().Start(
		Command{Path: args[0], Args: args[1:], Env: a.environ(), Dir: dir},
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
	env := Override(a.env.Environ(), p.Texts("Environment")...)
	if p.Number("UseNetworkName") == 1 && a.networkName != "" {
		// The variable that Windows sets.
		env = Override(env, "_CLUSTER_NETWORK_NAME_="+a.networkName)
	}
	return env
}

// Override puts variables into an environment, in the place of those of the same name: of two, most programs see the first.
func Override(env []string, variables ...string) []string {
	for _, v := range variables {
		name, _, _ := strings.Cut(v, "=")
		env = append(slices.DeleteFunc(env, func(old string) bool { return strings.HasPrefix(old, name+"=") }), v)
	}
	return env
}

// exited takes the end of the program. What else it has started is ended by the Terminate that follows a failure.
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

// Offline asks the program, and what it has started, to end.
func (a *applicationInstance) Offline(ctx context.Context) error {
	a.mu.Lock()
	a.wanted = false
	ended := a.ended
	a.mu.Unlock()
	return end(ctx, a.env.Scope(), ended)
}

// end sends SIGTERM to what is in a scope and returns when nothing is: a shell ends at once, while the program that it has started still
// saves. The Terminate that follows an error kills. ended, if not nil, says when to look at the latest.
func end(ctx context.Context, s Scope, ended <-chan struct{}) error {
	if err := s.Signal(unix.SIGTERM, unix.SIGCONT); err != nil {
		return err
	}
	for began := time.Now(); ; {
		if empty, err := s.Empty(); err != nil || empty {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("what runs does not end on SIGTERM: %w", context.Cause(ctx))
		case <-ended:
			ended = nil
		case <-time.After(Pause(time.Since(began))):
		}
	}
}

// Terminate kills the program and whatever it has started.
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

// IsAlive also looks where the program is.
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

// Pause is how long to wait between two looks at whether something has ended: the longer it takes, the less a moment more matters.
func Pause(passed time.Duration) time.Duration {
	return min(max(passed/8, time.Millisecond), 50*time.Millisecond)
}
