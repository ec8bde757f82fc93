package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/health"
	"clusd/internal/api/progress"
	"clusd/internal/api/proptable"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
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
	if len(args) == 1 && (cmd.Name() == "switchover" || cmd.Name() == "promote" || cmd.Name() == "repair") {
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
	change, promotable := clones.Change{Verb: verb}, false
	dryRun(cmd)
	notify := cmd.Flags().Bool("notify", false, "tell the instances of each start, stop, promotion and demotion (a new promotable clone does)")
	nodes := cmd.Flags().StringSlice("nodes", nil, `the nodes that run an instance, separated by commas; "" is all nodes`)
	needs := cmd.Flags().StringSlice("needs-attributes", nil, `the conditions that the node of an instance must meet, separated by commas; "" is none`)
	byScore := cmd.Flags().Bool("promote-by-score", false, "also promote an instance that was away; only for agents that compare their data themselves")
	if verb == clones.Create {
		cmd.Flags().StringVar(&change.Type, "type", "", "resource type of the instances, such as ocf:heartbeat:redis")
		cmd.Flags().BoolVar(&promotable, "promotable", false, "promote one instance to primary")
		cmd.Flags().Uint32Var(&change.PromotedMax, "promoted-max", 0, "number of primaries; implies --promotable")
		a.completeFlag(cmd, "type", client.Types)
	} else {
		cmd.Flags().BoolVar(&change.Force, "force", false, "remove an instance even if it has the only current copy of the data, or name a repository while a node is down")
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
			return cmp.Or(offersConditions(c, &change), addCloneProperties(cmd, c, &change, args[1:]))
		})
		if err != nil {
			return err
		}
		warnOfAgent(cmd, change.Type, change.PromotedMax > 0)
		return a.changeClone(cmd, "", change)
	}
	return cmd
}

// addCloneProperties parses PROPERTY=VALUE arguments according to the type of a clone, and warns of
// those that have no effect.
func addCloneProperties(cmd *cobra.Command, c *client.Client, change *clones.Change, args []string) (err error) {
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
		if ops.LacksProperty(known, name) {
			known = append(known, c.RereadFormats(kind)...)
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
	printWarnings(cmd, proptable.Warnings(client.Resources.Noun, kind, ops.AssignedByArguments(args)))
	printWarnings(cmd, ops.BareTimeWarnings(args))
	return nil
}

func (a *app) changeClone(cmd *cobra.Command, question string, change clones.Change) error {
	send := described("would run clone "+cmd.Name()+" "+change.Name, ops.CloneChanger(change))
	return a.change(cmd, question, func(c *client.Client, out io.Writer, dry bool) error {
		if dry {
			if err := ops.CheckClone(c, change); err != nil {
				return err
			}
		}
		return send(c, out, dry)
	})
}

// cloneFlags adds the flags of a verb that interrupts service, or that only starts if asks is false.
func cloneFlags(cmd *cobra.Command, asks bool) *verbFlags {
	f := &verbFlags{}
	cmd.Flags().BoolVar(&f.wait, "wait", false, "wait until the operation has finished")
	cmd.Flags().DurationVar(&f.limit, "wait-timeout", 5*time.Minute, "maximum time to wait; implies --wait")
	cmd.Flags().BoolVar(&f.dry, "dry-run", false, "print what would be done, without doing it")
	if asks {
		cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	}
	return f
}

// waits reports whether a command of a clone waits for its outcome.
func (f *verbFlags) waits(cmd *cobra.Command) bool {
	return !f.dry && (f.wait || cmd.Flags().Changed("wait-timeout"))
}

func (a *app) cloneStateCommand(verb clones.Verb, cmd *cobra.Command) *cobra.Command {
	f := cloneFlags(cmd, verb == clones.TakeOffline)
	cmd.Args = takes("NAME")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		goal, question := clones.Started, ""
		if verb == clones.TakeOffline {
			goal, question = clones.Stopped, fmt.Sprintf("Take offline clone %q?", args[0])
		}
		if err := a.changeClone(cmd, question, clones.Change{Verb: verb, Name: args[0]}); err != nil || !f.waits(cmd) {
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
		if err != nil {
			return err
		}
		question := fmt.Sprintf("Delete clone %q?", args[0])
		if !running {
			return a.changeClone(cmd, question, remove)
		}
		stop := ops.CloneChanger(clones.Change{Verb: clones.TakeOffline, Name: args[0], InstancesOnly: true})
		both := func(c *client.Client) error { return cmp.Or(stop(c), ops.CloneChanger(remove)(c)) }
		if proceed, refusal := a.preview(cmd, question, described("would run clone rm "+args[0], both), nil); !proceed {
			return refusal
		}
		if err = a.run(cmd.Context(), stop); err == nil {
			err = a.awaitClone(cmd.Context(), args[0], f.limit, clones.Stopped)
		}
		if err != nil {
			return err
		}
		return a.changeClone(cmd, "", remove)
	}
	return cmd
}

func (a *app) switchoverCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "switchover NAME [NODE]", Short: "Demote the primary, and promote the best other instance or the one named"}
	f := cloneFlags(cmd, true)
	cmd.Flags().BoolVar(&f.forced, "force", false, forceMoveHelp)
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 2 {
			return nil
		}
		return takes("NAME")(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var role clones.Member
		target := strings.Join(args[1:], "")
		err := a.run(cmd.Context(), func(c *client.Client) error {
			have, failed := ops.Clone(c, args[0])
			if failed == nil {
				role, failed = switchableRole(have, target)
			}
			return failed
		})
		if err != nil {
			return err
		}
		move := moveVerb()
		move.ask = fmt.Sprintf("Switch the primary of clone %q over, and move", args[0])
		if err = a.doVerb(cmd, noun{class: client.Groups}, &move, f, append([]string{role.Group}, args[1:]...)); err != nil || !f.waits(cmd) {
			return err
		}
		return a.awaitClone(cmd.Context(), args[0], f.limit, clones.SwitchedFrom(role.Node, target))
	}
	return cmd
}

// switchableRole adds exit codes and advice to the refusals of Clone.SwitchableRole.
func switchableRole(c *clones.Clone, target string) (clones.Member, error) {
	role, err := c.SwitchableRole(target)
	switch {
	case errors.Is(err, win32.ErrResourceNotOnline):
		return role, exit.Errorf(exit.Failure, "%s: see clusctl clone show %s, or name one with clusctl clone promote", err.Error(), c.Name)
	case errors.Is(err, win32.ErrClusterNodeNotFound):
		return role, exit.Errorf(exit.NotFound, "%s", err.Error())
	case err != nil:
		return role, exit.Errorf(exit.Failure, "%s", err.Error())
	}
	return role, nil
}

// cloneFailure returns the error for a clone that has missed a goal.
func cloneFailure(c *clones.Clone, f clones.Failure) error {
	text := cmp.Or(f.Text, fmt.Sprintf("clone %q is %s", c.Name, c.State))
	if f.InHistory {
		text += ": see clusctl history"
	}
	return exit.Errorf(exit.Failure, "%s%s", text, cloneTrouble(c))
}

// awaitClone polls a clone and prints each change, until the goal is reached or has failed.
func (a *app) awaitClone(ctx context.Context, name string, limit time.Duration, goal clones.Goal) error {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	began := time.Now()
	var observer progress.CloneObserver
	last := &clones.Clone{Name: name, State: "unknown"}
	var result health.Result
	var failure clones.Failure
	err := a.repeat(limited, pollInterval, func(error) {}, func(c *client.Client) (bool, error) {
		now, err := ops.Clone(c, name)
		if err != nil {
			return !client.Unready(err), err
		}
		if cloneSummary(now) != cloneSummary(last) {
			fmt.Fprintf(os.Stderr, "%6.1fs  %s\n", time.Since(began).Seconds(), printable.String(cloneSummary(now)))
		}
		var r progress.Report
		r, failure = observer.Observe(now, goal, time.Now())
		last, result = now, r.Result
		return result != health.Pending, nil
	})
	switch {
	case err != nil && limited.Err() == nil:
		return err
	case result == health.Reached:
		return nil
	case result == health.Failed:
		return cloneFailure(last, failure)
	case ctx.Err() != nil:
		return exit.Classify(ctx, ctx.Err())
	}
	return exit.Errorf(exit.Timeout, "timed out: clone %q is still %s%s", name, last.State, cloneTrouble(last))
}
