package ocf

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"clusd/resmon/types"
)

// promotionKind returns the type of the promoted role of a clone. Its Online is the promote action
// of the instance on the same node, and its Offline is demote.
func (a *Agents) promotionKind() types.Kind {
	return types.Kind{Code: promotionCode{a}, Info: types.Info{
		Name: types.PromotionType, DisplayName: types.PromotionType, File: a.folder,
		LooksAlive: 5 * time.Second, IsAlive: time.Minute, Suspendable: true,
		Properties: []types.Property{{Name: types.PromotionOf, Format: types.SZ, Default: "", Required: true}},
	}}
}

// Roles is the family of a node without a folder of agents. It knows only the type of roles, which
// a types.Promoter needs.
type Roles struct{}

// Find implements types.Family.
func (Roles) Find(name string) (types.Kind, error) {
	if !strings.EqualFold(name, types.PromotionType) {
		return types.Kind{}, types.ErrUnknownType
	}
	return Folder(os.DevNull, "").promotionKind(), nil
}

// List implements types.Family.
func (Roles) List(context.Context) ([]types.Kind, error) { return nil, nil }

type promotionCode struct{ agents *Agents }

// promotion is a role. It has no processes of its own, so it has nothing to suspend: at the end of
// the run lease the guardian freezes or kills the instance.
type promotion struct {
	env       cloneEnv
	id        string // of the instance; "" if this node has none
	suspended func() bool
	// active promotes and demotes in the instance's scope, because some agents restart the server.
	active *instance
	// passive probes and terminates in the role's scope, which works while the instance's scope is
	// frozen or is being killed.
	passive *instance
	refused atomic.Bool // the last promote has failed

	mu         sync.Mutex     // guards configured
	configured types.Resource // of the instance; it may still run with an earlier configuration
}

// scopedEnv is an Env with another scope.
type scopedEnv struct {
	cloneEnv
	scope types.Scope
}

func (e scopedEnv) Scope() types.Scope { return e.scope }

func (e scopedEnv) KeepOutput(source string) func(string) {
	return types.KeepOutput(e.cloneEnv, source)
}

// bothScopes is the scope of a role, whose Kill also kills the instance.
type bothScopes struct {
	types.Scope
	instance types.Scope
}

func (s bothScopes) Kill(ctx context.Context) error {
	return errors.Join(s.instance.Kill(ctx), s.Scope.Kill(ctx))
}

func (c promotionCode) Open(plain types.Env, r types.Resource) (types.Instance, error) {
	env, ok := plain.(cloneEnv)
	if !ok {
		return nil, errNoClones
	}
	if r.Clone == nil || r.Clone.Instance == nil {
		return &promotion{env: env}, nil
	}
	kind, err := c.agents.Find(r.Clone.Instance.Type)
	if err != nil {
		return nil, &types.Failure{Retry: types.RetryElsewhere, Err: err}
	}
	agent, ok := kind.Code.(code)
	if !ok {
		return nil, &types.Failure{Retry: types.RetryNowhere, Err: fmt.Errorf("the type %s cannot be promoted", kind.Name)}
	}
	of := r.PromotedInstance()
	of.Properties = kind.Adapt(of.Properties)
	scope, suspended, err := env.InstanceScope(of.ID)
	if err != nil {
		return nil, err
	}
	return &promotion{
		env: env, id: of.ID, suspended: suspended, configured: of,
		active:  agent.open(scopedEnv{env, scope}, of),
		passive: agent.open(scopedEnv{env, bothScopes{env.Scope(), scope}}, of),
	}, nil
}

// with runs f while no other action of the instance runs. i then has the configuration with which
// the instance is running.
func (p *promotion) with(ctx context.Context, i *instance, force bool, f func(context.Context, role) error) error {
	return i.exclusively(ctx, force, func(ctx context.Context) error {
		r, err := readRecord(p.id)
		if err != nil {
			return fmt.Errorf("read the role of the instance: %w", err)
		}
		p.mu.Lock()
		of := p.configured
		p.mu.Unlock()
		if r.role != roleNone {
			of.Properties = withTimeouts(i.agent.Info().Adapt(r.resource.Properties), of.Properties)
		}
		i.setResource(of)
		return f(ctx, r.role)
	})
}

// Online runs promote.
func (p *promotion) Online(ctx context.Context) error {
	stopped := &types.Failure{Retry: types.RetryElsewhere, Err: errors.New("no instance of the clone is online on this node")}
	if p.id == "" {
		return stopped
	}
	i := p.active
	return p.with(ctx, i, false, func(ctx context.Context, now role) error {
		if now == roleNone {
			return stopped
		}
		p.passive.setStopped(false)
		if err := i.recordRole(rolePromoted); err != nil {
			return err
		}
		i.useNotice(p.env.Input())
		limit := i.limit("promote", 0)
		defer types.KeepOn(ctx, p.env, "waiting for the agent to promote the instance", limit)()
		err := i.succeed(ctx, "promote", limit)
		p.refused.Store(err != nil)
		return err
	})
}

// Offline runs demote, and then monitor to prove its result.
func (p *promotion) Offline(ctx context.Context) error {
	if p.id == "" {
		return nil
	}
	i := p.active
	return p.with(ctx, i, false, func(ctx context.Context, now role) error {
		if now != rolePromoted {
			return nil
		}
		i.useNotice(p.env.Input())
		i.stopping = true
		limit := i.limit("demote", 0)
		defer types.KeepOn(ctx, p.env, "waiting for the agent to demote the instance", limit+i.limit("monitor", 0))()
		if err := i.succeed(ctx, "demote", limit); err != nil {
			return err
		}
		i.notice, i.stopping, i.demoted = nil, false, true
		out, err := i.run(ctx, "monitor", 0, interval(i.resource.LooksAlive, i.agent.Info().LooksAlive), i.limit("monitor", 0))
		switch {
		case err != nil:
			return err
		case out.code == notRunning: // pgsql demotes in this way
			if err = i.env.Scope().Kill(ctx); err != nil {
				return err
			}
			defer p.env.FailInstance(p.id, "the agent stopped the instance in order to demote it")
		case out.code != success && out.code != degraded:
			return fmt.Errorf("after demote: %w", out.problem())
		}
		return i.recordRole(roleUnpromoted)
	})
}

// refusedStop limits the orderly stop of an instance whose promotion has failed, because the next
// promotion waits for it. A PostgreSQL standby never ends its shutdown while a server that is ahead
// of it replicates from it.
const refusedStop = 10 * time.Second

// Terminate stops the instance if it may be promoted. Nothing less proves that it is not.
func (p *promotion) Terminate(ctx context.Context) error {
	if active, err := p.Active(ctx); err == nil && !active {
		return nil
	}
	before, _ := readRecord(p.id) // with reports the error
	defer p.env.FailInstance(p.id, "the instance was stopped because its promoted role had to end by force")
	if urgent(ctx) || p.suspended() {
		if err := p.passive.env.Scope().Kill(ctx); err != nil {
			return err
		}
	}
	return p.with(ctx, p.passive, true, func(ctx context.Context, now role) error {
		if now == roleUnpromoted || now == roleNone && before.role == rolePromoted { // demoted or stopped meanwhile
			return nil
		}
		if p.refused.Load() {
			return p.passive.terminateAfter(ctx, refusedStop)
		}
		return p.passive.terminate(ctx)
	})
}

// Active reports whether the instance may be promoted. It probes only an instance that clusd has not
// started, because a probe makes pgsql withdraw the score of a standby.
func (p *promotion) Active(ctx context.Context) (active bool, err error) {
	if p.id == "" {
		return false, nil
	}
	if r, unread := readRecord(p.id); unread != nil || r.role != roleNone {
		return r.role == rolePromoted, unread
	}
	err = p.with(ctx, p.passive, false, func(ctx context.Context, now role) (err error) {
		if active = now == rolePromoted; now != roleNone {
			return nil
		}
		p.passive.stopping = true // the probe may be the proof of a forced stop
		code, err := p.passive.probe(ctx)
		active = isPromoted(code)
		return err
	})
	return active, err
}

// LooksAlive checks that the instance has not been stopped. The instance's own monitor checks its
// role.
func (p *promotion) LooksAlive(context.Context) error {
	r, err := readRecord(p.id)
	if err == nil && r.role != rolePromoted {
		err = errors.New("the instance is no longer promoted")
	}
	return err
}

func (p *promotion) IsAlive(ctx context.Context) error { return p.LooksAlive(ctx) }

// Reload takes a new configuration of the same instance.
func (p *promotion) Reload(_ context.Context, r types.Resource) (bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r.Clone == nil || r.Clone.Instance == nil || r.Clone.Instance.ID != p.id || r.Clone.Instance.Type != p.configured.Type {
		return false, nil
	}
	p.configured = r.PromotedInstance()
	p.configured.Properties = p.active.agent.Info().Adapt(p.configured.Properties)
	return true, nil
}

func (p *promotion) Suspend(context.Context) error { return nil }
func (p *promotion) Resume(context.Context) error  { return nil }
func (p *promotion) Close() error                  { return nil }

// urgent reports whether a forced stop has too little time for an agent to stop a database.
func urgent(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) < secondStop
}

// isPromoted reports whether an exit code of monitor means a promoted instance.
func isPromoted(code int) bool {
	return code == promoted || code == failedPromoted || code == degradedPromoted
}

var errSecondPrimary = errors.New("monitor: the instance is promoted, but its node does not have the promoted role")

// confirm runs the monitor action that decides on a failure. It stops a second primary at once,
// although other failed instances wait for their notifications. i.turn is held.
func (i *instance) confirm(ctx context.Context, depth int, interval time.Duration) error {
	err := i.monitor(ctx, depth, interval)
	if errors.Is(err, errSecondPrimary) {
		return errors.Join(err, i.terminate(ctx))
	}
	return err
}

// checkRole converts the result of a monitor action that found the instance running. It fails if the
// instance has another role than clusd has given it. i.turn is held.
func (i *instance) checkRole(out outcome) error {
	want, err := i.recordedRole()
	switch {
	case err != nil:
		return err
	case isPromoted(out.code) && want != rolePromoted:
		return errSecondPrimary
	case !isPromoted(out.code) && want == rolePromoted:
		return errors.New("monitor: the instance is no longer promoted")
	}
	return nil
}

// runStop runs the stop action. It demotes a promoted instance first, because some agents refuse to
// stop one. A failed demote does not matter, since stop is the proof. i.turn is held.
func (i *instance) runStop(ctx context.Context, limit time.Duration) (outcome, error) {
	if i.stopping = true; i.serverGone() { // its agent would fail, or wait for ever
		return outcome{action: "stop", code: success}, nil
	}
	// An agent that attaches ends the role in its stop, and its demote would wait for the cluster.
	if !i.promotable() || i.attaches() {
		return i.run(ctx, "stop", 0, 0, limit)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("did not end within %v", limit.Round(time.Millisecond)))
	defer cancel()
	if now, err := i.recordedRole(); err == nil && now != rolePromoted {
		if out, failed := i.run(ctx, "stop", 0, 0, limit); failed != nil || !isPromoted(out.code) {
			return out, failed
		}
	}
	_, _ = i.run(ctx, "demote", 0, 0, min(i.limit("demote", 0), limit/2))
	return i.run(ctx, "stop", 0, 0, limit)
}
