package agent

import (
	"context"
	"errors"
	"sync/atomic"

	"clusd/resmon/types"
)

// instanceEnv is what a resource host offers to an instance.
type instanceEnv interface {
	types.RecordEnv
	InMaintenance() bool
}

// instance is the copy on this node.
type instance struct {
	env        instanceEnv
	resource   types.Resource
	run        runDirectory
	supervisor atomic.Pointer[supervisor] // nil while the instance is stopped
}

// Open implements types.Type.
func (code) Open(plain types.Env, r types.Resource) (types.Instance, error) {
	env, ok := plain.(instanceEnv)
	if !ok {
		return nil, errors.New("this resource host cannot run a Replicated Disk")
	}
	return &instance{env: env, resource: r, run: runDirectoryOf(r.ID)}, nil
}

// Online starts the supervisor. It does not wait for the device: a copy that is broken or behind
// stays online, reports that, and heals when it can.
func (i *instance) Online(ctx context.Context) error {
	c, err := configOf(i.resource)
	if err != nil {
		return err
	}
	if err = i.run.prepare(ctx); err != nil {
		return err
	}
	if err = i.Terminate(ctx); err != nil { // the rule needs a supervisor that has made the device
		return err
	}
	if err = i.run.create(); err != nil {
		return err
	}
	i.supervisor.Store(startSupervisor(i.env, i.resource.ID, i.run, c))
	return nil
}

// Offline withdraws the score, and stops the device.
func (i *instance) Offline(ctx context.Context) error {
	if s := i.supervisor.Load(); s != nil && s.end(ctx) == nil {
		s.withdraw(ctx)
	}
	return i.Terminate(ctx)
}

// Terminate stops the device. A current copy stays current, unless the peer goes on without it.
func (i *instance) Terminate(ctx context.Context) error {
	if err := i.endSupervisor(ctx); err != nil {
		return err
	}
	i.env.Status("", 0)
	return i.run.stopDevice(ctx)
}

func (i *instance) endSupervisor(ctx context.Context) (err error) {
	if s := i.supervisor.Load(); s != nil {
		if err = s.end(ctx); err == nil {
			i.supervisor.Store(nil)
		}
	}
	return err
}

// LooksAlive checks what the supervisor needs. The supervisor checks and repairs the device.
func (i *instance) LooksAlive(context.Context) error {
	if i.supervisor.Load() == nil {
		return errors.New("it is not running")
	}
	_, _, err := i.run.readClaim()
	return err
}

func (i *instance) IsAlive(ctx context.Context) error { return i.LooksAlive(ctx) }

func (i *instance) Active(context.Context) (bool, error) {
	_, status, err := i.run.readClaim()
	return i.supervisor.Load() != nil || active(status), err
}

// Reload passes a configuration on. A primary keeps its backing device until it is demoted.
func (i *instance) Reload(_ context.Context, r types.Resource) (bool, error) {
	s := i.supervisor.Load()
	next, unusable := configOf(r) // a copy that was replaced is about to be deleted
	done := s != nil && unusable == nil
	if done {
		i.resource = r
		s.latest.Store(next)
	}
	return done, nil
}

func (i *instance) Close() error { return i.endSupervisor(context.Background()) }
