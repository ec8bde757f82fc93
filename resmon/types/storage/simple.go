package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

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
}

func (s *steps) Online(ctx context.Context) error {
	if err := s.start(ctx); err != nil {
		return err
	}
	return s.IsAlive(ctx)
}

func (s *steps) Offline(ctx context.Context) error { return s.end(ctx, false) }

func (s *steps) Terminate(ctx context.Context) error {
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
		return s.healthy(ctx)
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

// checkWitness validates the properties of a witness.
func checkWitness(p types.Properties) error {
	path := p.Text("SharePath")
	if strings.HasPrefix(path, `\\`) || strings.HasPrefix(path, "//") {
		return fmt.Errorf("property SharePath: %q is a UNC path: mount the share on every node, and give the mount point; for a vote, run clusd witness on a third machine instead", path)
	}
	return absolute(p, "SharePath")
}

// shareTime is how long a file server may take to answer.
const shareTime = 30 * time.Second

// witness implements File Share Witness: a directory on a share that all nodes have mounted. The
// resource has no vote. It only shows whether the directory is writable.
func witness(env types.Env, r types.Resource) *steps {
	path := r.Properties.Text("SharePath")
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
	return &steps{
		env: env, start: usable, healthy: usable,
		stop:   func(context.Context, bool) error { return nil },
		active: func(context.Context) (bool, error) { return false, nil }, // nothing of it runs
	}
}
