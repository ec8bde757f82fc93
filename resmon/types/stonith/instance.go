package stonith

import (
	"context"
	"fmt"
	"sync"

	"golang.org/x/sys/unix"

	"clusd/resmon/types"
)

// code opens the resources of one agent.
type code struct{ describe func() (types.Info, error) }

// Open implements types.Type.
func (c code) Open(env types.Env, r types.Resource) (types.Instance, error) {
	env.PollLooksAlive(false)
	return &instance{code: c, env: env, properties: r.Properties}, nil
}

// instance monitors a device. It takes no part in fencing, which must work without its owner.
type instance struct {
	code
	env        types.Env
	properties types.Properties
}

// Online succeeds if the device answers.
func (i *instance) Online(ctx context.Context) error {
	if len(entries(i.properties)) == 0 {
		return &types.Failure{Retry: types.RetryNowhere, Err: fmt.Errorf("property %s is not set: list the nodes that the device can switch off", Plugs)}
	}
	return i.IsAlive(ctx)
}

// IsAlive runs the agent's monitor action.
func (i *instance) IsAlive(ctx context.Context) error {
	info, err := i.describe()
	if err != nil {
		return err
	}
	d := Device{info, i.properties}
	input, err := d.input("monitor", entries(i.properties)[0]) // Online has checked the list
	if err != nil {
		return err
	}
	ctx, cancel := d.limit(ctx)
	defer cancel()
	if r := i.runInScope(ctx, info.File, input); r.err != nil {
		return fmt.Errorf("monitor: %w", r.problem(i.properties))
	}
	return nil
}

func (i *instance) runInScope(ctx context.Context, file string, input []byte) result {
	var mu sync.Mutex // guards output
	output := &capture{}
	ended := make(chan error, 1)
	process, err := i.env.Scope().Start(types.Command{
		Path: file, Env: environment(file), Dir: "/", Input: input, NoWait: true,
		Output: func(line string) {
			mu.Lock()
			defer mu.Unlock()
			fmt.Fprintln(output, line)
		},
	}, func(how error) { ended <- how })
	if err != nil {
		return result{err: err}
	}
	select {
	case err = <-ended:
	case <-ctx.Done():
		process.Signal(unix.SIGKILL)
		<-ended //nolint:errcheck // it was killed
		err = context.Cause(ctx)
	}
	mu.Lock()
	defer mu.Unlock()
	return result{err: err, output: string(output.data)}
}

// Offline ends a running check.
func (i *instance) Offline(ctx context.Context) error { return i.env.Scope().Kill(ctx) }

// Terminate ends a running check.
func (i *instance) Terminate(ctx context.Context) error { return i.env.Scope().Kill(ctx) }

// LooksAlive succeeds, because a device has no cheap check.
func (*instance) LooksAlive(context.Context) error { return nil }

// Active returns false, because nothing runs between the checks.
func (*instance) Active(context.Context) (bool, error) { return false, nil }

// Close implements types.Instance.
func (*instance) Close() error { return nil }
