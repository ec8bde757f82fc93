package tool

import (
	"context"
	"errors"
	"sync"
	"time"

	"clusd/internal/host/grace"
	"clusd/resmon/types"
)

// Steps is a types.Instance that is started, stopped and checked by short commands or calls.
type Steps struct {
	Env     types.Env
	Marker  Marker // Start calls its Begin
	Start   func(context.Context) error
	Stop    func(ctx context.Context, force bool) error
	Running func(context.Context) (bool, error)
	Healthy func(context.Context) error // if nil, running means healthy

	// Kill, if set, kills the resource's processes without the tool. A forced stop calls it if the
	// tool fails, or has had KillAfter or half of the time.
	Kill      func()
	KillAfter time.Duration

	toolFails Symptom // Healthy returns an Error
}

// Online starts the resource and checks it.
func (s *Steps) Online(ctx context.Context) error {
	s.toolFails.Reset()
	if err := s.Start(ctx); err != nil {
		return err
	}
	return s.IsAlive(ctx)
}

// Offline stops the resource in order.
func (s *Steps) Offline(ctx context.Context) error { return s.end(ctx, false) }

// Terminate stops the resource by force.
func (s *Steps) Terminate(ctx context.Context) error {
	if s.Kill == nil {
		return s.terminate(ctx)
	}
	kill := sync.OnceFunc(s.Kill)
	timer := time.AfterFunc(grace.Period(ctx, s.KillAfter), kill)
	err := s.terminate(ctx)
	if !timer.Stop() || err != nil {
		kill() // waits for the timer's call, which must not hit the next start
	}
	return err
}

func (s *Steps) terminate(ctx context.Context) error {
	if err := s.Env.Scope().Kill(ctx); err != nil {
		return err
	}
	return s.end(ctx, true)
}

func (s *Steps) end(ctx context.Context, force bool) error {
	if there, err := s.Marker.there(); !there {
		return err
	}
	if s.Marker.idle() {
		if _, err := s.Running(ctx); err != nil {
			return nil //nolint:nilerr // the tool may never work on this node
		}
	}
	if err := s.Stop(ctx, force); err != nil {
		return err
	}
	return s.Marker.end()
}

// LooksAlive is IsAlive.
func (s *Steps) LooksAlive(ctx context.Context) error { return s.IsAlive(ctx) }

// IsAlive checks the resource. A failure of its tool is only a trouble.
func (s *Steps) IsAlive(ctx context.Context) error {
	if s.Healthy != nil {
		return s.toolFails.unlessToolFailed(ctx, s.Env, s.Healthy(ctx))
	}
	active, err := s.Running(ctx)
	if err == nil && !active {
		err = ErrGone
	}
	return err
}

// Active reports whether the resource may be running on this node.
func (s *Steps) Active(ctx context.Context) (bool, error) {
	if there, err := s.Marker.there(); !there {
		return false, err
	}
	active, err := s.Running(ctx)
	if err != nil && s.Marker.idle() {
		return false, nil
	}
	return active, err
}

// Close does nothing.
func (s *Steps) Close() error { return nil }

// ErrGone reports that an online resource is no longer running.
var ErrGone = errors.New("it does not run any more")

// StepsType is a type whose instances are Steps.
type StepsType func(types.Env, types.Resource) *Steps

// Open returns the instance of a resource.
func (f StepsType) Open(env types.Env, r types.Resource) (types.Instance, error) {
	return f(env, r), nil
}
