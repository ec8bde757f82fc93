package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"clusd/internal/api/migration"
	"clusd/resmon/pb"
	"clusd/resmon/scope"
	"clusd/resmon/types"
)

var errStopping = errors.New("everything is being stopped: the run lease is over, or clusd has ended")

// resource is an open resource, and the Env of its instance. Its phases are:
//
//	                       Online returned
//	IDLE ----------------> PENDING ------> ON ----> FAILED   a failed poll, or Env.Failed
//	  ^                       |            |          |
//	  +-----------------------+------------+----------+      Offline or Terminate, proved
type resource struct {
	server *server
	id     string
	scope  types.Scope

	turn   sync.Mutex   // held by Online and Offline, and while replacing the instance
	starts sync.RWMutex // held for reading while a program starts in the scope; taken before mu
	busy   atomic.Int32 // calls in progress
	last   lastLines    // the output since the last Online began
	hide   passwords
	final  atomic.Pointer[finalStop] // nil until StopAll

	running atomic.Pointer[finalStop] // the termination of outside work in progress, or nil

	mu           sync.Mutex // guards what follows; never held while calling the type
	instance     types.Instance
	info         types.Info // describes its type
	spec         types.Resource
	renew        bool // spec has changed since Open
	stale        bool // the type's code has changed since Open
	phase        pb.Phase
	number       uint64                  // number of the last Online
	floor        uint64                  // number of the last Terminate
	cancel       context.CancelCauseFunc // cancels the running Online or Offline
	reason       string                  // reason for a failure
	input        []byte                  // input of the last Online or Offline
	public       types.Properties        // published since the last Online began; copied on write
	publicBy     uint64                  // the number of that Online
	facts        types.Facts
	applied      types.Properties // those that the instance uses while it is online
	text         string
	cut          bool // text describes an interrupted command
	bits         uint64
	progress     uint64
	progressText string
	hung         bool
	looksOff     bool
	checkOwed    bool   // maintenance has ended, and no IsAlive has begun since
	round        uint64 // incremented to cancel scheduled polls and ignore the results of running ones
	schedule     uint64 // incremented to replace the scheduled poll; a running one still counts
	polls        int    // since it came online
	health       health

	suspended bool
	external  bool   // the last Online succeeded and left no process that a suspension could freeze
	lastHold  uint64 // the highest number of a suspension or resumption
}

var _ types.Env = (*resource)(nil)

var errTerminated = errors.New("terminated")

// contained reports whether an empty scope proves the resource stopped.
func (r *resource) contained() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.info.Contained
}

// providers returns the IDs of the resources that this one depends on.
func (r *resource) providers() (ids []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.spec.Providers {
		ids = append(ids, p.ID)
	}
	if r.isRole() { // its Terminate kills the instance's programs, including a stop action
		ids = append(ids, r.spec.Clone.Instance.ID)
	}
	return ids
}

// idle reports whether this host has not started the resource since it was last stopped.
func (r *resource) idle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.phase == pb.Phase_IDLE
}

// isOn reports whether the resource is online and has not failed.
func (r *resource) isOn() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.phase == pb.Phase_ON
}

// begin makes the resource pending for a command.
func (r *resource) begin(ctx context.Context, number uint64, in []byte) (context.Context, func(), error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.server.mu.Lock() // under r.mu, so that either this sees StopAll or StopAll sees this command
	stopping := r.server.stopping
	r.server.mu.Unlock()
	switch {
	case stopping:
		return nil, nil, errStopping
	case number <= r.floor:
		return nil, nil, errTerminated // a later Terminate has overtaken this command
	}
	if migration.OrderFor(migration.Send, in) == nil { // a guest that is being sent may stay
		r.reason = ""
		r.bits &^= types.SignsOfLife
	}
	ctx, cancel := context.WithCancelCause(ctx)
	r.phase, r.cancel, r.progress, r.progressText, r.input = pb.Phase_PENDING, cancel, 0, "", in
	if r.cut {
		r.text, r.cut = "", false
	}
	r.round++
	r.planHealthCheck()
	return ctx, func() { cancel(nil) }, nil
}

// online brings the resource online, passing it the client's input. On failure the resource stays
// PENDING, because it may have started partly and must be terminated. It stays IDLE if the type
// never began the start, since the type may then be unable to terminate it too.
func (r *resource) online(ctx context.Context, number uint64, in []byte) error {
	if string(in) == types.Readopt && !r.idle() { // also if it has failed to resume
		return r.renumber(ctx, number)
	}
	r.turn.Lock()
	defer r.turn.Unlock()
	defer r.announceOutside() // each run has a new entry in the journal
	r.mu.Lock()
	spec, on, idle := r.spec, r.phase == pb.Phase_ON, r.phase == pb.Phase_IDLE
	if !on { // another node or a client may have changed the properties that the last run published
		r.public, r.publicBy = nil, number
		r.last.clear()
		r.applied = spec.Properties
	}
	r.mu.Unlock()
	if on {
		return nil
	}
	if err := cmp.Or(spec.CheckSecrets(), r.server.types.Complete(spec.Type, spec.Properties)); err != nil {
		return err
	}
	if err := r.reopen(); err != nil {
		return err
	}
	ctx, end, err := r.begin(ctx, number, in)
	if err != nil {
		return err
	}
	defer end()
	done := r.server.calls.enter(r.id)
	err = r.instance.Online(ctx)
	done()
	r.explain(ctx, err)
	if idle = idle && errors.Is(err, types.ErrNotBegun); idle {
		empty, unknown := r.scope.Empty()
		idle = empty && unknown == nil
	}
	external := err == nil && r.runsExternally()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.external = external
	r.cancel = nil
	switch {
	case err == nil && r.reason != "":
		err = errors.New(r.reason)
	case err == nil && ctx.Err() != nil:
		err = context.Cause(ctx)
	}
	if idle && ctx.Err() == nil { // otherwise a Terminate proves it
		r.setIdle()
	}
	if err != nil {
		return err
	}
	r.phase, r.number, r.checkOwed = pb.Phase_ON, number, false
	r.polls = 0
	r.startHealthCheck()
	r.server.poller.plan(r, 0)
	r.changed()
	return nil
}

// explain puts the error of an interrupted command into the status text, because no caller is
// waiting for it.
func (r *resource) explain(ctx context.Context, err error) {
	if err == nil || ctx.Err() == nil || err.Error() == context.Cause(ctx).Error() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.text, r.cut = clip(types.CutShort+r.hide.remove(err.Error())), true
	r.changed()
}

// reopen replaces the instance if the configuration has changed. r.turn is held.
func (r *resource) reopen() error {
	r.mu.Lock()
	renew, spec, old := r.renew || r.stale, r.spec, r.instance
	r.mu.Unlock()
	if !renew {
		return nil
	}
	kind, err := r.server.types.Find(spec.Type)
	if err != nil {
		return err
	}
	done := r.server.calls.enter(r.id)
	defer done()
	if err = old.Close(); err != nil {
		return fmt.Errorf("close before reopening: %w", err)
	}
	r.mu.Lock()
	r.looksOff = false // as for the first Open
	r.mu.Unlock()
	next, err := r.server.types.Open(kind, r, spec)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.instance, r.renew, r.stale = next, false, false
	return nil
}

// offline stops the resource gracefully. It becomes IDLE only once it is proved stopped.
func (r *resource) offline(ctx context.Context, number uint64, in []byte) error {
	if err := r.lockResumed(ctx); err != nil {
		return err
	}
	defer r.turn.Unlock()
	sends := migration.OrderFor(migration.Send, in) != nil
	if sends && !r.isOn() {
		return errNotRunning
	}
	ctx, end, err := r.begin(ctx, number, in)
	if err != nil {
		return err
	}
	defer end()
	defer r.beginStop()()
	done := r.server.calls.enter(r.id)
	err = r.instance.Offline(ctx)
	done()
	r.explain(ctx, err)
	r.mu.Lock()
	r.cancel = nil
	if types.RetryAfter(err) == types.RetryKept {
		err = r.keep(ctx, sends, err)
	}
	r.mu.Unlock()
	if err != nil {
		return err
	}
	return r.prove(ctx)
}

// beginStop lets the steps of a stop share one proof that the scope is empty.
func (r *resource) beginStop() (end func()) {
	if s, ok := r.scope.(*scope.Scope); ok {
		return s.BeginStop()
	}
	return func() {}
}

// finalStop is the termination of a resource by StopAll. Nothing starts in the host after it.
type finalStop struct {
	done chan struct{}
	err  error // valid once done is closed
}

// terminateOrJoin is terminate, but shares the result of StopAll. clusd terminates a resource whose
// start StopAll has interrupted, and two terminations would kill each other's programs.
func (r *resource) terminateOrJoin(ctx context.Context, number uint64) error {
	stop := r.final.Load()
	if stop == nil && r.stopsByProgram() {
		return r.terminateInTurn(ctx, number)
	}
	if stop == nil {
		return r.terminate(ctx, number)
	}
	early, cancel := types.Sooner(ctx, errLate)
	defer cancel()
	select {
	case <-early.Done():
		return context.Cause(early)
	case <-stop.done:
	}
	if stop.err == nil {
		return nil
	}
	return r.terminate(ctx, number)
}

// terminate stops the resource by force, even if another call is running. Commands up to number are
// rejected from then on.
func (r *resource) terminate(ctx context.Context, number uint64) error {
	r.mu.Lock()
	r.floor = max(r.floor, number)
	if r.cancel != nil {
		r.cancel(errTerminated)
	}
	pending := r.cancel != nil
	r.phase = pb.Phase_PENDING
	r.round++
	r.planHealthCheck()
	r.mu.Unlock()
	defer r.beginStop()()
	if pending {
		if err := r.endInterrupted(ctx); err != nil {
			return err
		}
		defer r.turn.Unlock()
	}
	if err := r.terminateOnce(ctx); err != nil {
		return err
	}
	return r.prove(ctx)
}

// cancelTime is how long a cancelled call gets to return by itself.
const cancelTime = 100 * time.Millisecond

// endInterrupted locks r.turn once a cancelled call has returned. A call that ignores the
// cancellation gets a Terminate, which proves nothing: the call may start something afterwards.
func (r *resource) endInterrupted(ctx context.Context) error {
	limit := cancelTime
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)/10)
	}
	brief, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if r.lockTurn(brief) == nil {
		return nil
	}
	_ = r.terminateOnce(ctx) // the caller repeats it
	return r.lockTurn(ctx)
}

var errLate = errors.New("it did not finish in time")

// terminateOnce runs the type's Terminate with an early deadline. At the real deadline the host is
// killed, with all its other resources.
func (r *resource) terminateOnce(ctx context.Context) error {
	r.mu.Lock()
	instance := r.instance
	r.mu.Unlock()
	done := r.server.calls.enter(r.id)
	defer done()
	ctx, cancel := types.Sooner(ctx, errLate)
	defer cancel()
	if err := r.killSuspended(ctx); err != nil {
		return err
	}
	early, cancel := types.Sooner(ctx, errLate)
	defer cancel()
	return errors.Join(instance.Terminate(early), r.scope.Kill(ctx))
}

// lockTurn waits for the call that holds the turn.
func (r *resource) lockTurn(ctx context.Context) error {
	for !r.turn.TryLock() {
		select {
		case <-ctx.Done():
			return fmt.Errorf("a call that was cut short does not return: %w", ctx.Err())
		case <-time.After(time.Millisecond):
		}
	}
	return nil
}

// prove makes the resource IDLE if no part of it is running.
func (r *resource) prove(ctx context.Context) error {
	if err := r.endHealthCheck(ctx); err != nil {
		return err
	}
	active, err := r.active(ctx)
	switch {
	case err != nil:
		return err
	case active:
		return errors.New("it is still active")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.setIdle()
	return nil
}

// setIdle records that no part of the resource is running. r.mu is held.
func (r *resource) setIdle() {
	r.phase, r.reason, r.suspended = pb.Phase_IDLE, "", false
	r.facts.Troubles = nil
	r.facts.Pending = nil
	r.facts.Check, r.facts.Ports = nil, nil
	r.facts.Migration = nil
	r.facts.ShutDown = false
	r.changed()
}

// probe is active for a client. A stopped resource is probed with its latest configuration. The turn
// keeps a start from overlapping with a probe that was interrupted.
func (r *resource) probe(ctx context.Context) (bool, error) {
	if !r.idle() {
		return r.active(ctx)
	}
	if err := r.lockTurn(ctx); err != nil {
		return false, err
	}
	defer r.turn.Unlock()
	if r.idle() {
		if err := r.reopen(); err != nil {
			return false, err
		}
	}
	return r.active(ctx)
}

// active reports whether any part of the resource is running.
func (r *resource) active(ctx context.Context) (bool, error) {
	if !r.contained() { // otherwise the type would only repeat the scan of the scope
		if active, err := r.typeActive(ctx); err != nil || active {
			return active, err
		}
	}
	empty, err := r.scope.Empty()
	return !empty, err
}

// typeActive asks the resource's type whether the resource is running.
func (r *resource) typeActive(ctx context.Context) (bool, error) {
	ctx, cancel := types.Sooner(ctx, errLate)
	defer cancel()
	r.mu.Lock()
	instance := r.instance
	r.mu.Unlock()
	done := r.server.calls.enter(r.id)
	defer done()
	return instance.Active(ctx)
}

// configure applies a new configuration. Poll settings apply at once, as does everything else if
// the type can reload. Otherwise the change waits for the next Online.
func (r *resource) configure(ctx context.Context, spec types.Resource) error {
	defer r.notePending()
	if !r.respecify(spec) {
		return nil
	}
	if err := r.lockResumed(ctx); err != nil { // so that nothing replaces or stops the instance meanwhile
		return err
	}
	defer r.turn.Unlock()
	r.mu.Lock()
	able, ok := r.instance.(types.Reloader)
	on, spec := r.phase == pb.Phase_ON && r.renew, r.spec
	r.mu.Unlock()
	if !ok || !on {
		return nil
	}
	done := r.server.calls.enter(r.id)
	taken, err := able.Reload(ctx, spec)
	done()
	if err != nil || !taken {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.applied = spec.Properties
	r.renew = !reflect.DeepEqual(spec, r.spec)
	return nil
}

// respecify replaces the configuration, and reports whether an online instance needs a reload.
func (r *resource) respecify(spec types.Resource) bool {
	kind, err := r.server.types.Find(spec.Type) // may run a program
	r.hide.add(&spec)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		was := r.info // if the type has changed, the instance has old code
		r.stale = r.stale || kind.Contained != was.Contained || kind.File != was.File || kind.Version != was.Version ||
			!reflect.DeepEqual(kind.Properties, was.Properties)
		r.info, spec.Properties = kind.Info, kind.Adapt(spec.Properties)
	}
	changed := !reflect.DeepEqual(r.info.WithoutImmediate(spec.Properties), r.info.WithoutImmediate(r.spec.Properties))
	changed = changed || guestChanged(&r.spec, &spec)
	r.renew = r.renew || spec.Type != r.spec.Type || changed || spec.NetworkName != r.spec.NetworkName ||
		spec.Name != r.spec.Name || !reflect.DeepEqual(spec.Providers, r.spec.Providers) || !reflect.DeepEqual(spec.Networks, r.spec.Networks) ||
		!reflect.DeepEqual(spec.Clone, r.spec.Clone)
	if spec.Maintenance != r.spec.Maintenance {
		r.round++
		r.checkOwed = !spec.Maintenance && r.phase == pb.Phase_ON
	}
	if !reflect.DeepEqual(spec, r.spec) { // otherwise keep sharing the instance's copy
		r.spec = spec
	}
	r.server.poller.plan(r, 0)
	return r.renew && r.phase == pb.Phase_ON
}

// fail records a failure if the resource is online or pending.
func (r *resource) fail(reason string) {
	reason = r.hide.remove(reason)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch r.phase {
	case pb.Phase_ON:
		if r.spec.Maintenance {
			return
		}
		r.phase, r.reason = pb.Phase_FAILED, r.last.quote(reason)
		r.round++
		r.changed()
	case pb.Phase_PENDING:
		r.reason = strings.ToValidUTF8(reason, "?") // the reply to Online adds the quote
	case pb.Phase_PHASE_UNKNOWN, pb.Phase_IDLE, pb.Phase_FAILED, pb.Phase_CLOSED:
	}
}

// state returns the report for watchers. r.mu is held.
func (r *resource) state() *pb.State {
	return &pb.State{
		Id: r.id, Number: r.number, Phase: r.phase, Reason: r.reason, Text: r.text, Information: r.bits,
		Progress: r.progress, ProgressText: r.progressText, Hung: r.hung, Published: pb.FromProperties(r.public), PublishedBy: r.publicBy,
		Facts: pb.FromFacts(r.facts),
	}
}

// changed notifies the watchers. r.mu is held.
func (r *resource) changed() { r.server.changed(r) }
