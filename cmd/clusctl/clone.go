package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/exit"
	"clusd/cmd/clusctl/internal/ops"
	"clusd/cmd/clusctl/internal/printable"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/health"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

const cloneHelp = `List and change clones, which run an instance of a resource on each node.

A promotable clone also has a primary role: the resource NAME-primary in the group NAME-primary. ` +
	`The cluster promotes the instance with the highest score, among those that have the data of the last primary. Add an address to that group to have it follow the primary.`

func (a *app) cloneCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "clone", Short: "List and change clones, which run on every node and may have a primary", Long: cloneHelp,
		Args: noArgs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(
		a.shows(&cobra.Command{Use: "list", Aliases: []string{"ls"}, Short: "List all clones", Args: noArgs}, listClones),
		a.shows(&cobra.Command{Use: "show NAME", Short: "Show the instances and the primary of a clone", Args: takes("NAME")}, showClone),
		a.cloneSettingsCommand(clones.Create, &cobra.Command{Use: "create NAME --type TYPE [PROPERTY=VALUE...]", Short: "Create a clone, which is offline"}),
		a.cloneSettingsCommand(clones.Update, &cobra.Command{Use: "set NAME [PROPERTY=VALUE...]", Short: "Change the settings of a clone and the properties of its instances"}),
		a.cloneStateCommand(clones.BringOnline, &cobra.Command{Use: "online NAME", Aliases: []string{"start"}, Short: "Start the instances, also failed ones, and promote one"}),
		a.cloneStateCommand(clones.TakeOffline, &cobra.Command{Use: "offline NAME", Aliases: []string{"stop"}, Short: "Demote the primary and stop the instances"}),
		a.switchoverCommand(), a.promoteCommand(), a.cloneSecretCommand(), a.needCommand(bulk.ClassClone), a.cloneRemoveCommand(),
	)
	for _, sub := range cmd.Commands() {
		if sub.ValidArgsFunction = a.completeClone; sub.Name() == "create" || sub.Name() == "list" {
			sub.ValidArgsFunction = cobra.NoFileCompletions
		}
	}
	return cmd
}

// completeClone completes the name of a clone, and the node to promote. It ignores errors.
func (a *app) completeClone(cmd *cobra.Command, args []string, typed string) (names []string, _ cobra.ShellCompDirective) {
	if len(args) == 1 && (cmd.Name() == "switchover" || cmd.Name() == "promote") {
		return a.complete(client.Nodes)(cmd, nil, typed)
	}
	ctx, cancel := context.WithTimeout(context.Background(), completeTimeout)
	defer cancel()
	a.quiet = true
	_ = a.run(ctx, func(c *client.Client) error {
		list, err := ops.Clones(c)
		for i := range list {
			if len(args) == 0 && completes(list[i].Name, typed) {
				names = append(names, list[i].Name)
			}
		}
		return err
	})
	return names, cobra.ShellCompDirectiveNoFileComp
}

// cloneSettingsCommand adds the settings of a clone to the command that creates or updates one.
func (a *app) cloneSettingsCommand(verb clones.Verb, cmd *cobra.Command) *cobra.Command {
	change, promotable, dry := clones.Change{Verb: verb}, false, dryRun(cmd)
	notify := cmd.Flags().Bool("notify", false, "tell the instances of each start, stop, promotion and demotion (a new promotable clone does)")
	nodes := cmd.Flags().StringSlice("nodes", nil, `the nodes that run an instance, separated by commas; "" is all nodes`)
	needs := cmd.Flags().StringSlice("needs-attributes", nil, `the conditions that the node of an instance must meet, separated by commas; "" is none`)
	byScore := cmd.Flags().Bool("promote-by-score", false, "also promote an instance that was away; only for agents that compare their data themselves")
	if verb == clones.Create {
		cmd.Flags().StringVar(&change.Type, "type", "", "resource type of the instances, such as ocf:heartbeat:redis")
		cmd.Flags().BoolVar(&promotable, "promotable", false, "promote one instance to primary")
		cmd.Flags().Uint32Var(&change.PromotedMax, "promoted-max", 0, "number of primaries; implies --promotable")
		a.completeFlag(cmd, "type", client.Types)
	}
	a.completeFlag(cmd, "nodes", client.Nodes)
	cmd.Args = takesName
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		change.Name, change.Notify, change.Nodes = args[0], ifSet(cmd, "notify", notify), ifSet(cmd, "nodes", nodes)
		change.NeedsAttributes = ifSet(cmd, "needs-attributes", needs)
		change.PromoteByScore = ifSet(cmd, "promote-by-score", byScore)
		switch {
		case verb == clones.Create && change.Type == "":
			return exit.Usagef("clone create takes --type; see clusctl type list")
		case verb == clones.Update && len(args) == 1 && change.Notify == nil && change.Nodes == nil && change.NeedsAttributes == nil &&
			change.PromoteByScore == nil:
			return exit.Usagef("clone set takes PROPERTY=VALUE, --needs-attributes, --notify, --nodes or --promote-by-score")
		case promotable:
			change.PromotedMax = max(change.PromotedMax, 1)
		}
		err := a.run(cmd.Context(), func(c *client.Client) error {
			return cmp.Or(offersConditions(c, &change), addCloneProperties(c, &change, args[1:]))
		})
		if err != nil {
			return err
		}
		warnOfAgent(cmd, change.Type, change.PromotedMax > 0)
		return a.changeClone(cmd, change, *dry)
	}
	return cmd
}

// addCloneProperties parses PROPERTY=VALUE arguments according to the type of a clone.
func addCloneProperties(c *client.Client, change *clones.Change, args []string) (err error) {
	kind, known := change.Type, []client.Property(nil)
	if change.Properties = nil; change.Verb != clones.Create {
		have, missing := ops.Clone(c, change.Name)
		if missing != nil {
			return missing
		}
		kind, known = have.Type, storedProperties(have)
	}
	err = c.With(client.Types, kind, func(o *client.Object) error {
		formats, failed := o.ResourceFormats()
		known = append(known, formats...)
		return failed
	})
	if err != nil {
		return c.ExplainType(kind, err)
	}
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if !ok || name == "" {
			return exit.Usagef("%q is not PROPERTY=VALUE", arg)
		}
		p, err := ops.FindProperty(name, known)
		if err == nil {
			err = p.SetText(value)
		}
		if err != nil {
			return exit.With(exit.Usage, err)
		}
		change.Properties = append(change.Properties, bulk.Property{Name: p.Name, Private: p.Private, Syntax: p.Syntax, Data: p.Data})
	}
	return nil
}

func (a *app) changeClone(cmd *cobra.Command, change clones.Change, dry bool) error {
	if !dry {
		return a.run(cmd.Context(), ops.CloneChanger(change))
	}
	err := a.run(cmd.Context(), func(c *client.Client) error { return ops.CheckClone(c, change) })
	if err == nil {
		fmt.Fprintf(cmd.OutOrStdout(), "would run clone %s %s\n", cmd.Name(), printable.String(change.Name))
	}
	return err
}

// cloneFlags adds the flags of a verb that interrupts service, or that only starts if asks is false.
func cloneFlags(cmd *cobra.Command, asks bool) *verbFlags {
	f := &verbFlags{yes: !asks}
	cmd.Flags().BoolVar(&f.wait, "wait", false, "wait until the operation has finished")
	cmd.Flags().DurationVar(&f.limit, "wait-timeout", 5*time.Minute, "maximum time to wait; implies --wait")
	cmd.Flags().BoolVar(&f.dry, "dry-run", false, "print what would be done, without doing it")
	if asks {
		cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	}
	return f
}

// begin asks for confirmation, unless the flags say otherwise.
func (f *verbFlags) begin(cmd *cobra.Command, question, clone string) error {
	if f.wait = !f.dry && (f.wait || cmd.Flags().Changed("wait-timeout")); f.yes || f.dry {
		return nil
	}
	return confirm(cmd.Context(), fmt.Sprintf(question, clone))
}

func (a *app) cloneStateCommand(verb clones.Verb, cmd *cobra.Command) *cobra.Command {
	f, goal := cloneFlags(cmd, verb == clones.TakeOffline), cloneStarted
	if verb == clones.TakeOffline {
		goal = cloneStopped
	}
	cmd.Args = takes("NAME")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := f.begin(cmd, "Take offline clone %q?", args[0]); err != nil {
			return err
		}
		if err := a.changeClone(cmd, clones.Change{Verb: verb, Name: args[0]}, f.dry); err != nil || !f.wait {
			return err
		}
		return a.awaitClone(cmd.Context(), args[0], f.limit, goal)
	}
	return cmd
}

func (a *app) cloneRemoveCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "rm NAME", Aliases: []string{"delete"}, Short: "Take a clone offline, and delete it with its instances and roles", Args: takes("NAME")}
	f := cloneFlags(cmd, true)
	_ = cmd.Flags().MarkHidden("wait") // it always waits
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		remove := clones.Change{Verb: clones.Delete, Name: args[0]}
		running := false
		err := a.run(cmd.Context(), func(c *client.Client) error {
			failed := ops.CheckClone(c, remove)
			if running = errors.Is(failed, win32.ErrResourceOnline); running {
				return nil
			}
			return failed
		})
		if err == nil {
			err = f.begin(cmd, "Delete clone %q?", args[0])
		}
		if err == nil && running {
			if err = a.changeClone(cmd, clones.Change{Verb: clones.TakeOffline, Name: args[0], InstancesOnly: true}, f.dry); f.dry {
				return err
			}
		}
		if err == nil && running {
			err = a.awaitClone(cmd.Context(), args[0], f.limit, cloneStopped)
		}
		if err != nil {
			return err
		}
		return a.changeClone(cmd, remove, f.dry)
	}
	return cmd
}

func (a *app) switchoverCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "switchover NAME [NODE]", Short: "Demote the primary, and promote the best other instance or the one named"}
	f := cloneFlags(cmd, true)
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 2 {
			return nil
		}
		return takes("NAME")(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var role clones.Member
		err := a.run(cmd.Context(), func(c *client.Client) error {
			have, failed := ops.Clone(c, args[0])
			if failed == nil {
				role, failed = switchableRole(have, args[1:])
			}
			return failed
		})
		if err == nil {
			err = f.begin(cmd, "Switch the primary of clone %q over?", args[0])
		}
		if err != nil {
			return err
		}
		verbs := groupVerbs()
		move := verbs[slices.IndexFunc(verbs, func(v verb) bool { return strings.HasPrefix(v.use, "move ") })]
		f.yes = true
		if err = a.doVerb(cmd, noun{class: client.Groups}, &move, f, append([]string{role.Group}, args[1:]...)); err != nil || !f.wait {
			return err
		}
		return a.awaitClone(cmd.Context(), args[0], f.limit, switchedFrom(role.Node, args[1:]))
	}
	return cmd
}

// switchableRole returns the role of a clone, or the reason why it cannot move to the target, if
// there is one, or else to any node.
func switchableRole(c *clones.Clone, target []string) (clones.Member, error) {
	at := slices.IndexFunc(c.Roles, func(r clones.Member) bool { return r.State == clones.Online })
	switch {
	case c.PromotedMax != 1:
		return clones.Member{}, exit.Errorf(exit.Failure, "only a promotable clone with one primary can be switched over")
	case at < 0:
		return clones.Member{}, exit.Errorf(exit.Failure, "clone %q has no primary: see clusctl clone show %s, or name one with clusctl clone promote", c.Name, c.Name)
	}
	var obstacles []string
	for i := range c.Instances {
		instance := &c.Instances[i]
		switch named := len(target) > 0; {
		case named && !strings.EqualFold(instance.Node, target[0]), !named && instance.Promoted:
		case instance.Promoted || promotionObstacle(instance) == "":
			return c.Roles[at], nil
		default:
			obstacles = append(obstacles, instance.Node+": "+promotionObstacle(instance))
		}
	}
	if len(target) > 0 && obstacles == nil {
		return clones.Member{}, exit.Errorf(exit.NotFound, "clone %q has no instance on a node %q", c.Name, target[0])
	}
	return clones.Member{}, exit.Errorf(exit.Failure, "no instance can take over from %s (%s)", c.Roles[at].Node, listOr(obstacles, "; ", "there is no other"))
}

func promotionObstacle(i *clones.Instance) string {
	switch {
	case i.State != clones.Online:
		return "it is " + i.State
	case !i.Available:
		return "its node is paused"
	case i.Score == nil:
		return "it has no promotion score"
	case *i.Score < 0:
		return "its promotion score is negative"
	}
	return ""
}

// cloneGoal returns the progress of a clone, and the error to report if that counts as a failure.
type cloneGoal func(c *clones.Clone) (health.Progress, error)

func cloneStarted(c *clones.Clone) (health.Progress, error) {
	givenUp := slices.ContainsFunc(c.Members(), func(m clones.Member) bool { return m.State == clones.Failed && !m.Retries })
	return health.Progress{Goal: health.GoalOnline, State: c.State, Busy: !givenUp},
		exit.Errorf(exit.Failure, "clone %q is %s%s", c.Name, c.State, cloneTrouble(c))
}

// cloneStopped never fails, because a member that is Failed may still be stopped.
func cloneStopped(c *clones.Clone) (health.Progress, error) {
	return health.Progress{Goal: health.GoalOffline, State: c.State, Busy: true}, nil
}

// switchedFrom is the goal of a switchover, after the role's group has settled.
func switchedFrom(node string, target []string) cloneGoal {
	return func(c *clones.Clone) (health.Progress, error) {
		switch {
		case len(c.Promoted) == 0:
			return health.Progress{State: clones.Failed, Busy: c.State == clones.Pending},
				exit.Errorf(exit.Failure, "clone %q has no primary%s", c.Name, cloneTrouble(c))
		case c.Promoted[0] == node && (len(target) == 0 || !strings.EqualFold(node, target[0])):
			return health.Progress{State: clones.Failed}, exit.Errorf(exit.Failure, "the primary is still on %s: see clusctl history", node)
		}
		return health.Progress{Goal: health.GoalSettled, State: c.State}, nil
	}
}

// awaitClone polls a clone and prints each change, until the goal is reached or has failed.
func (a *app) awaitClone(ctx context.Context, name string, limit time.Duration, goal cloneGoal) error {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	began, since := time.Now(), time.Now()
	last := &clones.Clone{Name: name, State: "unknown"}
	var result health.Result
	var failure error
	err := a.repeat(limited, pollInterval, func(error) {}, func(c *client.Client) (bool, error) {
		now, err := ops.Clone(c, name)
		if err != nil {
			return !client.Unready(err), err
		}
		if cloneSummary(now) != cloneSummary(last) {
			since = time.Now()
			fmt.Fprintf(os.Stderr, "%6.1fs  %s\n", time.Since(began).Seconds(), printable.String(cloneSummary(now)))
		}
		last = now
		var seen health.Progress
		seen, failure = goal(now)
		seen.Lasted = time.Since(since)
		result = health.Outcome(seen)
		return result != health.Pending, nil
	})
	switch {
	case err != nil && limited.Err() == nil:
		return err
	case result == health.Reached:
		return nil
	case result == health.Failed:
		return failure
	case ctx.Err() != nil:
		return exit.Classify(ctx, ctx.Err())
	}
	return exit.Errorf(exit.Timeout, "timed out: clone %q is still %s%s", name, last.State, cloneTrouble(last))
}
