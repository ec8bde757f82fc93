package ocf

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	"clusd/internal/api/restypes"
	"clusd/internal/host/savedscript"
	"clusd/resmon/internal/crm"
	"clusd/resmon/types"
)

// code implements the resource type of an agent.
type code struct {
	agent Agent
	path  string
}

// instance is one resource.
type instance struct {
	env   types.Env
	agent Agent
	path  string

	turn       chan struct{} // holds a token while an action runs, and guards the next five
	notice     *types.Notice // the operation on the clone that the actions of this turn belong to, or nil
	stopping   bool          // the actions of this turn must succeed without clusd
	lastResort bool          // they are the last attempt to stop the resource; see crm.Action
	demoted    bool          // they follow a demote that has succeeded
	stopNotice *types.Notice // of the announced stop of this run, for Terminate; or nil

	mu          sync.Mutex // guards what follows; writing resource also requires turn
	resource    types.Resource
	cancel      context.CancelCauseFunc // cancels the running action, or nil
	forced      int                     // running or waiting Terminate calls
	stopped     bool                    // stop succeeded, and no start ran since
	wasDegraded bool                    // the last monitor reported "degraded"
}

func (c code) Open(env types.Env, r types.Resource) (types.Instance, error) {
	return c.open(env, r), nil
}

func (c code) open(env types.Env, r types.Resource) *instance {
	return &instance{env: env, agent: c.agent, path: c.path, resource: r, turn: make(chan struct{}, 1)}
}

var errInterrupted = errors.New("interrupted by a forced stop")

// exclusively runs f once no other action of the resource is running. With force, which only Terminate
// uses, it cancels the other actions first.
func (i *instance) exclusively(ctx context.Context, force bool, f func(context.Context) error) error {
	if force {
		i.cancelOthers(1)
		defer i.cancelOthers(-1)
	}
	select {
	case i.turn <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("another action of the agent does not end: %w", context.Cause(ctx))
	}
	defer func() { <-i.turn }()
	i.notice, i.stopping, i.lastResort, i.demoted = nil, false, false, false
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if !force {
		i.mu.Lock()
		i.cancel = cancel
		if i.forced > 0 {
			cancel(errInterrupted)
		}
		i.mu.Unlock()
		defer func() {
			i.mu.Lock()
			i.cancel = nil
			i.mu.Unlock()
		}()
	}
	unlock, err := i.lock(ctx, force)
	if err != nil {
		return err
	}
	defer unlock()
	// An agent that is started only to be killed could still act, possibly after a stop.
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return f(ctx)
}

// cancelOthers cancels the running action and any that start during a Terminate. Terminate calls it
// with 1 on entry and -1 on return.
func (i *instance) cancelOthers(n int) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.forced += n
	if i.forced > 0 && i.cancel != nil {
		i.cancel(errInterrupted)
	}
}

func (i *instance) setStopped(stopped bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.stopped = stopped
}

func (i *instance) isStopped() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.stopped
}

// Online runs start, and then monitor to verify the result.
func (i *instance) Online(ctx context.Context) error {
	if why := i.agent.Refused(); why != "" {
		return errors.New(why)
	}
	return i.exclusively(ctx, false, func(ctx context.Context) error {
		if err := i.agent.checkClone(i.resource.Clone); err != nil {
			return err
		}
		if err := i.checkSyntax(ctx); err != nil {
			return err
		}
		i.setStopped(false)
		i.stopNotice = nil
		i.script().Save()
		if err := errors.Join(i.remember(success), i.recordRole(roleUnpromoted)); err != nil {
			return err
		}
		i.useNotice(i.env.Input())
		if err := i.repair(ctx); err != nil {
			return err
		}
		end := i.extendPending(ctx, "start")
		out, err := i.run(ctx, "start", 0, 0, i.limit("start", 0))
		end()
		if err != nil {
			return err
		}
		if refuses(out.code) {
			return errors.Join(out.problem(), i.remember(out.code))
		}
		if out.code != success {
			return out.problem()
		}
		i.notice = nil
		if err = i.settled(ctx); err == nil && i.resource.Clone == nil { // an instance has no successor
			types.ReportWork(i.env, i.resource)
		}
		return err
	})
}

// How long and how often a resource is checked after start. Some agents return just before their
// daemon has written its PID file.
const (
	settleTime = 10 * time.Second
	settleStep = 200 * time.Millisecond
)

// settled repeats monitor until it succeeds or settleTime has passed.
func (i *instance) settled(ctx context.Context) error {
	for left := settleTime; ; left -= settleStep {
		err := i.looksAlive(ctx)
		if err == nil || left <= 0 {
			return err
		}
		select {
		case <-time.After(settleStep):
		case <-ctx.Done():
			return err
		}
	}
}

// Offline runs stop and kills any processes that the agent leaves behind.
func (i *instance) Offline(ctx context.Context) error {
	return i.exclusively(ctx, false, func(ctx context.Context) error {
		defer i.extendPending(ctx, "stop")()
		i.useNotice(i.env.Input())
		return i.stop(ctx, i.limit("stop", 0))
	})
}

// stop runs the stop action. It accepts a refusal to stop if the agent also refused the last start.
// Active must then confirm that the resource is not running, unless both refusals were "not
// installed". After a successful start, such a probe would prove nothing, because it may look in
// the wrong place.
func (i *instance) stop(ctx context.Context, limit time.Duration) error {
	out, err := i.runStop(ctx, limit)
	if err != nil {
		return err
	}
	started := i.refusal()
	if out.code != success && (!refuses(out.code) || !refuses(started)) {
		return out.problem()
	}
	if err = i.env.Scope().Kill(ctx); err != nil {
		return err
	}
	i.script().Stopped()
	i.setStopped(out.code == success || out.code == notInstalled && started == notInstalled)
	return i.recordRole(roleNone)
}

// secondStop is the time that Terminate reserves for its second stop action. By then the processes
// are dead, so there is little to wait for.
const secondStop = 5 * time.Second

// Terminate cancels any running action and runs stop, which the agent may carry out by force. If
// that fails, it kills all processes and runs stop again.
func (i *instance) Terminate(ctx context.Context) error {
	i.mu.Lock()
	promotable := i.promotable()
	i.mu.Unlock()
	if promotable && urgent(ctx) { // another node is about to promote its instance
		if err := i.env.Scope().Kill(ctx); err != nil {
			return err
		}
	}
	return i.exclusively(ctx, true, i.terminate)
}

// terminate requires i.turn to be held.
func (i *instance) terminate(ctx context.Context) error {
	return i.terminateAfter(ctx, i.limit("stop", 0))
}

// terminateAfter is like terminate, with a limit for the first stop.
func (i *instance) terminateAfter(ctx context.Context, limit time.Duration) error {
	i.notice, limit = i.stopNotice, min(limit, i.limit("stop", 0))
	if deadline, ok := ctx.Deadline(); ok {
		left := time.Until(deadline)
		if !i.promotable() || !urgent(ctx) { // otherwise the processes are dead already
			left -= min(left/2, secondStop)
		}
		limit = min(limit, left)
	}
	stop := func(limit time.Duration) error {
		defer types.KeepOn(ctx, i.env, "waiting for the agent to stop the resource", limit)()
		return i.stop(ctx, limit)
	}
	first := stop(limit)
	if first == nil {
		return nil
	}
	if err := i.env.Scope().Kill(ctx); err != nil {
		return errors.Join(first, err)
	}
	i.lastResort = true
	if err := stop(i.limit("stop", 0)); err != nil {
		return fmt.Errorf("%w; and again after its processes were killed: %w", first, err)
	}
	return nil
}

// interval returns the interval to pass to a monitor action. It is never 0, which would mean a
// probe; agents answer probes more leniently.
func interval(set, fallback time.Duration) time.Duration {
	if set <= 0 {
		return fallback
	}
	return max(set, time.Millisecond)
}

// depth returns the depth of the monitor action behind IsAlive. Depths above 0 are opt-in, because
// they may need additional parameters.
func (i *instance) depth() int {
	return int(min(i.resource.Properties.Number(CheckLevel), 255))
}

func (i *instance) LooksAlive(ctx context.Context) error {
	return i.exclusively(ctx, false, i.looksAlive)
}

// looksAlive requires i.turn to be held.
func (i *instance) looksAlive(ctx context.Context) error {
	return i.monitor(ctx, 0, interval(i.resource.LooksAlive, i.agent.Info().LooksAlive))
}

func (i *instance) IsAlive(ctx context.Context) error {
	return i.exclusively(ctx, false, func(ctx context.Context) error {
		return i.confirm(ctx, i.depth(), interval(i.resource.IsAlive, i.agent.Info().IsAlive))
	})
}

// monitor returns nil if the resource is running. A degraded state is a trouble.
func (i *instance) monitor(ctx context.Context, depth int, interval time.Duration) error {
	out, err := i.run(ctx, "monitor", depth, interval, i.limit("monitor", depth))
	if savedscript.CannotRun(err) { // a failure would need a stop, which could not run either
		types.SetTrouble(i.env, scriptSubject, types.Trouble{Kind: types.CannotCheck, Text: "cannot run " + err.Error(), Advice: savedscript.RestoreAdvice})
		return nil
	}
	if err != nil {
		return err
	}
	i.mu.Lock()
	before := i.wasDegraded
	i.wasDegraded = out.code == degraded || out.code == degradedPromoted
	now := i.wasDegraded
	i.mu.Unlock()
	switch {
	case now:
		i.env.Status(out.problem().Error(), 0)
		types.SetTrouble(i.env, "agent", types.Trouble{
			Kind: types.InDanger, Text: "its agent reports that it is degraded", Advice: "read the resource's status and logs for the cause",
		})
	case before:
		i.env.Status("", 0)
		types.SetTrouble(i.env, "agent", types.Trouble{})
	}
	if i.promotable() && (now || out.code == success || out.code == promoted) {
		return i.checkRole(out)
	}
	if !now && out.code != success {
		return out.problem()
	}
	return nil
}

// Active runs a probe.
func (i *instance) Active(ctx context.Context) (bool, error) {
	code := notRunning
	err := i.exclusively(ctx, false, func(ctx context.Context) (err error) {
		i.stopping = i.isStopped() // it proves the stop; the monitor of a running server must see the cluster
		code, err = i.probe(ctx)
		if err == nil && code == notRunning && i.isStopped() {
			i.script().Discard()
		}
		return err
	})
	return code != notRunning, err
}

// probe returns notRunning, or the exit code of a running resource. An inconclusive probe counts as
// notRunning after a successful stop, which is the proof that the OCF specification defines. i.turn
// is held.
func (i *instance) probe(ctx context.Context) (int, error) {
	if i.serverGone() || i.attaches() && i.isStopped() {
		return notRunning, nil
	}
	out, err := i.run(ctx, "monitor", 0, 0, i.limit("monitor", 0))
	switch {
	case errors.Is(err, crm.ErrUnsupported) && i.isStopped():
		return notRunning, i.env.Scope().Kill(ctx) // the processes of the probe may still be dying
	case err != nil:
		return notRunning, fmt.Errorf("cannot tell whether it is active: %w", err)
	case out.code == success && i.attaches(): // a replica runs whether or not its instance does
		if now, unread := i.recordedRole(); unread == nil && now == roleNone {
			return notRunning, nil
		}
	}
	lack := ""
	if out.code == notInstalled {
		lack = out.problem().Error()
	}
	types.SetLack(i.env, lack)
	switch out.code {
	case success, promoted, failedPromoted, degraded, degradedPromoted:
		return out.code, nil
	case notRunning, notInstalled: // it cannot run without its program
	default:
		if !i.isStopped() {
			return notRunning, fmt.Errorf("cannot tell whether it is active: %w", out.problem())
		}
	}
	return notRunning, nil
}

// attaches reports whether the agent only steers a server that runs without it. Its monitor never
// reports a stop, so the success of stop is the proof.
func (i *instance) attaches() bool { return restypes.Find(i.agent.TypeName()).Attaches }

// Reload applies changed properties to an online resource if the agent supports that. It returns
// false if they must wait for the next Online. Timeouts always apply at once.
func (i *instance) Reload(ctx context.Context, r types.Resource) (bool, error) {
	done := false
	err := i.exclusively(ctx, false, func(ctx context.Context) error {
		old := i.resource
		old.Properties = withTimeouts(old.Properties, r.Properties)
		if old.Clone != nil && r.Clone != nil { // nodes come and go while an instance runs
			clone := *old.Clone
			clone.Max, clone.Notify = r.Clone.Max, r.Clone.Notify
			old.Clone = &clone
		}
		verb := i.agent.reloadVerb(old.Properties, r.Properties)
		if verb == "" {
			if done = reflect.DeepEqual(old.Properties, r.Properties); done {
				old = r
			}
			i.setResource(old)
			return nil
		}
		i.setResource(r)
		if err := i.succeed(ctx, verb, i.limit(verb, 0)); err != nil {
			i.setResource(old)
			return err
		}
		done = true
		now, err := i.recordedRole()
		if err != nil {
			return err
		}
		return i.recordRole(now) // with the new configuration
	})
	return done, err
}

func (i *instance) setResource(r types.Resource) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.resource = r
}

// reloadVerb returns the action that applies the difference between two sets of properties, or "".
// OCF 1.1 marks parameters as reloadable; in earlier versions, all non-unique ones are.
func (a Agent) reloadVerb(old, next types.Properties) string {
	_, agent := a.action("reload-agent", 0)
	_, legacy := a.action("reload", 0)
	verb := ""
	for _, p := range a.Parameters {
		if reflect.DeepEqual(old.Get(p.Name), next.Get(p.Name)) {
			continue
		}
		switch {
		case agent && p.Reloadable:
			verb = "reload-agent"
		case !agent && legacy && !p.Unique:
			verb = "reload"
		default:
			return ""
		}
	}
	return verb
}

func (i *instance) Close() error { return nil }
