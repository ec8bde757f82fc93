package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"sync"
	"time"

	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// The requests of a role. Each is one connection, and closing that cancels it.
const (
	opPromote = "promote"
	opDemote  = "demote"
)

// promoteTime is how long a promotion counts as progress. It includes the recovery from a crash.
const promoteTime = 24 * time.Hour

type reply struct{ Error string }

// request is a request of the role that waits for the supervisor.
type request struct {
	ctx  context.Context
	op   string
	done chan error
}

// roleEnv is what a resource host offers to a role.
type roleEnv interface {
	types.Env
	InstanceScope(id string) (_ types.Scope, suspended func() bool, _ error)
}

// role is the primary role. It has no processes, so it has nothing to suspend: at the end of the
// run lease the guardian freezes or kills the instance.
type role struct {
	env   types.Env
	id    string // of the instance
	run   pgdata.RunDirectory
	scope types.Scope // of the instance
}

// OpenRole implements types.Promoter.
func (code) OpenRole(plain types.Env, r types.Resource) (types.Instance, error) {
	env, ok := plain.(roleEnv)
	if !ok {
		return nil, errOldHost
	}
	id := r.Clone.Instance.ID
	scope, _, err := env.InstanceScope(id)
	if err != nil {
		return nil, err
	}
	return &role{env, id, pgdata.RunDirectoryOf(id), scope}, nil
}

// Online promotes the instance, if the rule allows that.
func (r *role) Online(ctx context.Context) error {
	if err := os.WriteFile(r.run.Grant(), nil, 0o600); err != nil {
		return &types.Failure{Retry: types.RetryElsewhere, Err: errors.New("no instance of the clone is online on this node")}
	}
	defer types.KeepOn(ctx, r.env, "promoting the server", promoteTime)()
	return r.ask(ctx, opPromote)
}

// Offline shuts the primary down cleanly. The instance restarts it as a standby.
func (r *role) Offline(ctx context.Context) error {
	if active, err := r.Active(ctx); err != nil || !active {
		return err
	}
	defer types.KeepOn(ctx, r.env, "shutting the primary down", stopTime)()
	return r.ask(ctx, opDemote)
}

// Terminate kills a server that may be promoted. The supervisor checks the grant after a server has
// started, and before it promotes that server. So a server that this misses is never promoted.
func (r *role) Terminate(ctx context.Context) error {
	if err := pgdata.IgnoreMissing(os.Rename(r.run.Grant(), r.run.Revoked())); err != nil {
		return err
	}
	if active, err := r.Active(ctx); err != nil || !active {
		return err
	}
	if err := ignoreDying(killScope(ctx, r.scope)); err != nil {
		return err
	}
	return pgdata.IgnoreMissing(os.Remove(r.run.Revoked()))
}

// Active reports whether the server may be promoted.
func (r *role) Active(context.Context) (bool, error) {
	for _, path := range []string{r.run.Grant(), r.run.Revoked()} {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			return err == nil, err
		}
	}
	return false, nil
}

// LooksAlive checks that the instance still leads. A primary that cannot run withdraws its score.
func (r *role) LooksAlive(context.Context) error {
	if !r.run.Granted() {
		return errors.New("the instance has stopped being the primary")
	}
	return nil
}

func (r *role) IsAlive(ctx context.Context) error { return r.LooksAlive(ctx) }

// Reload accepts any configuration of the same instance, because the role reads none.
func (r *role) Reload(_ context.Context, next types.Resource) (bool, error) {
	return next.Clone != nil && next.Clone.Instance != nil && next.Clone.Instance.ID == r.id, nil
}

func (r *role) Suspend(context.Context) error { return nil }
func (r *role) Resume(context.Context) error  { return nil }
func (r *role) Close() error                  { return nil }

func (r *role) ask(ctx context.Context, op string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", r.run.Requests())
	if err != nil {
		return fmt.Errorf("reach the instance: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var answer reply
	if err = json.NewEncoder(conn).Encode(op); err == nil {
		err = json.NewDecoder(conn).Decode(&answer)
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return fmt.Errorf("the instance has not answered: %w", err)
	case answer.Error != "":
		return errors.New(answer.Error)
	}
	return nil
}

// listen passes the requests of the role to the supervisor until ctx ends. Only root can connect.
func (s *supervisor) listen(ctx context.Context, l net.Listener) {
	var wg sync.WaitGroup
	defer wg.Wait()
	context.AfterFunc(ctx, func() { l.Close() })
	for ctx.Err() == nil {
		if conn, err := l.Accept(); err == nil {
			wg.Go(func() { s.serve(ctx, conn) })
		} else {
			task.Pause(ctx, task.QuickTick) // out of descriptors
		}
	}
}

func (s *supervisor) serve(ctx context.Context, conn net.Conn) {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { conn.Close() })
	r, in := request{ctx: ctx, done: make(chan error, 1)}, json.NewDecoder(conn)
	if in.Decode(&r.op) != nil {
		return
	}
	wg.Go(func() {
		_ = in.Decode(new(string)) // ends with the connection
		cancel()
	})
	var answer reply
	if err := s.forward(r); err != nil {
		answer.Error = err.Error()
	}
	_ = json.NewEncoder(conn).Encode(answer) // on failure, the role has given up
}

// forward passes a request to the loop, and returns its result. It ends the role itself if the loop
// waits for a dead disk.
func (s *supervisor) forward(r request) error {
	for queue := s.requests; ; {
		select {
		case queue <- r:
			queue = nil
			s.interrupt()
		case err := <-r.done:
			return err
		case <-r.ctx.Done():
			return r.ctx.Err()
		case <-time.After(task.SlowTick):
			if fault := s.fault.Load(); fault != nil && fault.final && s.heldUp() {
				err := (&role{run: s.run, scope: s.env.Scope()}).Terminate(r.ctx)
				if r.op == opPromote {
					err = errors.Join(fault.cause, err)
				}
				return err
			}
		}
	}
}
