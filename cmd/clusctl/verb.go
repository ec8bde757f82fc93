package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"clusd/internal/api/control"
	"clusd/internal/api/health"
	"clusd/internal/api/reason"
	"clusd/internal/api/restart"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// method returns an action that calls a method whose only argument is the object.
func method(opnum uint16) ops.Action {
	return func(_ *client.Client, o *client.Object, _ []string) error { return o.Do(opnum) }
}

func renameVerb() verb {
	return verb{
		use: "rename NAME NEWNAME", short: "Rename the object", args: []string{"NEWNAME"}, removes: true,
		do:    func(_ *client.Client, o *client.Object, args []string) error { return o.Rename(args[0]) },
		check: func(class *client.Class, args []string) error { return class.CheckName(args[0]) },
	}
}

// sendControl returns an action that sends a control code without input.
func sendControl(function uint32) ops.Action {
	return func(_ *client.Client, o *client.Object, _ []string) error {
		_, err := o.Control(function, nil)
		return err
	}
}

func deleteVerb(short string) verb {
	return verb{
		use: "rm NAME", alias: "delete", short: short, ask: "Delete", removes: true,
		do: func(_ *client.Client, o *client.Object, _ []string) error { return o.Delete() },
	}
}

// waitVerb returns the verb that only waits for pending operations.
func waitVerb() verb {
	return verb{
		use: "wait NAME", short: "Wait until the object is no longer pending",
		do:    func(*client.Client, *client.Object, []string) error { return nil },
		until: func(state string) bool { return !strings.HasSuffix(state, "Pending") }, always: true,
	}
}

func groupVerbs() []verb {
	remove := deleteVerb("Delete an empty group, or with --resources a group and its resources")
	remove.other = &other{"resources", "take the group offline and delete its resources first", func(c *client.Client, o *client.Object, _ []string) error {
		if err := ops.CheckNotFollowed(c, o.Name); err != nil {
			return err
		}
		return c.DeleteWhole(o)
	}}
	remove.forecast = inGroup
	return []verb{
		renameVerb(), remove,
		{use: "online NAME", alias: "start", short: "Bring a group online", do: ops.Repeatable(win32.ErrInvalidState, method(49)), until: health.Steady, goal: health.GoalOnline},
		waitVerb(),
		{use: "offline NAME", alias: "stop", short: "Take a group offline", do: ops.Repeatable(win32.ErrInvalidState, offline), ask: "Take offline", until: ops.StateIn("Offline", "Failed"), goal: health.GoalOffline},
		{
			use: "restart NAME", short: "Restart the running resources of a group", ask: "Restart",
			do: restartGroup(), until: health.Steady, goal: health.GoalSettled,
		},
		{
			use: "move NAME [NODE]", short: "Move a group to the best other node, or to the one named", ask: "Move", classes: []*client.Class{client.Nodes},
			do: ops.Repeatable(win32.ErrInvalidState, ops.MoveGroup(0)), other: &other{"queue", "if the move is not possible now, queue it until it is", ops.Repeatable(win32.ErrInvalidState, ops.MoveGroup(client.MoveQueue))},
			anyway: &other{"ignore-affinity", "move this group alone, even if that violates an affinity rule", ops.Repeatable(win32.ErrInvalidState, ops.MoveGroup(ops.MoveIgnoreAffinity))},
			until:  health.Steady, goal: health.GoalSettled, then: arrived,
		},
		{
			use: "cancel NAME", short: "Cancel a waiting move, such as one queued with --queue",
			do: ops.Repeatable(win32.ErrInvalidState, func(_ *client.Client, o *client.Object, _ []string) error { return o.CancelMove() }),
		},
	}
}

// restartGroup restarts the resources of a group. The group's persistent state stays online, so the
// cluster finishes even if clusctl exits.
func restartGroup() ops.Action {
	asked := map[string]ops.Action{}
	return func(c *client.Client, o *client.Object, _ []string) error {
		members, err := o.Members()
		if err != nil {
			return err
		}
		providers := map[string][][]string{}
		for _, name := range members {
			err = c.With(client.Resources, name, func(r *client.Object) error {
				on, e := r.Dependencies()
				providers[name] = client.Sets(on, members)
				return e
			})
			if err != nil {
				return err
			}
		}
		for _, name := range restart.Order(members, providers) {
			if asked[name] == nil {
				asked[name] = ops.AtMostOnce((*client.Object).Restart)
			}
			err = c.With(client.Resources, name, func(r *client.Object) error { return asked[name](c, r, nil) })
			if err != nil && !errors.Is(err, win32.ErrInvalidState) {
				return err
			}
		}
		return nil
	}
}

// restartState returns the state of a restarting resource. The resource stays online while its
// dependents go offline, so this also checks whether its group is pending.
func restartState(c *client.Client, o *client.Object) (string, error) {
	now, err := o.ResourceState()
	if err != nil {
		return "", err
	}
	state := client.Resources.StateName(now.State)
	if state != "Online" && state != "Offline" {
		return state, nil
	}
	err = c.With(client.Groups, now.GroupName, func(g *client.Object) error {
		whole, _, e := g.State()
		if whole == "Pending" {
			state = "Restarting"
		}
		return e
	})
	return state, err
}

// inGroup lists the resources that would be deleted with a group.
func inGroup(_ *client.Client, o *client.Object) (view, error) {
	t := &table{columns: []column{{"DELETED ONLY WITH --resources", "resource", false}}, empty: "The group has no resources."}
	members, err := o.Members()
	for _, m := range members {
		t.add(m)
	}
	return t, err
}

// arrived checks that a group is on its target node. It may have failed there and moved on.
func arrived(c *client.Client, o *client.Object, args []string) error {
	if len(args) == 0 {
		return nil
	}
	state, err := o.GroupState()
	if err != nil {
		return err
	}
	onTarget, err := sameNode(c, state.NodeName, args[0])
	if err == nil && !onTarget {
		err = exit.Errorf(exit.Failure, "it is %s on %s, not on %s: clusctl why %s says why", client.Groups.StateName(state.State), state.NodeName, args[0], reason.ShellQuote(o.Name))
	}
	return err
}

// sameNode reports whether two names or IDs refer to the same node.
func sameNode(c *client.Client, a, b string) (bool, error) {
	first, err := idOf(c, client.Nodes, a)
	if err != nil {
		return false, err
	}
	second, err := idOf(c, client.Nodes, b)
	return first == second, err
}

// removeOwner removes a possible owner, but never the last one: a resource without possible owners
// may run on every node.
func removeOwner(c *client.Client, o *client.Object, args []string) error {
	owners, err := o.Owners()
	if err == nil && len(owners) == 1 {
		var last bool
		if last, err = sameNode(c, owners[0], args[0]); last {
			return exit.Errorf(exit.Failure, "%s is its only possible owner, and a resource without possible owners may run on every node: add another owner first", owners[0])
		}
	}
	if err != nil {
		return err
	}
	return c.With(client.Nodes, args[0], o.RemoveOwner)
}

func offline(_ *client.Client, o *client.Object, _ []string) error { return o.Offline() }

func resourceVerbs() []verb {
	return []verb{
		renameVerb(), deleteVerb("Delete a resource that is offline"), waitVerb(),
		{use: "online NAME", alias: "start", short: "Bring a resource and its providers online", do: ops.Repeatable(win32.ErrInvalidState, method(17)), until: health.Steady, goal: health.GoalOnline},
		{
			use: "offline NAME", alias: "stop", short: "Take a resource and its dependents offline", do: ops.Repeatable(win32.ErrInvalidState, offline),
			ask: "Take offline", until: ops.StateIn("Offline", "Failed"), goal: health.GoalOffline,
		},
		{
			use: "restart NAME", short: "Restart a resource and its dependents", ask: "Restart",
			do:    ops.AtMostOnce((*client.Object).Restart),
			until: health.Steady, goal: health.GoalSettled, state: restartState,
		},
		{use: "fail NAME", short: "Make a resource fail, to test recovery", do: ops.AtMostOnce(ops.FailResource), ask: "Fail"},
		{
			use: "regroup NAME GROUP", short: "Move a resource to another group", args: []string{"GROUP"}, classes: []*client.Class{client.Groups},
			do: ops.WithOther(win32.ErrAlreadyExists, client.Groups, (*client.Object).ChangeGroup),
		},
		{
			use: "add-owner NAME NODE", short: "Add a node to the possible owners", args: []string{"NODE"}, classes: []*client.Class{client.Nodes},
			do: ops.WithOther(win32.ErrObjectAlreadyExists, client.Nodes, (*client.Object).AddOwner),
		},
		{use: "rm-owner NAME NODE", short: "Remove a node from the possible owners", args: []string{"NODE"}, classes: []*client.Class{client.Nodes}, do: ops.Repeatable(win32.ErrClusterNodeNotFound, removeOwner)},
	}
}

func nodeVerbs() []verb {
	return []verb{
		{
			use: "pause NAME", short: "Keep a node from taking over groups", until: ops.StateIn("Paused"),
			do: func(_ *client.Client, o *client.Object, _ []string) error { return o.Pause(false) },
		},
		{
			use: "drain NAME", short: "Pause a node and move its groups away", ask: "Drain", until: ops.StateIn("Paused", "Drain failed"), state: drainState, forecast: drainForecast,
			do: ops.Repeatable(win32.ErrClusterNodeEvacuationInProgress, func(_ *client.Client, o *client.Object, _ []string) error { return o.Pause(true) }),
		},
		{
			use: "resume NAME", short: "Resume a paused node and move its groups back", until: ops.StateIn("Up"),
			do: ops.Repeatable(win32.ErrClusterNodeNotPaused, func(_ *client.Client, o *client.Object, _ []string) error { return o.Resume(1) }),
		},
		{use: "evict NAME", short: "Remove a node from the cluster", do: evict, ask: "Evict", note: control.AfterEviction, removes: true, forecast: survival(client.CheckVoterEvict)},
		fenceVerb(),
		{use: "cancel-drain NAME", short: "Stop a drain: the remaining groups stay, and the node stays paused (clusd only)", do: sendControl(control.CancelDrain)},
		{use: "clear-quarantine NAME", short: "Let a node that failed too often host groups again (clusd only)", do: sendControl(control.ClearQuarantine)},
	}
}

func evict(_ *client.Client, o *client.Object, _ []string) error { return o.Evict() }

// drainState returns the state of a draining node. NodeDrainStatus gives the progress, also on
// Windows.
func drainState(_ *client.Client, o *client.Object) (string, error) {
	state, _, err := o.State()
	if err != nil || state != "Paused" {
		return state, err
	}
	switch status, err := o.Told("NodeDrainStatus"); status {
	case "1":
		return "Draining", nil
	case "3":
		return "Drain failed", nil
	default:
		return state, err
	}
}

// drainForecast asks which groups a drain would move. Only clusd answers.
func drainForecast(c *client.Client, o *client.Object) (view, error) {
	return whatif(c, o.Name, drainEvent)
}

// survival returns a forecast of whether the cluster would keep quorum.
func survival(function uint32) func(c *client.Client, o *client.Object) (view, error) {
	return func(c *client.Client, o *client.Object) (view, error) {
		id, err := o.ID()
		if err != nil {
			return nil, err
		}
		ok, err := c.Survives(function, id)
		text := "The cluster would keep quorum."
		if !ok {
			text = "The cluster would lose quorum and stop."
		}
		return &document{map[string]bool{"survives": ok}, "", func(s *screen, _ bool) { fmt.Fprintln(s, text) }}, err
	}
}

// verbFlags holds the flags of a verb. Not every verb has all of them.
type verbFlags struct {
	wait, yes, dry, other, anyway bool
	limit                         time.Duration
}

func (a *app) verbCommand(n noun, v verb) *cobra.Command {
	f := &verbFlags{}
	optional := strings.Contains(v.use, "[")
	cmd := &cobra.Command{
		Use:     v.use,
		Aliases: strings.Fields(v.alias),
		Short:   v.short,
		Args: func(cmd *cobra.Command, args []string) error {
			if optional && len(args) == 2 {
				return nil
			}
			return takes(append([]string{"NAME"}, v.args...)...)(cmd, args)
		},
		RunE:              func(cmd *cobra.Command, args []string) error { return a.doVerb(cmd, n, &v, f, args) },
		ValidArgsFunction: a.complete(append([]*client.Class{n.class}, v.classes...)...),
	}
	if v.until != nil && !v.always {
		cmd.Flags().BoolVar(&f.wait, "wait", false, "wait until the operation has finished")
	}
	if v.until != nil {
		cmd.Flags().DurationVar(&f.limit, "wait-timeout", 5*time.Minute, "maximum time to wait; implies --wait")
	}
	if v.ask != "" {
		cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	}
	if v.other != nil {
		cmd.Flags().BoolVar(&f.other, v.other.flag, false, v.other.help)
	}
	if v.anyway != nil {
		cmd.Flags().BoolVar(&f.anyway, v.anyway.flag, false, v.anyway.help)
	}
	if !v.always || v.ask != "" {
		cmd.Flags().BoolVar(&f.dry, "dry-run", false, "print what would be done, without doing it")
	}
	return cmd
}

func (a *app) doVerb(cmd *cobra.Command, n noun, v *verb, f *verbFlags, args []string) error {
	if f.other && f.anyway {
		return exit.Usagef("--%s and --%s exclude each other", v.other.flag, v.anyway.flag)
	}
	if f.dry {
		return a.dryVerb(cmd, n, v, args)
	}
	if v.ask != "" && !f.yes {
		if err := confirm(cmd.Context(), fmt.Sprintf("%s %s %q?", v.ask, n.class.Noun, args[0])); err != nil {
			return err
		}
	}
	do := v.do
	if f.other {
		do = v.other.do
	} else if f.anyway {
		do = v.anyway.do
	}
	waits, deadline := f.wait || v.always || cmd.Flags().Changed("wait-timeout"), time.Now().Add(f.limit)
	if waits && (n.class == client.Groups || n.class == client.Resources) {
		do = whenIdle(do, deadline)
	}
	var tries ops.Removal
	err := a.run(cmd.Context(), func(c *client.Client) error {
		err := c.With(n.class, args[0], func(o *client.Object) error { return tries.Note(do(c, o, args[1:])) })
		if errors.Is(err, client.Pending) || v.removes && tries.Done(n.class, err) {
			return nil
		}
		return err
	})
	if err == nil && v.note != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl:", v.note)
	}
	if err != nil || !waits {
		return err
	}
	if err = a.wait(cmd.Context(), n.class, args[0], v, time.Until(deadline)); err != nil || v.then == nil {
		return err
	}
	return a.run(cmd.Context(), func(c *client.Client) error {
		return c.With(n.class, args[0], func(o *client.Object) error { return v.then(c, o, args[1:]) })
	})
}

// whenIdle makes an action wait while its group or resource is too busy to accept it.
func whenIdle(do ops.Action, deadline time.Time) ops.Action {
	return func(c *client.Client, o *client.Object, args []string) error {
		return o.WhenIdle(time.Until(deadline), func() error { return do(c, o, args) })
	}
}

// dryVerb checks that the named objects exist and prints what the verb would do.
func (a *app) dryVerb(cmd *cobra.Command, n noun, v *verb, args []string) error {
	if v.check != nil {
		if err := v.check(n.class, args[1:]); err != nil {
			return err
		}
	}
	return a.run(cmd.Context(), func(c *client.Client) error {
		return c.With(n.class, args[0], func(o *client.Object) error {
			for i, class := range v.classes {
				if i+1 < len(args) {
					if err := c.With(class, args[i+1], func(*client.Object) error { return nil }); err != nil {
						return err
					}
				}
			}
			state := ""
			if n.class == client.Types || n.class == client.GroupSets { // they have no state; this checks that a type exists
				if _, err := o.Properties(); err != nil {
					return err
				}
			} else {
				var err error
				if state, _, err = o.State(); err != nil {
					return err
				}
				state = ", which is " + state
			}
			word, _, _ := strings.Cut(v.use, " ")
			var rest []string
			for _, arg := range args[1:] {
				rest = append(rest, strconv.Quote(arg))
			}
			out := cmd.OutOrStdout()
			if a.format != "table" && a.format != "wide" {
				out = cmd.ErrOrStderr() // keep stdout machine-readable
			}
			fmt.Fprintln(out, printable.String(strings.Join(append([]string{"would", word, n.class.Noun, strconv.Quote(args[0])}, rest...), " ")+state))
			if v.forecast == nil {
				return nil
			}
			more, err := v.forecast(c, o)
			if err != nil {
				return err
			}
			return more.print(a.screen(cmd), a.format)
		})
	})
}

// confirm asks the user before an operation that interrupts service. It fails without a terminal.
func confirm(ctx context.Context, question string) error {
	if !term.IsTerminal(stdin()) {
		return exit.Usagef("%s Pass --yes, because there is no terminal to ask on", question)
	}
	fmt.Fprint(os.Stderr, question, " [y/N] ")
	answer, err := readTerminal(ctx, func() (string, error) { return bufio.NewReader(os.Stdin).ReadString('\n') })
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("read the answer: %w", err)
	}
	if s := strings.ToLower(strings.TrimSpace(answer)); s != "y" && s != "yes" {
		return exit.Usagef("not done")
	}
	return nil
}
