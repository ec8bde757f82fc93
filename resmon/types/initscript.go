package types

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// initScript is a service on a system without systemd. Processes that the script leaves running are
// in the resource's scope, so they can be killed even if the script fails to stop them. The
// type workload covers what the script starts elsewhere, such as in the kernel.
type initScript struct {
	env      Env
	resource Resource
	path     string
}

// script returns the script. No exit status is treated as "unknown verb": the Linux Standard Base
// uses 3 for that, but also for "not running".
func (s *initScript) script() executable {
	return executable{
		Script: newSavedScript(s.resource, s.path), workload: s.workload(), unknown: -1, aliveIf: "status",
		forcedStop: []string{"stop"},
		environ: func() []string {
			return append(s.env.Environ(), "CLUSD_SERVICE_PARAMETERS="+s.resource.Properties.Text("StartupParameters"))
		},
	}
}

func (s *initScript) workload() workload { return newWorkload(s.env, s.resource, s.path) }

func (s *initScript) Online(ctx context.Context) error {
	s.script().Save()
	return s.workload().start(func() error { return s.script().run(ctx, "start") }, func() error { return s.awaitStatus(ctx) })
}

// How long and how often status is repeated after the start.
const (
	pidFileTimeout  = 10 * time.Second
	pidFileInterval = 100 * time.Millisecond
)

// awaitStatus repeats status while the script's daemon lives, because start-stop-daemon may return
// before the daemon has written its PID file.
func (s *initScript) awaitStatus(ctx context.Context) error {
	for begun := time.Now(); ; {
		err := s.IsAlive(ctx)
		if empty, _ := s.env.Scope().Empty(); err == nil || empty || time.Since(begun) > pidFileTimeout {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(pidFileInterval):
		}
	}
}

func (s *initScript) Offline(ctx context.Context) error { return s.script().offline(ctx, "stop") }

// Terminate runs stop and kills the remaining processes. If that proves nothing, it runs stop again,
// which then has no daemon to wait for.
func (s *initScript) Terminate(ctx context.Context) error {
	stop := func(within context.Context) error {
		result := s.script().stop(within, "stop")
		if err := s.env.Scope().Kill(ctx); err != nil {
			return err
		}
		return s.script().stopped("stop", result)
	}
	if s.workload().outside() { // there is no daemon to kill, so the script gets all the time
		return stop(ctx)
	}
	half, cancel := s.workload().stopContext(ctx)
	defer cancel()
	if stop(half) == nil {
		return nil
	}
	return stop(ctx)
}

func (s *initScript) LooksAlive(ctx context.Context) error { return s.IsAlive(ctx) }

func (s *initScript) IsAlive(ctx context.Context) error {
	return s.workload().check(func() error { return s.script().poll(ctx, "status") })
}

// Active runs the status verb: 0 means running, 1 to 3 dead or not running, and 4 unknown. A
// recorded workload is active until it has been stopped.
func (s *initScript) Active(ctx context.Context) (bool, error) {
	if s.workload().diedWithWork() {
		return true, nil
	}
	err := s.script().probe(ctx)
	exit := (*Exit)(nil)
	switch {
	case err == nil:
		return true, nil
	case s.workload().state() != workloadNone:
	case s.script().isUnusable(err), errors.As(err, &exit) && exit.Signal == 0 && exit.Status <= 3:
		return s.script().absent()
	}
	return false, fmt.Errorf("cannot tell whether it is active: %w", err)
}

func (s *initScript) Close() error { return nil }
