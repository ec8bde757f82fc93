package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"clusd/internal/api/location"
	"clusd/internal/host/grace"
	"clusd/resmon/types"
)

// steps is an instance that is started, stopped and checked by short commands or calls.
type steps struct {
	env     types.Env
	tool    tool // start calls its begin
	start   func(context.Context) error
	stop    func(ctx context.Context, force bool) error
	active  func(context.Context) (bool, error)
	healthy func(context.Context) error // if nil, active means healthy

	// kill, if set, kills the resource's processes without the tool. A forced stop calls it if the
	// tool fails, or has had killAfter or half of the time.
	kill      func()
	killAfter time.Duration

	toolFails symptom // healthy returns a toolError
}

func (s *steps) Online(ctx context.Context) error {
	s.toolFails.reset()
	if err := s.start(ctx); err != nil {
		return err
	}
	return s.IsAlive(ctx)
}

func (s *steps) Offline(ctx context.Context) error { return s.end(ctx, false) }

func (s *steps) Terminate(ctx context.Context) error {
	if s.kill == nil {
		return s.terminate(ctx)
	}
	kill := sync.OnceFunc(s.kill)
	timer := time.AfterFunc(grace.Period(ctx, s.killAfter), kill)
	err := s.terminate(ctx)
	if !timer.Stop() || err != nil {
		kill() // waits for the timer's call, which must not hit the next start
	}
	return err
}

func (s *steps) terminate(ctx context.Context) error {
	if err := s.env.Scope().Kill(ctx); err != nil {
		return err
	}
	return s.end(ctx, true)
}

func (s *steps) end(ctx context.Context, force bool) error {
	if there, err := s.tool.there(); !there {
		return err
	}
	if s.tool.idle() {
		if _, err := s.active(ctx); err != nil {
			return nil //nolint:nilerr // the tool may never work on this node
		}
	}
	if err := s.stop(ctx, force); err != nil {
		return err
	}
	return s.tool.end()
}

func (s *steps) LooksAlive(ctx context.Context) error { return s.IsAlive(ctx) }

func (s *steps) IsAlive(ctx context.Context) error {
	if s.healthy != nil {
		return s.toolFails.unlessToolFailed(ctx, s.env, s.healthy(ctx))
	}
	active, err := s.active(ctx)
	if err == nil && !active {
		err = errGone
	}
	return err
}

func (s *steps) Active(ctx context.Context) (bool, error) {
	if there, err := s.tool.there(); !there {
		return false, err
	}
	active, err := s.active(ctx)
	if err != nil && s.tool.idle() {
		return false, nil
	}
	return active, err
}

func (s *steps) Close() error { return nil }

// errGone reports that an online resource is no longer running.
var errGone = errors.New("it does not run any more")

// stepsType is a type whose instances are steps.
type stepsType func(types.Env, types.Resource) *steps

func (f stepsType) Open(env types.Env, r types.Resource) (types.Instance, error) {
	return f(env, r), nil
}

// witnessType is a type whose instances run nothing, so that a suspension has nothing to freeze.
type witnessType stepsType

func (f witnessType) Open(env types.Env, r types.Resource) (types.Instance, error) {
	return witnessInstance{f(env, r)}, nil
}

type witnessInstance struct{ *steps }

func (witnessInstance) Suspend(context.Context) error { return nil }
func (witnessInstance) Resume(context.Context) error  { return nil }

// checkWitness validates the properties of a File Share Witness.
func checkWitness(p types.Properties) error {
	if path := p.Text("SharePath"); path != "" {
		if _, err := location.ParseShare(path); err != nil {
			return fmt.Errorf("property SharePath: %w", err)
		}
	}
	return nil
}

// checkCloudWitness validates the properties of a Cloud Witness. EndPointInfo is a URL or, as on
// Windows, a DNS suffix. Clients can read it, so it must have no credentials.
func checkCloudWitness(p types.Properties) error {
	if endpoint := p.Text("EndPointInfo"); strings.ContainsAny(endpoint, "/?@") {
		if _, err := location.ParseCloud(endpoint); err != nil {
			return fmt.Errorf("property EndPointInfo: %w", err)
		}
	}
	return nil
}

// remoteWitness implements Cloud Witness, and File Share Witness with a UNC path. A resource host gets
// no credentials, so it cannot check such a store. While the resource is the quorum resource, clusd
// checks the store from all nodes, and makes the resource fail with it.
func remoteWitness(env types.Env, _ types.Resource) *steps {
	nothing := func(context.Context) error { return nil }
	return &steps{
		env: env, start: nothing, healthy: nothing,
		stop:   func(context.Context, bool) error { return nil },
		active: func(context.Context) (bool, error) { return false, nil }, // nothing of it runs
	}
}

// shareTime is how long a file server may take to answer.
const shareTime = 30 * time.Second

// witness implements File Share Witness. For a directory that all nodes have mounted, it checks that
// the directory is writable. The vote does not depend on the state of the resource.
func witness(env types.Env, r types.Resource) *steps {
	path, s := r.Properties.Text("SharePath"), remoteWitness(env, r)
	if l, err := location.ParseShare(path); err == nil && l.Kind == location.SMB {
		return s
	}
	write := func() error {
		if d, err := os.Stat(path); err != nil || !d.IsDir() {
			return fmt.Errorf("property SharePath: %s is not a directory on this node: mount the share", path)
		}
		f, err := os.CreateTemp(path, ".clusd-witness-*")
		if err != nil {
			return fmt.Errorf("property SharePath: cannot write to %s: %w", path, err)
		}
		_, err = f.WriteString(r.Node + "\n")
		if err = errors.Join(err, f.Sync(), f.Close(), os.Remove(f.Name())); err != nil {
			return fmt.Errorf("property SharePath: cannot write to %s: %w", filepath.Dir(f.Name()), err)
		}
		return nil
	}
	var writing inquiry
	usable := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, shareTime)
		defer cancel()
		return writing.ask(ctx, path, write)
	}
	s.start, s.healthy = usable, usable
	return s
}
