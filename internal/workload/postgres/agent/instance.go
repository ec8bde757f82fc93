package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"clusd/internal/workload/postgres/pgdata"
	"clusd/resmon/types"
)

// instanceEnv is what a resource host offers to an instance.
type instanceEnv interface {
	types.RecordEnv
	InMaintenance() bool
}

var errOldHost = errors.New("this resource host cannot run PostgreSQL")

// instance is the instance of a clone on this node.
type instance struct {
	env      instanceEnv
	resource types.Resource

	mu         sync.Mutex  // guards supervisor
	supervisor *supervisor // nil while the instance is stopped
}

// Open implements types.Type.
func (code) Open(plain types.Env, r types.Resource) (types.Instance, error) {
	env, ok := plain.(instanceEnv)
	if !ok {
		return nil, errOldHost
	}
	return &instance{env: env, resource: r}, nil
}

func (i *instance) current() *supervisor {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.supervisor
}

// Online starts the supervisor. It fails for the faults of the node that no retry cures. It does
// not wait for the server, because a copy needs a primary, and a promotion needs online instances.
func (i *instance) Online(ctx context.Context) error {
	c, err := configOf(i.resource)
	if err != nil {
		return err
	}
	s, err := newSupervisor(ctx, i.env, i.resource.ID, c)
	if err != nil {
		return err
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if ctx.Err() != nil { // a Terminate may have passed
		return context.Cause(ctx)
	}
	if err = s.begin(); err == nil {
		i.supervisor = s
	}
	return err
}

// Offline shuts the server down cleanly.
func (i *instance) Offline(ctx context.Context) error {
	if s := i.current(); s != nil {
		defer types.KeepOn(ctx, i.env, "shutting the server down", stopTime)()
		if err := s.end(ctx); err != nil {
			return err
		}
		s.withdraw(ctx)
		if err := s.stop(ctx); err != nil {
			return err
		}
	}
	return i.Terminate(ctx)
}

// Terminate kills the server. It kills first, because the supervisor may wait for a disk.
func (i *instance) Terminate(ctx context.Context) error {
	if s := i.current(); s != nil {
		s.cancel()
		if err := errors.Join(i.env.Scope().Kill(ctx), s.end(ctx)); err != nil {
			return err
		}
		s.endPreparation()
	}
	if err := i.env.Scope().Kill(ctx); err != nil {
		return err
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.supervisor = nil
	i.env.Status("", 0)
	if err := os.RemoveAll(string(pgdata.RunDirectoryOf(i.resource.ID))); err != nil {
		return fmt.Errorf("remove the sockets: %w", err)
	}
	return nil
}

// LooksAlive checks the supervisor, which checks and restarts the server.
func (i *instance) LooksAlive(context.Context) error {
	if s := i.current(); s != nil {
		return s.alive()
	}
	return errors.New("it is not running")
}

func (i *instance) IsAlive(ctx context.Context) error { return i.LooksAlive(ctx) }

func (i *instance) Active(context.Context) (bool, error) {
	empty, err := i.env.Scope().Empty()
	return !empty || i.current() != nil, err
}

// Reload applies all properties but those that say where and as whom the server runs. Other
// programs take effect when the server starts next.
func (i *instance) Reload(_ context.Context, r types.Resource) (bool, error) {
	next, err := configOf(r)
	s := i.current()
	if err != nil || s == nil || next.replicationPassword == "" {
		return false, err
	}
	if now := s.latest.Load(); next.port != now.port || next.dir != now.dir || next.user != now.user || next.storage.wal != now.storage.wal {
		return false, nil
	}
	i.resource = r
	s.latest.Store(next)
	s.wake()
	return true, nil
}

// Suspend keeps the supervisor from taking the frozen server for a hung one.
func (i *instance) Suspend(context.Context) error {
	if s := i.current(); s != nil {
		s.suspended.Store(true)
	}
	return nil
}

func (i *instance) Resume(context.Context) error {
	if s := i.current(); s != nil {
		s.beat()
		s.suspended.Store(false)
		s.changes.Notify()
		s.wake()
	}
	return nil
}

func (i *instance) Close() error {
	if s := i.current(); s != nil {
		return s.end(context.Background())
	}
	return nil
}
