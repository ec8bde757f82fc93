package types

import (
	"context"
	"errors"
	"fmt"
	"os"
)

// initScript is a service on a system without systemd. Processes that the script leaves running are
// in the resource's scope, so they can be killed even if the script fails to stop them.
type initScript struct {
	env      Env
	resource Resource
	path     string
}

// run runs the script. No exit status is treated as "unknown verb": the Linux Standard Base uses 3
// for that, but also for "not running".
func (s *initScript) run(ctx context.Context, verb string) error {
	env := append(s.env.Environ(), "CLUSD_SERVICE_PARAMETERS="+s.resource.Properties.Text("StartupParameters"))
	return runVerb(ctx, s.env, s.path, verb, env, -1)
}

func (s *initScript) Online(ctx context.Context) error {
	if err := s.run(ctx, "start"); err != nil {
		return err
	}
	return s.IsAlive(ctx)
}

func (s *initScript) Offline(ctx context.Context) error {
	if err := s.run(ctx, "stop"); err != nil {
		return err
	}
	return end(ctx, s.env.Scope(), nil) // the script may not have waited
}

func (s *initScript) Terminate(ctx context.Context) error {
	if _, err := os.Stat(s.path); err == nil {
		_ = s.run(ctx, "stop") // Active checks the result
	}
	return s.env.Scope().Kill(ctx)
}

func (s *initScript) LooksAlive(ctx context.Context) error { return s.IsAlive(ctx) }
func (s *initScript) IsAlive(ctx context.Context) error    { return s.run(ctx, "status") }

// Active runs the status verb: 0 means running, 1 to 3 dead or not running, and 4 unknown.
func (s *initScript) Active(ctx context.Context) (bool, error) {
	if _, err := os.Stat(s.path); err != nil {
		return false, nil
	}
	err := s.run(ctx, "status")
	exit := (*Exit)(nil)
	switch {
	case err == nil:
		return true, nil
	case errors.As(err, &exit) && exit.Signal == 0 && exit.Status <= 3:
		return false, nil
	}
	return false, fmt.Errorf("cannot tell whether it is active: %w", err)
}

func (s *initScript) Close() error { return nil }
