package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/module"
	"clusd/internal/api/bulk"
	"clusd/internal/api/health"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// recoveryWait is how long a start or move without -Wait follows restarts and failovers.
const recoveryWait = 30 * time.Second

// verbRequest asks for a verb with options that only Microsoft's cmdlets have.
type verbRequest struct {
	module.Ref
	client.OnlineOptions
	Wait     *int32 // seconds; nil is no limit
	Node     string // the target of a move or a drain
	Force    bool   // a drain may stop groups
	Failback uint32

	GuestAction *uint32 // how a move treats virtual machines; see client.GuestInput
}

// limit returns how long the verb waits for its outcome.
func (r *verbRequest) limit() time.Duration {
	if r.Wait == nil {
		return math.MaxInt32 * time.Second
	}
	return time.Duration(*r.Wait) * time.Second
}

func (a *app) verbOperations() map[string]moduleOperation {
	operation := func(build func(*verbRequest) verb) moduleOperation {
		return decoded(func(cmd *cobra.Command, r *verbRequest) error { return a.doModuleVerb(cmd, r, build(r)) })
	}
	return map[string]moduleOperation{
		"start": operation(moduleStart), "stop": operation(moduleStop), "move": operation(moduleMove), "resume": operation(moduleResume),
		"remove": operation(func(*verbRequest) verb { return verb{use: "rm", do: module.RemoveResource, removes: true} }),
		"create-group": answering(a, func(c *client.Client, group *bulk.Object) (any, error) {
			return nil, c.CreateGroup(group.Name, group.GroupType)
		}),
		"drain": decoded(a.drainForModule), "cancel": decoded(a.cancelForModule),
	}
}

func (a *app) doModuleVerb(cmd *cobra.Command, r *verbRequest, v verb) error {
	class, err := r.Kind()
	if err != nil {
		return err
	}
	f := &verbFlags{limit: r.limit()}
	if r.Wait == nil && v.goal != health.GoalOffline {
		f.recovery = recoveryWait
	}
	f.wait = f.limit > 0 && (v.goal != 0 || v.observe != nil)
	args := []string{r.Name}
	if r.Node != "" {
		args = append(args, r.Node)
	}
	err = a.doVerb(cmd, noun{class: class}, &v, f, args)
	if errors.Is(err, errEmptyGroup) { // scripts start all groups, and Available Storage is often empty
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl: warning:", err)
		return nil
	}
	return err
}

func moduleStart(r *verbRequest) verb {
	start := onObject(func(o *client.Object) error { return o.OnlineWith(r.OnlineOptions) })
	return verb{use: "online", do: ops.Repeatable(win32.ErrInvalidState, start), goal: health.GoalOnline}
}

func moduleStop(r *verbRequest) verb {
	stop := offline
	if r.IgnoreLocked {
		stop = onObject((*client.Object).OfflineLocked)
	}
	return verb{use: "offline", do: ops.Repeatable(win32.ErrInvalidState, stop), goal: health.GoalOffline}
}

func moduleMove(r *verbRequest) verb {
	const moveIgnoreLocked = 1
	var flags uint32
	if r.IgnoreLocked {
		flags |= moveIgnoreLocked
	}
	if r.IgnoreAffinity {
		flags |= ops.MoveIgnoreAffinity
	}
	var input []byte
	if r.GuestAction != nil {
		input = client.GuestInput(*r.GuestAction)
	}
	return verb{use: "move", do: ops.Repeatable(win32.ErrInvalidState, ops.MoveGroupWith(flags, input)), goal: health.GoalSettled, moves: true}
}

// cancelForModule cancels a migration, and waits until the group has settled on its source. The wait
// of a verb would take the cancelled migration for a failure.
func (a *app) cancelForModule(cmd *cobra.Command, r *verbRequest) error {
	var source string
	cancel := onObject(func(o *client.Object) error {
		now, err := o.GroupState()
		if err != nil {
			return err
		}
		source = cmp.Or(source, now.NodeName)
		return o.CancelMove()
	})
	v := verb{use: "cancel", do: ops.Repeatable(win32.ErrInvalidState, cancel)}
	if err := a.doModuleVerb(cmd, r, v); err != nil || isSet(cmd, "dry-run") || r.limit() == 0 {
		return err
	}
	v.goal = health.GoalSettled
	if err := a.wait(cmd.Context(), client.Groups, r.Name, newWaiter(&v, r.limit())); err != nil {
		return err
	}
	return a.run(cmd.Context(), func(c *client.Client) error { return checkStayed(c, r.Name, source) })
}

// checkStayed returns an error if a guest was handed over before its migration could be cancelled.
func checkStayed(c *client.Client, group, source string) error {
	return c.With(client.Groups, group, func(o *client.Object) error {
		now, err := o.GroupState()
		if err == nil && now.NodeName != source {
			return exit.Errorf(exit.Failure, "the migration was cancelled too late: group %q is on %s", group, now.NodeName)
		}
		return err
	})
}

// moduleResume accepts a node that is up, because scripts resume all nodes.
func moduleResume(r *verbRequest) verb {
	return verb{use: "resume", do: onObject(func(o *client.Object) error {
		err := o.Resume(r.Failback)
		if !errors.Is(err, win32.ErrClusterNodeNotPaused) {
			return err
		}
		if state, _, unread := o.State(); state == "Up" || unread != nil {
			return unread
		}
		return err
	})}
}

// drainForModule drains a node. Without a wait it reports only a drain that has failed already.
func (a *app) drainForModule(cmd *cobra.Command, r *verbRequest) error {
	drain := func(c *client.Client, o *client.Object, args []string) error {
		if len(args) == 0 {
			return o.DrainTo(nil, !r.Force)
		}
		return c.With(client.Nodes, args[0], func(target *client.Object) error { return o.DrainTo(target, !r.Force) })
	}
	v := verb{use: "drain", do: ops.Repeatable(win32.ErrClusterNodeEvacuationInProgress, drain), observe: observeDrain, follow: ops.NoteDrained, warns: true}
	v.migrations = migrationsFrom
	if err := a.doModuleVerb(cmd, r, v); err != nil || isSet(cmd, "dry-run") || r.Wait == nil {
		return err
	}
	return a.run(cmd.Context(), func(c *client.Client) error { return checkDrain(c, r.Name) })
}

// checkDrain returns an error if a drain has failed already, as it does when a group cannot move.
func checkDrain(c *client.Client, node string) error {
	return c.With(client.Nodes, node, func(o *client.Object) error {
		report, err := observeDrain(o)
		if err == nil && report.Result == health.Failed {
			return drainFailure(c, o, report)
		}
		return err
	})
}
